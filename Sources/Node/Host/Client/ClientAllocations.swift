internal import Async
internal import ClientConfig
internal import Codec
internal import DriverManagement
internal import Lifecycle
internal import Linux
internal import Log
internal import Model
internal import Runner
internal import ServerConnection
internal import Workload

// Which allocations this node has: what an earlier agent left, and what the servers say.
//
// Room on a node is free when what held it has ended (rule 6 of docs/develop/architecture.md). The servers know that of all that they heard of;
// of what they gave up while this node was not heard of (lost, or forgotten) they can only suppose it. They may have
// placed others in that room, so no allocation begins here before all of that has ended.

extension Client {
  // MARK: - Restoring

  func restore(_ context: RunnerContext) async throws(ClientError) {
    var found = await drivers.tasks.byAllocation()
    let stored: [(Allocation, AllocationRunner.Stored)] = try await ClientError.wrapping(
      "read the allocations of an earlier agent"
    ) {
      try await StoredAllocations.load(store, jobs: context.jobs)
    }
    for (allocation, state) in stored {
      do throws(ClientError) {
        let runner = try AllocationRunner(allocation, context: context)
        runners[allocation.id] = runner
        context.disks.add(runner, movedFrom: state.local.diskMovedFrom)
        if !state.local.finished, allocation.isGivenUp || state.local.stopAsked && allocation.desiredStatus == .run {
          givenUp[allocation.id] = runner
        }
      } catch {
        unreadable.insert(allocation.id)
        log.error("failed to restore an allocation", ["alloc_id": allocation.id.description, "error": error.message])
      }
    }
    for (allocation, state) in stored {
      guard let runner = runners[allocation.id] else { continue }
      let tasks = found.removeValue(forKey: allocation.id) ?? []
      await runner.restoreDisk()
      await runner.forwardLogs(isRestored: true)
      await runner.restore(
        state, found: drivers.tasks.latest(of: tasks, names: runner.taskOrder),
        after: runners[allocation.previousAllocation],
        awaiting: await predecessors(of: allocation, isEnding: state.local.stopAsked))
    }
    unexplained = found
  }

  // MARK: - The servers' word

  func received(_ message: NodeAllocationsMessage) async {
    // What ends here comes first: others of the same message may have got its room.
    var added: [Allocation] = []
    var released: [Allocation] = []
    let isRolledBack: Bool = message.isComplete && exchange(&restoredAt, with: message.restoredAt) != message.restoredAt
    if isRolledBack { await noteRestore() }
    for allocation in message.allocations {
      if let runner = runners[allocation.id] {
        await runner.update(allocation, isRolledBack: isRolledBack)
        if await runner.isGivenUp { givenUp[allocation.id] = runner }
        if await runner.isReleased { released.append(allocation) }
      } else {
        added.append(allocation)
      }
    }
    for rules in message.namespaces where !message.isComplete {
      for runner in runners.values { await runner.update(rules) }
    }
    arriving = Set(added.filter(\.mayBegin).map(\.id))
    defer { arriving = [] }
    for id in message.removed { await remove(id) }
    if message.isComplete {
      // Like a restored snapshot, another cluster has not released the disks that it does not know.
      let rescuesDisks = await cluster.takeMove() || isRolledBack
      let wanted = Set(message.allocations.map(\.id))
      for id in runners.keys where !wanted.contains(id) { await remove(id, afterRestore: rescuesDisks) }
      for id in unexplained.keys where !wanted.contains(id) { endOrphans(of: id) }
      let isFirstList = context?.initialSync.hasEnded == false
      context?.initialSync.complete()
      if isFirstList { Task { await LastMachine.remember(registeredNode, in: store, log: log) } }
    }
    // Those that don't begin may have tasks of which only the supervisor knows, which end now.
    for allocation in added where !allocation.mayBegin { abandon(allocation) }
    for allocation in released {
      var awaited: [Predecessor] = await predecessors(of: allocation)
      awaited += garbage(inTheWayOf: allocation, after: awaited)
      await runners[allocation.id]?.release(after: runners[allocation.previousAllocation], awaiting: awaited)
    }
    for allocation in added where allocation.mayBegin { await add(allocation, isRolledBack: isRolledBack) }
    if !added.isEmpty { collectBecauseOfNewAllocations() }
  }

