import ClusterTrust
import Codec
import Model
import State
import TestKit
import Testing
import Transport

@testable import Server

/// Which nodes of other machines a closed cluster registers.
@Suite(.timeLimit(.minutes(10))) struct NodeAdmissionTests {
  private struct Closed {
    let cluster: TestServer
    let ca: ClusterCA
    let connection: RPCConnection

    static func with(_ body: (Closed) async throws -> Void) async throws {
      let folder = try TemporaryFolder()
      let ca = try ClusterCA.generate()
      try TrustFiles(folder: folder.path).store(ca)
      // The gate gets an endpoint of its own, so that the test's server takes plain connections.
      let endpoints = try [RPCRole.server, .client].map { role in
        try RPCEndpoint(configuration: RPCConfiguration(ourselves: RPCPeer(role: role, region: "global", name: "test")))
        {
          _ in []
        }
      }
      let gate = try ServerGate(
        TrustFiles(folder: folder.path), endpoint: endpoints[0], isOpen: false, isBlank: true, hadPeers: false
      ) { [] }
      let cluster = try await TestServer { $0.gate = gate }
      _ = try await cluster.server.core.propose(.trustChange(TrustChange.with { $0.ca = StoredClusterCA() }))

      try await body(Closed(cluster: cluster, ca: ca, connection: try await endpoints[1].connect(to: cluster.address)))
      for endpoint in endpoints { await endpoint.close() }
      try await cluster.remove()
    }

    func token(_ role: JoinToken.Role = .client, by other: ClusterCA? = nil) throws -> JoinToken {
      var fields = JoinToken.Fields()
      fields.id = try ca.tokenID(region: "global")
      fields.region = "global"
      fields.nodePool = "default"
      fields.expiry = cluster.clock.now + .hours(1)
      return try JoinToken(role, fields, signedBy: other ?? ca)
    }

    /// Returns the pass.
    @discardableResult
    func register(_ id: Identifier, _ token: String, secret: UInt64 = 1, pool: String = "default") async throws
      -> String
    {
      var request = NodeRegisterRequest(node: Node(), secretID: Identifier(high: secret, low: secret))
      request.node.id = id
      request.node.name = "n"
      request.node.nodePool = pool
      request.joinToken = token
      request.keepsPass = true
      let bytes = try await connection.call(
        method: ClientRPC.register, body: Binary.encode(request), timeout: .seconds(30))
      return try Binary.decode(NodeHeartbeatResponse.self, from: bytes).pass
    }

    func expectRefusal(_ reason: String, _ registration: () async throws -> String) async {
      let error = await #expect(throws: RPCError.self) { try await registration() }
      #expect(error?.code == .unauthenticated && error?.message.contains(reason) == true, "\(reason): \(error as Any)")
    }

    /// Forgets a node without a purge, as the garbage collector does.
    func collect(_ id: Identifier) async throws {
      _ = try await cluster.server.core.propose(.nodeDeregistration(NodeDeregistration.with { $0.nodes = [id] }))
    }
  }

  @Test func aNewNodeNeedsAValidClientTokenOfItsPool() async throws {
    try await Closed.with { closed in
      let token = try closed.token().text
      await closed.expectRefusal("no introduction token") { try await closed.register(.random(), "") }
      await closed.expectRefusal("node pool") { try await closed.register(.random(), token, pool: "prod") }
      await closed.expectRefusal("another machine") {
        try await closed.register(.random(), try closed.token(.server).text)
      }
      await closed.expectRefusal("not made by this cluster") {
        try await closed.register(.random(), try closed.token(by: try ClusterCA.generate()).text)
      }
      for _ in 1...2 { try await closed.register(.random(), token) }
      #expect(closed.cluster.reader.nodes.count == 2)

      try await closed.cluster.pass(.minutes(61))
      await closed.expectRefusal("expired") { try await closed.register(.random(), token) }
    }
  }

  @Test func aRevokedTokenStaysRevoked() async throws {
    try await Closed.with { closed in
      let token = try closed.token()
      let member = Identifier.random()
      try await closed.register(member, token.text)
      _ = try await closed.cluster.server.identities.revokeJoinToken(token.fields.id)
      try await closed.register(member, token.text)

      // Not even a node that takes the token's id brings it back.
      try await closed.register(token.fields.id, try closed.token().text)
      await closed.expectRefusal("revoked") { try await closed.register(.random(), token.text) }
    }
  }

  @Test func aCollectedNodeReturnsByItsPassAndAPurgedNodeDoesNot() async throws {
    try await Closed.with { closed in
      let id = Identifier.random()
      let pass = try await closed.register(id, try closed.token().text)
      #expect(try await closed.register(id, pass).isEmpty, "a young pass is not renewed")

      try await closed.collect(id)
      await closed.expectRefusal("not for this machine") { try await closed.register(id, pass, secret: 2) }
      await closed.expectRefusal("another machine") { try await closed.register(.random(), pass) }
      try await closed.register(id, pass)

      _ = try await closed.cluster.server.nodes.purgeNode(id)
      await closed.expectRefusal("purged") { try await closed.register(id, pass) }

      let next = try await closed.register(id, try closed.token().text)
      try await closed.collect(id)
      try await closed.register(id, next)
    }
  }

  @Test func anUnknownNodeIsPurgedOnlyByForce() async throws {
    try await Closed.with { closed in
      let server = closed.cluster.server
      let id = Identifier.random()
      let error = await #expect(throws: ServerError.self) { try await server.nodes.purgeNode(id) }
      #expect(error?.message.contains("force=true") == true && !server.reader.isRevoked(id))

      _ = try await server.nodes.purgeNode(id, force: true)
      #expect(server.reader.isRevoked(id))
    }
  }

  @Test func noMethodServesAStranger() async throws {
    try await Closed.with { closed in
      var request = Enrolment.Request()
      request.token = try closed.token().text
      request.attempt = .random()
      for (name, method) in RPCMethod.all {
        await #expect(throws: RPCError.self, "\(name)") {
          switch method.handler {
          case .call:
            _ = try await closed.connection.call(method: name, body: Binary.encode(request), timeout: .seconds(30))
          case .stream: _ = try await closed.connection.openStream(method: name).read()
          }
        }
      }
    }
  }
}
