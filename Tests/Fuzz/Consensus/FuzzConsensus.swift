// The libFuzzer target of what servers say to each other: `make fuzz NAME=consensus`. The input is read as the bytes of one message,
// and then as a story: messages of any content, which go through the codec to a core, between ticks, proposals and what a disk
// reports. A peer may lie in every number; the server must not trap.

import Raft

private let members = Membership((1...3).map { Member(id: ServerID($0), address: "host:4647", role: .voter) })

private struct Story {
  var bytes: ArraySlice<UInt8>

  mutating func byte() -> UInt8 { bytes.popFirst() ?? 0 }
  mutating func flag() -> Bool { byte() & 1 == 1 }

  /// Small ones, which fit each other, and those around which something overflows or changes its meaning.
  mutating func number() -> UInt64 {
    let choice = byte()
    let edges: [UInt64] = [1_000_000_000, 1 << 62, 1 << 63, 0]
    return choice < 224 ? UInt64(choice % 16) : edges[Int(choice >> 3) % 4] &+ UInt64(choice % 8) &- 4
  }

  mutating func position() -> Position { Position(index: number(), term: number()) }
  mutating func incarnation() -> Incarnation { Incarnation(count: number(), bits: number()) }

  mutating func membership() -> Membership {
    let isJoint = flag()
    let members = (1...4).compactMap { id -> Member? in
      let choice = byte()
      return Member.Role(rawValue: choice % 4).map {
        Member(id: ServerID(UInt64(id)), address: "host:4647", role: $0, votesInOutgoing: choice & 4 != 0)
      }
    }
    return Membership(members, isJoint: isJoint)
  }

  mutating func snapshot() -> Snapshot {
    Snapshot(position: position(), membership: membership(), membershipIndex: number(), size: number(), checksum: 0)
  }

  mutating func entry() -> Entry {
    let term = number()
    guard flag() else { return Entry(index: 0, term: term, kind: byte(), bytes: [1]) }
    return Entry(index: 0, term: term, kind: Entry.membershipKind, bytes: membership().encoded)
  }

  mutating func body() -> Message.Body {
    switch byte() % 13 {
    case 0: .preVote(term: number(), last: position())
    case 1: .preVoteReply(term: number(), granted: flag())
    case 2: .vote(last: position(), isTransfer: flag())
    case 3: .voteReply(granted: flag())
    case 4:
      .append(
        Append(
          previous: position(), entries: (0..<byte() % 4).map { _ in entry() }, commit: number(), round: number(),
          sent: number()))
    case 5: .appendReply(AppendReply(outcome: .matched(index: number()), round: number(), sent: number()))
    case 6:
      .appendReply(
        AppendReply(outcome: .mismatched(previous: number(), hint: position()), round: number(), sent: number()))
    case 7:
      .snapshot(
        SnapshotPiece(
          snapshot: snapshot(), offset: number(), bytes: Array(repeating: 0, count: Int(byte() % 4)), round: number(),
          sent: number()))
    case 8: .snapshotReply(snapshot(), received: number())
    case 9: .timeoutNow
    case 10: .readIndex(id: number())
    case 11: .readIndexReply(id: number(), index: flag() ? number() : nil)
    default: .regressed(said: incarnation(), seen: incarnation())
    }
  }
}

/// Does what the core asks for, at once.
private func serve(_ core: inout RaftCore, _ now: UInt64) {
  while case let output = core.takeOutput(), !output.isEmpty {
    if let write = output.writes.last { core.written(through: write.number, now: now, jitter: 0) }
    for task in output.tasks {
      switch task {
      case .readEntries(_, _, let follower): core.entriesRead([], for: follower, now: now, jitter: 0)
      case .readPiece(let snapshot, let offset, _, let follower):
        core.pieceRead([], of: snapshot, offset: offset, for: follower, now: now, jitter: 0)
      case .writePiece(let piece): core.pieceWritten(piece, succeeded: true, now: now, jitter: 0)
      case .install(let snapshot): core.installed(snapshot, succeeded: true, now: now, jitter: 0)
      case .compact: break
      }
    }
  }
}

/// What libFuzzer calls with every input; 0 keeps the input for further mutation.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
  var story = Story(bytes: Array(UnsafeBufferPointer(start: data, count: size))[...])
  _ = MessageCodec.decode(Array(story.bytes))
  var limits = Limits()
  limits.trailingEntries = 1
  var now: UInt64 = 1
  var core = RaftCore(
    id: ServerID(1), incarnation: Incarnation(count: 1, bits: 1), limits: limits, recovered: .init(), now: now,
    jitter: 0)
  if story.flag() { _ = core.bootstrap(members, now: now, jitter: 0) }
  while !story.bytes.isEmpty {
    switch story.byte() % 12 {
    case 0:
      now += UInt64(story.byte()) * 4_000_000
      core.tick(now: now, jitter: 0)
    case 1: _ = core.propose([Proposal(kind: 1, bytes: [1])], now: now, jitter: 0)
    case 2: core.read(id: 1, story.flag() ? .lease : .linearizable, now: now, jitter: 0)
    case 3:
      guard let term = core.term(at: core.delivered), let (index, membership) = core.membership(at: core.delivered)
      else { break }
      let position = Position(index: core.delivered, term: term)
      let taken = Snapshot(position: position, membership: membership, membershipIndex: index, size: 1, checksum: 0)
      core.snapshotTaken(taken, now: now, jitter: 0)
    case 4, 5: serve(&core, now)
    default:
      let message = Message(
        from: ServerID(UInt64(story.byte() % 5)), to: core.id, term: story.flag() ? story.number() : core.term,
        incarnation: story.flag() ? story.incarnation() : core.incarnation, body: story.body())
      var framer = MessageCodec.Framer()
      let bytes = Array(framer.frame(message).dropFirst(4))
      if let message = MessageCodec.decode(bytes) { core.receive(message, now: now, jitter: 0) }
    }
  }
  serve(&core, now)
  return 0
}
