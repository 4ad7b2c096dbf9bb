import Codec
import Model
import Raft
import Replica
import Scheduler
import State
import Testing

@Suite struct ReplicaTests {
  @Test func allServersComeToTheSameStateWhateverOneTheLeaderIs() throws {
    var group = Group(voters: 3)
    let leader = group.electSomebody()
    for number in 1...3 { group.propose(leader, node(UInt64(number)), token: UInt64(number)) }
    group.propose(leader, job("web", count: 5), token: 4)
    group.deliver()
    group.run(milliseconds: 200)
    #expect(group.applied(leader) == [1, 2, 3, 4])
    let digest = group[leader].state.digest
    for (id, replica) in group.replicas {
      #expect(replica.state.digest == digest && replica.committed.index == group[leader].committed.index, "\(id)")
      #expect(replica.committed.allocations(ofJob: JobKey("default", "web")).count == 5)
    }
    // The next leader schedules from where this one was.
    group.cut = [leader]
    let second = group.electSomebody()
    group.propose(second, job("second", count: 7), token: 9)
    group.deliver()
    group.run(milliseconds: 200)
    #expect(group[second].committed.allocations(ofJob: JobKey("default", "second")).count == 7)
    group.cut = []
    group.run(milliseconds: 500)
    #expect(group[leader].state.digest == group[second].state.digest)
  }

  /// One server with a node, and a disk that is slow from now on.
  private func slowServer() -> (group: Group, id: ServerID, writes: Int) {
    var group = Group(voters: 1)
    let one = group.electSomebody()
    group.propose(one, node(1), token: 1)
    group.slowDisks = [one]
    return (group, one, group.writes[one] ?? 0)
  }

  @Test func oneTurnIsOneWriteAndOnlyTheDurableIsShown() throws {
    var (group, one, writes) = slowServer()
    // A registration, its evaluation's plan with five placements, and two nodes.
    group.call(one) { replica, now in
      replica.propose(node(2), token: 2, at: now)
      replica.propose(node(3), token: 3, at: now)
      replica.propose(job("web", count: 5), token: 4, at: now)
    }
    #expect(group.writes[one] == writes + 1)
    #expect(group[one].state.reader.allocations.count == 5, "the scheduler has seen what is not durable yet")
    #expect(group[one].committed.allocations.isEmpty && group[one].committed.nodes.count == 1)
    #expect(group.applied(one) == [1])
    group.sync(one)
    #expect(group.applied(one) == [1, 2, 3, 4])
    #expect(group[one].committed.allocations.count == 5)
  }

  /// Else the server would ask again and again for as long as the pause lasts.
  @Test func anEvaluationWhoseTimeComesDuringAPauseIsNoDeadlineAnyMore() throws {
    var group = Group(voters: 1)
    let one = group.electSomebody()
    var pause = SchedulerConfigurationUpdate()
    pause.configuration.pauseEvalBroker = true
    group.propose(one, .schedulerConfiguration(pause), token: 1)
    group.propose(one, job("web", count: 1), token: 2)
    var evaluation = try #require(group[one].state.reader.evaluations(ofJob: JobKey("default", "web")).first?.value)
    evaluation.id = Identifier(high: 7, low: 7)
    evaluation.waitUntil = group.instant().wall + .seconds(1)
    var update = EvaluationUpdate()
    update.evaluations = [evaluation]
    group.propose(one, .evaluationUpdate(update), token: 3)
    group.run(milliseconds: 2_000)
    #expect(group.applied(one) == [1, 2, 3])
    #expect(group[one].nextDeadline > group.instant().monotonic)
    #expect(group[one].state.reader.allocations.isEmpty)
  }

  @Test func whileTwoWritesAreOnTheirWayTheRestGathersForTheNext() throws {
    var (group, one, writes) = slowServer()
    for number in 2...20 { group.propose(one, node(UInt64(number)), token: UInt64(number)) }
    #expect(group.writes[one] == writes + 2)
    #expect(group[one].state.reader.nodes.count == 20, "the next proposal meets all of them")
    group.sync(one)
    #expect(group.writes[one] == writes + 3)
    #expect(group.applied(one) == [1, 2, 3])
    group.sync(one)
    #expect(group.applied(one) == Array(1...20))
  }

