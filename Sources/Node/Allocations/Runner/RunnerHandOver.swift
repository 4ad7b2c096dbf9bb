internal import Async
internal import ClientConfig
internal import Codec
internal import Lifecycle
internal import Linux
internal import Log
internal import Model
internal import ServerConnection
internal import Storage
internal import Workload

/// An allocation's part in the hand-over of its instance's disk.
struct DiskHandOver {
  /// What is written to the database.
  var progress: DiskProgress?
  /// What is known to be in the database, and so may be told to the servers.
  var durable: DiskProgress?
  var movedFrom: Identifier = .none
  /// The servers have ordered a copy, and its source has not been waited for since.
  var expectsCopy: Bool = false
  /// What works on the directory. A poststop task and the allocation's end wait for it.
  var work: Task<Void, Never>?
  var backoff: Backoff = .init(limit: .seconds(5))
}

/// Carries out the `DiskStep`s that come before an allocation's first task.
extension AllocationRunner {
  /// Without an order nobody says when a source is lost, so a copy is tried this often.
  private static let attemptsWithoutOrder: Int = 5
  /// How long a copy waits for a source that has gone down. That covers a slow restart of its agent, or a reboot.
  private static let sourceGrace: Duration = .seconds(120)

  /// Whether its directory has data that an instance still wants.
  package var retainsDisk: Bool { allocation.diskOrder?.retains == true }
  package var requiresDisk: Bool { plan.job.requiresDisks(of: plan.group) }

  /// The log can hold an allocation that was placed without an order, and the servers never give it one. Its data is that of the
  /// previous allocation.
  var diskOrder: DiskOrder? {
    if let order = allocation.diskOrder { return order }

    let previous: Identifier = allocation.previousAllocation
    guard plan.group.keepsData, !previous.isNone else { return nil }

    let isSettled: Bool = handOver.progress.map { $0.phase != .copying } ?? false
    if isSettled || handOver.backoff.attempts >= Self.attemptsWithoutOrder { return DiskOrder(.use) }
    if context.disks.holder(after: previous) != nil { return DiskOrder(.move, source: previous) }
    return plan.group.ephemeralDisk?.migrate == true ? DiskOrder(.copy, source: previous) : nil
  }

  /// Returns when the tasks have their data, or are not to start.
  func obtainDisk() async {
    await handOver.work?.value

    while !isDestroyed, !isLeaving, let order = diskOrder {
      switch DiskStep(following: order, after: handOver.progress) {
      case .wait:
        if order.action == .wait, let loss = order.loss { announce("Waiting for the required disk: \(loss.clause)") }
        report()
        await finishing.wait { diskOrder != order || isLeaving || isDestroyed }
      case .move:
        if await isOutdated(source: order.source) { await recoverDisk(order) } else { await moveDisk(order) }
      case .copy:
        await fetchDisk(order)
      case .create where order.loss?.cause == .unreachable && handOver.expectsCopy:
        await waitForSource(insteadOf: order)
      case .create:
        await work { await $0.createDisk(order) }
      case .begin:
        return await work { await $0.openDisk(order) }
      }
    }
  }

  /// Takes up what an earlier agent has stored. A move is finished even if the allocation has been stopped, because the data
  /// lies in two directories.
  func restoreHandOver(_ local: AllocationLocalState) {
    handOver.progress = local.disk
    handOver.durable = local.disk
    handOver.movedFrom = local.diskMovedFrom
    handOver.expectsCopy = local.disk?.phase == .copying

    guard let progress = local.disk, progress.phase == .moving else { return }
    let order: DiskOrder = .init(.move, source: progress.source, generation: progress.generation)
    handOver.work = Task { await finishMove(order) }
  }

  /// False if somebody has deleted it behind the agent's back.
  func hasDataDirectory() async -> Bool {
    await BlockingPool.node.run { [directory] in Files.exists(directory.path) }
  }

  private var isLeaving: Bool { machine.isStopping || handOver.progress?.phase == .failed }

  private func work(_ body: @escaping @Sendable (isolated AllocationRunner) async -> Void) async {
    let task: Task<Void, Never> = Task { await body(self) }
    handOver.work = task
    await task.value
  }

  // MARK: The steps

  private func moveDisk(_ order: DiskOrder) async {
    let location: LocalDisks.Location = await context.disks.settle(order.source)
    guard !isDestroyed, !isLeaving, diskOrder == order else { return }

    switch location {
    case .unknown:
      await finishing.wait { isDestroyed }
    case .missing:
      announce("The data of allocation \(order.source) is not on this node any more")
      await record(.missing, of: order)
    case .holder(let source):
      await beginMove(order, from: source.id)
    }
  }

  /// Gets the data that a restore has made the servers lose track of. The servers book an enforced disk once, so its node may have
  /// no space for a copy. Such a disk changes hands as in an update.
  private func recoverDisk(_ order: DiskOrder) async {
    guard directory.geometry != nil, let holder = await rescuedHolder(after: order.source) else {
      return await fetchDisk(order)
    }
    if !isDestroyed, !isLeaving, diskOrder == order { await beginMove(order, from: holder) }
  }

  private func beginMove(_ order: DiskOrder, from source: Identifier) async {
    // Any report from here on, that of a stop included, has to keep the servers from releasing this directory.
    handOver.durable = DiskProgress(.moving, of: order)
    handOver.movedFrom = source
    context.disks.noteMove(from: source, to: id)
    await work { runner in
      if runner.handOver.progress != nil { await runner.discardData() }
      if await runner.record(.moving, of: order) { await runner.finishMove(order) }
    }
  }

