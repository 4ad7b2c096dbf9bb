import TestKit
import Testing

@testable import Transport

@Suite(.timeLimit(.minutes(5))) struct RPCHandshakeFloodTests {
  @Test(arguments: [(8, 0), (1000, 8)]) func stalledHandshakesMakeRoomForAPeer(inAll: Int, perAddress: Int) async throws
  {
    let cluster = try SecurityTests.Cluster()
    var configuration = RPCConfiguration(ourselves: RPCPeer(role: .server, region: "global", name: "s"))
    configuration.security = try cluster.security("server.global.nomad")
    configuration.limits.handshakeTimeout = .seconds(600)
    (configuration.limits.maxHandshakes, configuration.limits.maxConnectionsPerPeer) = (inAll, perAddress)
    let server = try RPCEndpoint(configuration: configuration, handler: { $0.body })
    let port = try server.listen(address: "127.0.0.1", port: 0)
    let large = try StalledHandshake(port: port, bytes: 100_000)
    try await until("the large one is closed") { large.isClosed }
    let stalled = try (0..<40).map { _ in try StalledHandshake(port: port) }
    try await until("eight are left") { stalled.count { !$0.isClosed } == 8 }
    let client = try RPCEndpoint(configuration: configuration, handler: { $0.body })
    let connection = try await client.connect(to: "127.0.0.1:\(port)", timeout: .seconds(60))
    let more = try (0..<40).map { _ in try StalledHandshake(port: port) }
    try await until("eight at most are left") { more.count { !$0.isClosed } <= 8 }
    #expect(try await connection.call(method: "m", body: [1], timeout: .seconds(60)) == [1])
    await client.close()
    await server.close()
  }
}
