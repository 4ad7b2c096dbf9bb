internal import Codec
internal import Model
internal import State
internal import Transport

// A server that has lost its disk founds a new cluster at the old address. A node that registered there would be told that it has no
// allocations, and would stop its tasks and delete their disks before anybody could restore a snapshot. So a cluster has an id,
// which its nodes remember (`ClusterMemory`).
extension NodeRPC {
  /// Refuses an unknown node that holds another cluster's data. A known node is admitted whatever it remembers, because a restored
  /// snapshot may have no id.
  func refuseForeignNode(_ request: NodeRegisterRequest) async throws(RPCError) {
    // With `onlyIfKnown` the answer is "not found", which sends the client to its other servers at once.
    if request.clusterID.isNone || request.onlyIfKnown || request.clusterID == reader.clusterID { return }
    guard await core.node(request.node.id) == nil else { return }

    throw RPCError(
      .conflict, "node \"\(request.node.name)\" has allocations or volumes of another cluster, \(request.clusterID)")
  }
}

extension Subsystem {
  /// Gives the cluster an id if it has none and all servers can store one.
  func ensureClusterID() async {
    guard reader.clusterID.isNone, raftStatus.supportsClusterTrust else { return }

    var generator = SystemRandomNumberGenerator()
    var naming = ClusterNaming()
    naming.id = Identifier(using: &generator)
    // It fails if this server no longer leads or an older one has joined. The next heartbeat tries again.
    _ = try? await core.propose(.clusterNaming(naming))
  }
}
