/// What goes wrong, and when it is over. Targets are numbers that the simulator maps to what exists at that moment.
public enum Fault: Hashable, Sendable {
  case crash(host: Int, restartAfter: UInt64)
  case crashLeader(restartAfter: UInt64)
  case crashAll(restartAfter: UInt64)
  /// Servers whose bit is set are cut off from the others.
  case partition(mask: Int, for: UInt64)
  /// What one server sends to another is lost; the other way works.
  case oneWay(from: Int, to: Int, for: UInt64)
  case isolateLeader(for: UInt64)
  case slowDisk(host: Int, for: UInt64)
  case fullDisk(host: Int, for: UInt64)
  case pause(host: Int, for: UInt64)
  case pauseLeader(for: UInt64)
  /// A clock goes faster or slower by so many millionths from here on.
  case drift(host: Int, millionths: Int)
  case jump(host: Int, by: UInt64)
  case transfer(to: Int)
  case change(voters: Int, learners: Int)
  case snapshot(host: Int)
  /// The host is stopped and comes back with a disk as it was some time before.
  case olderDisk(host: Int)
  /// The next server that gives its vote stops when it has, and comes back while the election still goes on.
  case crashVoter(restartAfter: UInt64)
  /// The next server that is asked whether an election would succeed stops before it hears the question, and hears it when it
  /// comes back.
  case crashAsked(restartAfter: UInt64)
  /// The next leader that asks whether it still leads, because of a read, stands still when it has asked. When it goes on, what
  /// came meanwhile comes in any order.
  case pauseAsking(for: UInt64)
  /// Clients write nothing until somebody is elected: who was cut off lacks nothing then that would cost it the votes.
  case onlyReads(for: UInt64)
  /// The next server whose log ends with entries that a new leader overrules finds no room for that leader's.
  case fullAtTruncation(for: UInt64)
  /// The next server that is elected reaches nobody from that moment on.
  case cutNextLeader(for: UInt64)
  /// The leader hands over, and is cut off from the moment on in which it has said so.
  case handOver(to: Int, for: UInt64)
  /// The leader reaches one other server only.
  case leaderReachesOne(Int, for: UInt64)
  /// The leader reaches one other server only, and is asked twice at once to make a cluster of the two of them.
  case changeTwice(with: Int, for: UInt64)
  /// A server is started again as soon as its leader has answered a read of its; the answer takes so long.
  case lateAnswer(host: Int, takes: UInt64)
  /// The leader and this server don't reach each other.
  case apart(host: Int, for: UInt64)
  /// A server comes back with a copy of its disk that lacks what it and the leader have agreed upon since. As soon as the leader
  /// has found that out, the server is started again and the leader is gone: only its own disk can still keep it from voting.
  case quarantineUnwitnessed(host: Int, for: UInt64)
  /// One of a minority that does not lead, always the same one, is in trouble.
  case trouble(Trouble, for: UInt64)
  case workload(WorkloadFault)
}

/// What can be wrong with a server that the others can do without.
public enum Trouble: CaseIterable, Sendable {
  case crash, pause, slowDisk, fullDisk, fastClock, slowClock, clockJump
  /// It reaches nobody and nobody reaches it.
  case isolated
  /// It reaches everybody, and nothing of the leader's reaches it.
  case deafToLeader
  /// It hears its leader, which does not hear it.
  case unheardByLeader
  /// The leader alone does not exist for it, nor it for the leader.
  case apartFromLeader
  /// The first time its whole disk is copied, the second time it comes back with the copy, which does not show that it is one.
  case olderDisk
}

/// What a run is about.
public enum Family: String, CaseIterable, Sendable {
  /// Consensus with a few registers, and everything that can go wrong.
  case registers
  /// The same with one election after the other, each disturbed in its worst moment, and messages of one entry.
  case elections
  /// Only a minority that does not lead is in trouble: the others must not notice.
  case minority
  /// Whole servers, worker nodes and jobs.
  case cluster
  /// The same with nodes that prepare standbys, and a configuration that changes.
  case rollouts
  /// The same under a quota.
  case quotas
}

