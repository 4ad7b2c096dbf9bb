import Raft
import Testing

/// The consensus on the wire. Whatever comes over a connection must leave a server running.
@Suite struct MessageCodecTests {
  private static let members = Membership([
    Member(id: ServerID(1), address: "a:4647", role: .voter),
    Member(id: ServerID(2), address: "b:4647", role: .learner),
  ])
  private static let snapshot = Snapshot(
    position: Position(index: 7, term: 3), membership: members, membershipIndex: 1, size: 9, checksum: 0xABCD)
  private static let entries = [
    Entry(index: 5, term: 2, kind: 1, bytes: [1, 2, 3]), Entry(index: 6, term: 4, kind: Entry.leaderKind, bytes: []),
  ]

  static let bodies: [Message.Body] = [
    .preVote(term: 5, last: Position(index: 6, term: 4)), .preVoteReply(term: 5, granted: true),
    .vote(last: Position(index: 6, term: 4), isTransfer: true), .voteReply(granted: false),
    .append(Append(previous: Position(index: 4, term: 2), entries: entries, commit: 4, round: 9, sent: 77)),
    .append(Append(previous: .zero, entries: [], commit: 0, round: 0, sent: 1)),
    .appendReply(AppendReply(outcome: .matched(index: 6), round: 9, sent: 77)),
    .appendReply(
      AppendReply(outcome: .mismatched(previous: 4, hint: Position(index: 3, term: 1)), round: 9, sent: 77)),
    .snapshot(SnapshotPiece(snapshot: snapshot, offset: 3, bytes: [4, 5], round: 1, sent: 2)),
    .snapshotReply(snapshot, received: 5), .timeoutNow, .readIndex(id: .max), .readIndexReply(id: 3, index: 6),
    .readIndexReply(id: 3, index: nil),
    .regressed(said: Incarnation(count: 1, bits: 2), seen: Incarnation(count: 1, bits: 3)),
  ]

  static func message(_ body: Message.Body, term: UInt64 = 4) -> Message {
    Message(from: ServerID(2), to: ServerID(1), term: term, incarnation: Incarnation(count: 3, bits: 99), body: body)
  }

  /// A message without the length before it.
  private static func bytes(of message: Message) -> [UInt8] {
    var framer = MessageCodec.Framer()
    return Array(framer.frame(message).dropFirst(4))
  }

  /// What a leader tells all followers is written once; whom it is for, and what differs, is still each one's own.
  @Test func framesOfOneLeaderAreEachFollowersOwn() {
    var framer = MessageCodec.Framer()
    let entries = [Entry(index: 2, term: 4, kind: 1, bytes: [1, 2, 3])]
    for follower in 3...6 as ClosedRange<UInt64> {
      let body = Append(
        previous: Position(index: 1, term: 4), entries: follower == 5 ? [] : entries, commit: 1, round: follower / 2,
        sent: 9)
      var message = Self.message(.append(body))
      message.to = ServerID(follower)
      #expect(MessageCodec.decode(Array(framer.frame(message).dropFirst(4))) == message)
    }
  }

  @Test(arguments: bodies) func everyMessageComesBackAsItWas(body: Message.Body) {
    let message = Self.message(body)
    let bytes = Self.bytes(of: message)
    #expect(MessageCodec.decode(bytes) == message)
    for count in bytes.indices { #expect(MessageCodec.decode(Array(bytes.prefix(count))) == nil) }
    #expect(MessageCodec.decode(bytes + [0]) == nil)
  }

  /// Entries or a snapshot of a later term than the sender's own, entries out of order, terms that nobody reaches by holding
  /// elections: taken into a log, each would stop the server, and stop it again at every start.
  @Test func whatNoServerSendsIsNoMessage() {
    let late = Entry(index: 1, term: 5, kind: 1, bytes: [])
    let early = Entry(index: 2, term: 4, kind: 1, bytes: [])
    func append(_ previous: Position, _ entries: [Entry]) -> Message.Body {
      .append(Append(previous: previous, entries: entries, commit: 0, round: 0, sent: 0))
    }
    var endless = Self.snapshot
    endless.position.index = .max
    let impossible = [
      Self.message(append(.zero, [late])), Self.message(append(.zero, [late, early]), term: 5),
      Self.message(append(Position(index: 3, term: 5), [])),
      Self.message(append(Position(index: .max, term: 1), [early])),
      Self.message(.snapshot(SnapshotPiece(snapshot: Self.snapshot, offset: 0, bytes: [], round: 0, sent: 0)), term: 2),
      Self.message(.voteReply(granted: false), term: .max),
      Self.message(.snapshot(SnapshotPiece(snapshot: endless, offset: 0, bytes: [], round: 0, sent: 0))),
    ]
    for message in impossible { #expect(MessageCodec.decode(Self.bytes(of: message)) == nil) }
  }

  /// Any bytes that still are a message after some of them were changed: the core goes on, and goes on leading.
  @Test func changedMessagesStopNobody() {
    var random = SystemRandomNumberGenerator()
    var taken = 0
    for _ in 0..<300 {
      var core = RaftCore(
        id: ServerID(1), incarnation: Incarnation(count: 1, bits: 1), recovered: .init(), now: 1_000_000_000, jitter: 0)
      var now: UInt64 = 1_000_000_000
      func settle() {
        while case let output = core.takeOutput(), !output.isEmpty {
          if let last = output.writes.last { core.written(through: last.number, now: now, jitter: 0) }
        }
      }
      _ = core.bootstrap(.single(ServerID(1), address: "a:4647"), now: now, jitter: 0)
      settle()
      _ = core.changeMembership(to: Self.members, now: now, jitter: 0)
      settle()
      for _ in 0..<60 {
        now += UInt64.random(in: 0...100_000_000, using: &random)
        var bytes = Self.bytes(
          of:
            Self.message(Self.bodies[Int.random(in: 0..<Self.bodies.count, using: &random)], term: core.term))
        for _ in 0..<Int.random(in: 0...3, using: &random) {
          bytes[Int.random(in: 17..<bytes.count, using: &random)] = UInt8.random(in: 0...255, using: &random)
        }
        if let message = MessageCodec.decode(bytes) {
          taken += 1
          core.receive(message, now: now, jitter: random.next())
        }
        core.tick(now: now, jitter: random.next())
        _ = core.propose([Proposal(kind: 1, bytes: [1])], now: now, jitter: 0)
        settle()
      }
    }
    #expect(taken > 1_000)
  }
}