  private func add(_ allocation: Allocation, isRolledBack: Bool) async {
    guard let context else { return }
    unreadable.remove(allocation.id)
    if await hasLostDisk(allocation, context) { return abandon(allocation) }

    let isAbsent: Bool = unexplained[allocation.id] == nil
    if isAbsent, allocation.hasEndedSinceSnapshot(isRolledBack: isRolledBack) { return abandon(allocation) }

    let tasks = unexplained.removeValue(forKey: allocation.id) ?? []
    do throws(ClientError) {
      let runner = try AllocationRunner(allocation, context: context)
      var awaited = await predecessors(of: allocation)
      if isStopping { return }
      runners[allocation.id] = runner
      context.disks.add(runner)
      awaited += garbage(inTheWayOf: allocation, after: awaited)
      defer { runnerAdded.notify() }
      await runner.start(
        found: drivers.tasks.latest(of: tasks, names: runner.taskOrder),
        after: runners[allocation.previousAllocation], awaiting: awaited)
    } catch {
      log.error("failed to run an allocation", ["alloc_id": allocation.id.description, "error": error.message])
      var update = AllocationClientUpdate()
      update.id = allocation.id
      update.clientStatus = .failed
      update.endCause = .failed
      update.clientDescription = error.message
      update.modifyTime = Moment.now.wall
      updates.put(update)
    }
  }

  /// What has to have ended before an allocation may begin: those in whose place it stands, and whatever the servers
  /// think to have ended that has not. Nothing for one that only ends: two of those would wait for each other.
  private func predecessors(of allocation: Allocation, isEnding: Bool = false) async -> [Predecessor] {
    guard allocation.mayBegin, !isEnding else { return [] }
    for (id, runner) in givenUp where await runner.isFinished { givenUp[id] = nil }
    var all = endingOrphans.values.map { Predecessor.orphan($0) }
    all += givenUp.filter { $0.key != allocation.id }.values.map { .allocation($0) }
    all += allocation.startsAfter.filter { givenUp[$0] == nil }.compactMap { runners[$0] }.map { .allocation($0) }
    all += await endingNamesakes(of: allocation)
    return all
  }

  /// The allocation that this one replaces may have been stopped while it waited, or before this node heard of it:
  /// what it would have waited for still ends. A replacement has the name of what it replaces.
  private func endingNamesakes(of allocation: Allocation) async -> [Predecessor] {
    var all: [Predecessor] = []
    for runner in runners.values where runner.name == allocation.name {
      let other = await runner.allocation
      if other.namespace == allocation.namespace, other.desiredStatus != .run, await !runner.isFinished {
        all.append(.allocation(runner))
      }
    }
    return all
  }

  /// A restored snapshot can want an allocation that this node has deleted. Started again, it would pass an empty directory
  /// off as its disk. Its replacement goes through the hand-over, which finds the data missing.
  private func hasLostDisk(_ allocation: Allocation, _ context: RunnerContext) async -> Bool {
    guard allocation.hasUsedItsDisk, unexplained[allocation.id] == nil else { return false }

    let directory: String = "\(context.configuration.allocationDirectory)/\(allocation.id)"
    return await BlockingPool.node.run { !Files.exists(directory) }
  }

  /// An allocation that is not to run here: the servers are told that nothing of it runs.
  private func abandon(_ allocation: Allocation) {
    endOrphans(of: allocation.id)
    if allocation.isGivenUp { return }
    var update: AllocationClientUpdate = allocation.reportOfAbsence
    update.modifyTime = Moment.now.wall
    updates.put(update)
  }

  private func endOrphans(of id: Identifier) {
    for ending in drivers.tasks.end(unexplained.removeValue(forKey: id) ?? []) {
      orphanCount += 1
      let number = orphanCount
      endingOrphans[number] = ending
      Task {
        await ending.value
        orphanHasEnded(number)
      }
    }
  }

  private func orphanHasEnded(_ number: Int) { endingOrphans[number] = nil }

  /// Deletes an allocation and everything of it; ends it first if it still runs.
  func remove(_ id: Identifier, afterRestore: Bool = false) async {
    guard let runner = runners[id], destroying.insert(id).inserted else { return }
    if await !runner.isFinished { givenUp[id] = runner }
    // At once: it may be about to begin anew.
    await runner.stop()
    Task {
      await runner.destroy(afterRestore: afterRestore)
      removed(id)

      // The node's attributes count its rescued disks.
      if afterRestore, await runner.retainsDisk { await refreshNode() }
    }
  }

  private func removed(_ id: Identifier) {
    runners[id] = nil
    givenUp[id] = nil
    destroying.remove(id)
  }
}

extension Allocation {
  fileprivate var mayBegin: Bool { desiredStatus == .run && !isGivenUp }
}