  private func finishMove(_ order: DiskOrder) async {
    let source: Identifier = handOver.movedFrom
    let rescued = await rescuedDisk(of: source).flatMap { $0.hasData ? $0 : nil }
    let old = AllocationDirectory(rescued?.path ?? "\(context.configuration.allocationDirectory)/\(source)")

    // Under a new agent, the source mounts and shrinks its disk once more.
    if await context.disks.runner(source)?.waitUntilFinished() == false { return }

    do throws(SystemError) {
      try await BlockingPool.node.run { [directory, tasks = machine.order] () throws(SystemError) in
        try directory.succeed(old, tasks: tasks)
      }
      await noteHandOver(from: source)
      if await record(.inUse, of: order), let rescued { await removeRemains(of: rescued) }
    } catch {
      handOver.movedFrom = .none
      context.disks.noteMove(from: source, to: nil)
      await fail(order, "the data of allocation \(source) could not be taken over, and stays there: \(error)")
    }
  }

  private func fetchDisk(_ order: DiskOrder) async {
    guard !isDestroyed, !isLeaving, diskOrder == order else { return }

    metrics.wait = .migrating
    await work { await $0.copyDisk(order) }
  }

  private func copyDisk(_ order: DiskOrder) async {
    if handOver.progress != DiskProgress(.copying, of: order) {
      announce("Copying the disk of allocation \(order.source) from its node")
      guard await record(.copying, of: order) else { return }
    }

    do throws(ClientError) {
      let tasks: [String] = machine.order
      try await ClientError.wrapping("set the artifacts aside") { [directory] in
        try await BlockingPool.node.run { () throws(SystemError) in try directory.setPreparedFilesAside(tasks: tasks) }
      }

      let limit: Int64 = directory.geometry.map { Int64(clamping: $0.mostCopiedBytes) } ?? .max
      let bytes: Int64 = try await context.transfer.fetch(
        order.source, for: id, into: directory, tasks: tasks, limit: limit)
      log.info("copied the instance's disk", ["source": order.source.description, "bytes": String(bytes)])
      await record(.ready, of: order)
    } catch {
      if !Task.isCancelled { await copyFailed(order, error) }
    }
  }

  private func copyFailed(_ order: DiskOrder, _ error: ClientError) async {
    let problem: String = "data of allocation \(order.source) could not be brought here: \(error.message)"
    guard error.code != .invalid else {
      await discardData()
      return await fail(order, "the " + problem)
    }

    announce("The " + problem)
    if error.code == .notFound {
      await record(.missing, of: order)
    } else {
      // Nothing announces that the source is reachable again. A new order or a stop cancels this pause.
      await sleep(for: handOver.backoff.next())
    }
  }

  /// The servers give the data up only when an empty disk is reported. If the source returns before that, they order the copy again.
  private func waitForSource(insteadOf order: DiskOrder) async {
    handOver.expectsCopy = false
    announce("Waiting up to \(Self.sourceGrace.components.seconds) s for the disk: \(order.loss?.clause ?? "")")
    await finishing.wait(for: Self.sourceGrace) { diskOrder != order || isLeaving || isDestroyed }
  }

  private func createDisk(_ order: DiskOrder) async {
    if let loss = order.loss {
      announce(
        "Starting with an empty disk. The data of allocation \(loss.allocID) could not be brought here: \(loss.clause)")
    }

    let isUntouched: Bool = handOver.progress == nil
    do throws(SystemError) {
      try await BlockingPool.node.run { [directory, tasks = machine.order] () throws(SystemError) in
        if isUntouched { try directory.ensure() } else { try directory.discardIncomingData(tasks: tasks) }
      }
      await record(.ready, of: order)
    } catch {
      await fail(order, "make an empty disk: \(error)")
    }
  }

  private func openDisk(_ order: DiskOrder) async {
    if handOver.progress?.phase != .inUse, await !record(.inUse, of: order) { return }

    do throws(SystemError) {
      try await BlockingPool.node.run { [directory] () throws(SystemError) in try directory.returnPreparedFiles() }
    } catch {
      handle(.setUpFailed("lay the artifacts over the instance's data: \(error)"))
    }
  }

  /// Deletes a copy that will not be used. If that fails, the next step does too, or garbage collection takes it.
  private func discardData() async {
    await BlockingPool.node.run { [directory, tasks = machine.order] in
      _ = try? directory.discardIncomingData(tasks: tasks)
    }
  }

  // MARK: Telling

  /// Stores a phase durably, for as long as that takes, and then reports it.
  /// - Returns: false if the agent ends first.
  @discardableResult private func record(_ phase: DiskProgress.Phase, of order: DiskOrder) async -> Bool {
    handOver.progress = DiskProgress(phase, of: order)

    while !isDestroyed {
      do throws(StorageError) {
        try await storeDurably()
        handOver.durable = handOver.progress
        if !isDestroyed { report() }
        return !isDestroyed
      } catch {
        announce("The hand-over of the disk waits, because the node cannot store it: \(error)")

        // Nothing announces free space on the disk. The pause has a task of its own, so that a cancelled step does not spin.
        _ = await Task { await sleep(for: .seconds(1)) }.value
      }
    }
    return false
  }

  /// The tasks do not start without data that exists.
  private func fail(_ order: DiskOrder, _ problem: String) async {
    handOver.progress = DiskProgress(.failed, of: order)
    handle(.setUpFailed(problem))
    await record(.failed, of: order)
  }

  /// Gives every task an event, but not the same one twice in a row.
  package func announce(_ message: String) {
    guard !isDestroyed else { return }

    for name in machine.order where machine.members[name]?.machine.state.events.last?.displayMessage != message {
      machine.members[name]?.machine.emit(.driverMessage(message, at: Moment.now.wall))
    }
    report()
  }
}
