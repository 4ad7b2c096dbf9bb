internal import Codec
public import Model
public import Raft

/// A server as the leader's care for the members sees it, from outside of the consensus.
public struct AutopilotServer: Sendable {
  /// What gossip says of a server.
  public enum State: Sendable {
    case alive, failed, left
    /// It was known, and an operator had it forgotten, or another server has its name: it is not coming back.
    case forgotten
  }

  /// Its identity.
  public var id: ServerID
  /// Its name in the pool.
  public var name: String
  /// `Member.address` as it should be.
  public var address: String
  /// What gossip says of it.
  public var state: State
  /// It was asked, and has no part in another cluster.
  public var mayJoin: Bool
  /// Which life of the server it is: changes when its process begins anew.
  public var life: UInt64
  /// The newest format of log entries that it reads.
  public var logFormat: UInt8
  /// Whether it could read all variables if the others were gone.
  public var hasKeys = true

  /// See the fields.
  public init(
    id: ServerID, name: String, address: String, state: State, mayJoin: Bool, life: UInt64 = 0,
    logFormat: UInt8 = LogFormat.newest
  ) {
    self.id = id
    self.name = name
    self.address = address
    self.state = state
    self.mayJoin = mayJoin
    self.life = life
    self.logFormat = logFormat
  }
}

/// How healthy a member is.
public struct AutopilotHealth: Sendable {
  /// The member.
  public var member: Member
  /// Its name in the pool; empty when gossip does not know it.
  public var name: String
  /// What gossip says of it; nil when it does not know it.
  public var state: AutopilotServer.State?
  /// Whether the leader is in contact with it and its log is close behind.
  public var isHealthy: Bool
  /// How much of the leader's log it has.
  public var match: UInt64
  /// How long ago it answered the leader, in nanoseconds.
  public var sinceContact: UInt64
  /// Since when it is as healthy as it is, on the monotonic clock of the leader.
  public var since: UInt64

  /// What it is called in a message.
  var title: String { name.isEmpty ? "at \(member.address)" : name }
}

/// Keeps the members of the cluster in step with the servers that there are: new ones become members without a vote, get
/// one when they have been healthy for a while, and leave when they said so, or have failed and another is there in their
/// place. One step at a time, and none that would cost the majority.
///
/// Pure: what gossip and the consensus say comes in, the wanted members come out. It remembers only since when each was
/// healthy, so a new leader begins with a new one.
public struct Autopilot: Sendable {
  /// A change to make.
  public struct Decision: Sendable {
    /// The members as they should be.
    public var membership: Membership
    /// What for.
    public var reason: String
  }

  private var since: [ServerID: (isHealthy: Bool, time: UInt64)] = [:]

  /// Knows nothing yet.
  public init() {}

  /// The next change of the members; nil when they are as they should be, or when it has to wait.
  /// - Parameters:
  ///   - isChanging: an earlier change is not through yet.
  ///   - progress: `RaftCore.progress`.
  ///   - last: the last entry of the leader's log.
  ///   - servers: the servers of the region that gossip knows.
  ///   - now: nanoseconds of the leader's monotonic clock.
  public mutating func next(
    membership: Membership, isChanging: Bool, leader: ServerID,
    progress: [MemberProgress], last: UInt64, servers: [AutopilotServer],
    configuration: AutopilotConfiguration, now: UInt64
  ) -> Decision? {
    let health = health(
      membership: membership, leader: leader, progress: progress, last: last, servers: servers,
      configuration: configuration, now: now)
    guard !isChanging else { return nil }
    return departure(membership, health, leader)
      ?? move(membership, servers)
      ?? arrival(membership, servers)
      ?? promotion(membership, health, servers, configuration, now)
      ?? replacement(membership, health, leader, configuration, now)
  }

  /// How healthy the members are; parameters as of `next`.
  public mutating func health(
    membership: Membership, leader: ServerID, progress: [MemberProgress],
    last: UInt64, servers: [AutopilotServer], configuration: AutopilotConfiguration, now: UInt64
  ) -> [AutopilotHealth] {
    // A follower is heard of every few heartbeats only: what is shorter than that says nothing.
    let contactTimeout = max(UInt64(max(0, configuration.contactThreshold.count)), 500_000_000)
    var result: [AutopilotHealth] = []
    for member in membership.members {
      let known = progress.first { $0.id == member.id }
      let server = servers.first { $0.id == member.id }
      let (match, silence) = (known?.match ?? 0, known?.sinceContact ?? .max)
      let isHealthy =
        member.id == leader
        || silence <= contactTimeout && last - min(last, match) <= configuration.maxTrailingLogs
          && server?.state != .failed
          && server?.state != .left && known?.isDiskFull != true
      if since[member.id]?.isHealthy != isHealthy { since[member.id] = (isHealthy, now) }
      result.append(
        AutopilotHealth(
          member: member, name: server?.name ?? "", state: member.id == leader ? .alive : server?.state,
          isHealthy: isHealthy, match: match, sinceContact: silence, since: since[member.id]?.time ?? now))
    }
    since = since.filter { membership.member($0.key) != nil }
    return result
  }

