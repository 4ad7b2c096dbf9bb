import Glibc
import TestKit
import Testing

@testable import Transport

/// Connecting to the first of several peers that answers.
@Suite(.timeLimit(.minutes(5))) struct AnyPeerTests {

  @Test func silentAndDeadPeersAreNotWaitedFor() async throws {
    let server = try endpoint("third")
    let client = try endpoint("client", role: .client)
    let silent = try ListeningSocket()
    defer { silent.close() }
    let alive = "127.0.0.1:\(try server.listen(address: "127.0.0.1", port: 0))"
    let began = ContinuousClock.now
    let (address, connection) = try await client.connect(
      toAnyOf: ["127.0.0.1:\(silent.port)", "127.0.0.1:1", alive], hedgeDelay: .milliseconds(50), timeout: .seconds(60))
    #expect(address == alive && connection.peer?.name == "third")
    #expect(ContinuousClock.now - began < .seconds(30), "one of them says nothing for a minute")
    #expect(client.connections.count == 1, "the others were given up")
    await client.close()
    await server.close()
  }

  @Test func whoeverComesFirstInTheListAndAnswersIsTaken() async throws {
    let first = try endpoint("first")
    let second = try endpoint("second")
    let client = try endpoint("client", role: .client)
    let addresses = try [first, second].map { "127.0.0.1:\(try $0.listen(address: "127.0.0.1", port: 0))" }
    let (address, _) = try await client.connect(toAnyOf: addresses, hedgeDelay: .seconds(20), timeout: .seconds(20))
    #expect(address == addresses[0] && second.connections.isEmpty)
    for endpoint in [client, first, second] { await endpoint.close() }
  }

  @Test func whenNobodyAnswersEveryReasonIsTold() async throws {
    let client = try endpoint("client", role: .client)
    let error = await #expect(throws: RPCError.self) {
      try await client.connect(toAnyOf: ["127.0.0.1:1", "127.0.0.1:2"], hedgeDelay: .seconds(1), timeout: .seconds(1))
    }
    #expect(error?.message.contains("127.0.0.1:1") == true && error?.message.contains("127.0.0.1:2") == true)
    await client.close()
  }
}
