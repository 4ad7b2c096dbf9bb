internal import Codec
internal import Model
internal import Scheduler
internal import State
internal import Transport

/// Asks nodes what they have of volumes and disks.
extension ConnectedClients {
  /// Longer than a node waits for its measurements, and short enough for a status command.
  private static let copiesTimeout: Duration = .seconds(5)

  /// All copies on a node; none if it does not answer.
  func copies(on node: Identifier, measuring: Bool) async -> [DataCopy] {
    // The node may be away. Callers then show what the servers know.
    (try? await ask(node, about: .none, measuring: measuring)) ?? []
  }

  /// One copy. Its condition is `unknown` if the node does not answer.
  func copy(_ id: Identifier, on node: Identifier, measuring: Bool = false) async -> DataCopy {
    let answer = try? await ask(node, about: id, measuring: measuring)
    let copy = answer?.first { $0.id == id } ?? DataCopy(id, answer == nil ? .unknown : .absent)
    return attributing(copy, to: node)
  }

  /// Follows a trail to its end.
  func follow(_ start: HandOverTrail, measuring: Bool = false) async -> HandOverTrail {
    var trail = start
    while let place = trail.next { trail.add(await copy(place.id, on: place.node, measuring: measuring)) }
    return trail
  }

  func ask(_ node: Identifier, about id: Identifier, measuring: Bool) async throws(RPCError) -> [DataCopy] {
    guard reader.node(node)?.value.status == .ready else { throw RPCError(.unavailable, "node \(node) is not ready") }

    var request = DataCopyRequest()
    request.id = id
    request.measures = measuring
    let list: DataCopyList = try await call(node: node, DataCopyRequest.method, request, timeout: Self.copiesTimeout)
    return list.copies.map { attributing($0, to: node) }
  }

  /// A node speaks only for itself, whatever its answer says.
  private func attributing(_ answer: DataCopy, to node: Identifier) -> DataCopy {
    var copy = answer
    copy.nodeID = node
    copy.nodeName = reader.node(node)?.value.name ?? node.description
    return copy
  }
}
