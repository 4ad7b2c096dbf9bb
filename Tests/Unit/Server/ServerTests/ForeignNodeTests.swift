import Codec
import Model
import State
import Testing
import Transport

@testable import Server

/// Which nodes a cluster admits, by what they remember and where they run.
@Suite(.timeLimit(.minutes(10))) struct ForeignNodeTests {
  private let otherCluster: Identifier = Identifier(high: 7, low: 7)

  /// Returns the refusal, or nil if the node is admitted.
  private func register(_ node: Node, over peer: FakeNode, of cluster: Identifier = .none) async -> RPCError? {
    var request = NodeRegisterRequest(node: node, secretID: peer.secret)
    request.clusterID = cluster
    do {
      try await peer.call(ClientRPC.register, request, NodeHeartbeatResponse.self)
      return nil
    } catch {
      return error as? RPCError ?? RPCError(.internal, "\(error)")
    }
  }

  @Test func onlyAnUnknownNodeWithAnotherClustersDataIsRefused() async throws {
    let server = try await TestServer()
    let known = try await FakeNode(server, "known")
    let cluster = try await known.beat().clusterID
    try #require(!cluster.isNone && cluster == server.reader.clusterID)

    var unknown = known.node
    unknown.id = Identifier(high: 1, low: 1)
    #expect(await register(unknown, over: known, of: otherCluster)?.code == .conflict)
    #expect(server.reader.node(unknown.id) == nil)

    #expect(await register(known.node, over: known, of: otherCluster) == nil)
    #expect(await register(unknown, over: known, of: cluster) == nil, "a node that was collected returns")
    #expect(server.reader.clusterID == cluster)
    try await server.remove()
  }

  @Test func aCopyWaitsUntilTheOriginalIsDown() async throws {
    func place(_ node: inout Node, instance: String, address: String) {
      node.attributes[Node.instanceAttribute] = instance
      node.attributes["unique.network.ip-address"] = address
      node.httpAddr = "127.0.0.1:4646"
    }
    let server = try await TestServer()
    let original = try await FakeNode(server, "one") { place(&$0, instance: "first boot", address: "192.0.2.1") }
    var node = original.node

    place(&node, instance: "second boot", address: "192.0.2.1")
    #expect(await register(node, over: original) == nil, "a reboot")
    place(&node, instance: "second boot", address: "192.0.2.2")
    #expect(await register(node, over: original) == nil, "a new address")

    place(&node, instance: "copy", address: "192.0.2.3")
    #expect(await register(node, over: original)?.message.contains("copy of its identity") == true)
    try await original.beat(.down)
    #expect(await register(node, over: original) == nil)
    try await server.remove()
  }
}