/// Everything that a seed decides about a run before it begins.
public struct Plan: Sendable {
  /// Decides everything.
  public var seed: UInt64
  /// Of up to 7 hosts, these make up the first cluster.
  public var voters: Int
  /// All of them, members or not.
  public var hosts: Int
  /// Each has one operation at a time.
  public var clients: Int
  /// When faults end, in nanoseconds; then the cluster must come to rest.
  public var duration: UInt64 = 8_000_000_000
  /// By when all operators of a cluster have begun, in nanoseconds.
  public var operatorsBegin: UInt64 = 3_000_000_000
  /// Of a thousand messages.
  public var lost = 0
  /// Of a thousand messages.
  public var doubled = 0
  /// Some messages are this late, which reorders them; nanoseconds.
  public var late: UInt64 = 0
  /// The most that an ordinary message takes; nanoseconds.
  public var delay: UInt64 = 400_000
  /// Reads by the leader's lease; then clocks stay within the bound and do not jump.
  public var usesLease = false
  /// Applied entries from one snapshot to the next.
  public var snapshotEvery: UInt64 = 100
  /// Entries that stay behind a snapshot.
  public var trailing: UInt64 = 20
  /// In order of time.
  public var faults: [Timed] = []
  /// Worker nodes; 0 for servers that replicate registers only.
  public var nodes = 0
  /// Bytes of entries in one message.
  public var requestBytes = 400
  /// Bytes of a snapshot in one message; a state has 64.
  public var pieceBytes: UInt64 = 24
  /// Of a thousand snapshots of other servers: there is no room any more when one is to take the place of the log.
  public var fullAtInstallation = 0
  /// Of a thousand operations: asked of any server, and not of the one that answered last.
  public var straying = 0
  /// Election timeouts differ by so many nanoseconds at most, so that several servers stand at once; 0: as they should.
  public var spread: UInt64 = 0
  /// Timers that were set anew go off at their old time, too: servers are called far more often than they ask for.
  public var wakesInVain = true
  /// Jobs ask for nodes of some racks, and for hosts of their own.
  public var hasConstraints = false
  /// Operators let more kinds of jobs preempt others, and choose how nodes are ranked.
  public var changesScheduler = false
  /// Operators save the state, and restore what was saved.
  public var restoresStates = false
  /// Jobs claim CSI volumes.
  public var hasVolumes: Bool = false
  /// Whether nodes prepare standbys and take turns with a changing configuration.
  public var hasRollouts: Bool = false
  /// Whether a quota limits the jobs.
  public var hasQuota: Bool = false
  /// Their plugin has a controller that attaches them. Otherwise every node can write to them, as with NFS.
  public var attachesVolumes: Bool = true
  /// Operators change policies, roles and tokens.
  public var changesACLs: Bool = false

  /// A fault and its moment in nanoseconds.
  public struct Timed: Sendable {
    /// Nanoseconds.
    public var at: UInt64
    /// What goes wrong.
    public var fault: Fault
  }

  /// Swarm testing: each run has a random part of the faults, so that rare ones are not always hidden by common ones.
  public init(seed: UInt64) {
    var random = Random(seed: seed &* 0x2545_F491_4F6C_DD1D &+ 1)
    self.seed = seed
    voters = [1, 3, 3, 3, 5, 5][random.below(6)]
    hosts = min(7, voters + random.below(3))
    clients = 2 + random.below(5)
    if random.chance(500) { lost = random.below(100) }
    if random.chance(500) { doubled = random.below(100) }
    if random.chance(500) { late = random.between(1_000_000, 120_000_000) }
    delay = random.between(50_000, 3_000_000)
    usesLease = random.chance(400)
    snapshotEvery = random.between(20, 200)
    trailing = random.below(40)
    var more = Random(seed: seed &* 0x9FB2_1C65_1E98_DF25 &+ 3)
    if more.chance(500) { straying = more.below(500) }
    if more.chance(500) { pieceBytes = 200 }
    if more.chance(300) { fullAtInstallation = 500 }
    let kinds = (0..<16).filter { _ in random.chance(400) }
    guard !kinds.isEmpty else { return }
    var time: UInt64 = 300_000_000
    while time < duration {
      time += random.between(20_000_000, 900_000_000)
      faults.append(Timed(at: time, fault: draw(kinds[random.below(kinds.count)], &random)))
    }
  }

  /// A whole cluster, with worker nodes and jobs.
  public init(cluster seed: UInt64) {
    self.init(seed: seed)
    var random = Random(seed: seed &* 0x9E37_79B9_7F4A_7C15 &+ 7)
    nodes = 2 + random.below(5)
    var more = Random(seed: seed &* 0xA24B_AED4_963E_E407 &+ 5)
    hasConstraints = more.chance(400)
    changesScheduler = more.chance(400)
    restoresStates = more.chance(400)
    hasVolumes = seed % 8 == 6
    attachesVolumes = seed % 16 != 14
    // A restored state knows nothing of what was attached since it was saved.
    if hasVolumes { restoresStates = false }
    wakesInVain = more.chance(50)
    changesACLs = more.chance(500)
    duration = 20_000_000_000
    snapshotEvery = random.between(30, 400)
    for place in faults.indices { faults[place].at = faults[place].at * 5 / 2 }
    var time: UInt64 = 2_000_000_000
    let kinds = (0..<5).filter { _ in random.chance(600) }
    while time < duration, !kinds.isEmpty {
      time += random.between(100_000_000, 3_000_000_000)
      let wait =
        random.chance(500) ? random.between(200_000_000, 1_500_000_000) : random.between(1_000_000_000, 6_000_000_000)
      let node = random.below(nodes)
      let fault: WorkloadFault =
        switch kinds[random.below(kinds.count)] {
        case 0: .killMachine(node: node, restartAfter: wait)
        case 1: .killAgent(node: node, restartAfter: wait)
        case 2: .cutNode(node: node, for: wait)
        case 3: .failTask(node: node)
        default:
          .setWall(host: random.below(hosts), error: Int64(random.below(40_000_000_000 as UInt64)) - 20_000_000_000)
        }
      faults.append(Timed(at: time, fault: .workload(fault)))
    }
    for second in stride(from: 3 as UInt64, to: 20, by: 2) where hasVolumes {
      let wait: UInt64 = more.between(2_000_000_000, 7_000_000_000)
      faults.append(Timed(at: second * 1_000_000_000, fault: .workload(.cutWriter(for: wait))))
    }
    faults.sort { $0.at < $1.at }
  }

