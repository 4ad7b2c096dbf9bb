package import Codec
package import Model
import State

/// The scheduler chooses where volumes move: it places their users as if each node that could take the volumes had them.
extension DryRun {
  package typealias MoveRefusal = VolumeMoveRequest.Refusal

  package var usesStandbys: Bool { cluster.features.usesStandbys }
  private var reader: StateReader { cluster.state.reader }

  /// Chooses the target of a move. Afterwards the copy has the move, and its users hold their capacity there.
  package mutating func begin(_ request: VolumeMoveRequest, region: String) throws(MoveRefusal) -> VolumeMove {
    var volumes = request.volumes(reader)
    guard !volumes.isEmpty else { throw .volume("volume not found") }
    let users = request.cause == .force ? [] : reader.users(of: volumes)

    for (position, volume) in volumes.enumerated() {
      if let obstacle = request.obstacle(to: volume, usedBy: users, reader) {
        throw .volume("volume \"\(volume.name)\" cannot move: \(obstacle)")
      }

      var move = HostVolumeMove()
      move.id = request.id
      move.source = volume.nodeID
      move.isForced = request.cause == .force
      move.sizeMB = request.usedBytes[volume.id].map { Int(max($0, 0) >> 20) + 1 } ?? 0
      volumes[position].move = move
      volumes[position].moveProblem = ""
    }

    holdCapacityOfMoves()
    var nodes: [Identifier]
    do throws(HostVolumePlacement.Failure) {
      nodes = try HostVolumePlacement.nodes(for: volumes, asked: request.node, state: reader, region: region)
    } catch {
      throw .volume(error.message)
    }

    // A node that has come back with an old copy would refuse. If there is no other, its refusal names the directory.
    let withOldCopy = Set(volumes.flatMap(reader.nodes(offering:)))
    if !withOldCopy.isSuperset(of: nodes) { nodes.removeAll(where: withOldCopy.contains) }

    // A volume joins a backup only if no other node fits, and its newest backup last. Earlier nodes are avoided less.
    let backups = volumes.flatMap(\.backups).filter { !$0.isReplacedData && !$0.nodeID.isNone }
    var avoided = request.avoidedNodes
    for backup in backups.sorted(by: { $0.time > $1.time }) where !avoided.contains(backup.nodeID) {
      avoided.insert(backup.nodeID, at: 0)
    }

    // Jobs that do not run may exclude each other, so they get their way only if one node suits all.
    let essential = Self.essential(among: users)
    let ofAll =
      essential.count == users.count
      ? nil : try? node(for: users, with: volumes, among: nodes, avoiding: avoided)
    let target: Identifier
    if let ofAll, !avoided.contains(ofAll) {
      target = ofAll
    } else {
      target = try node(for: essential, with: volumes, among: nodes, avoiding: avoided)
    }

    for position in volumes.indices {
      volumes[position].move?.target = target
      try rehearse(.hostVolumeChange(HostVolumeChange(volumes[position], entering: .copying)))
    }
    let move = VolumeMove(volumes)
    try holdCapacity(for: essential, of: move)
    return move
  }

  /// Chooses a node other than its own for a volume that is restored. The backup's node comes first, since it has the data.
  package func node(restoring backup: VolumeBackup, of volume: DynamicHostVolume, asked: Identifier?, region: String)
    throws(HostVolumePlacement.Failure) -> Identifier
  {
    // It needs what the target of a move needs.
    var arriving = volume
    arriving.move = HostVolumeMove()
    arriving.move?.source = volume.nodeID
    arriving.move?.sizeMB = Int(max(backup.sizeBytes, 0) >> 20) + 1

    let nodes = try HostVolumePlacement.nodes(for: [arriving], asked: asked, state: reader, region: region)
      .filter(reader.servesBackups)
    let holder = nodes.filter { $0 == backup.nodeID }
    guard let fallback = holder.first ?? nodes.first else {
      throw HostVolumePlacement.Failure(message: "the nodes that could take the volume must be upgraded first")
    }

    // Its jobs' other volumes on the same node will have to follow it.
    let users = Self.essential(among: reader.users(of: [volume]))
    let companions = reader.hostVolumes.map(\.value.value).filter { other in
      other.id != volume.id && other.nodeID == volume.nodeID && users.contains { !$0.requests(for: other).isEmpty }
    }

    // The data is worth having even if its jobs fit nowhere yet.
    for choice in [holder, nodes] where !choice.isEmpty {
      if let found = try? node(for: users, with: [arriving] + companions, among: choice, avoiding: []) { return found }
    }
    return fallback
  }

