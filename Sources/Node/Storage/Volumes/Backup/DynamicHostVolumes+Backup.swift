internal import Async
internal import Codec
internal import Linux
internal import Log
package import Model
package import ServerConnection
internal import Transfer
package import Transport
package import Workload

/// What a transfer needs of the client.
package struct TransferContext: Sendable {
  let servers: ServerLink
  /// Throws unless the node offers the volume.
  let archiver: @Sendable () async throws -> VolumeArchiver
  /// Whether a task on this node may still have the volume.
  let isInUse: @Sendable () async -> Bool

  package init(
    servers: ServerLink, archiver: @escaping @Sendable () async throws -> VolumeArchiver,
    isInUse: @escaping @Sendable () async -> Bool
  ) {
    self.servers = servers
    self.archiver = archiver
    self.isInUse = isInUse
  }
}

/// A node's part in backups and restores.
///
/// A backup on a node is a move that does not switch: the same passes, with the writers frozen for the last. A backup in S3 is an
/// export. A restore is the last pass of a move from the backup, or an import. On the backup's node it is usually a rename.
extension DynamicHostVolumes {
  private nonisolated var shelf: BackupShelf { BackupShelf(volumes: directory) }

  /// Answers `BackupManifest.listMethod`.
  package nonisolated func backups(like wanted: BackupManifest) async throws(ClientError) -> [BackupManifest] {
    try await transferring {
      let volume = wanted.volume
      if wanted.backup.bucket.isEmpty { return try shelf.manifests(named: volume.name, in: volume.namespace) }
      return try await BackupBucket(wanted.backup.bucket, for: volume, client: aws).manifests()
    }
  }

  /// Answers `BackupManifest.deleteMethod`.
  package func deleteBackup(_ manifest: BackupManifest) async throws(ClientError) {
    let backup = manifest.backup
    guard backup.bucket.isEmpty else {
      return try await transferring { [aws] in
        try await BackupBucket(backup.bucket, for: manifest.volume, client: aws).remove(backup)
      }
    }

    guard transfers[backup.volumeID]?.isRunning != true, tidying.insert(backup.volumeID).inserted else {
      throw ClientError(.conflict, "it is working on the volume's backups: try again afterwards")
    }
    defer { tidying.remove(backup.volumeID) }

    try await transferring { [shelf] in
      try shelf.remove(backup)
      try shelf.tidy(backup.volumeID)
    }
  }

  /// Answers `BackupManifest.transferMethod`.
  package func takeTransferStep(_ wanted: DynamicHostVolume, _ context: TransferContext) async throws(ClientError)
    -> HostVolumeOutcome
  {
    guard let transfer = wanted.transfer, wanted.isMovable else { throw ClientError(.invalid, "it has no transfer") }

    var outcome = HostVolumeOutcome()
    outcome.isUnfinished = true
    guard !tidying.contains(wanted.id) else { throw ClientError(.conflict, "it is deleting a backup") }

    if transfers[wanted.id]?.request != transfer.id {
      let earlier = transfers[wanted.id]
      transfers[wanted.id] = BackgroundTransfer(transfer.id) {
        await earlier?.stop()
        guard let backup = transfer.restoring else { return try await self.backUp(wanted, transfer, context) }
        try await self.restore(wanted, from: backup, transfer, context)
      }
    }

    guard let running = transfers[wanted.id], let result = await running.outcome(within: Self.answerTime) else {
      return outcome
    }
    if transfers[wanted.id] === running { transfers[wanted.id] = nil }
    try result.get()

    outcome.isUnfinished = false
    outcome.hostPath = volumes[wanted.id]?.hostPath ?? ""
    outcome.capacityBytes = volumes[wanted.id]?.capacityBytes ?? 0
    return outcome
  }

  /// Answers `HostVolumeDataRequest.methodOfNode` for a transfer.
  package func sendData(
    for transfer: VolumeTransfer, _ request: HostVolumeDataRequest, to stream: RPCStream, _ context: TransferContext
  ) async throws {
    if let backup = transfer.restoring {
      return try await TreeSender.send(over: stream) { [shelf] in try shelf.tree(of: backup) }
    }

    let memory = backupMemories[request.volume] ?? SenderMemory(in: stateDirectory)
    backupMemories[request.volume] = request.isFinal ? nil : memory

    if request.isFinal { log.info("freezing a volume's writers for a backup", ["volume_id": "\(request.volume)"]) }
    do {
      let time = try await context.archiver().sendPass(over: stream, isLive: !request.isFinal, memory: memory)
      guard request.isFinal else { return }
      log.info("sent a backup", ["volume_id": "\(request.volume)", "frozen_ms": "\(time.count / 1_000_000)"])
    } catch let error as ClientError {
      throw RPCError(.unavailable, "the volume cannot be read on its node: \(error.message)")
    }
  }

  // MARK: Backups