  /// Elections: what votes and entries of earlier terms can do wrong shows only when leaders come and go within moments, and
  /// each gets a few entries to a few others.
  public init(elections seed: UInt64) {
    self.init(seed: seed)
    var random = Random(seed: seed &* 0xD134_2543_DE82_EF95 &+ 11)
    voters = random.chance(500) ? 3 : 5
    hosts = voters
    requestBytes = 40
    snapshotEvery = 10_000
    clients = 3 + random.below(6)
    lost = random.chance(500) ? random.below(60) : 0
    var more = Random(seed: seed &* 0xB492_B66F_BE98_F273 &+ 17)
    if more.chance(500) { spread = more.between(1_000_000, 30_000_000) }
    // Some so late that they outlive the time in which a server believes in the leader that it heard of last.
    late = random.chance(500) ? random.between(1_000_000, 700_000_000) : 0
    faults = []
    var time: UInt64 = 300_000_000
    let kinds = (0..<8).filter { _ in random.chance(600) }
    while time < duration, !kinds.isEmpty {
      time += random.between(10_000_000, 400_000_000)
      let short = random.between(1_000_000, 30_000_000)
      let long = random.between(50_000_000, 1_200_000_000)
      let fault: Fault =
        switch kinds[random.below(kinds.count)] {
        case 0: .crashVoter(restartAfter: short)
        case 1: .cutNextLeader(for: long)
        case 2: .leaderReachesOne(random.below(hosts), for: random.between(20_000_000, 300_000_000))
        case 3: .crashLeader(restartAfter: long)
        case 4: .crash(host: random.below(hosts), restartAfter: short)
        case 5: .partition(mask: 1 + random.below((1 << hosts) - 1), for: long)
        case 6: .handOver(to: random.below(hosts), for: long)
        default: .isolateLeader(for: long)
        }
      faults.append(Timed(at: time, fault: fault))
    }
    addRestartsOfVoters(&more)
    var rare = Random(seed: seed &* 0x8CB9_2BA7_2F3D_8DD7 &+ 19)
    if rare.chance(200) { addChangesWithoutMajority(&rare) } else if rare.chance(250) { addAnswersOfOlderStarts(&rare) }
    guard rare.chance(50) else { return }
    // Alone: a copy of a disk does not show that it is one, so that nothing helps where the leader is gone too early.
    (lost, late) = (0, 0)
    let begin = rare.between(1_000_000_000, duration - 2_000_000_000)
    let cut = rare.between(700_000_000, 1_500_000_000)
    faults = [Timed(at: begin, fault: .quarantineUnwitnessed(host: rare.below(hosts), for: cut))]
  }

  /// Members are changed by a leader that the others can't hear, and back again.
  private mutating func addChangesWithoutMajority(_ random: inout Random) {
    var time: UInt64 = 1_000_000_000
    while time < duration {
      let cut = random.between(300_000_000, 1_200_000_000)
      faults.append(Timed(at: time, fault: .changeTwice(with: random.below(hosts), for: cut)))
      time += cut + random.between(200_000_000, 800_000_000)
      faults.append(Timed(at: time, fault: .change(voters: (1 << hosts) - 1, learners: 0)))
      time += random.between(200_000_000, 1_000_000_000)
    }
    faults.sort { $0.at < $1.at }
  }

  /// A server that counts its reads anew gets an answer to one of before, when it lacks what the others have written since.
  private mutating func addAnswersOfOlderStarts(_ random: inout Random) {
    straying = 600
    var time: UInt64 = 1_000_000_000
    while time < duration {
      let host = random.below(hosts)
      faults += [
        Timed(at: time, fault: .crash(host: host, restartAfter: 1_000_000)),
        Timed(at: time + 20_000_000, fault: .lateAnswer(host: host, takes: random.between(250_000_000, 500_000_000))),
        Timed(at: time + 200_000_000, fault: .apart(host: host, for: 500_000_000)),
      ]
      time += random.between(900_000_000, 1_500_000_000)
    }
    faults.sort { $0.at < $1.at }
  }

