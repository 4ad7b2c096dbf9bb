internal import Async
internal import ClientConfig
internal import Codec
internal import Lifecycle
internal import Linux
internal import Log
package import Model
package import ServerConnection
internal import Transfer
package import Transport
package import Workload

/// A node's part in the move of a volume. Each step is stored before it is answered.
extension DynamicHostVolumes {
  /// After so long the leader is told that the copy is unfinished, and asks again unless the move was cancelled.
  static let answerTime: Duration = .seconds(2)
  /// A copy that no server has asked for in this time may be left from a forgotten move, for which nothing is booked.
  private static let bookingTime: Duration = .seconds(300)

  /// The volumes that are being copied to this node.
  package var incoming: [DynamicHostVolume] {
    let asked = lastCopyRequests.filter { ContinuousClock.now - $0.value < Self.bookingTime }
    return asked.keys.compactMap { volumes[$0] }.filter { [.partial, .whole].contains(MovingCopy(rawValue: $0.state)) }
  }

  /// Answers `HostVolumeMove.method`.
  /// - Parameter isInUse: whether a task on this node may still have the volume.
  package func takeMoveStep(_ wanted: DynamicHostVolume, servers: ServerLink, isInUse: @Sendable () async -> Bool)
    async throws(ClientError) -> HostVolumeOutcome
  {
    guard let move = wanted.move, wanted.isMovable,
      volumes[wanted.id]?.state != Self.registered || move.phase == .undoing
    else { throw ClientError(.invalid, "the plugin mkdir has not made the volume") }
    guard busy.insert(wanted.id).inserted else { throw ClientError(.conflict, "it is still working on the volume") }
    defer { busy.remove(wanted.id) }

    // A backup to S3 would keep the passes from reading the volume.
    if move.phase == .copying { await transfers[wanted.id]?.stop() }

    // An operator makes room for a move by deleting the directory of an unused copy on its target.
    let isTarget = move.target == servers.credentials.node
    if isTarget, move.phase == .copying, let old = volumes[wanted.id], await existingPath(of: old) == nil {
      try await forget(old)
    }

    var outcome: HostVolumeOutcome = .init()
    var volume: DynamicHostVolume = volumes[wanted.id] ?? wanted
    volume.move = move

    if !move.phase.isReversible {
      senderMemories[wanted.id] = nil
      receipts[wanted.id] = nil
    }

    switch MoveAction(move, on: servers.credentials.node, stored: volumes[wanted.id]) {
    case .nothing: break
    case .refuse(let reason): throw ClientError(.invalid, reason)
    case .copy(let isFinal): outcome.isUnfinished = try await !copy(wanted, move, isFinal: isFinal, servers: servers)

    case .withdraw:
      try await store(volume, as: .withdrawn)
      // The servers count a lost allocation as ended.
      guard await !isInUse() else { throw ClientError(.conflict, "a task still uses the volume") }
      _ = try await mountExisting(volume)
      log.debug("withdrew a host volume for its move", ["volume_id": "\(volume.id)"])

    case .offer where volume.state == Self.registered: break
    case .offer:
      volume.hostPath = try await mountExisting(volume)
      volume.nodeID = wanted.nodeID
      volume.state = DynamicHostVolume.ready
      try await keep(volume)

    case .delete: try await deleteCopy(volume, after: move)
    }

    outcome.hostPath = volumes[wanted.id]?.hostPath ?? ""
    return outcome
  }

  /// Answers `HostVolumeDataRequest.methodOfNode`.
  package func sendData(_ request: HostVolumeDataRequest, to stream: RPCStream) async throws {
    guard let volume = volumes[request.volume] else { throw RPCError(.notFound, "the source does not have the volume") }

    let isWithdrawn: Bool = volume.state == MovingCopy.withdrawn.rawValue && volume.move?.id == request.move
    guard isWithdrawn || !request.isFinal else { throw RPCError(.conflict, "the source still offers the volume") }

    let memory: SenderMemory = senderMemories[volume.id] ?? SenderMemory(in: stateDirectory)
    senderMemories[volume.id] = memory

    try await TreeSender.send(over: stream, isLive: !request.isFinal, memory: memory) { [locks] in
      // The job is down during the last pass, so that pass does not wait for the download of an export.
      if !request.isFinal || locks.delaysStarts(volume.name) { try locks.requireUnlocked(volume.name) }
      return FileTree(volume: try .open(volume.hostPath, .directory))
    }
  }