  /// Whether those who are left can go on without waiting for anybody who does not answer.
  private func keepsMajority(_ wanted: Membership, _ health: [AutopilotHealth]) -> Bool {
    let healthy = wanted.voters.filter { id in health.contains { $0.member.id == id && $0.isHealthy } }
    return healthy.count > wanted.voters.count / 2
  }

  private func departure(_ membership: Membership, _ health: [AutopilotHealth], _ leader: ServerID) -> Decision? {
    for gone in health where gone.member.id != leader {
      // Only of a server that said goodbye is it certain that it has stopped, or is about to.
      guard gone.state == .left || gone.state == .forgotten && !gone.isHealthy else { continue }
      let wanted = membership.with(membership.members.filter { $0.id != gone.member.id })
      guard !wanted.voters.isEmpty, gone.member.role != .voter || keepsMajority(wanted, health) else { continue }
      let why = gone.state == .left ? "has left" : "was forgotten or replaced"
      return Decision(membership: wanted, reason: "removing server \(gone.name), which \(why)")
    }
    return nil
  }

  /// A server is known by its identity: another address makes no other server of it.
  private func move(_ membership: Membership, _ servers: [AutopilotServer]) -> Decision? {
    for server in servers where server.state == .alive {
      guard var member = membership.member(server.id), member.address != server.address else { continue }
      member.address = server.address
      return Decision(
        membership: membership.with(membership.members.filter { $0.id != server.id } + [member]),
        reason: "updating the address of server \(server.name)")
    }
    return nil
  }

  private func isStable(_ health: AutopilotHealth, _ configuration: AutopilotConfiguration, _ now: UInt64) -> Bool {
    health.isHealthy && now - min(now, health.since) >= UInt64(max(0, configuration.stabilizationTime.count))
  }

  /// All who are stable get their vote in one change. An even number of voters bears no more failures than the odd one below
  /// it, and two bear fewer than one: whoever would make it even waits for another new server that is about to be stable.
  /// A vote says that the cluster may go on with this server and without another, so it comes after the keys.
  private func promotion(
    _ membership: Membership, _ health: [AutopilotHealth], _ servers: [AutopilotServer],
    _ configuration: AutopilotConfiguration, _ now: UInt64
  ) -> Decision? {
    let learners = health.filter { $0.member.role == .learner && $0.isHealthy }
    let stable = learners.filter { learner in
      isStable(learner, configuration, now) && servers.first { $0.id == learner.member.id }?.hasKeys ?? true
    }
    if stable.isEmpty { return nil }
    if (membership.voters.count + stable.count).isMultiple(of: 2), stable.count < learners.count { return nil }
    let promoted = membership.members.map { member in
      var member = member
      if stable.contains(where: { $0.member.id == member.id }) { member.role = .voter }
      return member
    }
    return Decision(
      membership: membership.with(promoted),
      reason: stable.count == 1
        ? "promoting stable server \(stable[0].name) to voter"
        : "promoting stable servers \(stable.map(\.name).joined(separator: ", ")) to voters")
  }

  /// A voter that has failed goes when three healthy ones are left at least, and a majority of those who stay: with one
  /// voter less no more of them are needed for a majority than before, so that the cluster bears as many further failures.
  private func replacement(
    _ membership: Membership, _ health: [AutopilotHealth], _ leader: ServerID, _ configuration: AutopilotConfiguration,
    _ now: UInt64
  ) -> Decision? {
    guard configuration.cleanupDeadServers else { return nil }
    // A leader that was started after a server was gone has never heard of that one.
    let failed = health.filter { !$0.isHealthy && ($0.state == .failed || $0.state == nil) && $0.member.id != leader }
    for gone in failed where now - min(now, gone.since) >= UInt64(max(0, configuration.stabilizationTime.count)) {
      let wanted = membership.with(membership.members.filter { $0.id != gone.member.id })
      guard gone.member.role == .voter else {
        return Decision(membership: wanted, reason: "removing failed non-voter \(gone.title)")
      }
      let healthy = health.count { $0.member.role == .voter && $0.isHealthy }
      guard healthy >= max(3, configuration.minQuorum), keepsMajority(wanted, health) else { continue }
      return Decision(
        membership: wanted, reason: "removing failed server \(gone.title); \(healthy) servers are healthy")
    }
    return nil
  }

  private func arrival(_ membership: Membership, _ servers: [AutopilotServer]) -> Decision? {
    for server in servers where server.state == .alive && server.mayJoin && membership.member(server.id) == nil {
      // Whoever was taken out stays out until its process begins anew, whoever leads.
      if membership.removed.contains(where: { $0.id == server.id && $0.life == server.life }) { continue }
      return Decision(
        membership: membership.with(
          membership.members + [Member(id: server.id, address: server.address, role: .learner)]),
        reason: "adding new server \(server.name) as a non-voter")
    }
    return nil
  }
}
