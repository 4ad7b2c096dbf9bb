import Codec
import Model
import Replica
import State

/// What a cluster must come to once nothing goes wrong any more.
extension ClusterWorkload {
  /// Looked at not more often than so, as it looks at everything.
  static let restInterval: UInt64 = 500_000_000

  var isAtRest: Bool {
    guard now >= lastLook + Self.restInterval else { return false }
    lastLook = now
    return unrest == nil
  }

  var restlessness: String { unrest ?? "the cluster is at rest" }

  /// The first thing that is not as it should be in the end.
  private var unrest: String? {
    if let waiting = operators.firstIndex(where: \.isWaiting) { return "operator \(waiting) waits" }
    guard let leader = simulator.leaderHost, let server = server(on: leader), server.isLeading else {
      return "nobody leads"
    }
    let state = server.replica.committed
    for node in nodes {
      guard let known = state.node(node.id)?.value else { return "node \(node.place) is not registered" }
      guard known.status == .ready else { return "node \(node.place) is \(known.status)" }
      if known.drainStrategy != nil, !canLinger(known, state) { return "node \(node.place) is being drained" }
    }
    for (id, evaluation) in state.evaluations where evaluation.value.status == .pending {
      return "evaluation \(id) of \(evaluation.value.jobID) is pending (\(evaluation.value.triggeredBy))"
    }
    if let found = membershipUnrest(leader, server) { return found }
    for (_, job) in state.jobs { if let found = unrest(of: job, state) { return found } }
    return machines(state) ?? volumeUnrest(state) ?? rolloutUnrest(state)
  }

  /// A drain without a deadline waits for what only ends by itself or can't go elsewhere.
  private func canLinger(_ node: Node, _ state: StateReader) -> Bool {
    node.drainStrategy?.deadline == .zero
      && state.allocations(onNode: node.id).contains { !$0.value.isClientTerminal }
  }

  private func unrest(of job: StoredJob, _ state: StateReader) -> String? {
    let spec = job.spec.value
    let key = JobKey("default", spec.id)
    let all = state.allocations(ofJob: key).map(\.value)
    // The standby of an instance that must not be stopped waits for the operator.
    let live = all.filter { !$0.isTerminal && !($0.isStandby && state.isLastOfSeveral($0)) }
    if job.isStopped {
      let left = all.filter { !$0.isClientTerminal }
      return left.isEmpty ? nil : "\(spec.id) is stopped and \(left.count) of it run"
    }
    if let starting = live.first(where: { $0.clientStatus != .running }) {
      let node = nodes.first { $0.id == starting.nodeID }
      return "\(starting.name) \(starting.id) is \(starting.clientStatus); node \(node?.place ?? -1) has it "
        + "\(node?.runs[starting.id].map { "\($0.phase)" } ?? "not"), reports \(node?.reports[starting.id].map { "\($0.clientStatus)" } ?? "nothing"), "
        + "saw the list of \(node?.index ?? 0), is \((node?.isUp ?? false) ? "up" : "down"), \((node?.isReporting ?? false) ? "reports" : "")"
    }
    let isBlocked = state.evaluations(ofJob: key).contains { $0.value.status == .blocked }
    for group in spec.taskGroups {
      let running = live.filter { $0.groupName == group.name }
      let wanted = group.count ?? 1
      switch spec.type ?? .service {
      case .service:
        if running.count == wanted { continue }
        // A lower count waits for its version.
        if state.currentDeployment(ofJob: key)?.hasFailedToPrepare == true { continue }
        let heldCount = all.filter { $0.groupName == group.name }.compactMap(\.group?.count).reduce(wanted, max)
        if running.count > wanted, running.count(where: { !$0.isExtraCanary }) <= heldCount,
          state.currentDeployment(ofJob: key)?.taskGroups[group.name]?.awaitsPromotion == true
        {
          continue
        }
        if running.count > wanted { return "\(spec.id) has \(running.count) of \(wanted)" }
        if hasFailedDeployment(spec, state) { continue }
        if !isBlocked {
          return "\(spec.id) has \(running.count) of \(wanted) and nothing is blocked\(account(of: key, state))"
        }
        if let place = Placeability.node(for: group, of: spec, state) {
          return "\(spec.id) has \(running.count) of \(wanted) and is blocked, but would fit on \(place)"
        }
      case .batch:
        if !running.isEmpty { return "\(spec.id) still runs" }
        let done = all.count {
          ($0.clientStatus == .complete && $0.desiredStatus == .run
            || $0.desiredTransition.migrateDisablePlacement == true)
            && $0.groupName == group.name
            && $0.job.value.version == spec.version
        }
        if done >= wanted { continue }
        if !isBlocked {
          return "\(spec.id) has done \(done) of \(wanted) and nothing is blocked\(account(of: key, state))"
        }
        if spec.gang != true, let place = Placeability.node(for: group, of: spec, state) {
          return "\(spec.id) has done \(done) of \(wanted) and is blocked, but would fit on \(place)"
        }
      default: if let found = unrest(of: group, onEveryNodeOf: spec, all, state) { return found }
      }
    }
    return nil
  }

