internal import Async
public import Codec
internal import Explain
internal import Log
public import Model
internal import Scheduler
internal import State
internal import Transport

/// Makes a volume available whose recorded node does not have its data.
///
/// A volume is created once, so nothing else puts an empty directory in the place of a missing one. The leader adopts the copy
/// that a `HandOverTrail` leads to. In every other case an operator chooses a copy, or an empty start. No copy is deleted.
extension HostVolumeEndpoints {
  /// What the nodes have of a volume, and what to do if it is unavailable.
  public func inspect(_ id: Identifier, namespace: String) async throws(ServerError) -> DataCopyList {
    let volume = try Self.hostVolume(id, namespace, in: reader)

    var list = DataCopyList()
    list.copies = await clients.follow(HandOverTrail(of: volume), measuring: true).copies

    let others = reader.nodes(offering: volume) + (volume.move.map { [$0.source, $0.target] } ?? [])
    for node in others where !list.copies.contains(where: { $0.nodeID == node }) {
      list.copies.append(await clients.copy(id, on: node, measuring: true))
    }

    list.advice = volume.advice(about: list.copies, reader)
    guard !list.advice.isEmpty, reader.isMissing(volume) else { return list }

    // The volume may have been deleted and created again since a restored snapshot.
    do throws(ServerError) {
      try await requireNoForgottenVolume(like: volume)
    } catch {
      list.advice.insert("A newer volume may have taken its place: \(error.message)", at: 1)
    }
    return list
  }

  // MARK: An operator's choice

  /// Gives an unavailable volume an empty directory on its recorded node.
  public func startAfresh(_ id: Identifier, namespace: String) async throws(ServerError) -> DynamicHostVolume {
    let volume = try Self.hostVolume(id, namespace, in: reader)
    try Self.requireSettled(volume)
    guard volume.isMovable else {
      throw ServerError(.invalid, "the plugin mkdir has not made volume \"\(volume.name)\": delete it and make another")
    }

    try Self.requireFreeName(of: volume, on: volume.nodeID, reader)

    let path = try await path(after: HostVolumeRPC.startAfresh, of: chosenNow(volume))
    logger.warn("a host volume starts afresh, without its data", ["volume_id": "\(id)"])
    return try await record(volume, on: volume.nodeID, at: path, replacing: volume)
  }

  /// Makes a node's copy the one that counts. The servers need not know the volume: it may be newer than a restored snapshot.
  public func recover(_ id: Identifier, namespace: String, from node: Identifier) async throws(ServerError)
    -> DynamicHostVolume
  {
    guard reader.node(node) != nil else { throw ServerError(.notFound, "node not found") }
    let copy = await clients.copy(id, on: node)
    guard reader.hostVolumes[id] != nil else { return try await recordForgotten(copy, namespace: namespace) }

    var volume = try Self.hostVolume(id, namespace, in: reader)
    guard volume.isMovable else {
      throw ServerError(.invalid, "the plugin mkdir has not made volume \"\(volume.name)\", so it has no other copies")
    }
    if volume.move?.phase.isReversible != false { try Self.requireSettled(volume) }
    try Self.requireLeft(volume, reader)

    let path = try await offer(copy, of: chosenNow(volume))
    if volume.nodeID != node { volume = try await withdraw(volume) }
    return try await record(volume, on: node, at: path, replacing: volume)
  }

  /// The record that makes a node's copy the newest, which ends any `VolumeDoubt`.
  private func chosenNow(_ volume: DynamicHostVolume) -> DynamicHostVolume {
    var chosen = volume
    chosen.modifyTime = now.nanoseconds
    return chosen
  }

  /// Users that have been told to go are not awaited on a node that is away. They can reach only that node's copy.
  private static func requireLeft(_ volume: DynamicHostVolume, _ state: StateReader) throws(ServerError) {
    let isAway = state.node(volume.nodeID)?.value.status != .ready
    if !isAway || hasStayingUser(volume, state) { try requireUnused(volume, state) }
  }

  private static func hasStayingUser(_ volume: DynamicHostVolume, _ state: StateReader) -> Bool {
    state.allocations(using: volume).contains { user in
      let request = user.value.desiredTransition
      return !user.value.isServerTerminal && (request.migrate != true || request.prepare == true)
    }
  }

