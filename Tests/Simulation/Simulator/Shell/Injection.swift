import Raft

extension Simulator {
  var leaderHost: Host? {
    hosts.filter { $0.server?.role == .leader }.max { ($0.core?.term ?? 0) < ($1.core?.term ?? 0) }
  }

  /// Makes a fault happen, and later its end: both are events of the plan's numbering, the end a closure of time only.
  func inject(_ fault: Fault, _ number: Int) {
    note("fault: \(fault)")
    switch fault {
    case .crash(let host, let after): orderCrash(hosts[host], after)
    case .crashLeader(let after): if let leader = leaderHost { orderCrash(leader, after) }
    case .crashAll(let after): for host in hosts { orderCrash(host, after) }
    case .partition(let mask, let time):
      for one in hosts.indices {
        for other in hosts.indices where (mask >> one) & 1 != (mask >> other) & 1 { cut[one][other] = now + time }
      }
    case .oneWay(let from, let to, let time): cut[from][to] = now + time
    case .isolateLeader(let time): if let leader = leaderHost { cutOff(leader, from: hosts.map(\.place), for: time) }
    case .crashVoter(let after): voterCrash = after
    case .crashAsked(let after): askedCrash = after
    case .pauseAsking(let time): askingPause = time
    case .onlyReads(let time): onlyReadsUntil = now + time
    case .fullAtTruncation(let time): truncationFull = time
    case .cutNextLeader(let time): nextLeaderCut = time
    case .handOver(let target, let time):
      offerCut = time
      inject(.transfer(to: target), number)
    case .leaderReachesOne(let one, let time):
      guard let leader = leaderHost, leader.place != one else { return }
      result.coverage.note(.leaderReachesOne)
      cutOff(leader, from: hosts.map(\.place).filter { $0 != one }, for: time)
    case .changeTwice(let one, let time):
      guard let leader = leaderHost, leader.place != one else { return }
      result.coverage.note(.changeWithoutMajority)
      cutOff(leader, from: hosts.map(\.place).filter { $0 != one }, for: time)
      for _ in 0..<2 { change(1 << leader.place | 1 << one, 0) }
    case .lateAnswer(let host, let time): lateAnswer = (host, time)
    case .apart(let host, let time): if let leader = leaderHost { cutOff(hosts[host], from: [leader.place], for: time) }
    case .quarantineUnwitnessed(let host, let time): misleadLeader(hosts[host], time, number)
    case .trouble(let trouble, let time): self.trouble(trouble, number, for: time)
    case .slowDisk(let host, let time):
      hosts[host].disk.syncTime = (5_000_000, 150_000_000)
      ending.append((now + time, .speedUp(host)))
    case .fullDisk(let host, let time):
      hosts[host].disk.isFull = true
      ending.append((now + time, .free(host)))
    case .pause(let host, let time):
      // What waits for a host that stands still has been put off until then: it can't go on sooner.
      hosts[host].pausedUntil = max(hosts[host].pausedUntil, now + time)
      hosts[host].resumesAnyhow = false
    case .pauseLeader(let time):
      if let leader = leaderHost { leader.pausedUntil = max(leader.pausedUntil, now + time) }
    case .drift(let host, let millionths):
      hosts[host].clock.setDrift(millionths, at: now)
      if millionths != 0 { result.coverage.note(.clockDrift) }
    case .jump(let host, let amount):
      hosts[host].clock.jump(by: amount, at: now)
      hosts[host].leapedAt = now
      result.coverage.note(.clockJump)
      give([.tick], to: hosts[host])
    case .transfer(let place):
      guard let leader = leaderHost else { return }
      order(leader) { server, moment in
        let answer = server.transferLeadership(to: hosts[place].id, at: moment)
        if case .success = answer { result.coverage.note(.leadershipTransfer) }
      }
    case .change(let voters, let learners): change(voters, learners)
    case .snapshot(let host):
      takeSnapshot(hosts[host], isForced: true)
      startSync(hosts[host])
    case .olderDisk(let host): rollBack(hosts[host], number)
    case .workload(let fault): workload.inject(fault)
    }
    scheduleEnd()
  }

  /// The first time it is settled who leads from here on, and who is the minority.
  private func trouble(_ trouble: Trouble, _ number: Int, for time: UInt64) {
    if lasting == nil {
      guard let leader = leaderHost, leader.core?.isSettled == true else { return }
      var others = hosts.map(\.place).filter { $0 != leader.place }
      others.shuffle(using: &random)
      lasting = (leader.place, Array(others.prefix((hosts.count - 1) / 2)))
    }
    guard let lasting, let victim = lasting.minority.randomElement(using: &random) else { return }
    result.coverage.note(.minorityInTrouble)
    note("\(hosts[victim].id) is in trouble")
    switch trouble {
    case .crash: inject(.crash(host: victim, restartAfter: time), number)
    case .pause: inject(.pause(host: victim, for: time), number)
    case .slowDisk: inject(.slowDisk(host: victim, for: time), number)
    case .fullDisk: inject(.fullDisk(host: victim, for: time), number)
    case .fastClock: inject(.drift(host: victim, millionths: 300_000), number)
    case .slowClock: inject(.drift(host: victim, millionths: -300_000), number)
    case .clockJump: inject(.jump(host: victim, by: time), number)
    case .isolated: cutOff(hosts[victim], from: hosts.map(\.place), for: time)
    case .deafToLeader: cut[lasting.leader][victim] = now + time
    case .unheardByLeader: cut[victim][lasting.leader] = now + time
    case .apartFromLeader: cutOff(hosts[victim], from: [lasting.leader], for: time)
    case .olderDisk: putBackDisk(lasting.minority.map { hosts[$0] }, hosts[victim], time)
    }
  }

