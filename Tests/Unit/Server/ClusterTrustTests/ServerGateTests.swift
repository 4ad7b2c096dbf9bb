import Codec
import TestKit
import Testing
import Transport

@testable import ClusterTrust

/// Who gets a connection to a server, over real sockets.
@Suite(.timeLimit(.minutes(10))) struct ServerGateTests {
  private struct Machine {
    let folder: TemporaryFolder
    let endpoint: RPCEndpoint
    let gate: ServerGate
    let address: String

    init(ca: ClusterCA?, isOpen: Bool = false, isBlank: Bool = true, trustsLocalPeers: Bool? = nil) throws {
      folder = try TemporaryFolder()
      let files = TrustFiles(folder: folder.path)
      if let ca { try files.store(ca) }
      endpoint = try ServerGateTests.endpoint(.server, trustsLocalPeers: trustsLocalPeers)
      gate = try ServerGate(files, endpoint: endpoint, isOpen: isOpen, isBlank: isBlank, hadPeers: false) { [] }
      let port = try endpoint.listen(address: "127.0.0.1", port: 0)
      try endpoint.listenLocally(as: "127.0.0.1", port: port)
      address = "127.0.0.1:\(port)"
    }
  }

  /// How a call went.
  private enum Way { case refused, plain, encrypted, certified, local }

  /// Answers each call with whether the caller is vouched for.
  private static func endpoint(_ role: RPCRole, trustsLocalPeers: Bool? = nil) throws -> RPCEndpoint {
    var configuration = RPCConfiguration(ourselves: RPCPeer(role: role, region: "global", name: "test"))
    if let trustsLocalPeers { configuration.trustsLocalPeer = { _ in trustsLocalPeers } }
    return try RPCEndpoint(configuration: configuration) { [$0.isVouchedFor ? 1 : 0] }
  }

  private func way(from caller: RPCEndpoint, to machine: Machine) async -> Way {
    guard let connection = try? await caller.connect(to: machine.address),
      let answer = try? await connection.call(method: "m", body: [], timeout: .seconds(30))
    else { return .refused }
    if answer == [1] { return connection.isLocal ? .local : .certified }
    return connection.isEncrypted ? .encrypted : .plain
  }

  private func holder(ofTokenBy ca: ClusterCA, claiming role: RPCRole) throws -> RPCEndpoint {
    let endpoint = try Self.endpoint(role)
    endpoint.security = try JoinToken(.client, JoinToken.Fields(), signedBy: ca).security(forServersOf: "global")
    return endpoint
  }

  @Test func aClosedServerTakesOnlyServersWithItsCA() async throws {
    let ca = try ClusterCA.generate()
    let server = try Machine(ca: ca)
    let callers: [(RPCEndpoint, Way)] = [
      (try Machine(ca: ca).endpoint, .certified),
      (try Machine(ca: try ClusterCA.generate()).endpoint, .refused),
      (try Self.endpoint(.server), .refused),
      (try holder(ofTokenBy: ca, claiming: .server), .refused),
      (try holder(ofTokenBy: ca, claiming: .client), .encrypted),
      (try holder(ofTokenBy: try ClusterCA.generate(), claiming: .client), .refused),
      (try Self.endpoint(.client), .plain),
    ]
    for (number, (caller, expected)) in callers.enumerated() {
      #expect(await way(from: caller, to: server) == expected, "caller \(number)")
      await caller.close()
    }
    await server.endpoint.close()
  }

  @Test func aClosedServerWithoutACADialsNoStranger() async throws {
    let waiting = try Machine(ca: nil)
    let open = try Machine(ca: nil, isOpen: true)
    #expect(await way(from: waiting.endpoint, to: open) == .refused)
    #expect(await way(from: open.endpoint, to: open) == .plain)
    for machine in [waiting, open] { await machine.endpoint.close() }
  }

  @Test(arguments: [true, false], [true, false])
  func theLocalSocketNeedsTheTrustOfBothEnds(serverTrusts: Bool, clientTrusts: Bool) async throws {
    let server = try Machine(ca: nil, trustsLocalPeers: serverTrusts)
    let client = try Self.endpoint(.client, trustsLocalPeers: clientTrusts)
    #expect(await way(from: client, to: server) == (serverTrusts && clientTrusts ? .local : .plain))
    for endpoint in [client, server.endpoint] { await endpoint.close() }
  }

  @Test func aServerWithOlderDataStaysOpenUntilItIsClosed() async throws {
    let server = try Machine(ca: nil, isBlank: false)
    let old = try Self.endpoint(.server)
    try await server.gate.adopt(try ClusterCA.generate())
    let connection = try await old.connect(to: server.address)
    #expect(await way(from: old, to: server) == .plain)
    #expect(await way(from: server.endpoint, to: server) == .plain)

    try await server.gate.close()
    try await until("the plain connection is dropped") { connection.isClosed }
    #expect(await way(from: old, to: server) == .refused)
    #expect(await way(from: server.endpoint, to: server) == .certified)
    #expect(TrustFiles(folder: server.folder.path).isClosed)
    for endpoint in [old, server.endpoint] { await endpoint.close() }
  }

  @Test func machinesOfBothCAsConnectAfterAChange() async throws {
    let before = try ClusterCA.generate()
    let after = try ClusterCA.generate()
    let changed = try Machine(ca: before)
    let lagging = try Machine(ca: before)
    try await changed.gate.adopt(after)
    #expect(await way(from: changed.endpoint, to: lagging) == .certified)
    #expect(await way(from: lagging.endpoint, to: changed) == .certified)
    for ca in [before, after] {
      let client = try holder(ofTokenBy: ca, claiming: .client)
      #expect(await way(from: client, to: changed) == .encrypted)
      await client.close()
    }
    for machine in [changed, lagging] { await machine.endpoint.close() }
  }

  @Test(arguments: [true, false]) func aClosedServerWithoutAGossipKeyGivesANewServerOne(isBlank: Bool) async throws {
    let ca = try ClusterCA.generate()
    let server = try Machine(ca: ca, isBlank: isBlank)
    let token = try JoinToken(.server, JoinToken.Fields(), signedBy: ca)
    let answer = try await server.gate.redeem(token, for: Identifier(high: 1, low: 1))
    // A cluster that is still closing has servers without the CA.
    #expect(answer?.gossipKeys == (isBlank ? [Blob(try ca.gossipKey())] : []))
    await server.endpoint.close()
  }

  @Test func aServersTokenServesOneAttempt() async throws {
    let ca = try ClusterCA.generate()
    let server = try Machine(ca: ca)
    let token = try JoinToken(.server, JoinToken.Fields(), signedBy: ca)
    let first = Identifier(high: 1, low: 1)
    let second = Identifier(high: 2, low: 2)
    #expect(try await server.gate.redeem(token, for: first)?.caKey.bytes == ca.key)
    #expect(try await server.gate.redeem(token, for: second) == nil)
    #expect(try await server.gate.redeem(token, for: first) != nil)
    await server.endpoint.close()
  }
}
