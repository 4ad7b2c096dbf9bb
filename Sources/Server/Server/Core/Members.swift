internal import Codec
internal import Linux
internal import Log
internal import Raft
internal import Replica
internal import State
internal import Telemetry

/// The members of the cluster: their coming and going, and who leads.
extension ServerCore {
  /// Tells the links whom there is to talk to.
  func noteMembers() {
    let members = replica.core.membership.membership.members
    links.setMembers(
      Dictionary(
        members.filter { $0.id != replica.id }.map { ($0.id, MemberAddress($0.address).address) },
        uniquingKeysWith: { first, _ in first }))
    catalogNews.noteServers()
    if members.count > 1 { nextAutopilotRun = min(nextAutopilotRun, Clock.monotonicNanoseconds) }
  }

  /// A server that hears of no leader learns of no work for its clients: they are to look for one that does.
  func leaveClientsToOthers() {
    guard look({ $0.core.leader }) == nil else {
      leaderless = nil
      return
    }
    if leaderless == nil, replica.core.wasTakenOut { logger.warn(RaftStatus.takenOut) }
    let now = Clock.monotonicNanoseconds
    let since = leaderless ?? now
    leaderless = since
    if replica.core.wasTakenOut || now - since > Self.electionWaitTimeout { feeds.closeAll() }
  }

  /// Requests may wait for an answer of the server that led, and it may stand still instead of being gone.
  func leaveLostLeader() {
    let leader = look { $0.core.leader }
    guard leader != knownLeader else { return }
    if let knownLeader, knownLeader != ServerID(id) { links.requireAnswer(of: knownLeader) }
    knownLeader = leader
  }

  /// How long clients stay with a server without a leader, in nanoseconds: an election is over by then.
  static let electionWaitTimeout: Int64 = 2_000_000_000

  /// Gossip knows another server, or knows it otherwise than before.
  func poolChanged() {
    replica.setLogFormats(of: links.autopilotServers())
    nextAutopilotRun = Clock.monotonicNanoseconds
    executor.wake()
  }

  /// As a leader, keeps the members in step with what gossip knows.
  func runAutopilot() {
    let now = Clock.monotonicNanoseconds
    guard now >= nextAutopilotRun else { return }
    nextAutopilotRun =
      links.pool.isEmpty && replica.core.membership.membership.members.count < 2 ? .max : now + 500_000_000
    guard replica.isLeading else { return }
    recordContact()
    defer { Metrics.timer("nomad.leader.reconcile").record(since: now) }
    let decision = autopilot.next(
      membership: replica.core.membership.membership, isChanging: !replica.core.isMembershipSettled, leader: replica.id,
      progress: replica.core.progress, last: replica.core.last.index, servers: autopilotServers(),
      configuration: replica.state.reader.autopilotConfiguration, now: UInt64(now))
    guard let decision else { return }
    logger.info(decision.reason)
    if case .failure(let refusal) = replica.changeMembership(to: decision.membership, at: instant()) {
      logger.warn("failed to change the Raft membership", ["error": "\(refusal)"])
    }
    executor.wake()
  }

  /// The clock that `autopilotHealth` counts on.
  nonisolated var monotonicNow: Int64 { Clock.monotonicNanoseconds }

  /// How healthy the members are; nil on a server that does not lead.
  func autopilotHealth() -> [AutopilotHealth]? {
    guard replica.isLeading else { return nil }
    return autopilot.health(
      membership: replica.core.dependableMembership, leader: replica.id, progress: replica.core.progress,
      last: replica.core.last.index, servers: autopilotServers(),
      configuration: replica.state.reader.autopilotConfiguration, now: UInt64(Clock.monotonicNanoseconds))
  }

  /// The servers, as gossip knows them; this one, too, for it may have moved.
  func autopilotServers() -> [AutopilotServer] {
    let ourselves = AutopilotServer(
      id: replica.id, name: configuration.name, address: MemberAddress(configuration.advertisedRPCAddress, id).text,
      state: .alive, mayJoin: false)
    let logFormat = look { $0.state.reader.logFormat }
    return [ourselves]
      + links.autopilotServers().map { server in
        var server = server
        if server.logFormat < logFormat { server.mayJoin = false }
        server.hasKeys = variableKeys?.isHeld(by: server.id) ?? true
        return server
      }
  }