  private func cutOff(_ host: Host, from others: [Int], for time: UInt64) {
    for other in others where other != host.place {
      cut[host.place][other] = now + time
      cut[other][host.place] = now + time
    }
  }

  /// A server that was just elected may have been waited for.
  func elected(_ host: Host) {
    onlyReadsUntil = 0
    guard let time = nextLeaderCut, !isHealing else { return }
    nextLeaderCut = nil
    result.coverage.note(.newLeaderCut)
    cutOff(host, from: hosts.map(\.place), for: time)
  }

  /// A leader has offered its office to another, and may have been waited for.
  func offered(_ host: Host) {
    guard let time = offerCut, !isHealing else { return }
    offerCut = nil
    result.coverage.note(.officeOffered)
    cutOff(host, from: hosts.map(\.place), for: time)
  }

  /// A leader has asked whether it still leads, and may have been waited for.
  func asked(_ host: Host) {
    guard let time = askingPause, !isHealing else { return }
    askingPause = nil
    result.coverage.note(.askingPause)
    host.pausedUntil = now + time
    host.resumesAnyhow = true
  }

  /// A server has given its vote, and may have been waited for. True when its process is gone.
  func voted(_ host: Host) -> Bool {
    guard let after = voterCrash, !isHealing else { return false }
    voterCrash = nil
    result.coverage.note(.voterCrash)
    restart(host, after: after)
    return true
  }

  /// A server is asked whether an election would succeed, and may have been waited for: then it has forgotten what it knew a
  /// moment ago when it hears the question.
  func restartsFirst(_ host: Host, _ message: Message) -> Bool {
    guard let after = askedCrash, !isHealing, host.server != nil, case .preVote = message.body else { return false }
    askedCrash = nil
    result.coverage.note(.askedCrash)
    restart(host, after: after)
    return false
  }

  /// A leader answers a read of another server, which may have been waited for: how much longer the answer takes.
  func answered(_ message: Message) -> UInt64 {
    guard let (place, time) = lateAnswer, !isHealing, message.to == hosts[place].id,
      case .readIndexReply(_, .some) = message.body
    else { return 0 }
    lateAnswer = nil
    result.coverage.note(.answerOfOlderStart)
    restart(hosts[place], after: 1_000_000)
    return time
  }

  /// The first time the disk is copied, and from then on no more servers than a majority needs hear of anything; the second time
  /// the server comes back with the copy.
  private func misleadLeader(_ host: Host, _ time: UInt64, _ number: Int) {
    guard let leader = leaderHost, leader !== host, !hasRolledBack else { return }
    guard host.copiedDisk != nil else {
      host.copiedDisk = host.disk.copy
      let others = hosts.filter { $0 !== leader && $0 !== host }
      for other in others.prefix(hosts.count / 2) { cutOff(other, from: hosts.map(\.place), for: time) }
      queue.put(.fault(number), at: now + time / 2)
      return
    }
    quarantineCut = time
    putBackDisk([host], host, 1_000_000)
  }

  /// A server is in quarantine, which may have been waited for.
  func quarantined(_ host: Host) {
    guard let time = quarantineCut, !isHealing, let leader = leaderHost else { return }
    quarantineCut = nil
    result.coverage.note(.quarantineUnwitnessed)
    for place in hosts.indices { cut[place] = [UInt64](repeating: 0, count: hosts.count) }
    cutOff(leader, from: hosts.map(\.place), for: time)
    ending += [(now + 1_000_000, .stop(host.place)), (now + 2_000_000, .start(host.place))]
    scheduleEnd()
  }

  /// Stops a process for a moment in which no message to it is lost.
  private func restart(_ host: Host, after time: UInt64) {
    ending.append((now + time, .start(host.place)))
    crash(host)
    host.mailWaitsUntil = now + time
    scheduleEnd()
  }

  /// A server has been told that the end of its log was overruled, and may have been waited for: its disk takes long, and then
  /// has no room.
  func overruled(_ host: Host) {
    guard let time = truncationFull, !isHealing, !host.disk.isFull else { return }
    truncationFull = nil
    result.coverage.note(.fullAtTruncation)
    host.disk.isFull = true
    host.disk.syncTime = (20_000_000, 150_000_000)
    ending += [(now + time, .free(host.place)), (now + time, .speedUp(host.place))]
    scheduleEnd()
  }

  /// The process stops after handling a few more outputs.
  private func orderCrash(_ host: Host, _ after: UInt64) {
    guard host.server != nil else { return }
    ending.append((now + after, .start(host.place)))
    if random.chance(500) { crash(host) } else { host.outputsLeft = random.below(12) }
  }