  @Test func aFewEntriesBehindManyWaitForOthersOrForTheDisk() throws {
    var (group, one, writes) = slowServer()
    group.call(one) { replica, now in
      for number: UInt64 in 2...9 { replica.propose(node(number), token: number, at: now) }
    }
    for number: UInt64 in 10...12 { group.propose(one, node(number), token: number) }
    #expect(group.writes[one] == writes + 1)
    group.sync(one)
    #expect(group.writes[one] == writes + 2)
    for number: UInt64 in 13...15 { group.propose(one, node(number), token: number) }
    #expect(group.writes[one] == writes + 3, "as many go beside them")
    group.sync(one)
    #expect(group.applied(one) == Array(1...15))
  }

  /// The leader waits for a follower's disk, and nobody for its state.
  @Test func aFollowerWritesWhatIsNewBeforeItAppliesWhatIsCommitted() throws {
    var group = Group(voters: 3)
    let leader = group.electSomebody()
    group.propose(leader, node(1), token: 1)
    group.deliver()
    // Tells of the first one's commitment as well.
    group.propose(leader, node(2), token: 2)
    let message = try #require(group.mail.first { if case .append = $0.body { true } else { false } })
    var follower = group[message.to]
    follower.receive(message, at: group.instant())
    let urgent = follower.takeUrgentOutput()
    let write = try #require(urgent.writes.first)
    #expect(write.entries.count == 1 && urgent.publications.isEmpty)
    #expect(write.messages.map(\.to) == [leader], "the answer goes with the write that it rests on")
    #expect(follower.committed.nodes.isEmpty)
    let output = follower.takeOutput()
    #expect(output.publications.count == 1 && output.writes.isEmpty)
    #expect(follower.committed.nodes.count == 1)
  }

  /// What has gathered is in the log before the office is lost, and comes to nothing like the rest.
  @Test func whatGathersOnALeaderThatIsCutOffIsTakenBackToo() throws {
    var group = Group(voters: 3)
    let old = group.electSomebody()
    group.propose(old, node(1), token: 1)
    group.run(milliseconds: 200)
    group.cut = [old]
    for number in 2...9 { group.propose(old, node(UInt64(number)), token: UInt64(number)) }
    let new = group.electSomebody()
    group.propose(new, node(100), token: 1)
    group.run(milliseconds: 3_000)
    group.cut = []
    group.run(milliseconds: 3_000)
    #expect(group.applied(old) == [1])
    #expect(Set((group.failures[old] ?? [:]).keys) == Set(2...9))
    #expect(group[old].state.digest == group[new].state.digest)
    #expect(group[old].committed.nodes.count == 2)
  }

  @Test func aLeaderThatIsCutOffTakesBackWhatNobodyElseHasHeardOf() throws {
    var group = Group(voters: 3)
    let old = group.electSomebody()
    group.propose(old, node(1), token: 1)
    group.propose(old, job("before", count: 3), token: 2)
    group.deliver()
    group.run(milliseconds: 100)
    let digest = group[old].state.digest
    group.cut = [old]
    group.propose(old, node(2), token: 3)
    group.propose(old, job("lost", count: 4), token: 4)
    #expect(group[old].state.reader.job(JobKey("default", "lost")) != nil)
    #expect(group[old].committed.job(JobKey("default", "lost")) == nil)
    // Without answers it learns that it does not lead any more.
    group.run(milliseconds: 400)
    #expect(!group[old].isLeading)
    #expect(group[old].state.digest == digest, "as if the two had never been proposed")
    #expect(group[old].state.columns.flags.filter { $0.contains(.present) }.count == 1)
    #expect(group.failures[old] == nil, "whether they happen is not known yet")
    let new = group.electSomebody()
    group.propose(new, job("kept", count: 2), token: 5)
    group.deliver()
    group.cut = []
    group.run(milliseconds: 1_000)
    guard case .overruled = group.failures[old]?[3], case .overruled = group.failures[old]?[4] else {
      Issue.record("the lost proposals: \(String(describing: group.failures[old]))")
      return
    }
    #expect(group[old].state.digest == group[new].state.digest)
    #expect(group[old].state.reader.job(JobKey("default", "lost")) == nil)
  }