  private nonisolated func backUp(_ volume: DynamicHostVolume, _ transfer: VolumeTransfer, _ context: TransferContext)
    async throws
  {
    let manifest = BackupManifest(transfer, of: volume)
    guard transfer.bucket.isEmpty else {
      var archiver = try await context.archiver()
      // Two events with each backup would soon displace all others of a task.
      archiver.announce = { _, _ in }
      return try await BackupBucket(transfer.bucket, for: volume, client: aws).add(manifest, exporting: archiver)
    }
    if shelf.has(manifest.backup) { return }

    do {
      let path = try shelf.incomingPath(of: volume.id)
      var receipt: TreeReceiver.Receipt?
      for isFinal in [false, true] {
        let request = HostVolumeDataRequest(volume.id, for: transfer.id, isFinal: isFinal, context.servers)
        receipt = try await VolumeCopy(request: request, path: path, space: SpaceGuard(path: path, isForBackup: true))
          .run(after: receipt, servers: context.servers, log: log)
      }
      try shelf.addIncoming(as: manifest)
      log.info("stored a backup", ["volume_id": "\(volume.id)", "backup_id": "\(transfer.id)"])
    } catch {
      // The next backup tidies up if this cannot.
      try? shelf.tidy(volume.id)
      throw error
    }
  }

  // MARK: Restores

  /// The node's record says how far an interrupted restore has got: `withdrawn` has the old data, and `partial` no longer.
  private func restore(
    _ wanted: DynamicHostVolume, from backup: VolumeBackup, _ transfer: VolumeTransfer, _ context: TransferContext
  ) async throws {
    let stored = volumes[wanted.id]
    if stored?.transfer?.id == transfer.id, stored?.state == DynamicHostVolume.ready { return }

    guard busy.insert(wanted.id).inserted else { throw ClientError(.conflict, "it is still working on the volume") }
    defer { busy.remove(wanted.id) }
    try locks.requireUnlocked(wanted.name)
    await copies.removeValue(forKey: wanted.id)?.stop()

    // On storage that nodes share, a directory without a record is another node's copy.
    if let path = await existingPath(of: wanted) {
      guard let stored else { throw ClientError(.invalid, "it has \(path) already: move that away if it is old") }
      if stored.state != MovingCopy.partial.rawValue { try await shelve(stored, for: transfer, context) }
    }

    var volume = wanted
    volume.backups = []
    try await store(volume, as: .partial)

    // A pass from another node sends only what differs from the old data. A disk of an enforced size may not hold both meanwhile.
    let isOnOtherNode = backup.bucket.isEmpty && backup.nodeID != transfer.target
    let isPatched = isOnOtherNode && wanted.geometry == nil && stored?.geometry == nil
    let place = try await pool.run { [mkdir] () throws(ClientError) in
      if !isPatched { try mkdir.delete(wanted) }
      return try mkdir.create(wanted)
    }
    try await fill(place.hostPath, of: wanted, from: backup, transfer, context)

    volume.hostPath = place.hostPath
    volume.capacityBytes = place.capacityBytes
    volume.nodeID = transfer.target
    volume.state = DynamicHostVolume.ready
    try await keep(volume)
    log.info("restored a host volume", ["volume_id": "\(volume.id)", "backup_id": "\(backup.id)"])
  }

  /// Takes the node's copy out of use, and keeps its data as a backup. After a failure the copy is as it was.
  private func shelve(_ stored: DynamicHostVolume, for transfer: VolumeTransfer, _ context: TransferContext)
    async throws
  {
    var manifest = BackupManifest(transfer, of: stored)
    manifest.backup.isReplacedData = true
    try await store(stored, as: .withdrawn)

    do {
      // The servers count a lost allocation as ended.
      guard await !context.isInUse() else { throw ClientError(.conflict, "a task still uses the volume") }
      try await transferring { [shelf, mkdir, manifest] in
        if shelf.has(manifest.backup) { return }
        try shelf.add(FileTree(volume: try .open(try mkdir.find(stored).hostPath, .directory)), as: manifest)
      }
      log.info("kept the replaced data", ["volume_id": "\(stored.id)", "backup_id": "\(transfer.id)"])
    } catch {
      // The next backup tidies up if this cannot.
      try? await transferring { [shelf] in try shelf.tidy(stored.id) }
      if MovingCopy(rawValue: stored.state) == nil { try await keep(stored) }
      throw error
    }
  }

  private nonisolated func fill(
    _ path: String, of volume: DynamicHostVolume, from backup: VolumeBackup, _ transfer: VolumeTransfer,
    _ context: TransferContext
  ) async throws {
    let isSized = volume.geometry != nil
    if !isSized, backup.nodeID == transfer.target, try shelf.moveSpare(of: backup, to: path) { return }

    let tree = FileTree(volume: try .open(path, .directory))
    let space = isSized ? nil : SpaceGuard(path: path)

    if !backup.bucket.isEmpty {
      let archive = try BackupBucket(backup.bucket, for: volume, client: aws).archive(of: backup)
      try await TarImport(into: tree).run(from: archive)
    } else if backup.nodeID == transfer.target {
      try TreeDuplicate.write(try shelf.tree(of: backup), into: tree) { try space?.admit($0) }
    } else {
      let request = HostVolumeDataRequest(volume.id, for: transfer.id, isFinal: true, context.servers)
      _ = try await VolumeCopy(request: request, path: path, space: space)
        .run(after: nil, servers: context.servers, log: log)
    }

    // A volume of an enforced size is a file system of its own, and the copy has synced only that.
    if isSized { try FileDescriptor.open(directory, .directory).synchronizeFileSystem() }
  }
}

extension BackupManifest {
  /// Of the backup that a transfer makes.
  fileprivate init(_ transfer: VolumeTransfer, of volume: DynamicHostVolume) {
    self.init(VolumeBackup(), of: volume)
    backup.id = transfer.id
    backup.volumeID = volume.id
    backup.time = transfer.time
  }
}
