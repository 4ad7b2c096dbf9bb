import Codec
import Glibc
import Log
import Model
import Raft
import Synchronization
import TestKit
import Testing
import Transport

@testable import Server

@Suite struct PeerLinksTests {
  private static func server(_ number: UInt64, _ status: ServerMember.Status = .alive) -> ServerMember {
    ServerMember(
      id: Identifier(high: number, low: 1), name: "s\(number).global", region: "global", datacenter: "dc1",
      rpcAddress: "10.0.0.\(number):4647", expect: 1, version: "1", status: status)
  }

  @Test func clientsHearOfMembersThatAnswerAndOfNoOtherCluster() {
    let links = PeerLinks(name: "s1.global", region: "global", logger: .silent)
    for change in [
      ServerMemberChange.joined(Self.server(2)), .failed(Self.server(3, .failed)), .joined(Self.server(4)),
    ] {
      links.apply(change)
    }
    #expect(links.aliveMembers.map(\.rpcAddress) == [])
    links.setMembers([ServerID(2): "10.0.0.9:4647", ServerID(3): "10.0.0.3:4647"])
    // Where gossip has it now.
    #expect(links.aliveMembers.map(\.rpcAddress) == ["10.0.0.2:4647"])
  }

  @Test func aServerThatGossipForgotIsAskedAgainWhetherItMayJoin() {
    let links = PeerLinks(name: "s1.global", region: "global", logger: .silent)
    for server in [Self.server(2), Self.server(3)] {
      links.apply(.joined(server))
      links.setJoinable(server.id, true)
    }
    #expect(links.unknownCandidates.isEmpty)

    links.apply(.removed(Self.server(2, .left)))
    links.apply(.joined(Self.server(2)))
    #expect(links.unknownCandidates.map(\.name) == ["s2.global"])
  }

  @Test func aSilentServerIsReportedOnceUntilItAnswersOrWasAway() {
    let silent = UnresponsiveServers()
    let server = Identifier(high: 1, low: 1)
    func reports(_ seconds: [Int64]) -> [Int64] { seconds.filter { silent.goesOn(server, at: $0 * 1_000_000_000) } }
    #expect(reports([100, 104, 105, 106, 160]) == [105])
    silent.ends(server)
    #expect(reports([161, 165, 166]) == [166])
    #expect(reports([1_000, 1_004, 1_005]) == [1_005])
  }

  /// The kernel takes connections to a process that stands still, and nobody answers. A client that leaves such a
  /// server for another one waits for that.
  @Test func aNewConnectionTakesNoLongerThanItsCallerWaits() async throws {
    let silent = try ListeningSocket()
    defer { silent.close() }
    let endpoint = try RPCEndpoint(
      configuration: RPCConfiguration(ourselves: RPCPeer(role: .server, region: "global", name: "s1.global")),
      handler: { request in throw RPCError(.unimplemented, request.method) })
    let links = PeerLinks(name: "s1.global", region: "global", logger: .silent)
    let executor = try CoreExecutor()
    defer { executor.close() }
    links.attach(endpoint, inbox: CoreInbox(executor))
    links.setMembers([ServerID(2): "127.0.0.1:\(silent.port)"])
    let error = await #expect(throws: RPCError.self) {
      _ = try await links.connection(to: ServerID(2), timeout: .milliseconds(50))
    }
    #expect(error?.code == .deadlineExceeded)
    #expect(error?.message.contains("0.05 seconds") == true, "\(String(describing: error))")
    links.close()
    await endpoint.close()
  }

  /// One of two servers, with what it was sent.
  private struct Side {
    let id: ServerID
    let links: PeerLinks
    let inbox: CoreInbox
    let executor: CoreExecutor
    let endpoint: RPCEndpoint
    let address: String

    init(_ number: UInt64) throws {
      let name = "s\(number).global"
      id = ServerID(number)
      let links = PeerLinks(name: name, region: "global", logger: .silent)
      self.links = links
      executor = try CoreExecutor()
      inbox = CoreInbox(executor)
      endpoint = try RPCEndpoint(
        configuration: RPCConfiguration(ourselves: RPCPeer(role: .server, region: "global", name: name)),
        handler: { request in throw RPCError(.unimplemented, request.method) },
        streamHandler: { _, stream in try await links.takeMessages(stream) })
      links.attach(endpoint, inbox: inbox)
      address = "127.0.0.1:\(try endpoint.listen(address: "127.0.0.1", port: 0))"
    }

    func close() async {
      links.close()
      await endpoint.close()
      executor.close()
    }

    /// Sends messages until the other server has one.
    /// - Parameter receiver: the server that gets them instead.
    func reaches(_ other: Side, at receiver: Side? = nil) async throws -> Bool {
      let message = Message(
        from: id, to: other.id, term: 1, incarnation: Incarnation(count: 1, bits: 1), body: .readIndex(id: id.rawValue))
      let deadline = ContinuousClock.now + .seconds(30)
      while ContinuousClock.now < deadline {
        links.send([message])
        // It is on its way; looking all the time would only take the processor from it.
        try await Task.sleep(for: .milliseconds(5))
        for case .message(message) in (receiver ?? other).inbox.takeInputs() { return true }
      }
      return false
    }
  }

  @Test func callsThatWaitTogetherShareOneHandshake() async throws {
    let accepted = Mutex(0)
    let leader = try RPCEndpoint(
      configuration: RPCConfiguration(ourselves: RPCPeer(role: .server, region: "global", name: "s2.global")),
      handler: { $0.body }, onConnection: { _ in accepted.withLock { $0 += 1 } })
    let follower = try Side(1)
    follower.links.setMembers([ServerID(2): "127.0.0.1:\(try leader.listen(address: "127.0.0.1", port: 0))"])

    for round in 1...2 {
      try await withThrowingDiscardingTaskGroup { group in
        for _ in 0..<50 {
          group.addTask {
            let connection = try await follower.links.connection(to: ServerID(2), timeout: .seconds(30))
            #expect(try await connection.call(method: "echo", body: [1], timeout: .seconds(30)) == [1])
          }
        }
      }
      #expect(accepted.withLock { $0 } == round)
      try await follower.links.connection(to: ServerID(2)).close()
    }
    await follower.close()
    await leader.close()
  }

  @Test(arguments: [true, false]) func aServerIsReachedAfterAnotherHasTakenItsAddress(gossipTells: Bool) async throws {
    let sender = try Side(1)
    let moved = try Side(2)
    let other = try Side(3)
    sender.links.setMembers([moved.id: other.address])
    #expect(try await sender.reaches(moved, at: other))
    let misdirected = try await sender.links.connection(to: moved.id, timeout: .seconds(30))

    if gossipTells {
      var member = Self.server(2)
      member.rpcAddress = moved.address
      sender.links.apply(.joined(member))
    } else {
      sender.links.setMembers([moved.id: moved.address])
    }

    #expect(try await sender.reaches(moved))
    let connection = try await sender.links.connection(to: moved.id, timeout: .seconds(30))
    #expect(misdirected.peer?.name == "s3.global")
    #expect(connection.peer?.name == "s2.global")
    for side in [sender, moved, other] { await side.close() }
  }

  @Test func messagesGoBackOnTheWayThatTheyCome() async throws {
    let low = try Side(1)
    let high = try Side(2)
    low.links.setMembers([high.id: high.address])
    #expect(try await low.reaches(high))
    #expect(try await high.reaches(low))
    await low.close()
    // That way is gone, and another one is made.
    let next = try Side(1)
    high.links.setMembers([next.id: next.address])
    #expect(try await high.reaches(next))
    await next.close()
    await high.close()
  }
}
