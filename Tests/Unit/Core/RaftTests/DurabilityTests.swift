import Testing

@testable import Raft

/// What is said rests on what is on disk (dissertation §3.8), and what happens when the disk fails.
@Suite struct DurabilityTests {
  @Test func aVoteIsHeldBackUntilItIsOnDisk() {
    var group = Group(voters: 3)
    group.now += group.limits.electionTimeout
    group.slowDisks = [id(2)]
    let before = group.inject(
      .vote(last: Position(index: 9, term: 1), isTransfer: false), from: id(1), to: id(2), term: 2)
    #expect(before.isEmpty)
    group.sync(id(2))
    #expect(group.mail.map(\.body) == [.voteReply(granted: true)])
  }

  @Test func aFollowerAcknowledgesOnlyWhatIsOnDisk() {
    var group = Group(voters: 3)
    group.elect(id(1))
    group.slowDisks = [id(2)]
    group.cut = [id(3)]
    group.propose(id(1), "a")
    group.deliver()
    #expect(group.core(id(2)).last.index == 3)
    #expect(group.core(id(1)).commit == 2)
    group.run(milliseconds: 100)
    #expect(group.core(id(1)).commit == 2)
    group.sync(id(2))
    group.deliver()
    #expect(group.core(id(1)).commit == 3)
  }

  /// §10.2.1: the leader's own disk is not waited for before followers get the entry, and counts only when it has it.
  @Test func aLeaderReplicatesWhileItsDiskSyncs() {
    var group = Group(voters: 3)
    group.elect(id(1))
    group.slowDisks = [id(1)]
    group.propose(id(1), "a")
    group.deliver()
    #expect(group.core(id(2)).last.index == 3)
    #expect(group.core(id(1)).commit == 3)
    #expect(group.texts(id(1)) == [])
    group.sync(id(1))
    #expect(group.texts(id(1)) == ["a"])
  }

  @Test func aCandidateAsksOnlyWhenItsTermIsOnDisk() {
    var group = Group(voters: 3)
    group.slowDisks = [id(1)]
    group.elect(id(1))
    #expect(group.core(id(1)).role == .candidate)
    #expect(group.core(id(2)).term == 1)
    group.sync(id(1))
    group.deliver()
    #expect(group.core(id(1)).role == .leader)
  }

  @Test func aSingleServerLeadsAtOnce() {
    var group = Group(voters: 1)
    #expect(group.core(id(1)).role == .leader)
    group.propose(id(1), "a")
    #expect(group.texts(id(1)) == ["a"])
    #expect(group.core(id(1)).nextDeadline == .max)
  }

  /// Entries stay in memory for followers that are a little behind, of which a single server has none; few where all have them.
  @Test(arguments: [
    (voters: 1, isBehind: false, atLeast: 0, atMost: 300 << 10), (3, false, 500 << 10, 1_100_000),
    (3, true, 2_500_000, 3_000_000),
  ])
  func entriesStayInMemoryForFollowersAlone(voters: Int, isBehind: Bool, atLeast: Int, atMost: Int) {
    var group = Group(voters: voters)
    group.elect(id(1))
    if isBehind { group.cut = [id(3)] }
    let text = String(repeating: "v", count: 1_000)
    for _ in 0..<2_500 {
      group.propose(id(1), text)
      group.deliver()
    }
    #expect(group.texts(id(1)).count == 2_500)
    let held = group.core(id(1)).log.cachedBytes
    #expect(held >= atLeast && held <= atMost, "\(held) bytes")
  }

  @Test func aLeaderWithAFullDiskStepsDownAndComesBack() {
    var group = Group(voters: 3)
    group.elect(id(1))
    group.slowDisks = [id(1)]
    group.propose(id(1), "a")
    group.call(id(1)) { core, now, jitter in core.storageFull(now: now, jitter: jitter) }
    #expect(group.core(id(1)).role == .follower)
    group.unwritten[id(1)] = nil
    group.deliver()
    group.run(milliseconds: 800)
    let leader = group.cores.values.first { $0.role == .leader }
    #expect(leader != nil && leader?.id != id(1))
    let first = Entry(index: 1, term: 1, kind: Entry.membershipKind, bytes: members([1, 2, 3]).encoded)
    let second = Entry(index: 2, term: 2, kind: Entry.leaderKind, bytes: [])
    group.slowDisks = []
    group.call(id(1)) { core, now, jitter in
      core.storageRecovered(
        .init(hardState: HardState(term: 2, vote: id(1)), entries: [first, second]), now: now, jitter: jitter)
    }
    group.run(milliseconds: 200)
    #expect(group.core(id(1)).last == leader?.last)
    #expect(group.core(id(1)).isStorageFull == false)
  }