  /// - Returns: whether the copy has finished.
  private func copy(_ wanted: DynamicHostVolume, _ move: HostVolumeMove, isFinal: Bool, servers: ServerLink)
    async throws(ClientError) -> Bool
  {
    let request = HostVolumeDataRequest(wanted.id, for: move.id, isFinal: isFinal, servers)
    lastCopyRequests[wanted.id] = .now

    if copies[wanted.id]?.request != request {
      await copies.removeValue(forKey: wanted.id)?.stop()
      let path: String = try await prepareCopy(of: wanted)
      let receipt: TreeReceiver.Receipt? = receipts.removeValue(forKey: wanted.id)
      let copy = VolumeCopy(request: request, path: path, space: wanted.geometry == nil ? SpaceGuard(path: path) : nil)
      copies[wanted.id] = BackgroundTransfer(request) { [log] in
        try await copy.run(after: receipt, servers: servers, log: log)
      }
    }

    guard let result = await copies[wanted.id]?.outcome(within: Self.answerTime) else { return false }
    copies[wanted.id] = nil
    receipts[wanted.id] = try result.get()

    if isFinal, let volume = volumes[wanted.id] { try await store(volume, as: .whole) }
    return true
  }

  /// - Returns: the directory to copy into.
  private func prepareCopy(of wanted: DynamicHostVolume) async throws(ClientError) -> String {
    // On storage that both nodes share this is the source's copy, which the move would delete at its end.
    if volumes[wanted.id] == nil, let path = await existingPath(of: wanted) {
      throw ClientError(.invalid, "it has \(path) already: remove that if it is an old copy")
    }
    if volumes[wanted.id] == nil {
      try await requireSpace(for: wanted)
      try await store(wanted, as: .partial)
    }

    var volume: DynamicHostVolume = wanted
    volume.hostPath = try await mount(wanted)
    // A volume of an enforced size is a file system of its own, and a copy syncs only that.
    if wanted.move?.phase == .copying { try await synchronize() }
    try await store(volume, as: .partial)
    return volume.hostPath
  }

  /// The offer that the servers went by can be some seconds old, and a full disk would crash the tasks that are here.
  private func requireSpace(for volume: DynamicHostVolume) async throws(ClientError) {
    let needed = volume.move?.sizeMB ?? 0
    guard let space = await pool.run({ [directory] in DiskSpace.unclaimed(at: directory) }) else { return }

    let free = Int(clamping: space.bytes >> 20)
    guard needed > free else { return }
    throw ClientError(.invalid, "volume \"\(volume.name)\" needs \(needed) MiB of disk space, and \(free) are free")
  }

  private func deleteCopy(_ volume: DynamicHostVolume, after move: HostVolumeMove) async throws(ClientError) {
    // An export that began before the switch may still read this copy.
    try locks.requireUnlocked(volume.name)
    await copies.removeValue(forKey: volume.id)?.stop()

    if await existingPath(of: volume) != nil {
      try await pool.run { [mkdir] () throws(ClientError) in try mkdir.delete(volume) }
      try await synchronize()
    }

    // Until here the record of the withdrawn copy has named the target.
    if move.phase == .finishing {
      let note = HandOver(of: volume.id, to: volume.id, on: move.target)
      try await ClientError.wrapping("note the hand-over") { [store] in
        try await HandOverNotes(in: store).write(note, at: Moment.now.wall)
      }
    }

    try await forget(volume)
    log.info("deleted the copy of a host volume that is on another node", ["volume_id": "\(volume.id)"])
  }

  func existingPath(of volume: DynamicHostVolume) async -> String? {
    await pool.run { [settings] in VolumeShelter(directory: settings.directory).existingPath(of: volume.id) }
  }

  private func mount(_ volume: DynamicHostVolume) async throws(ClientError) -> String {
    try await pool.run { [mkdir] () throws(ClientError) in try mkdir.create(volume).hostPath }
  }

  private func mountExisting(_ volume: DynamicHostVolume) async throws(ClientError) -> String {
    do throws(ClientError) {
      return try await pool.run { [mkdir] () throws(ClientError) in try mkdir.find(volume).hostPath }
    } catch {
      // The code `invalid` ends the move at once.
      throw error.code == .notFound ? ClientError(.invalid, error.message) : error
    }
  }

  private func synchronize() async throws(ClientError) {
    try await transferring { [directory = settings.directory] in
      try FileDescriptor.open(directory, .directory).synchronizeFileSystem()
    }
  }
}
