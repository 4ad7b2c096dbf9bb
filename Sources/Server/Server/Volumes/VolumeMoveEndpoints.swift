internal import Async
public import Codec
internal import Explain
public import Model
internal import Scheduler
internal import State
internal import Transport

/// Begins and cancels the moves of dynamic host volumes, and relays their data.
public struct VolumeMoveEndpoints: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  let clients: ConnectedClients
  let dryRuns: DryRuns
  let backups: VolumeBackupEndpoints

  /// Records a move, which the leader then carries out.
  /// - Parameter node: nil to have one chosen.
  /// - Returns: the volume as it was recorded.
  public func begin(_ id: Identifier, namespace: String, to node: Identifier?, force: Bool) async throws(ServerError)
    -> DynamicHostVolume
  {
    _ = try HostVolumeEndpoints.hostVolume(id, namespace, in: reader)

    var request = VolumeMoveRequest(Identifier.random(), of: id, by: force ? .force : .command)
    request.node = node
    return try await begin(request).volumes[0]
  }

  func begin(_ asked: VolumeMoveRequest) async throws(ServerError) -> VolumeMove {
    var request = asked
    for volume in asked.volumes(reader) {
      try HostVolumeEndpoints.requireNoVolumeInside(volume, reader)
      request.usedBytes[volume.id] = try await usedBytes(of: volume)
    }

    let first = try await plan(request)
    let exposed =
      request.cause == .force ? [] : first.volumes.filter { reader.needsBackup($0, beforeMovingTo: first.target) }
    for volume in exposed { try await backUp(volume, awayFrom: first.target) }

    // A backup changes the volume's record.
    let move = exposed.isEmpty ? first : try await plan(request)

    for (position, volume) in move.volumes.enumerated() {
      do throws(ServerError) {
        try await update(volume) { state throws(ServerError) in
          let begun = VolumeMove(move.id, to: move.target, in: state)
          guard position == 0 || begun?.phase.isReversible == true else { throw Self.overtaken }
          try Self.requirePlace(for: volume, on: move.target, state)

          var random = SystemRandomNumberGenerator()
          return move.change(of: volume, entering: .copying, state, random: &random)
        }
      } catch {
        // The others must not move alone. If the leadership is lost, the next leader finds no place for their standbys.
        if position > 0 { _ = try? await giveUp(move.id, to: move.target, because: error.message) }
        throw error
      }
    }
    return move
  }

  private func plan(_ request: VolumeMoveRequest) async throws(ServerError) -> VolumeMove {
    try await dryRuns.run { [region = configuration.region] dryRun, _ throws(ServerError) in
      do throws(VolumeMoveRequest.Refusal) {
        return try dryRun.begin(request, region: region)
      } catch {
        throw ServerError(.conflict, error.sentence(dryRun.cluster.state.reader))
      }
    }
  }

  /// One lost machine must not take a volume and its backups. A long backup goes on after the refusal, and a drain asks again.
  private func backUp(_ volume: DynamicHostVolume, awayFrom target: Identifier) async throws(ServerError) {
    let begun = try await backups.backUp(volume.id, namespace: volume.namespace, except: target)
    let state = await reader(watching: [.table(.hostVolumes)], deadline: now + Self.backupTime) { state in
      state.hostVolumes[volume.id]?.value.transfer != begun.transfer
    }

    let current = try HostVolumeEndpoints.hostVolume(volume.id, volume.namespace, in: state)
    guard current.newestBackup?.nodeID == target else { return }

    let hasFailed = current.transfer == nil && !current.transferProblem.isEmpty
    throw ServerError(
      .conflict,
      "volume \"\(volume.name)\" cannot move to the node of its backups before another node has one: "
        + (hasFailed ? current.transferProblem : "try again when that backup is complete"))
  }

  /// Another request may have taken the name or the space since the dry run.
  private static func requirePlace(for volume: DynamicHostVolume, on target: Identifier, _ state: StateReader)
    throws(ServerError)
  {
    let isTaken = state.hostVolumes.contains { _, other in
      other.value.name == volume.name && [other.value.nodeID, other.value.move?.target].contains(target)
    }
    guard !isTaken, let node = state.node(target)?.value,
      HostVolumePlacement.lackOfSpace(for: [volume], on: node, state) == nil
    else { throw overtaken }
  }

  /// Nil where the size does not matter.
  private func usedBytes(of volume: DynamicHostVolume) async throws(ServerError) -> Int64? {
    guard volume.isMovable, volume.move == nil, volume.geometry == nil else { return nil }

    let deadline = now + Self.measuringTime
    var backoff = Backoff(limit: .seconds(1))
    while now < deadline, !Task.isCancelled {
      guard reader.shown(volume).state == DynamicHostVolume.ready else { return nil }

      let copy = await clients.copy(volume.id, on: volume.nodeID, measuring: true)
      let isMeasuring = copy.condition == .complete && copy.volume != nil && copy.usedBytes == nil
      guard isMeasuring || copy.condition == .unknown else { return copy.usedBytes }
      await backoff.wait()
    }
    throw ServerError(.conflict, "the node of volume \"\(volume.name)\" has not measured it yet: try again")
  }

  /// Gives a move up, unless the volume has changed nodes already.
  public func cancel(_ id: Identifier, namespace: String) async throws(ServerError) -> UInt64 {
    guard let move = try HostVolumeEndpoints.hostVolume(id, namespace, in: reader).move else { throw Self.irreversible }
    return try await giveUp(move.id, to: move.target, because: "it was cancelled")
  }

  /// One entry decides for all volumes of the move.
  func giveUp(_ id: Identifier, to target: Identifier, because reason: String) async throws(ServerError) -> UInt64 {
    try await core.propose { state throws(ServerError) in
      guard let move = VolumeMove(id, to: target, in: state), move.phase.isReversible else { throw Self.irreversible }

      var random = SystemRandomNumberGenerator()
      var change = move.change(of: move.volumes[0], entering: .undoing, state, random: &random)
      change.volume?.moveProblem = reason
      change.evaluations += systemEvaluations(for: .none, state)
      return .hostVolumeChange(change)
    }.index
  }

  private static let measuringTime: Nanoseconds = .seconds(30)
  private static let backupTime: Nanoseconds = .seconds(20)
  private static let irreversible: ServerError = .init(.conflict, "the volume has no move that can still be cancelled")
  static let overtaken: ServerError = .init(.conflict, "the volume was changed by another request meanwhile: try again")

  /// Proposes a change of a volume, provided that its record is still the one that the change was decided on.
  func update(
    _ seen: DynamicHostVolume, _ change: @escaping @Sendable (StateReader) throws(ServerError) -> HostVolumeChange
  )
    async throws(ServerError)
  {
    _ = try await core.propose { state throws(ServerError) in
      guard state.hostVolumes[seen.id]?.value.modifyIndex == seen.modifyIndex else { throw Self.overtaken }
      return .hostVolumeChange(try change(state))
    }
  }

  /// Connects the target of a move or a transfer, and no other node, with its source.
  /// - Parameter isRelayed: the request comes from another server, which has found the source connected to this one.
  func relayData(_ request: HostVolumeDataRequest, isRelayed: Bool, to stream: RPCStream) async throws {
    var onward: HostVolumeDataRequest = request
    onward.secretID = .none
    onward.transferring = nil

    // The leader calls the target at once, and this server may apply the entry a moment later.
    let state = await reader(watching: [.table(.hostVolumes)], deadline: now + .seconds(2)) { state in
      let volume = state.hostVolumes[request.volume]?.value
      return [volume?.move?.id, volume?.transfer?.id].contains(request.move)
    }

    let volume = state.hostVolumes[request.volume]?.value
    let node: Identifier
    if let move = volume?.move, move.id == request.move, move.target == request.nodeID, move.phase.isReversible {
      node = move.source
    } else if let volume, let transfer = volume.transfer, transfer.id == request.move, transfer.target == request.nodeID
    {
      node = transfer.restoring?.nodeID ?? volume.nodeID
      onward.transferring = volume
    } else {
      throw RPCError(.permissionDenied, "volume \(request.volume) is not being copied to node \(request.nodeID)")
    }

    if let source = clients.connection(toNode: node) {
      return try await stream.relay(to: source, method: HostVolumeDataRequest.methodOfNode, onward)
    }

    guard !isRelayed, let server = await clients.connection(toServerOf: node) else {
      throw RPCError(.unavailable, "node \(node) is not connected")
    }
    try await stream.relay(to: server, method: ServerRPC.relayVolumeData, onward)
  }
}