  /// On every node that takes allocations and suits there is one of the current version, running or (`sysbatch`) done, or
  /// there is no room for it. A group whose count is 0 runs nowhere.
  private func unrest(
    of group: TaskGroup, onEveryNodeOf job: Job, _ all: [StoredAllocation], _ state: StateReader
  ) -> String? {
    if group.count == 0 {
      let left = all.count { $0.groupName == group.name && !$0.isTerminal && $0.clientStatus == .running }
      return left == 0 ? nil : "\(job.id) has \(left) of 0"
    }
    if hasFailedDeployment(job, state) || isHeldUp(group, of: job, state) { return nil }
    for (id, node) in state.nodes where Placeability.suits(node.value, group, job) {
      let here = all.filter { $0.nodeID == id && $0.groupName == group.name && !$0.isServerTerminal }
      let isThere = here.contains {
        $0.job.value.version == job.version
          && (job.type == .sysbatch ? $0.clientStatus != .lost : $0.clientStatus == .running)
      }
      let wasDrained = all.contains {
        $0.nodeID == id && $0.groupName == group.name && $0.job.value.version == job.version
          && $0.desiredTransition.migrateDisablePlacement == true
      }
      if wasDrained { continue }
      // What an earlier version holds there is the new one's when it goes.
      if isThere || !Placeability.hasRoom(on: node.value, for: group, state, without: Set(here.map(\.id))) { continue }
      let story = account(of: JobKey("default", job.id), state)
      return "\(job.id) is not on \(node.value.name), where it would fit\(story)"
    }
    return nil
  }

  /// A deployment with an allocation that failed goes no further, and fails when its progress deadline has passed: minutes
  /// after everything else is at rest.
  private func isHeldUp(_ group: TaskGroup, of job: Job, _ state: StateReader) -> Bool {
    guard let deployment = state.latestDeployment(ofJob: JobKey("default", job.id))?.value,
      let progress = deployment.taskGroups[group.name]
    else { return false }
    return deployment.status == .running && deployment.jobVersion == job.version && progress.unhealthyAllocs > 0
      && progress.requireProgressBy > state.time
  }

  /// After a deployment has failed the servers place nothing of its version any more but what stands in for the lost.
  private func hasFailedDeployment(_ job: Job, _ state: StateReader) -> Bool {
    guard let deployment = state.latestDeployment(ofJob: JobKey("default", job.id))?.value else { return false }
    return deployment.status == .failed && deployment.jobVersion == job.version
  }

  /// What the servers think runs, runs; and nothing else does.
  private func machines(_ state: StateReader) -> String? {
    for node in nodes {
      for allocation in state.allocations(onNode: node.id).map(\.value) where !allocation.isClientTerminal {
        guard let run = node.runs[allocation.id], run.phase != .ended else {
          return "\(allocation.name) \(allocation.id) does not run on node \(node.place)"
        }
      }
      for (id, run) in node.runs.sorted(by: { $0.key < $1.key }) where run.phase != .ended {
        guard let known = state.allocation(id)?.value, !known.isClientTerminal else {
          return "\(run.allocation.value.name) \(id) runs on node \(node.place), and the servers think it has ended"
        }
      }
    }
    return nil
  }
}

/// Whether one more instance would fit somewhere, found out without the scheduler.
enum Placeability {
  /// A node that would take it; nil when none would.
  static func node(for group: TaskGroup, of job: Job, _ state: StateReader) -> String? {
    if waitsForVolume(group, state) { return nil }
    for (id, node) in state.nodes where suits(node.value, group, job) && hasRoom(on: node.value, for: group, state) {
      let neighbours = state.allocations(onNode: id).map(\.value).filter { !$0.isTerminal && $0.job.value.id == job.id }
      if asksOwnHost(group), !neighbours.isEmpty { continue }
      return node.value.name
    }
    return nil
  }

  /// Whether a node takes allocations, and is one that the job asks for.
  static func suits(_ node: Node, _ group: TaskGroup, _ job: Job) -> Bool {
    node.status == .ready && node.schedulingEligibility == .eligible && node.drainStrategy == nil
      && meetsConstraints(node, group)
  }

  /// The jobs of a simulation know one constraint on nodes: racks that they do not want.
  static func meetsConstraints(_ node: Node, _ group: TaskGroup) -> Bool {
    group.constraints.allSatisfy { $0.operand != "!=" || node.attributes["rack"] != $0.rTarget }
  }

  static func asksOwnHost(_ group: TaskGroup) -> Bool { group.constraints.contains { $0.operand == "distinct_hosts" } }

  /// - Parameter gone: allocations whose room is the new one's.
  static func hasRoom(
    on node: Node, for group: TaskGroup, _ state: StateReader, without gone: Set<Identifier> = []
  ) -> Bool {
    if SimulatedQuota.excess(in: state, adding: group, without: gone) != nil { return false }
    let demand = Demand(of: group)
    let devices = group.tasks.reduce(0) { $0 + ($1.resources?.devices.reduce(0) { $0 + Int($1.count ?? 1) } ?? 0) }
    let statics = group.networks.flatMap(\.reservedPorts).map(\.value)
    let holding = state.allocations(onNode: node.id).map(\.value).filter { $0.holdsResources && !gone.contains($0.id) }
    let used = holding.map { Demand(of: $0.group ?? TaskGroup(), grants: $0.grants) }
    func isLeft(_ has: Int64?, _ part: (Demand) -> Int32) -> Bool {
      used.reduce(Int64(part(demand))) { $0 + Int64(part($1)) } <= has ?? 0
    }
    guard isLeft(node.nodeResources?.cpu.cpuShares, \.cpu), isLeft(node.nodeResources?.memory.memoryMB, \.memory),
      isLeft(node.nodeResources?.disk.diskMB, \.disk)
    else { return false }
    if holding.contains(where: { $0.ports.contains { statics.contains($0.value) } }) { return false }
    let instances = node.nodeResources?.devices.reduce(0) { $0 + $1.instances.count } ?? 0
    let given = holding.reduce(0) {
      $0 + $1.grants.values.reduce(0) { $0 + $1.devices.reduce(0) { $0 + $1.deviceIDs.count } }
    }
    return devices <= instances - given
  }
}