  /// What a server may forget by a restart, or by a disk without room, in the middle of an election.
  private mutating func addRestartsOfVoters(_ random: inout Random) {
    let kinds = (0..<4).filter { _ in random.chance(500) }
    var time: UInt64 = 300_000_000
    while time < duration, !kinds.isEmpty {
      time += random.between(100_000_000, 1_500_000_000)
      let short = random.between(1_000_000, 30_000_000)
      switch kinds[random.below(kinds.count)] {
      case 0: faults.append(Timed(at: time, fault: .crashVoter(restartAfter: short)))
      case 1:
        // The leader lives on the answers of one server, which others ask to depose it.
        let cut = random.between(300_000_000, 1_200_000_000)
        faults.append(Timed(at: time, fault: .leaderReachesOne(random.below(hosts), for: cut)))
        faults.append(Timed(at: time, fault: .crashAsked(restartAfter: short)))
        faults.append(Timed(at: time, fault: .onlyReads(for: cut)))
      case 2: faults.append(Timed(at: time, fault: .pauseAsking(for: random.between(400_000_000, 1_200_000_000))))
      default: faults.append(Timed(at: time, fault: .fullAtTruncation(for: short * 10)))
      }
    }
    faults.sort { $0.at < $1.at }
  }

  /// A minority in trouble.
  public init(minority seed: UInt64) {
    self.init(seed: seed)
    var random = Random(seed: seed &* 0xC2B2_AE3D_27D4_EB4F &+ 13)
    voters = random.chance(500) ? 3 : 5
    hosts = voters
    (lost, doubled, late, straying, fullAtInstallation) = (0, 0, 0, 0, 0)
    faults = []
    // By then somebody leads.
    var time: UInt64 = 3_000_000_000
    let kinds = Trouble.allCases.filter { $0 != .olderDisk && random.chance(400) }
    while time < duration, !kinds.isEmpty {
      time += random.between(10_000_000, 600_000_000)
      faults.append(
        Timed(
          at: time,
          fault: .trouble(kinds[random.below(kinds.count)], for: random.between(20_000_000, 1_500_000_000))))
    }
    guard random.chance(300) else { return }
    for _ in 0..<2 {
      faults.append(
        Timed(
          at: random.between(3_000_000_000, duration),
          fault: .trouble(.olderDisk, for: random.between(5_000_000, 300_000_000))))
    }
    faults.sort { $0.at < $1.at }
  }

  /// A plan of a family.
  public init(_ family: Family, seed: UInt64) {
    switch family {
    case .registers: self.init(seed: seed)
    case .elections: self.init(elections: seed)
    case .minority: self.init(minority: seed)
    case .cluster, .rollouts, .quotas:
      self.init(cluster: seed)
      (hasRollouts, hasQuota) = (family != .cluster, family == .quotas)
    }
  }

  /// Faults end earlier, and those that were to come later never do.
  public mutating func shorten(to duration: UInt64) {
    guard duration < self.duration else { return }
    self.duration = duration
    operatorsBegin = min(operatorsBegin, duration / 6)
    faults.removeAll { $0.at > duration }
  }

  private func draw(_ kind: Int, _ random: inout Random) -> Fault {
    let host = random.below(hosts)
    let short = random.between(5_000_000, 400_000_000)
    let long = random.between(100_000_000, 1_500_000_000)
    switch kind {
    case 0: return .crash(host: host, restartAfter: short)
    case 1: return .crashLeader(restartAfter: long)
    case 2: return .crashAll(restartAfter: short)
    case 3: return .partition(mask: 1 + random.below((1 << hosts) - 1), for: long)
    case 4: return .oneWay(from: host, to: random.below(hosts), for: long)
    case 5: return .isolateLeader(for: long)
    case 6: return .slowDisk(host: host, for: long)
    case 7: return .fullDisk(host: host, for: long)
    case 8: return .pause(host: host, for: long)
    case 9: return .pauseLeader(for: long)
    case 10: return .drift(host: host, millionths: (usesLease ? 40_000 : 300_000) * (random.below(3) - 1))
    case 11:
      return usesLease
        ? .crash(host: host, restartAfter: long) : .jump(host: host, by: random.between(1_000_000, 5_000_000_000))
    case 12: return .transfer(to: host)
    case 13, 14: return .change(voters: 1 + random.below((1 << hosts) - 1), learners: random.below(1 << hosts))
    default: return random.chance(300) ? .olderDisk(host: host) : .snapshot(host: host)
    }
  }
}
