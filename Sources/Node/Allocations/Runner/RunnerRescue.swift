internal import Async
internal import ClientConfig
internal import Codec
internal import Lifecycle
internal import Linux
internal import Log
internal import LogForwarding
internal import Model
internal import ServerConnection
internal import Storage
internal import Workload

/// Keeps an instance's disk through the restore of a snapshot that does not know the allocation with the data.
extension AllocationRunner {
  /// How long a disk that is not required waits for its instance.
  private static let rescueLifetime: Nanoseconds = .hours(24)
  /// How long an heir waits for the rescue of a disk whose tasks have ended.
  private static let rescueTime: Duration = .seconds(30)

  private var notes: HandOverNotes { HandOverNotes(in: context.store) }

  /// False for an heir whose copy has not taken the place of the sender's.
  package var hasReceivedDisk: Bool {
    let phase = handOver.progress?.phase
    return allocation.diskOrder?.action == .use || phase == .inUse || phase == .moving
  }

  /// Sets the disk aside before an ended allocation is destroyed. The servers release a disk before they drop its allocation, so
  /// a disk that is still retained has been forgotten.
  /// - Returns: whether the directory may be deleted.
  func rescueDisk(afterRestore: Bool) async -> Bool {
    let hasData = hasReceivedDisk
    let isForgotten = retainsDisk && (requiresDisk || afterRestore)

    // The sender's note names this allocation, so the node has to remember that the data never arrived.
    let isFailedHeir = !hasData && handOver.progress?.source.isNone == false
    guard isForgotten || isFailedHeir else { return true }

    // An earlier agent may have renamed the directory already.
    let path = "\(context.configuration.allocationDirectory)/rescued/\(id)"
    let hasBegun = await BlockingPool.node.run { Files.exists(path) }
    if hasData, !hasBegun, await !hasDataDirectory() { return true }

    var rescued = RescuedDisk()
    rescued.disk = instanceDisk
    rescued.tasks = machine.order
    if hasData { rescued.path = path }
    if !hasData || !requiresDisk { rescued.expiry = Moment.now.wall + Self.rescueLifetime }

    do {
      if hasData { try await moveData(to: AllocationDirectory(rescued.path)) }
      try await notes.add(rescued)
    } catch  where !hasData {
      // A full disk must not keep a partial copy from being deleted.
      log.warn("failed to note an unfinished hand-over, ignoring", ["error": "\(error)"])
    } catch {
      log.error("failed to rescue the instance's disk, the next agent tries again", ["error": "\(error)"])
      return false
    }

    if hasData {
      log.warn(
        "rescued a disk that the servers do not know",
        ["instance": allocation.name, "namespace": allocation.namespace, "path": rescued.path])
    }
    return true
  }

  /// Whether a restore has left the servers naming an allocation whose data is elsewhere by now. They then find the current copy.
  func isOutdated(source: Identifier) async -> Bool {
    do throws(StorageError) {
      let restoredAt = try await notes.restoredAt()
      guard restoredAt > 0 else { return false }
      if try await notes.rescuedDisk(of: source)?.hasData == true { return true }

      guard let note = try await notes.note(about: source), note.target != id else { return false }
      return note.overrulesServers(restoredAt: restoredAt)
    } catch {
      log.warn("failed to read the notes of hand-overs, asking the servers for the disk", ["error": "\(error)"])
      return true
    }
  }

  /// Returns the allocation whose rescued disk has the data of `source`, if that data has never left this node.
  func rescuedHolder(after source: Identifier) async -> Identifier? {
    var holder = source
    var visited: Set<Identifier> = [source, id]
    do throws(StorageError) {
      while let note = try await notes.note(about: holder) {
        guard note.nodeID == allocation.nodeID, !note.isChosen, visited.insert(note.target).inserted else { return nil }
        holder = note.target
      }
    } catch {
      return nil
    }

    // The forgotten allocation is being destroyed at the same time.
    let last = holder
    _ = await waitUntil(within: Self.rescueTime) { await rescuedDisk(of: last) != nil || machine.isStopping }
    return await rescuedDisk(of: last)?.hasData == true ? last : nil
  }

  /// Returns nil also if the database cannot be read.
  func rescuedDisk(of allocation: Identifier) async -> RescuedDisk? { try? await notes.rescuedDisk(of: allocation) }

  /// Deletes what is left of a rescued disk whose data this allocation has taken.
  func removeRemains(of rescued: RescuedDisk) async {
    do {
      try await BlockingPool.node.run { try AllocationDirectory(rescued.path).remove() }
      try await notes.remove(rescued)
    } catch {
      log.warn("failed to delete the remains of a rescued disk, ignoring", ["error": "\(error)"])
    }
  }

  /// Notes that this allocation has taken the data of another one on this node.
  func noteHandOver(from source: Identifier) async {
    do throws(StorageError) {
      try await notes.write(HandOver(of: source, to: id, on: allocation.nodeID), at: Moment.now.wall)
    } catch {
      log.warn("failed to note the hand-over of the disk, ignoring", ["error": "\(error)"])
    }
  }

  private func moveData(to rescued: AllocationDirectory) async throws(SystemError) {
    try await BlockingPool.node.run {
      [id, directory, forwarder = context.logForwarder, tasks = machine.order] () throws(SystemError) in
      forwarder?.release(allocation: id.description)
      try rescued.rescue(directory, tasks: tasks)
    }
  }

  private var instanceDisk: InstanceDisk {
    var disk = InstanceDisk()
    disk.namespace = allocation.namespace
    disk.jobID = allocation.jobID
    disk.group = allocation.taskGroup
    disk.index = plan.index
    disk.scope = plan.job.runsOnEveryNode ? allocation.nodeID : .none
    disk.allocID = id
    disk.nodeID = allocation.nodeID
    return disk
  }
}