  private func recordForgotten(_ copy: DataCopy, namespace: String) async throws(ServerError) -> DynamicHostVolume {
    guard copy.isWhole, let volume = copy.volume, volume.id == copy.id, volume.namespace == namespace else {
      throw ServerError(
        .notFound,
        "volume not found: node \"\(copy.nodeName)\" shows no volume \(copy.id) of namespace \"\(namespace)\"")
    }

    let path = try await offer(copy, of: volume)
    return try await record(volume, on: copy.nodeID, at: path, replacing: nil)
  }

  /// Ends placements on the recorded node, which may still offer its own copy.
  private func withdraw(_ seen: DynamicHostVolume) async throws(ServerError) -> DynamicHostVolume {
    _ = try await core.propose { state throws(ServerError) in
      guard state.hostVolumes[seen.id]?.value == seen else { throw VolumeMoveEndpoints.overtaken }
      try Self.requireLeft(seen, state)

      var change = HostVolumeChange(seen, entering: nil)
      change.volume?.state = DynamicHostVolume.unavailable
      return .hostVolumeChange(change)
    }
    return try Self.hostVolume(seen.id, seen.namespace, in: reader)
  }

  // MARK: After a restore

  /// Refuses a new volume that would take the place of one that a restore has made the servers forget.
  func requireNoForgottenVolume(like new: DynamicHostVolume) async throws(ServerError) {
    let state = reader
    guard state.restoredAt > 0 else { return }

    let nodes = state.nodes.map(\.value.value).filter { node in
      !state.hasToldOfVolumes(node) || offersUnknownVolume(node, named: new.name)
    }

    let objections = await withTaskGroup(of: String?.self) { group in
      for node in nodes { group.addTask { await objection(of: node, to: new) } }

      var found: [String] = []
      for await case let objection? in group { found.append(objection) }
      return found
    }
    if let objection = objections.min() { throw ServerError(.conflict, objection) }
  }

  private func offersUnknownVolume(_ node: Node, named name: String) -> Bool {
    guard let id = node.hostVolumes[name].flatMap({ Identifier($0.id) }), !id.isNone else { return false }
    return reader.hostVolumes[id] == nil
  }

  /// Nil if the node has no forgotten volume with the new one's name and namespace.
  private func objection(of node: Node, to new: DynamicHostVolume) async -> String? {
    let forgotten = "a volume \"\(new.name)\" that the restored servers do not know"

    let copies: [DataCopy]
    do throws(RPCError) {
      copies = try await clients.ask(node.id, about: .none, measuring: false)
    } catch {
      return "node \"\(node.name)\" does not answer, and may have \(forgotten): try again when it is back. "
        + "If it is gone for good, remove it with `serai operator api -X PUT /v1/node/\(node.id)/purge`"
    }

    let namesakes = copies.filter { $0.volume?.name == new.name && $0.volume?.namespace == new.namespace }
    guard let copy = namesakes.first(where: { $0.condition == .complete && reader.hostVolumes[$0.id] == nil }) else {
      return nil
    }
    return "node \"\(node.name)\" has \(forgotten). Bring it back with "
      + "`serai volume recover -node \(node.id) \(commandTarget(copy.id.description, in: new.namespace))`, "
      + "and then use it or delete it"
  }

  /// The leader's loop. It looks for the volumes that their recorded nodes do not offer, and for outdated copies in use.
  func keepAdoptingVolumes() async {
    @Sendable func sought(_ state: StateReader) -> [DynamicHostVolume] {
      // This runs at each change of a node, and finding a doubt reads all nodes.
      let strays = state.volumesWithUnrecordedCopies

      return state.hostVolumes.map(\.value.value).filter { volume in
        // A restored move in any other phase is undone first.
        let isSettled = volume.move == nil || volume.move?.phase == .finishing
        guard isSettled, volume.createIndex < state.restoredAt, volume.isMovable else { return false }
        return state.isMissing(volume) || strays.contains(volume.id) && Self.isUsedWhileOutdated(volume, state)
      }
    }

    let watched: [WatchKey] = [.table(.hostVolumes), .table(.nodes)]
    var backoff = Backoff(first: .milliseconds(250), limit: .seconds(10))

    while !Task.isCancelled {
      // Only a restore makes a record older than the data. It changes every table.
      _ = await reader(watching: [.table(.hostVolumes)], deadline: now + .hours(1)) { $0.restoredAt > 0 }
      guard reader.restoredAt > 0 else { continue }

      let volumes = sought(await reader(watching: watched, deadline: now + .hours(1)) { !sought($0).isEmpty })
      for volume in volumes {
        if reader.isMissing(volume) { await adopt(volume) } else { await stopUsers(ofOutdated: volume.id) }
      }

      // Nothing announces that a node on a trail answers again.
      if sought(reader).isEmpty { backoff.reset() } else { await backoff.wait() }
    }
  }

