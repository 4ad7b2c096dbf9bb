import Log
import Raft
import TestKit
import Testing

@testable import Server

@Suite(.timeLimit(.minutes(5))) struct HeartbeatRepeaterTests {
  private static let interval = Duration.milliseconds(5)
  private let repeated = Locked<[Message]>([])

  private func repeater(electionTimeout: UInt64) throws -> HeartbeatRepeater {
    var limits = Limits()
    limits.heartbeatInterval = 5_000_000
    limits.electionTimeout = electionTimeout
    return try HeartbeatRepeater(limits: limits, logger: .silent) { [repeated] messages in
      repeated.withLock { $0 += messages }
    }
  }

  private func message(to follower: UInt64, _ body: Message.Body) -> Message {
    Message(
      from: ServerID(1), to: ServerID(follower), term: 3, incarnation: Incarnation(count: 1, bits: 1), body: body)
  }

  private func append(to follower: UInt64, sent: UInt64, _ entries: [Entry] = []) -> Message {
    message(
      to: follower,
      .append(Append(previous: Position(index: 7, term: 3), entries: entries, commit: 6, round: 2, sent: sent)))
  }

  private func voters(_ ids: UInt64...) -> Membership {
    Membership(ids.map { Member(id: ServerID($0), address: "server-\($0)", role: .voter) })
  }

  private func untilNothingIsRepeated() async throws {
    try await until("the repetitions end") {
      repeated.withLock { $0 = [] }
      try await Task.sleep(for: Self.interval * 20)
      return repeated.withLock { $0.isEmpty }
    }
  }

  @Test func eachFollowerGetsItsLastRequestAgainWithoutEntriesUntilLeadershipEnds() async throws {
    let repeater = try repeater(electionTimeout: 600_000_000_000)
    defer { repeater.close() }
    let entry = Entry(index: 8, term: 3, kind: Entry.leaderKind, bytes: [])
    repeater.note(
      [
        append(to: 2, sent: 10), append(to: 3, sent: 10), append(to: 2, sent: 11, [entry]), message(to: 3, .timeoutNow),
      ], members: voters(1, 2, 3))

    try await until("both are repeated twice") { repeated.withLock { $0.count >= 4 } }
    #expect(repeated.withLock { Set($0) } == [append(to: 2, sent: 11), append(to: 3, sent: 10)])

    repeater.forget()
    try await untilNothingIsRepeated()
  }

  @Test func onlyMembersGetRepetitionsHoweverOldAndAStuckCoreIsGivenUp() async throws {
    let repeater = try repeater(electionTimeout: 250_000_000)
    defer { repeater.close() }
    repeater.note([2, 3, 4].map { append(to: $0, sent: 10) }, members: voters(1, 2, 3, 4))
    try await Task.sleep(for: .milliseconds(250))

    repeater.note([append(to: 2, sent: 11)], members: voters(1, 2, 3))
    try await until("the new one is repeated") { repeated.withLock { $0.contains(append(to: 2, sent: 11)) } }
    repeated.withLock { $0 = [] }
    try await until("and again") { repeated.withLock { $0.count >= 4 } }
    #expect(repeated.withLock { Set($0) } == [append(to: 2, sent: 11), append(to: 3, sent: 10)])
    try await untilNothingIsRepeated()
  }
}