  /// There may be room for a vote where there was none for entries.
  @Test func whatFailedIsNotOnDiskBecauseSomethingLaterIs() {
    var group = Group(voters: 3)
    group.elect(id(1))
    group.slowDisks = [id(2)]
    group.propose(id(1), "a")
    group.deliver()
    let known = group.core(id(2)).durable
    group.call(id(2)) { core, now, jitter in core.storageFull(now: now, jitter: jitter) }
    group.unwritten[id(2)] = nil
    group.cut = [id(1)]
    group.run(milliseconds: 300)
    group.elect(id(3))
    group.sync(id(2))
    #expect(group.core(id(2)).term > 1 && group.core(id(2)).durable == known)
    #expect(group.texts(id(2)) == [])
  }

  /// Its snapshot was stored, and the log replaced by it, when the server had given up waiting for that.
  @Test func aServerGoesOnWithTheSnapshotThatItsDiskHas() {
    var group = Group(voters: 3)
    group.elect(id(1))
    for text in ["a", "b", "c"] { group.propose(id(1), text) }
    group.deliver()
    group.cut = [id(2)]
    for text in ["d", "e", "f"] { group.propose(id(1), text) }
    group.deliver()
    group.call(id(2)) { core, now, jitter in core.storageFull(now: now, jitter: jitter) }
    let (position, membership) = (group.core(id(1)).last, group.core(id(1)).membership)
    let snapshot = Snapshot(
      position: position, membership: membership.membership, membershipIndex: membership.index, size: 0, checksum: 0)
    group.call(id(2)) { core, now, jitter in
      core.storageRecovered(
        .init(hardState: HardState(term: core.term, vote: nil), snapshot: snapshot, base: position), now: now,
        jitter: jitter)
    }
    group.cut = []
    group.propose(id(1), "g")
    group.run(milliseconds: 200)
    #expect(group.core(id(2)).delivered == group.core(id(1)).last.index)
    #expect(group.texts(id(2)).last == "g")
  }

  /// A disk may be full for days.
  @Test func whatWaitsForAFullDiskDoesNotPileUp() {
    var group = Group(voters: 3)
    group.elect(id(1))
    group.slowDisks = [id(2)]
    group.call(id(2)) { core, now, jitter in core.storageFull(now: now, jitter: jitter) }
    // A new leader, whose term can't be written there.
    group.cut = [id(1)]
    group.run(milliseconds: 300)
    group.elect(id(3))
    group.cut = []
    group.run(milliseconds: 5_000)
    #expect(group.core(id(2)).held.isEmpty)
  }

  /// Denied at once, entries would come again at once: leader and follower would only talk to each other.
  @Test func aFollowerWithAFullDiskIsAskedNoMoreThanItsWindow() {
    var limits = Limits()
    limits.inflightRequests = 8
    limits.requestBytes = 40
    var group = Group(voters: 3, limits: limits)
    group.elect(id(1))
    group.run(milliseconds: 100)
    group.call(id(2)) { core, now, jitter in core.storageFull(now: now, jitter: jitter) }
    var (asked, answered) = (0, 0)
    group.loses = { message in
      if case .append(let request) = message.body, message.to == id(2), !request.entries.isEmpty { asked += 1 }
      if case .appendReply = message.body, message.from == id(2) { answered += 1 }
      return false
    }
    for number in 0..<40 {
      group.propose(id(1), "\(number)")
      group.deliver()
    }
    #expect(group.core(id(1)).commit == 42)
    #expect((1...8).contains(asked))
    #expect(answered <= 1)
    // Heartbeats go on: it is there, and it is not the leader's fault.
    group.run(milliseconds: 1_000)
    #expect(group.core(id(1)).role == .leader && group.core(id(2)).leader == id(1))
    #expect(asked <= 8)
    #expect((15...25).contains(answered))
  }