  /// Makes the first entry of a new cluster of these servers. Nil when it is made, else why not.
  func bootstrap(_ servers: [(id: Identifier, address: String)]) -> String? {
    let members = servers.map { server in
      Member(id: ServerID(server.id), address: MemberAddress(server.address, server.id).text, role: .voter)
    }
    defer { executor.wake() }
    switch replica.bootstrap(Membership(members), at: instant()) {
    case .success: return nil
    case .failure(let refusal): return "\(refusal)"
    }
  }

  /// Whether this server has no part in any cluster yet.
  var isBlank: Bool { replica.core.membership.membership.members.isEmpty && replica.core.last.index == 0 }

  /// Takes a member out. It stays out, whoever leads, until its process begins anew.
  /// - Parameter began: since when a majority of the others must have answered, on CLOCK_MONOTONIC.
  func removeMember(_ member: ServerID, since began: Int64) throws(ServerError) {
    let current = replica.core.membership.membership
    guard current.member(member) != nil else {
      throw ServerError(.notFound, "there is no such peer: see `serai operator raft list-peers`")
    }
    let servers = autopilotServers()
    let left = current.members.filter { $0.id != member }
    try requireMajority(without: member, since: began)
    // A server that gossip has forgotten is in none of its lives here.
    let gone = Membership.Removed(id: member, life: servers.first { $0.id == member }?.life ?? 0)
    try change(Membership(left, removed: current.removed.filter { $0.id != member } + [gone]))
  }

  /// Members of whom a majority does not answer could never agree to be the members, nor elect a leader afterwards.
  func requireMajority(without member: ServerID, since began: Int64) throws(ServerError) {
    guard replica.isLeading else { return }
    let current = replica.core.membership.membership
    let wanted = current.with(current.members.filter { $0.id != member })
    guard !wanted.voters.isEmpty else {
      throw ServerError(.conflict, "it is the only voter, and a cluster needs at least one")
    }
    // The newest request that a member has answered must have been sent after this was asked for: one that failed a moment
    // ago has answered a moment before. The core's own clock may be one heartbeat behind.
    let heartbeat = Int64(clamping: configuration.raftLimits.heartbeatInterval)
    let longest = Clock.monotonicNanoseconds - began - heartbeat
    let answering = Set(replica.core.progress.filter { Int64(clamping: $0.sinceContact) <= longest }.map(\.id))
    guard wanted.verdict({ answering.contains($0) }) != .won else { return }
    throw ServerError(
      .conflict,
      "only \(wanted.voters.count { answering.contains($0) }) of the \(wanted.voters.count) remaining voters "
        + "answer, which is not a majority: remove the unreachable ones first")
  }

  /// Whether this leader waits for another server to take over.
  var isHandingOver: Bool { if case .transferring? = replica.proposalFailure { true } else { false } }

  func change(_ membership: Membership) throws(ServerError) {
    if let refusal = replica.proposalFailure { throw serverError(refusal) }
    defer { executor.wake() }
    if case .failure(let refusal) = replica.changeMembership(to: membership, at: instant()) {
      switch refusal {
      case .invalid(let why): throw ServerError(.conflict, why)
      default: throw ServerError(.unavailable, "the membership cannot be changed now: \(refusal)")
      }
    }
  }

  /// Hands leadership on; nil for the voter that is furthest.
  /// - Returns: to whom.
  func transferLeadership(to target: ServerID?) throws(ServerError) -> ServerID {
    defer { executor.wake() }
    switch replica.transferLeadership(to: target, at: instant()) {
    case .success(let chosen): return chosen
    case .failure(.invalid(let why)): throw ServerError(.invalid, why)
    case .failure(let refusal): throw ServerError(.notLeader, "No cluster leader: \(refusal)")
    }
  }
}
