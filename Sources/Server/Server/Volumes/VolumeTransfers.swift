internal import Async
internal import Codec
internal import Log
internal import Model
internal import Scheduler
internal import State
internal import Transport

/// The leader begins the backups that are due, and carries out each `VolumeTransfer`.
extension VolumeBackupEndpoints {
  /// With their pauses the attempts take about 20 s, which outlasts the restart of an agent.
  private static let restoreAttempts: Int = 9
  /// Each may freeze tasks, and the schedule tries again anyway.
  private static let backupAttempts: Int = 3
  /// They outlast a quick restart of an agent, since after a failure another node may get a whole new copy.
  private static let pauseInBackup: Duration = .seconds(3)
  private static let pauseAfterFailure: Nanoseconds = .seconds(30)
  private static let stepTimeout: Duration = .seconds(30)

  /// One task works on each transfer.
  func keepBackingUpVolumes() async {
    await withDiscardingTaskGroup { group in
      var known: Set<Identifier> = []
      var restoredAt = reader.restoredAt

      while !Task.isCancelled {
        let mark = mark(of: .hostVolumes)
        // A snapshot can bring back a transfer whose task has ended.
        if restoredAt != reader.restoredAt { known = [] }
        restoredAt = reader.restoredAt

        let volumes = reader.hostVolumes.map(\.value.value).filter(\.usesBackups)
        for volume in volumes {
          if let transfer = volume.transfer, !known.contains(transfer.id) {
            group.addTask { await carryOut(transfer, of: volume.id) }
          }
          if reader.isBackupDue(volume, at: now) { await beginDueBackup(of: volume) }
        }
        // No key path: Swift 6.3's runtime copies this optional between buffers that overlap.
        known = Set(volumes.compactMap { $0.transfer?.id })
        await waitForChange(since: mark, for: volumes.isEmpty ? .hours(1) : .seconds(1))
      }
    }
  }

  private func beginDueBackup(of volume: DynamicHostVolume) async {
    let pause = min(Self.pauseAfterFailure, volume.backup?.every ?? Self.pauseAfterFailure)
    let hasFailed = !["", Self.noNode.message].contains(volume.transferProblem)
    if hasFailed, now - Timestamp(nanoseconds: volume.modifyTime) < pause { return }

    // The next round tries again if one of these entries fails.
    let problem = Self.noNode.message
    if reader.backupNode(for: volume) != nil {
      _ = try? await backUp(volume.id, namespace: volume.namespace)
    } else if volume.transferProblem != problem {
      try? await end(nil, of: volume.id) { volume, _ in volume.transferProblem = problem }
    }
  }

  private func carryOut(_ transfer: VolumeTransfer, of id: Identifier) async {
    let isRestore = transfer.restoring != nil
    var backoff = Backoff(first: isRestore ? .milliseconds(250) : Self.pauseInBackup, limit: .seconds(4), jitter: false)

    while !Task.isCancelled, let volume = reader.hostVolumes[id]?.value, volume.transfer == transfer {
      do {
        try await takeStep(of: transfer, volume)
      } catch {
        let cause = (error as? RPCError)?.message ?? "\(error)"
        let problem = "\(isRestore ? VolumeTransfer.restoreFailure : "the backup has failed"): \(cause)"
        logger.warn("a step of a host volume's backup or restore failed", ["volume_id": "\(id)", "error": cause])

        let attempts = isRestore ? Self.restoreAttempts : Self.backupAttempts
        if (error as? RPCError)?.code == .invalid || backoff.attempts + 1 >= attempts {
          // The next attempt records it if this one cannot.
          try? await end(transfer, of: id) { volume, _ in volume.transferProblem = problem }
        }
        await backoff.wait()
      }
    }
  }

  private func takeStep(of transfer: VolumeTransfer, _ volume: DynamicHostVolume) async throws {
    guard transfer.restoredAt == reader.restoredAt else { throw RPCError(.invalid, "the servers were restored") }
    guard volume.move == nil else { throw RPCError(.invalid, "the volume has begun to move") }

    // A node that is down keeps its own copy, so whatever still runs there cannot reach the restored data.
    @Sendable func isInUse(_ state: StateReader) -> Bool {
      state.node(volume.nodeID)?.value.status == .ready && !state.allocations(using: volume).isEmpty
    }
    if transfer.restoring != nil, isInUse(reader) {
      let keys: [WatchKey] = [.nodeAllocations(volume.nodeID), .table(.nodes)]
      _ = await reader(watching: keys, deadline: now + .seconds(10)) { !isInUse($0) }
      return
    }

    let outcome: HostVolumeOutcome = try await clients.call(
      node: transfer.target, BackupManifest.transferMethod, volume, timeout: Self.stepTimeout)
    if outcome.isUnfinished { return }

    // This also finds the backups that an earlier leader has not recorded.
    let found = try await manifests(of: volume, in: transfer.bucket, on: transfer.target).map(\.backup)
    var listed = volume
    listed.noteBackups(found, on: transfer.bucket.isEmpty ? transfer.target : .none, in: transfer.bucket)
    if transfer.restoring == nil { try await prune(&listed, after: transfer) }

    try await end(transfer, of: volume.id) { [backups = listed.backups] volume, state in
      volume.backups = backups
      volume.transferProblem = ""
      guard transfer.restoring != nil else { return }

      if volume.firstNodeID.isNone, volume.nodeID != transfer.target { volume.firstNodeID = volume.nodeID }
      volume.nodeID = transfer.target
      volume.nodePool = state.node(transfer.target)?.value.nodePool ?? volume.nodePool
      volume.hostPath = outcome.hostPath
      volume.capacityBytes = outcome.capacityBytes
    }
  }

  /// Deletes old backups, once their successor is listed.
  private func prune(_ volume: inout DynamicHostVolume, after transfer: VolumeTransfer) async throws {
    guard volume.backups.contains(where: { $0.id == transfer.id }) else {
      throw RPCError(.unavailable, "the new backup is not listed")
    }

    for backup in volume.surplusBackups {
      // A restore may have taken the place of this transfer, and be about to read the backup.
      guard reader.hostVolumes[volume.id]?.value.transfer == transfer else { return }

      let node = backup.bucket.isEmpty ? backup.nodeID : volume.nodeID
      if reader.node(node) != nil {
        // It stays listed, and so is tried again after the next backup.
        guard reader.servesBackups(node), (try? await delete(BackupManifest(backup, of: volume), through: node)) != nil
        else { continue }
      }
      volume.backups.removeAll { $0.id == backup.id }
    }
  }

  /// Ends a transfer and changes the record, provided that it still has this transfer.
  private func end(
    _ transfer: VolumeTransfer?, of id: Identifier,
    _ edit: @escaping @Sendable (inout DynamicHostVolume, StateReader) -> Void
  ) async throws(ServerError) {
    _ = try await core.propose { state throws(ServerError) in
      guard var volume = state.hostVolumes[id]?.value, volume.transfer == transfer else { return .noOperation }
      volume.transfer = nil
      edit(&volume, state)

      var change = HostVolumeChange()
      change.volume = volume
      if transfer?.restoring != nil {
        // After a failure the node offers the volume only if it still has the old data.
        change.volume?.state = DynamicHostVolume.ready
        change.evaluations = systemEvaluations(for: .none, state)
      }
      return .hostVolumeChange(change)
    }
  }
}