  @Test func whatIsProposedInTheTurnInWhichTheOfficeIsLostComesToNothing() throws {
    var group = Group(voters: 3)
    let old = group.electSomebody()
    group.run(milliseconds: 100)
    let digest = group[old].state.digest
    group.cut = [old]
    // It asks a few times before it gives up.
    group.run(milliseconds: 200)
    #expect(group[old].isLeading)
    group.monotonic += 2_000_000_000
    group.wall += 2_000_000_000
    group.call(old) { replica, now in
      replica.propose(node(1), token: 1, at: now)
      replica.tick(at: now)
      replica.propose(node(2), token: 2, at: now)
    }
    #expect(!group[old].isLeading && group[old].state.digest == digest)
    guard case .notLeader = group.failures[old]?[2] else {
      Issue.record("\(String(describing: group.failures[old]))")
      return
    }
    #expect(group.failures[old]?[1] == nil, "it is in a log")
  }

  @Test func aProposalOfALostOfficeThatIsCommittedAfterAllHasSucceeded() throws {
    var group = Group(voters: 3)
    let old = group.electSomebody()
    group.run(milliseconds: 100)
    group.propose(old, node(1), token: 1)
    // Everybody gets the entry, the old leader hears of nobody.
    while let message = group.mail.first {
      group.mail.removeFirst()
      if message.from == old { group.call(message.to) { $0.receive(message, at: $1) } }
    }
    group.cut = [old]
    group.run(milliseconds: 400)
    #expect(!group[old].isLeading && group.failures[old] == nil && group.applied(old).isEmpty)
    _ = group.electSomebody()
    group.cut = []
    group.run(milliseconds: 500)
    #expect(group.applied(old) == [1])
    #expect(group.failures[old] == nil)
  }

  @Test func whoWaitsTooLongIsToldThatNobodyKnows() throws {
    var group = Group(voters: 3)
    let old = group.electSomebody()
    group.cut = [old]
    group.propose(old, node(1), token: 1)
    group.run(milliseconds: 3_000)
    guard case .uncertain = group.failures[old]?[1] else {
      Issue.record("\(String(describing: group.failures[old]))")
      return
    }
    #expect(group[old].state.reader.nodes.isEmpty)
  }

  @Test func aNewLeaderGivesEveryNodeItsWholeTime() throws {
    var group = Group(voters: 3)
    let first = group.electSomebody()
    for number in 1...4 { group.propose(first, node(UInt64(number)), token: UInt64(number)) }
    group.deliver()
    // Nodes are silent for nearly as long as they may be, then the leader is lost.
    group.run(milliseconds: 13_000)
    #expect(group[first].committed.nodes.allSatisfy { $0.1.value.status == .ready })
    group.cut = [first]
    let second = group.electSomebody()
    group.run(milliseconds: 10_000)
    #expect(group[second].committed.nodes.allSatisfy { $0.1.value.status == .ready }, "a new grace for everybody")
    group.run(milliseconds: 8_000)
    #expect(group[second].committed.nodes.allSatisfy { $0.1.value.status == .down })
  }