  private func change(_ voters: Int, _ learners: Int) {
    guard let leader = leaderHost else { return }
    var members: [Member] = []
    for host in hosts {
      let isVoter = (voters >> host.place) & 1 == 1
      guard isVoter || (learners >> host.place) & 1 == 1 else { continue }
      members.append(Member(id: host.id, address: "host\(host.place):4647", role: isVoter ? .voter : .learner))
    }
    order(leader) { server, moment in
      let answer = server.changeMembership(to: Membership(members), at: moment)
      if case .success = answer { result.coverage.note(.membershipChange) }
      note("change to \(members.map { "\($0.id)\($0.role == .voter ? "" : "l")" }): \(answer)")
    }
  }

  /// The first time the disk is remembered, the second time the server comes back with that. Once in a run: who lost two
  /// disks lost data. And under a leader that it can ask: a server can't tell an older disk by itself, so that one is not to be
  /// set back while another is down.
  private func rollBack(_ host: Host, _ number: Int) {
    guard !hasRolledBack, !isHealing else { return }
    guard let old = host.disk.old else {
      host.disk.old = host.disk.safe
      queue.put(.fault(number), at: now + 700_000_000)
      return
    }
    guard let leader = leaderHost, leader !== host, cut[leader.place][host.place] <= now,
      cut[host.place][leader.place] <= now
    else {
      queue.put(.fault(number), at: now + 50_000_000)
      return
    }
    hasRolledBack = true
    crash(host)
    host.disk.safe = old
    host.disk.syncing = []
    host.disk.queued = []
    ending.append((now + 1_000_000, .start(host.place)))
  }

  /// The whole disk of one of these as it was when it was copied, its count of starts included: only who has heard of what it
  /// has forgotten can know.
  private func putBackDisk(_ minority: [Host], _ victim: Host, _ after: UInt64) {
    guard let host = minority.first(where: { $0.copiedDisk != nil }), let copy = host.copiedDisk else {
      victim.copiedDisk = victim.disk.copy
      return
    }
    guard !hasRolledBack else { return }
    hasRolledBack = true
    result.coverage.note(.diskPutBack)
    crash(host)
    let isFull = host.disk.isFull
    host.disk = copy
    host.disk.isFull = isFull
    ending.append((now + after, .start(host.place)))
  }

  // MARK: ends

  enum End {
    case stop(Int)
    case start(Int)
    case speedUp(Int)
    case free(Int)
  }

  func scheduleEnd() {
    guard let next = ending.map(\.time).min() else { return }
    queue.put(.ends, at: next)
  }

  func endFaults() {
    let due = ending.filter { $0.time <= now }
    ending.removeAll { $0.time <= now }
    for (_, end) in due {
      switch end {
      case .stop(let host): crash(hosts[host])
      case .start(let host):
        hosts[host].outputsLeft = nil
        start(hosts[host])
      case .speedUp(let host): hosts[host].disk.syncTime = (50_000, 500_000)
      case .free(let host): freeDisk(hosts[host])
      }
    }
    scheduleEnd()
  }

  /// From here on nothing goes wrong any more.
  func heal() {
    isHealing = true
    note("faults end")
    for host in hosts.indices {
      cut[host] = [UInt64](repeating: 0, count: hosts.count)
      hosts[host].outputsLeft = nil
      // What waits for it comes when it was to go on.
      hosts[host].leapedAt = max(hosts[host].leapedAt, hosts[host].pausedUntil)
      hosts[host].pausedUntil = 0
      hosts[host].disk.syncTime = (50_000, 500_000)
      freeDisk(hosts[host])
      start(hosts[host])
    }
    ending = []
    workload.heal()
  }

  // MARK: rest

  /// One leader, whose members all have applied what it has committed, and nobody waits.
  var isAtRest: Bool {
    guard let leader = leaderHost?.core, leader.isSettled, !leader.membership.membership.isJoint,
      leader.commit == leader.last.index, workload.isAtRest
    else { return false }
    return leader.membership.membership.members.allSatisfy { member in
      let host = hosts[Int(member.id.rawValue) - 1]
      return host.core?.quarantine != nil || (host.server?.applied == leader.commit && host.core?.leader == leader.id)
    }
  }

  /// Servers in quarantine may leave the others without a majority; then nothing may happen, and rightly.
  var isRestPossible: Bool {
    hosts.allSatisfy { $0.core?.quarantine == nil }
  }

  var restlessness: String {
    workload.restlessness + "; servers: "
      + hosts.map { host in
        guard let core = host.core else { return "\(host.id) down" }
        return "\(host.id) \(core.role) term \(core.term) commit \(core.commit) last \(core.last.index) applied "
          + "\(host.server?.applied ?? 0) leader \(core.leader.map(\.description) ?? "none") members "
          + core.membership.membership.members.map { "\($0.id):\($0.role)\($0.votesInOutgoing ? "*" : "")" }.joined(
            separator: " ")
      }.joined(separator: "; ")
      + " \(leaderHost?.core?.replicationState ?? "")"
  }
}
