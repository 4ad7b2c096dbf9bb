import Linux
import Net
import TestKit
import Testing

@testable import Services

@Suite struct DNSSocketTests {
  /// The route back to the asker prefers 127.0.0.1 as the source, and a connected socket drops what comes from there.
  @Test(arguments: ["0.0.0.0", "127.0.0.53"]) func answersFromTheAddressThatWasAsked(bound: String) async throws {
    let server = try DNSSocket(listeningOn: bound, port: 0, isStream: false)
    server.answerFromAskedAddress()
    let asked = try DNSSocket.address("127.0.0.53", port: Int(SocketAddress(boundTo: server.number).port))
    let dialled = try asked.startDial(.datagram)
    try dialled.writeAll([1, 2, 3])
    let client = DNSSocket(adopting: dialled.release())

    let query = try await eventually("the query") { server.receive() }
    #expect(query.bytes == [1, 2, 3])

    server.send([4, 5], to: query.sender)
    let answer = try await eventually("the answer") { client.receive() }
    #expect(answer.bytes == [4, 5])
  }
}