  /// The duties of a leader that hands over and takes nothing any more are due all the time: its host is not to turn in circles.
  @Test func whatIsDueWhileNothingIsTakenDoesNotKeepTheHostBusy() throws {
    var group = Group(voters: 3) { $0.duties.gcInterval = .milliseconds(20) }
    let leader = group.electSomebody()
    let target = try #require(group.replicas.keys.sorted().first { $0 != leader })
    group.run(milliseconds: 100)
    // It can't take over, as it does not have the last entry.
    group.cut = [target]
    group.propose(leader, node(1), token: 1)
    group.deliver()
    let answer = group.call(leader) { $0.transferLeadership(to: target, at: $1) }
    #expect(throws: Never.self) { try answer.get() }
    group.run(milliseconds: 100)
    #expect(group[leader].isLeading && group[leader].proposalFailure != nil)
    #expect(group[leader].nextDeadline > group.monotonic)
    group.run(milliseconds: 300)
    #expect(group[leader].isLeading && group[leader].proposalFailure == nil, "it goes on leading, and doing its duties")
    #expect(group[leader].nextDeadline <= group.monotonic + 20_000_000)
  }

  @Test func readsWaitUntilNobodyCanHaveOvertakenThem() throws {
    var group = Group(voters: 3)
    let leader = group.electSomebody()
    group.run(milliseconds: 100)
    let follower = try #require(group.replicas.keys.sorted().first { $0 != leader })
    group.call(follower) { $0.read(token: 1, .linearizable, at: $1) }
    #expect((group.reads[follower] ?? []).isEmpty, "it has asked nobody yet")
    group.deliver()
    group.run(milliseconds: 100)
    #expect(group.reads[follower]?.map(\.isConfirmed) == [true])
    group.call(leader) { $0.read(token: 2, .lease, at: $1) }
    #expect(group.reads[leader]?.map(\.isConfirmed) == [true], "a leader with a lease answers alone")
    group.cut = [leader]
    group.run(milliseconds: 1_000)
    group.call(leader) { $0.read(token: 3, .lease, at: $1) }
    #expect(group.reads[leader]?.map(\.isConfirmed) == [true, false])
  }

  @Test func anEntryOfANewerVersionStopsTheServerInsteadOfMakingItWrong() throws {
    var group = Group(voters: 1)
    let one = group.electSomebody()
    var replica = group[one]
    let unknown = Entry(
      index: replica.core.last.index + 1, term: replica.core.term, kind: 200, bytes: [UInt8](repeating: 0, count: 8))
    // A server that finds the entry in its log when it starts.
    let recovered = RaftCore.Recovered(
      hardState: HardState(term: replica.core.term),
      entries: [
        Entry(
          index: 1, term: 1, kind: Entry.membershipKind,
          bytes: Membership.single(one, address: "s1").encoded),
        Entry(index: 2, term: unknown.term, kind: 200, bytes: [UInt8](repeating: 0, count: 8)),
      ])
    replica = Replica(
      id: one, incarnation: Incarnation(count: 2, bits: 5), configuration: ReplicaConfiguration(), recovered: recovered,
      state: State(), random: .init(seed: 1), at: group.instant())
    group.replicas[one] = replica
    group.settle(one)
    group.run(milliseconds: 100)
    #expect(group[one].halt?.contains("200") == true)
    #expect(!group[one].isLeading)
    #expect(group.notices[one]?.contains { $0.contains("failed to apply log entry") } == true)
  }

