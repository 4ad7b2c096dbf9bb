import Codec
import HCL
import Jobspec
import Model
import Promises
import Replica
import Scheduler
import State

/// Operators' commands, as the log entries that the servers' endpoints make of them.
extension CombinedWorkload {
  func configureCluster() {
    guard leader != nil else { return after(1) { self.configureCluster() } }
    let cluster: ClusterShape = scenario.cluster
    propose { state, _ in Commands.configureScheduler(spreads: false, preempts: cluster.preempts, in: state) }

    // The quota, and then the namespace that has it. It allows all GPUs, and any memory.
    for _ in 0..<2 where cluster.quota > 0 {
      propose { state, _ in SimulatedQuota.missingEntry(in: state, limits: [cluster.quota, 0, cluster.gpuNodes.count]) }
    }

    let shapes: [JobShape] = scenario.steps.compactMap(\.shape)
    if shapes.contains(where: { $0.groups[0].volume == .movable }) { createVolume() }

    if shapes.contains(where: { $0.pool == .other }) {
      var payload = NodePoolUpsert()
      payload.pools = [NodePool()]
      payload.pools[0].name = JobShape.Pool.other.rawValue
      propose { _, _ in .nodePoolUpsert(payload) }
    }

    if shapes.contains(where: { $0.namespace == ClusterShape.otherNamespace }) {
      propose { state, _ in
        var payload = NamespaceUpsert()
        payload.namespaces = [state.namespace("default")?.value ?? Namespace()]
        payload.namespaces[0].name = ClusterShape.otherNamespace
        return .namespaceUpsert(payload)
      }
    }
  }

  /// Waits for a leader, as an operator would.
  func command(_ planned: Step) {
    guard let (host, server) = leader else { return after(Self.pollInterval) { self.command(planned) } }
    recordView()

    var step: Step = planned
    step.time = now
    step.until = now + Self.pollInterval
    let job: Job? = step.shape.flatMap(parse)
    record(step)

    switch step.action {
    case .collectOnServers:
      server.collectGarbage()
      simulator.give([], to: host)
    case .rebalance:
      var dryRun: DryRun = server.replica.dryRun(at: Timestamp(nanoseconds: host.clock.wall(simulator.now)))
      for move in (try? dryRun.rebalance(server.replica.state.reader.jobs.map(\.key))) ?? [] {
        propose { _, _ in .allocationTransitions(move.request(random: &simulator.random)) }
      }
    case .sweep:
      for row in 0..<step.amount {
        propose { state, time in Commands(dice: simulator, state: state, now: time).dispatch(step.job, row: row) }
      }
    case .saveSnapshot: savedState = SavedState(committed)
    case .restoreSnapshot:
      guard let savedState else { return }
      let id: Identifier = .init(using: &simulator.random)
      for piece in 0...savedState.pieces.count { propose { _, _ in savedState.entry(piece, ofRestore: id) } }
    default:
      propose { state, time in entry(for: step, job: job, Commands(dice: simulator, state: state, now: time)) }
    }
  }

  private func entry(for step: Step, job: Job?, _ commands: Commands) -> LogEntry? {
    let node: Identifier = step.node.map { workers[$0].id } ?? .none
    switch step.action {
    case .submit: return job.map { commands.register($0, keptVersions: scenario.cluster.trackedVersions) }
    case .scale:
      let deployment = commands.state.latestDeployment(ofJob: commands.key(step.job))?.value
      let isDeploying: Bool = deployment.map { $0.isActive && !$0.lacksOnlyCapacity(commands.state) } ?? false
      return isDeploying ? nil : commands.scale(step.job, group: step.group, to: step.amount)
    case .stop, .purge: return commands.stop(step.job, purge: step.action == .purge)
    case .dispatch: return commands.dispatch(step.job)
    case .promote: return commands.promote(step.job)
    case .promoteTemplates:
      guard case .templateOrders(let payload)? = commands.promoteTemplates(of: step.job) else { return nil }
      audit.promotedValues[step.job, default: []] += payload.orders.flatMap(\.changes)
      return .templateOrders(payload)
    case .cancelMove: return cancelVolumeMove()
    case .forceReschedule: return commands.forceReschedule(step.job)
    case .purgeNode: return commands.purge(node)
    case .moveVolume: return moveVolume(to: node)
    case .backUpVolume: return backUpVolume(commands.state).map(LogEntry.hostVolumeChange)
    case .restoreVolume: return restoreVolume(for: step, commands.state).map(LogEntry.hostVolumeChange)
    case .failDeployment: return commands.failDeployment(of: step.job)
    case .drain: return commands.drain(node, deadline: .milliseconds(Int64(step.amount)))
    case .makeIneligible: return commands.setEligible(node, false)
    case .makeEligible: return commands.endDrain(node) ?? commands.setEligible(node, true)
    case .stopAllocation, .moveAllocation:
      let allocation: StoredAllocation? = commands.state.allocations(onNode: node).map(\.value).first {
        $0.id.description == step.allocation
      }
      return allocation.map { commands.stop($0, prepare: step.action == .moveAllocation) }
    default: return nil
    }
  }

  private func parse(_ shape: JobShape) -> Job? {
    do {
      let job: Job = try Job(shape)
      guard let mistake = job.validate().first else { return job }
      simulator.checker.fail("the generated job \(shape.id) is invalid: \(mistake)")
    } catch {
      simulator.checker.fail("the generated job \(shape.id) cannot be parsed: \(error)")
    }
    return nil
  }

}

extension Job {
  /// The job as the servers would register it.
  init(_ shape: JobShape) throws {
    let file = SourceFile(name: "\(shape.id).hcl", bytes: Array(shape.jobspec(program: "/task").utf8))
    self = try JobspecParser(host: FunctionHost()).parse(file)
    canonicalize()
    fillRegistrationDefaults()
  }
}
