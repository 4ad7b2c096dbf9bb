import Codec
import Lifecycle
import Model
import Promises
import Replica
import State
import Workload

/// Stands in for `Client`: heartbeats, the stream of allocations, reports and garbage collection.
final class SimulatedAgent {
  unowned let worker: Worker
  private(set) var runners: [Identifier: SimulatedRunner] = [:]
  /// Whether the servers have said what is to run here.
  private(set) var hasSynced: Bool = false
  /// The templates' variable, as last heard.
  private(set) var value: Int?

  /// The `AllocModifyIndex` of all that the present stream has brought.
  private var received: [Identifier: UInt64] = [:]
  private var restoredAt: UInt64 = 0
  private var isSyncScheduled: Bool = false
  private var silentSince: Milliseconds?
  private var unconfirmed: [Identifier: AllocationClientUpdate] = [:]
  /// Those that were reported again since the last request was sent.
  private var renewed: Set<Identifier> = []
  private var isReporting: Bool = false
  private var isShuttingDown: Bool = false
  private var numbering: ReportNumbering

  private static let retryInterval: Milliseconds = 200

  init(on worker: Worker, epoch: UInt32) {
    self.worker = worker
    numbering = .init(epoch: epoch)
  }

  private var world: CombinedWorkload { worker.world }
  var orderedRunners: [SimulatedRunner] { runners.values.sorted { $0.id < $1.id } }

  /// Does nothing if the agent has been killed by then.
  func after(_ delay: Milliseconds, _ action: @escaping (SimulatedAgent) -> Void) {
    world.after(delay) { [weak self] in if let self, worker.agent === self { action(self) } }
  }

  func start(restoring stored: [SimulatedRunner.Stored]) {
    for record in stored { runners[record.allocation.id] = SimulatedRunner(record.allocation, of: self) }
    for record in stored { runners[record.allocation.id]?.restore(record) }
    beat()
    scheduleSync()
  }

  func stopTasksForShutdown() {
    isShuttingDown = true
    for runner in orderedRunners where !runner.machine.finished { runner.handle(.hostShutdown) }
  }

  // MARK: Heartbeats

  private func beat() {
    leaveBrokenDevices()

    guard worker.reachesServers, let (host, server) = world.leader else {
      noteSilence()
      return after(Self.retryInterval) { $0.beat() }
    }
    if silentSince.take() != nil { scheduleSync() }

    let known: Node? = server.replica.state.reader.node(worker.id)?.value
    let isRegistered: Bool =
      known?.attributes == worker.registration.attributes && known?.brokenGPUs == worker.registration.brokenGPUs
      && known?.hostVolumes.count == worker.registration.hostVolumes.count
    if !isRegistered || known?.status != .ready {
      world.propose { state, time in
        let commands: Commands = .init(dice: world.simulator, state: state, now: time)
        return isRegistered ? commands.markReady(worker.id) : commands.register(worker.registration)
      }
    }
    world.simulator.order(host) { _, moment in _ = server.beat(worker.id, at: moment) }
    after(world.scenario.cluster.heartbeat / 4) { $0.beat() }
  }

  /// Stands in for `DeviceHealthHook`, which lets the servers know first if it can.
  private func leaveBrokenDevices() {
    let broken: [String] = worker.registration.brokenGPUs
    guard !broken.isEmpty, !worker.reachesServers || world.committed.node(worker.id)?.value.brokenGPUs == broken else {
      return
    }

    for runner in orderedRunners
    where runner.hasBrokenDevice && !runner.machine.isStandby && runner.mainTask?.phase != .waiting {
      runner.handle(.deviceFailed(task: SimulatedProcess.mainTask, problem: "the GPU is lost"))
    }
  }

  private func noteSilence() {
    // The next stream begins with everything.
    received = [:]
    let since: Milliseconds = silentSince ?? world.now
    silentSince = since

    guard world.now - since >= JobShape.stopOnClientAfter else { return }
    for runner in orderedRunners where runner.shape.disconnect == .stopOnClient && !runner.machine.isStopping {
      runner.stop()
    }
  }

  // MARK: The servers' word