  /// Whoever asks is told at once, and not after half a minute.
  @Test func changesAreRefusedWhileTheDisksOfAMajorityAreFull() throws {
    var group = Group(voters: 3)
    let leader = group.electSomebody()
    group.run(milliseconds: 200)
    let (last, term) = (group[leader].core.last, group[leader].core.term)
    try #require(last.index == 2)
    let others = group.replicas.keys.sorted().filter { $0 != leader }
    group.call(others[0]) { $0.storageFull(at: $1) }
    group.run(milliseconds: 200)
    group.propose(leader, node(1), token: 1)
    group.deliver()
    #expect(group.failures[leader] == nil, "the other follower has room")
    group.call(others[1]) { $0.storageFull(at: $1) }
    // Longer than a node may be silent: its client could not register at another server meanwhile.
    group.run(milliseconds: 20_000)
    #expect(group[leader].isLeading)
    group.propose(leader, node(2), token: 2)
    guard case .storage = group.failures[leader]?[2] else {
      Issue.record("\(String(describing: group.failures[leader]))")
      return
    }
    let members = Membership((1...3).map { Member(id: ServerID(UInt64($0)), address: "s\($0)", role: .voter) })
    let entries = [
      Entry(index: 1, term: 1, kind: Entry.membershipKind, bytes: members.encoded),
      Entry(index: 2, term: last.term, kind: Entry.leaderKind, bytes: []),
    ]
    group.call(others[0]) {
      $0.storageRecovered(.init(hardState: HardState(term: term), entries: entries), state: State(), at: $1)
    }
    group.run(milliseconds: 200)
    group.propose(leader, node(3), token: 3)
    group.deliver()
    #expect(group.failures[leader]?[3] == nil && group[leader].committed.nodes.count == 2)
    #expect(group[leader].committed.nodes.allSatisfy { $0.1.value.status == .ready })
  }

  @Test func changesAreRefusedWhereOneDiskIsFullAndAnotherServerIsSilent() {
    var group = Group(voters: 3)
    let leader = group.electSomebody()
    let others = group.replicas.keys.sorted().filter { $0 != leader }
    group.call(others[0]) { $0.storageFull(at: $1) }
    group.cut = [others[1]]
    group.run(milliseconds: 2_000)
    #expect(group[leader].isLeading)
    guard case .storage = group[leader].proposalFailure else {
      Issue.record("\(String(describing: group[leader].proposalFailure))")
      return
    }
    group.cut = []
    group.run(milliseconds: 200)
    group.propose(leader, node(1), token: 1)
    group.deliver()
    #expect(group.applied(leader) == [1])
  }

  /// Until there is room it does not learn what its predecessors have promised, and nobody is to wait for that.
  @Test func anElectedServerRefusesChangesToo() throws {
    var group = Group(voters: 3)
    var elected: ServerID?
    while elected == nil {
      if group.mail.isEmpty {
        group.monotonic += 10_000_000
        group.wall += 10_000_000
        for id in group.replicas.keys.sorted() { group.call(id) { $0.tick(at: $1) } }
      } else {
        let message = group.mail.removeFirst()
        group.call(message.to) { $0.receive(message, at: $1) }
      }
      elected = group.replicas.values.first { $0.core.role == .leader }?.id
    }
    let leader = try #require(elected)
    for id in group.replicas.keys.sorted() where id != leader { group.call(id) { $0.storageFull(at: $1) } }
    group.run(milliseconds: 200)
    #expect(group[leader].core.role == .leader && !group[leader].isLeading)
    guard case .storage = group[leader].proposalFailure else {
      Issue.record("\(String(describing: group[leader].proposalFailure))")
      return
    }
  }

  @Test func aSnapshotIsOrderedOfWhatIsCommitted() throws {
    var group = Group(voters: 1) { $0.snapshotEntries = 10 }
    let one = group.electSomebody()
    for number in 1...12 { group.propose(one, node(UInt64(number)), token: UInt64(number)) }
    let order = try #require(group.snapshots[one]?.first)
    #expect(order.reader.nodes.count == Int(order.position.index) - 2, "but for the two entries of the consensus")
    #expect(order.membership.voters == [one])
    #expect(group.snapshots[one]?.count == 1, "not a second one while the first is not stored")
  }

  /// Else a state that grows fast would be written again and again as a whole.
  @Test func aLargeStateIsWrittenAgainOnlyAfterAGoodPartOfItHasComeAnew() throws {
    var group = Group(voters: 1) { $0.snapshotEntries = 10 }
    let one = group.electSomebody()
    for number in 1...12 { group.propose(one, node(UInt64(number)), token: UInt64(number)) }
    let order = try #require(group.snapshots[one]?.first)
    let bytes = node(1).encoded(at: .zeroValue).count
    group.call(one) { replica, now in
      let stored = Snapshot(
        position: order.position, membership: order.membership, membershipIndex: order.membershipIndex,
        size: UInt64(bytes) * 200, checksum: 0)
      replica.snapshotTaken(stored, at: now)
    }
    for number in 13...40 { group.propose(one, node(UInt64(number)), token: UInt64(number)) }
    #expect(group.snapshots[one]?.count == 1, "28 entries of a state of 200")
    for number in 41...80 { group.propose(one, node(UInt64(number)), token: UInt64(number)) }
    #expect(group.snapshots[one]?.count == 2)
  }