  @Test func aServerWithAnOlderDiskIsFoundOutByItsPeers() {
    var group = Group(voters: 3)
    group.elect(id(1))
    // Server 3 is started a second time with the same count of starts: its disk was put back.
    let first = Entry(index: 1, term: 1, kind: Entry.membershipKind, bytes: members([1, 2, 3]).encoded)
    group.cores[id(3)] = RaftCore(
      id: id(3), incarnation: Incarnation(count: 1, bits: 4711), limits: group.limits,
      recovered: .init(hardState: HardState(term: 1), entries: [first]), now: group.now, jitter: 0)
    group.run(milliseconds: 100)
    #expect(group.core(id(3)).quarantine != nil)
    group.cut = [id(1)]
    group.run(milliseconds: 1_500)
    #expect(group.cores.values.allSatisfy { $0.role != .leader })
  }

  /// The disk was copied while the server ran, and put back: its count of starts goes on as after any restart.
  @Test func aServerWithoutWhatItAcknowledgedIsFoundOutByItsLeader() {
    var group = Group(voters: 3)
    group.elect(id(1))
    for number in 0..<5 { group.propose(id(1), "\(number)") }
    group.run(milliseconds: 100)
    let first = Entry(index: 1, term: 1, kind: Entry.membershipKind, bytes: members([1, 2, 3]).encoded)
    group.add(id(3), .init(hardState: HardState(term: 1), entries: [first]), starts: 2)
    group.run(milliseconds: 100)
    #expect(group.core(id(3)).quarantine?.contains("acknowledged entries to server \(id(1)) in its start 1") == true)
    #expect(group.core(id(2)).quarantine == nil && group.core(id(1)).role == .leader)
  }

  /// The same restart with everything on disk, also when the denial of an earlier request comes late.
  @Test func aServerThatKeptWhatItAcknowledgedGoesOn() {
    var group = Group(voters: 3)
    group.elect(id(1))
    for number in 0..<5 { group.propose(id(1), "\(number)") }
    group.run(milliseconds: 100)
    let written = (group.disk[id(3)] ?? []).flatMap(\.entries)
    let first = Entry(index: 1, term: 1, kind: Entry.membershipKind, bytes: members([1, 2, 3]).encoded)
    _ = group.inject(
      .appendReply(AppendReply(outcome: .mismatched(previous: 2, hint: .zero), round: 0, sent: 0)), from: id(3),
      to: id(1), term: group.core(id(1)).term)
    group.add(id(3), .init(hardState: HardState(term: group.core(id(1)).term), entries: [first] + written), starts: 2)
    group.run(milliseconds: 100)
    group.propose(id(1), "after")
    group.run(milliseconds: 100)
    #expect(group.core(id(3)).quarantine == nil)
    #expect(group.core(id(3)).commit == group.core(id(1)).commit)
  }

  @Test func aServerThatKnowsItsDiskIsOlderDoesNotVote() {
    var group = Group(voters: 3)
    group.add(id(3), .init(hardState: HardState(term: 1), entries: [], damage: "older"), starts: 2)
    group.now += group.limits.electionTimeout
    let answers = group.inject(
      .vote(last: Position(index: 9, term: 9), isTransfer: false), from: id(1), to: id(3), term: 9)
    #expect(answers.isEmpty)
    #expect(group.events[id(3)]?.contains(.quarantined("older")) == true)
  }

  @Test func aSlowFollowerCostsTheLeaderABoundedWindow() {
    var limits = Limits()
    limits.inflightRequests = 10
    limits.requestBytes = 100
    var group = Group(voters: 3, limits: limits)
    group.elect(id(1))
    group.run(milliseconds: 100)
    group.cut = [id(3)]
    group.mail = []
    var sent = 0
    for number in 0..<500 {
      group.propose(id(1), "entry \(number)")
      sent += group.mail.count { $0.to == id(3) }
      group.deliver()
    }
    #expect(sent == 10)
    group.cut = []
    group.run(milliseconds: 200)
    #expect(group.core(id(3)).last == group.core(id(1)).last)
  }

  @Test func proposalsThatWaitAreBounded() {
    var limits = Limits()
    limits.uncommittedBytes = 1_000
    var group = Group(voters: 3, limits: limits)
    group.elect(id(1))
    group.cut = [id(2), id(3)]
    var refused = 0
    for _ in 0..<100 { if case .failure(.busy) = group.propose(id(1), "0123456789") { refused += 1 } }
    #expect(refused > 50)
  }
}
