internal import Async
internal import Codec
internal import Isolation
internal import Lifecycle
internal import Log
package import Model
internal import ServerConnection
internal import Storage
internal import Workload

/// What the database and the servers are told.
extension AllocationRunner {
  /// Writes the allocation's own state, and that of the tasks that have changed.
  package func store() { context.store.writeInBackground(takeChanges(), completion: afterWrite) }

  /// Writes all of it, and returns when it is on disk.
  func storeDurably() async throws(StorageError) {
    storedTasks = [:]
    // A write that is asked for meanwhile may overtake this one, so the next one is complete again.
    defer { storedTasks = [:] }
    try await context.store.write(takeChanges())
  }

  func storeAllocation() { context.jobs.save(allocation, to: context.store, completion: afterWrite) }

  private var afterWrite: @Sendable (Result<Void, StorageError>) -> Void {
    { [weak self] result in
      if case .failure(let error) = result { Task { await self?.storeLater(after: error) } }
    }
  }

  /// A full disk has room again at some time, and nothing else may change the allocation by then.
  private func storeLater(after error: StorageError) async {
    storedTasks = [:]
    if isStorePending { return }
    if storeFailures == 0 { log.error("failed to store the allocation, retrying", ["error": "\(error)"]) }
    isStorePending = true
    await sleep(for: Backoff(limit: .seconds(10)).pause(after: storeFailures))
    (isStorePending, storeFailures) = (false, storeFailures + 1)
    if isDestroyed { return }
    storeAllocation()
    store()
  }

  private func takeChanges() -> [ClientChange] {
    var local = AllocationLocalState()
    local.stopAsked = machine.stopAsked
    local.finished = machine.finished
    local.deploymentID = watchedDeployment
    local.healthy = machine.health?.verdict
    local.healthDecidedAt = machine.health?.decidedAt ?? .zeroValue
    local.healthDeadline = machine.health?.deadline ?? .zeroValue
    local.firstUserID = Int(userIDs?.firstID ?? 0)
    local.firstHighUserID = Int(userIDs?.firstHighID ?? 0)
    local.runClock = runClock
    local.disk = handOver.progress
    // The next agent looks for the data here only if it also finishes the move.
    if [.moving, .inUse].contains(handOver.progress?.phase) { local.diskMovedFrom = handOver.movedFrom }
    local.ranOutOfTime = machine.ranOutOfTime
    local.hookStates = HookSet.states(of: hooks.allocation)
    var changes: [ClientChange] = [.put(.allocationState, key: id.description, Binary.encode(local))]
    for (name, member) in machine.members {
      var task = TaskLocalState(member.machine)
      task.hookStates = hooks.states(ofTask: name)
      if [.running, .shutdownDelay, .killing, .forceKilling].contains(member.machine.phase) {
        task.handle = handles[name]
      }
      if let stored = storedTasks[name], stored == (task, member.machine.state) { continue }

      storedTasks[name] = (task, member.machine.state)
      let key = Bucket.taskKey(allocation: id.description, task: name)
      changes.append(.put(.taskLocalState, key: key, Binary.encode(task)))
      changes.append(.put(.taskState, key: key, Binary.encode(member.machine.state)))
    }
    return changes
  }

  var unsettledTasks: [String: Nanoseconds] {
    machine.unsettledTasks(at: Moment.now.wall, rescheduled: allocation.rescheduleTracker?.events ?? [])
  }

  /// What the servers are to know.
  var currentUpdate: AllocationClientUpdate {
    var update: AllocationClientUpdate = machine.report(for: allocation)
    if update.clientStatus == .running, exceedsDisk {
      update.clientDescription += "; \(StatusText.exceedsDisk) of \(diskLimitMB) MiB"
    }
    update.deploymentID = watchedDeployment
    update.condition.refusesResize = refusesResize
    update.condition.disk = handOver.durable
    update.condition.unsettledTasks = unsettledTasks.keys.sorted()
    for hook in hooks.all(with: machine.order) { hook.apply(to: &update) }
    update.deploymentStatus = machine.deploymentStatus(for: allocation)

    // It does not run the version that its deployment waits for. Its replacement will.
    if update.condition.refusesResize, update.deploymentStatus?.healthy == true { update.deploymentStatus = nil }
    return update
  }

  func report(evenIfSame: Bool = false) {
    var update = currentUpdate

    // Only time ends a probation, and an update of the record can begin one.
    if !update.condition.unsettledTasks.isEmpty { setTimer(.settled, after: unsettledTasks.values.min() ?? .zero) }

    if !evenIfSame, var last = lastReport {
      last.modifyTime = .zeroValue
      last.deploymentStatus?.modifyIndex = update.deploymentStatus?.modifyIndex ?? 0
      if last == update { return }
    }
    let isNews = isNews(update)
    update.modifyTime = Moment.now.wall
    lastReport = update
    context.updates.put(update, atOnce: isNews)
  }

  /// Whether it says more than that something has happened on the way: somebody may be waiting for that.
  private func isNews(_ update: AllocationClientUpdate) -> Bool {
    guard let last = lastReport else { return update.clientStatus != .pending }
    return update.clientStatus != last.clientStatus
      || update.deploymentStatus?.healthy != last.deploymentStatus?.healthy
      || update.taskStates.mapValues(\.state) != last.taskStates.mapValues(\.state)
      || update.services != last.services || update.condition != last.condition
  }

  /// The servers' record with this client's newest knowledge in it.
  package var currentAllocation: Allocation {
    var current = allocation
    let update = currentUpdate
    current.clientStatus = update.clientStatus
    current.clientDescription = update.clientDescription
    current.endCause = update.endCause
    current.taskStates = update.taskStates
    if let status = update.networkStatus { current.networkStatus = status }
    if let status = update.deploymentStatus { current.deploymentStatus = status }
    return current
  }
}