  /// Else a follower that is slower than the leader's snapshots follow on each other never has one whole.
  @Test func nextSnapshotWaitsForAFollowerThatIsBeingSentTheLast() throws {
    var group = Group(voters: 3) { configuration in
      configuration.snapshotEntries = 10
      configuration.limits.trailingEntries = 2
    }
    let leader = group.electSomebody()
    let behind = try #require(group.replicas.keys.sorted().first { $0 != leader })
    group.cut = [behind]
    func write(_ numbers: ClosedRange<UInt64>) {
      for number in numbers {
        group.propose(leader, node(number), token: number)
        group.deliver()
      }
    }
    write(1...12)
    let first = try #require(group.snapshots[leader]?.first)
    group.call(leader) { replica, now in
      let stored = Snapshot(
        position: first.position, membership: first.membership, membershipIndex: first.membershipIndex, size: 100,
        checksum: 1)
      replica.snapshotTaken(stored, at: now)
    }
    let count = group.snapshots[leader]?.count ?? 0
    group.cut = []
    group.run(milliseconds: 200)
    #expect(group[leader].core.isSendingSnapshot)
    write(13...50)
    #expect(group.snapshots[leader]?.count == count)
    // One that does not answer is waited for no longer.
    group.cut = [behind]
    group.run(milliseconds: 1_500)
    write(51...70)
    #expect(group.snapshots[leader]?.count == count + 1)
  }

  @Test func aSnapshotWaitsForItsIntervalUnlessTheLogGrowsTooLarge() throws {
    let bytes = node(1).encoded(at: .zeroValue).count
    var group = Group(voters: 1) { configuration in
      configuration.snapshotEntries = 10
      configuration.snapshotInterval = 10_000_000_000
      configuration.snapshotBytes = 60 * bytes
    }
    let one = group.electSomebody()
    func stored(_ order: SnapshotOrder) -> Snapshot {
      Snapshot(
        position: order.position, membership: order.membership, membershipIndex: order.membershipIndex, size: 1,
        checksum: 0)
    }
    for number in 1...12 { group.propose(one, node(UInt64(number)), token: UInt64(number)) }
    let first = try #require(group.snapshots[one]?.first)
    group.call(one) { replica, now in replica.snapshotTaken(stored(first), at: now) }
    for number in 13...30 { group.propose(one, node(UInt64(number)), token: UInt64(number)) }
    #expect(group.snapshots[one]?.count == 1, "not so soon")
    group.run(milliseconds: 10_000)
    group.propose(one, node(31), token: 31)
    #expect(group.snapshots[one]?.count == 2)
    let second = try #require(group.snapshots[one]?.last)
    group.call(one) { replica, now in replica.snapshotTaken(stored(second), at: now) }
    for number in 32...100 { group.propose(one, node(UInt64(number)), token: UInt64(number)) }
    #expect(group.snapshots[one]?.count == 3, "60 entries' bytes are too many to wait")
  }

  /// What is proposed within one turn goes out, comes back and is published together, with one state.
  @Test func aTurnIsPublishedAsAWhole() throws {
    var group = Group(voters: 3)
    let leader = group.electSomebody()
    group.call(leader) { replica, now in
      for number in 1...5 { replica.propose(node(UInt64(number)), token: UInt64(number), at: now) }
    }
    group.run(milliseconds: 200)
    #expect(group.applied(leader) == [1, 2, 3, 4, 5])
    for id in group.replicas.keys { #expect(group[id].committed.nodes.count == 5) }
  }
}
