internal import Async
internal import ClientConfig
internal import Codec
internal import Drivers
internal import Lifecycle
internal import Linux
internal import Log
internal import Model
internal import Workload

/// What follows from an allocation's use of the disk: a mark and an event, or its end.
extension AllocationRunner {
  var diskLimitMB: Int { plan.diskLimitMB }
  var diskLimit: UInt64 { UInt64(UInt32(clamping: diskLimitMB)) << 20 }
  var exceedsDisk: Bool { diskUse.map { $0.isFull || $0.bytes > diskLimit } ?? false }

  /// - Parameter isNew: false when an earlier agent has started the task.
  func beginDiskWatch(isNew: Bool) { context.disk.add(self, isNew: isNew) }

  /// Mounts the allocation's disk again after a reboot. An ended allocation needs it too, for its logs and its sticky data.
  package func restoreDisk() async {
    do throws(SystemError) {
      try await BlockingPool.node.run { [directory] () throws(SystemError) in try directory.disk.restore() }
    } catch {
      // The set-up of each task tries again, and fails it.
      log.error("failed to mount the allocation's disk", ["error": "\(error)"])
    }
  }

  /// Returns to the node what an ended allocation has not used of its disk: the scheduler is about to give that to others.
  func shrinkDisk() async {
    guard directory.geometry != nil else { return }
    do throws(SystemError) {
      try await BlockingPool.node.run { [directory] () throws(SystemError) in try directory.disk.shrink() }
    } catch {
      log.warn("failed to free the unused part of the disk, leaving it to garbage collection", ["error": "\(error)"])
    }
  }

  /// Returns how much is in use of the space that the servers have booked for it. `DiskPolicy` has the rule.
  package func bookedBytesInUse() async -> UInt64 {
    let hasEnded = machine.finished
    guard !machine.isStandby, !hasEnded || allocation.diskOrder?.action == .use else { return 0 }

    let bookedMB = allocation.allocatedResources?.shared.diskMB ?? Int64(diskLimitMB)
    return min(await takenBytes(hasEnded: hasEnded), UInt64(UInt32(clamping: bookedMB)) << 20)
  }

  private func takenBytes(hasEnded: Bool) async -> UInt64 {
    if directory.geometry != nil {
      let isShrunk = hooks.isUndone
      let enforced = await BlockingPool.node.run { [directory] in directory.enforcedBytes(hasEnded: isShrunk) }
      if let enforced { return enforced }
    }
    guard hasEnded else { return diskUse?.bytes ?? 0 }

    if keptBytes == nil {
      keptBytes = await BlockingPool.node.run { [directory] in DiskUse(of: directory, tasks: []).bytes }
    }
    return keptBytes ?? 0
  }

  /// Measures the allocation and acts on the result. Nil once it has ended.
  func measureDisk() async -> (use: DiskUse, limit: UInt64)? {
    guard !isDestroyed, !machine.finished else { return nil }
    let unlinked: UnlinkedFiles = UnlinkedFiles(
      tasks: handles.values.map { TaskProcesses(id: $0.id, runtimeDirectory: context.configuration.runtimeDirectory) })
    // Without its tasks' names, what containers write counts like every other file.
    let use: DiskUse = await BlockingPool.node.run {
      [directory, tasks = plan.namespace.isStrict ? [] : machine.order] in
      // If this fails, the logs count against the limit until the next measurement.
      if directory.disk.exists { try? directory.exemptLogs() }
      return DiskUse(of: directory, tasks: tasks, unlinked: unlinked)
    }
    guard !isDestroyed, !machine.finished else { return nil }
    let (isFirst, exceeded): (Bool, Bool) = (diskUse == nil, exceedsDisk)

    // ext4 reserves blocks for a whole folio of the page cache or for none of it, so large writes fail early.
    let largestFolioBytes: UInt64 = 2 << 20
    let warningBytes: UInt64 = diskLimit - min(diskLimit, largestFolioBytes)
    let hasNearlyFilled: Bool = use.isBounded && use.bytes > warningBytes && (diskUse?.bytes ?? 0) <= warningBytes

    diskUse = use
    if isFirst, directory.geometry != nil, !use.isBounded { explainMeasuring() }
    if context.configuration.enforcesEphemeralDisk || plan.namespace.isStrict, use.breaks(limit: diskLimit) {
      stop(for: .enforced)
    } else if hasNearlyFilled || exceedsDisk && !exceeded {
      warnOfDisk(use, isFirst: isFirst)
    }
    if exceedsDisk != exceeded { report() }
    return (use, diskLimit)
  }

  /// All tasks end as failed: they share what is taken, and whose it is cannot be told.
  func stop(for reason: DiskUse.Consequence) {
    guard !isDestroyed, !machine.isStopping || plan.namespace.isStrict, let diskUse else { return }
    let event: TaskEvent = diskUse.event(reason, limitMB: diskLimitMB, at: Moment.now.wall)
    log.warn("stopping the allocation for its use of the disk", ["reason": event.displayMessage])
    failTasks(with: event)
  }

  /// Grants no `kill_timeout`, during which the tasks would write on.
  func killForFillingDisk() async {
    stop(for: .nearlyFull)
    for name in machine.order { await killAll(name) }
  }

  private func explainMeasuring() {
    guard let problem = SizedDisk.problem, let name = machine.order.first else { return }
    let text: String =
      "On this node an allocation that exceeds its ephemeral_disk is stopped afterwards, because \(problem)"
    report(.driverMessage(text, at: Moment.now.wall), of: name)
  }

  private func warnOfDisk(_ use: DiskUse, isFirst: Bool) {
    log.warn(
      "the allocation \(exceedsDisk ? "exceeds" : "has nearly filled") its ephemeral_disk",
      ["MiB": String(use.bytes >> 20)])
    for name in machine.order {
      guard let state = machine.members[name]?.machine.state, state.state == .running else { continue }
      // Neither a restart of the agent nor a use that hovers around the limit may push the other events out.
      if state.events.suffix(isFirst ? .max : 1).contains(where: { $0.type == .diskExceeded }) { continue }
      report(use.event(.warning, limitMB: diskLimitMB, at: Moment.now.wall), of: name)
    }
  }
}