  /// Throws unless the target of a move can still take the users that run.
  package mutating func confirm(_ move: VolumeMove) throws(MoveRefusal) {
    try holdCapacity(for: reader.users(of: move.volumes).filter { $0.allocation != nil }, of: move)
  }

  /// The users that run, or else the first service.
  private static func essential(among users: [VolumeUser]) -> [VolumeUser] {
    let running = users.filter { $0.allocation != nil }
    return running.isEmpty ? users.prefix(1).filter { $0.spec.value.type == .service } : running
  }

  /// The users of a move that has just begun have no standbys yet, and those that wait for their volume never get any.
  private mutating func holdCapacityOfMoves() {
    for move in VolumeMove.all(in: reader) where move.phase != .undoing {
      let users = Self.essential(among: reader.users(of: move.volumes))
      // A move that has lost its capacity holds none.
      try? holdCapacity(for: users, of: move)
    }
  }

  private mutating func holdCapacity(for users: [VolumeUser], of move: VolumeMove) throws(MoveRefusal) {
    for user in users where reader.job(user.key)?.isStopped == false {
      let copies = user.allocation.map { [$0.value] + reader.standbys(of: $0.value) } ?? []
      if copies.contains(where: { $0.nodeID == move.target }) { continue }

      let arriving = reader.incomingVolumes(of: move.target).filter { $0.move != nil && $0.move?.phase != .undoing }
      _ = try place(user, with: arriving, among: [move.target], avoiding: [])
    }
  }

  /// The first user chooses a node, and the others have to fit beside it. A user that does not fit chooses next.
  /// - Parameter nodes: not empty, and the best for volumes without users first.
  private func node(
    for users: [VolumeUser], with volumes: [DynamicHostVolume], among nodes: [Identifier], avoiding: [Identifier]
  ) throws(MoveRefusal) -> Identifier {
    if users.isEmpty {
      return nodes.first { !avoiding.contains($0) } ?? avoiding.first(where: nodes.contains) ?? nodes[0]
    }

    var users = users
    var open = Set(nodes)
    search: while true {
      var trial = self
      let node = try trial.place(users[0], with: volumes, among: open, avoiding: avoiding)
      assert(open.contains(node), "a placement has left the nodes that it was confined to")
      open.remove(node)

      for position in users.indices.dropFirst() {
        do throws(MoveRefusal) {
          _ = try trial.place(users[position], with: volumes, among: [node], avoiding: [])
        } catch {
          if open.isEmpty { throw error }
          users.swapAt(0, position)
          continue search
        }
      }
      return node
    }
  }

  private mutating func place(
    _ user: VolumeUser, with volumes: [DynamicHostVolume], among nodes: Set<Identifier>, avoiding: [Identifier]
  ) throws(MoveRefusal) -> Identifier {
    let evaluation = Evaluation(of: user.spec.value, because: .nodeDrain, random: &random)
    var run = SchedulingRun(evaluation, in: queue.context(for: user.key, in: cluster)) { false }
    run.notePresent(reader.allocations(ofJob: user.key))
    run.withholdReservations(whilePlacing: [user.group])
    // A job that does not run waits for its quota on any node.
    if user.allocation == nil { run.quota = nil }

    guard let node = run.place(user, with: volumes, among: nodes, avoiding: avoiding, random: &random) else {
      throw .user(user.key, group: user.group.name, run.waits[user.group.name].first)
    }
    try rehearse(.planResult(run.plan))
    return node
  }

  private mutating func rehearse(_ entry: LogEntry) throws(MoveRefusal) {
    do throws(StateError) { try apply(entry) } catch { throw .volume("\(error)") }
  }
}