  func scheduleSync() {
    if isSyncScheduled { return }
    isSyncScheduled = true
    after(world.draw(2...Self.retryInterval)) {
      $0.isSyncScheduled = false
      if $0.worker.reachesServers { $0.sync() } else { $0.scheduleSync() }
    }
  }

  private func sync() {
    let isRolledBack: Bool = restoredAt != world.committed.restoredAt
    restoredAt = world.committed.restoredAt
    if isRolledBack, world.scenario.cluster.hasBackups { worker.noteRestore(at: restoredAt) }

    let all: [Shared<StoredAllocation>] = world.committed.allocations(onNode: worker.id)
    let changed: [Allocation] = all.filter { isRolledBack || received[$0.value.id] != $0.value.allocModifyIndex }
      .map { $0.value.allocation(includingJob: true) }
    received = Dictionary(uniqueKeysWithValues: all.map { ($0.value.id, $0.value.allocModifyIndex) })
    let added: [Allocation] = changed.filter { runners[$0.id] == nil }

    // What ends comes first: the others may have got its resources.
    for allocation in changed { runners[allocation.id]?.update(allocation, isRolledBack: isRolledBack) }
    for runner in orderedRunners where received[runner.id] == nil { runner.destroy() }
    hasSynced = true

    if value != world.value {
      value = world.value
      for runner in orderedRunners { runner.followTemplate() }
    }
    for allocation in added where !allocation.clientStatus.isTerminal { add(allocation, isRolledBack: isRolledBack) }
  }

  private func add(_ allocation: Allocation, isRolledBack: Bool) {
    let hasEnded: Bool = allocation.hasEndedSinceSnapshot(isRolledBack: isRolledBack)
    guard allocation.desiredStatus == .run, !allocation.hasUsedItsDisk, !hasEnded else {
      return report(allocation.reportOfAbsence)
    }
    if isShuttingDown { return }

    runners[allocation.id] = SimulatedRunner(allocation, of: self)
    runners[allocation.id]?.start()
  }

  func collectGarbage() {
    for runner in orderedRunners where runner.machine.finished && unconfirmed[runner.id] == nil {
      if runner.allocation.diskOrder?.retains != true { runner.destroy() }
    }
  }

  func forget(_ allocation: Identifier) {
    runners[allocation] = nil
    worker.disks[allocation] = nil
    worker.processes[allocation] = nil
  }

  // MARK: Reports

  func report(_ update: AllocationClientUpdate) {
    unconfirmed[update.id] = update
    renewed.insert(update.id)
    if isReporting { return }
    isReporting = true
    after(world.draw(1...50)) { $0.sendReports() }
  }

  private func sendReports() {
    isReporting = !unconfirmed.isEmpty
    guard isReporting else { return }
    guard worker.reachesServers, world.committed.node(worker.id) != nil else {
      return after(Self.retryInterval) { $0.sendReports() }
    }

    renewed = []
    let updates: [AllocationClientUpdate] = unconfirmed.values.sorted { $0.id < $1.id }
    let numbered: [AllocationClientUpdate] = updates.map { numbering.numbered($0) }
    let delay: Milliseconds = worker.reportsDelayedUntil - world.now
    if delay > 0 {
      // The agent gave up on a stalled server, which forwards its copy when it wakes.
      world.after(delay + world.draw(0...50)) { [world, node = worker.id] in
        world.deliver(numbered, from: node) { _ in }
      }
    }

    world.deliver(numbered, from: worker.id) { [weak self] isCommitted in
      self?.after(0) { agent in
        for update in updates where isCommitted && !agent.renewed.contains(update.id) {
          agent.unconfirmed[update.id] = nil
        }
        agent.sendReports()
      }
    }
  }
}

extension CombinedWorkload {
  fileprivate func deliver(
    _ updates: [AllocationClientUpdate], from node: Identifier, completion: @escaping (Bool) -> Void
  ) {
    propose(
      { state, time in
        let changes: [AllocationStatusChange] = updates.compactMap { AllocationStatusChange($0, in: state) }
        return Commands(dice: simulator, state: state, now: time).report(changes, from: node)
      }, completion: completion)
  }
}
