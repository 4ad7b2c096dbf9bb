internal import Codec
internal import Model
internal import State
internal import Transport

/// The first two fields of every request that a node makes.
struct NodeCredentials: Record {
  var nodeID: Identifier = .none
  var secretID: Identifier = .none

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "NodeID", &nodeID)
    v.field(2, "SecretID", &secretID)
  }
}

extension NodeRPC {
  /// Refuses a request unless it carries the id and the secret of a registered node.
  func requireNode(_ request: RPCRequest) async throws(RPCError) {
    let given: NodeCredentials = try request.decoded()
    guard !given.secretID.isNone else {
      throw RPCError(.permissionDenied, "\(request.method) is for registered nodes: the request has no node secret")
    }
    if reader.node(given.nodeID)?.value.secretID.isSameSecret(as: given.secretID) == true { return }
    // The node may have registered at another server a moment ago.
    if !raftStatus.isLeading, await !catchUpWithLeader(), !raftStatus.isLeading {
      throw RPCError(.noLeader, raftStatus.withoutLeader)
    }
    _ = try await authenticated(given.nodeID, given.secretID)
  }
}