  /// The snapshot may list allocations as running whose node has been off ever since.
  private static func isUsedWhileOutdated(_ volume: DynamicHostVolume, _ state: StateReader) -> Bool {
    guard hasStayingUser(volume, state), case .newerCopy = state.doubt(about: volume) else { return false }
    return true
  }

  private func stopUsers(ofOutdated id: Identifier) async {
    // The loop tries again if this entry fails.
    _ = try? await core.propose { state throws(ServerError) in
      guard let volume = state.hostVolumes[id]?.value, Self.isUsedWhileOutdated(volume, state) else {
        return .noOperation
      }

      var change = HostVolumeChange(volume, entering: nil)
      var random = SystemRandomNumberGenerator()
      change.replaceUsers(of: volume, state, random: &random)
      return .hostVolumeChange(change)
    }
  }

  private func adopt(_ volume: DynamicHostVolume) async {
    let trail = await clients.follow(HandOverTrail(of: volume))
    guard let copy = trail.adoptableCopy(of: volume, reader) else { return }

    do throws(ServerError) {
      let path = try await offer(copy, of: volume)
      _ = try await record(volume, on: copy.nodeID, at: path, replacing: volume)
      logger.info("adopted a host volume that had moved", ["volume_id": "\(volume.id)", "node": copy.nodeName])
    } catch {
      logger.warn("failed to adopt a host volume, trying again", ["volume_id": "\(volume.id)", "error": error.message])
    }
  }

  // MARK: Common steps

  /// Has a node offer its copy. No job can use that copy until it is recorded.
  /// - Returns: its path.
  private func offer(_ copy: DataCopy, of volume: DynamicHostVolume) async throws(ServerError) -> String {
    try Self.requireFreeName(of: volume, on: copy.nodeID, reader)
    if copy.condition == .complete, reader.nodes(offering: volume) == [copy.nodeID] { return copy.path }

    var wanted = volume
    wanted.nodeID = copy.nodeID
    return try await path(after: HostVolumeRPC.adopt, of: wanted)
  }

  private func path(after method: String, of volume: DynamicHostVolume) async throws(ServerError) -> String {
    let outcome = try await ask(method, about: volume)
    guard outcome.error.isEmpty else { throw ServerError(.conflict, outcome.error) }
    return outcome.hostPath
  }

  /// - Parameter seen: the record that the decision was made on; nil if there was none.
  private func record(
    _ volume: DynamicHostVolume, on node: Identifier, at path: String, replacing seen: DynamicHostVolume?
  ) async throws(ServerError) -> DynamicHostVolume {
    _ = try await core.propose { [region = configuration.region] state throws(ServerError) in
      guard state.hostVolumes[volume.id]?.value == seen else { throw VolumeMoveEndpoints.overtaken }
      try Self.requireFreeName(of: volume, on: node, state)
      if seen == nil { try state.requireQuota(for: volume, region: region) }

      var found = volume
      if found.firstNodeID.isNone, node != volume.nodeID { found.firstNodeID = volume.nodeID }
      found.nodeID = node
      found.nodePool = state.node(node)?.value.nodePool ?? volume.nodePool
      found.hostPath = path
      found.state = DynamicHostVolume.ready
      found.moveProblem = ""
      found.transfer = nil

      var change = HostVolumeChange(found, entering: nil)
      change.evaluations = systemEvaluations(for: .none, state)
      return .hostVolumeChange(change)
    }
    return try Self.hostVolume(volume.id, volume.namespace, in: reader)
  }

  /// A node offers one volume of a name, and would drop the other. A record of a volume that has left the node is no obstacle.
  private static func requireFreeName(of volume: DynamicHostVolume, on node: Identifier, _ state: StateReader)
    throws(ServerError)
  {
    guard let other = state.node(node)?.value.hostVolumes[volume.name], other.id != volume.id.description else {
      return
    }
    throw ServerError(.conflict, "node \(node) has another volume \"\(volume.name)\": move or delete that first")
  }
}
