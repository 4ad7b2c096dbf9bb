internal import Async
public import Codec
internal import Log
public import Model
internal import Raft
internal import Replica
internal import State

/// Requests about the cluster itself.
public struct OperatorEndpoints: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase

  /// Takes a member out of the cluster, named by its identity or by the address of its RPC. Returns when the others can do
  /// without it.
  public func removePeer(id: Identifier?, address: String?) async throws(ServerError) {
    let named = try member(id: id, address: address)
    let member = ServerID(named)
    let deadline = ContinuousClock.now + Self.requestTimeout
    let began = core.monotonicNow
    if named == self.id, raftStatus.peers.contains(where: { $0.isVoter && $0.id != named }) {
      try await retried(since: began, until: deadline) { core throws(ServerError) in
        try core.requireMajority(without: member, since: began)
      }
      // Only the others know it as one that may come back, and in which of its lives it was taken out.
      let heir = try await transferLeadership(id: nil, address: nil)
      throw ServerError(
        .notLeader, "leadership was transferred to \(name(of: heir)), but this server is not removed yet: try again")
    }
    try await retried(since: began, until: deadline) { core throws(ServerError) in
      try core.removeMember(member, since: began)
    }
    guard await waitForStatus(for: deadline - .now, until: { !$0.peers.contains { $0.serverID == member } }) else {
      throw ServerError(
        .uncertain,
        "no majority confirmed the change within \(Self.requestTimeout): check `serai operator raft list-peers` before "
          + "you retry")
    }
  }

  /// Asks the core again while what it refuses may be over in a moment.
  private func retried(
    since began: Int64, until deadline: ContinuousClock.Instant,
    _ ask: @Sendable (isolated ServerCore) throws(ServerError) -> Void
  ) async throws(ServerError) {
    var retry: LeaderRetry = retry(until: deadline)
    while true {
      do throws(ServerError) {
        return try await ask(core)
      } catch {
        // The others answer within a few heartbeats, and another change, such as a new server's vote, is soon through.
        let mayPass = raftStatus.isChanging || core.monotonicNow - began < ServerCore.electionWaitTimeout / 2
        guard error.kind == .conflict, mayPass, await retry.pause() else { throw error }
      }
    }
  }

  /// Hands leadership to another member; without a name to the one that is furthest. Returns when it leads.
  /// - Parameter requestTimeout: how long that may take.
  /// - Returns: who leads.
  public func transferLeadership(
    id: Identifier?, address: String?, requestTimeout: Duration = Server.requestTimeout
  ) async throws(ServerError) -> Identifier {
    let target = id == nil && address == nil ? nil : try member(id: id, address: address)
    if let target {
      if target == self.id, raftStatus.leader == target { return target }
      guard raftStatus.peers.contains(where: { $0.id == target && $0.isVoter }) else {
        throw ServerError(
          .invalid,
          "\(name(of: target)) is a non-voter and cannot lead: it is promoted once it has been stable for a while")
      }
    }

    let wanted = target.map { ServerID($0) }
    var chosen = try await core.transferLeadership(to: wanted)
    var offersLeft = Self.leadershipOffers - 1
    var retry: LeaderRetry = retry(until: .now + requestTimeout)
    while true {
      let raftStatus = raftStatus
      if let leader = raftStatus.leader, leader != self.id {
        guard let target, target != leader else { return leader }

        // This kind of error has the request repeated on the new leader.
        throw ServerError(
          .notLeader, "\(name(of: leader)) has become the leader instead of \(name(of: target)): try again")
      }
      // It may have lost leadership since it was looked at: then somebody is just taking over.
      if raftStatus.leader == self.id, await !core.isHandingOver, self.raftStatus.leader == self.id {
        guard offersLeft > 0 else { break }
        offersLeft -= 1
        // A refusal means that an earlier offer has just been taken, which the next turn finds.
        chosen = (try? await core.transferLeadership(to: wanted)) ?? chosen
      }
      guard await retry.pause() else { break }
    }

    let peer = raftStatus.peers.first { $0.serverID == chosen }.map { name(of: $0.id) } ?? "\(chosen)"
    throw ServerError(
      .unavailable,
      "\(peer) did not take over in time\(raftStatus.isLeading ? ", and \(configuration.name) leads on" : ""): see whether it is "
        + "healthy with `serai operator autopilot health`")
  }

  /// Before this server stops: has another one lead, so that nobody need find out by its silence that it is gone.
  public func handOver() async {
    guard raftStatus.leader == id, raftStatus.peers.contains(where: { $0.isVoter && $0.id != id }) else { return }
    do throws(ServerError) {
      let heir = try await transferLeadership(id: nil, address: nil, requestTimeout: Self.handOverTimeout)
      logger.info("transferred leadership to another server", ["name": name(of: heir)])
      // The others hear of it with its heartbeats; until then they ask here, and have to be told that it is another one.
      let heartbeats = 4 * configuration.raftLimits.heartbeatInterval
      // Cancelled or not, what is left to do is to stop.
      await sleep(for: .nanoseconds(Int64(clamping: heartbeats)))
    } catch {
      logger.warn("failed to transfer leadership, stopping anyway", ["error": error.message])
    }
  }

  /// An offer lasts for an election timeout, which a follower with a busy disk can miss several times. Writes wait while an
  /// offer stands, so a follower that is down gets no more than this many.
  private static let leadershipOffers: Int = 8

  /// When all servers stop at once, nobody takes over. Otherwise the others elect a leader when this server is gone.
  private static let handOverTimeout: Duration = .seconds(2)

  private func member(id: Identifier?, address: String?) throws(ServerError) -> Identifier {
    let raftStatus = raftStatus
    if let id {
      guard let found = raftStatus.peers.first(where: { ServerID($0.id) == ServerID(id) }) else {
        throw ServerError(.notFound, "id \"\(id)\" was not found in the Raft configuration")
      }
      return found.id
    }
    guard let address else { throw ServerError(.invalid, "Must specify either ?id with the server's ID or ?address") }
    let found = raftStatus.members(at: address) { self.address(of: $0.id) }
    guard let member = found.first else {
      throw ServerError(.notFound, "address \"\(address)\" was not found in the Raft configuration")
    }
    guard found.count == 1 else {
      let names = found.map { "\(name(of: $0.id)) (\($0.id))" }.joined(separator: " and ")
      throw ServerError(.invalid, "\(names) share the address \"\(address)\": select one by its id")
    }
    return member.id
  }

  /// Replaces the configuration of the leader's care for the members; with `expectedIndex` only if it is still at that
  /// index.
  public func setAutopilotConfiguration(
    _ configuration: AutopilotConfiguration, expectedIndex: UInt64?
  ) async throws(ServerError) -> UInt64 {
    for (name, text) in [
      ("LastContactThreshold", configuration.lastContactThreshold),
      ("ServerStabilizationTime", configuration.serverStabilizationTime),
    ] {
      guard let duration = Nanoseconds(parsing: text), duration >= .zero else {
        throw ServerError(.invalid, "\(name): \"\(text)\" is not a duration such as 200ms or 10s")
      }
    }
    guard configuration.minQuorum >= 0 else { throw ServerError(.invalid, "MinQuorum can't be negative") }
    var payload = AutopilotConfigurationUpdate()
    payload.configuration = configuration
    payload.expectedIndex = expectedIndex
    return try await core.propose(.autopilotConfiguration(payload)).index
  }

  /// How healthy the members are.
  /// - Throws: `.notLeader` on a server that does not lead.
  public func health() async throws(ServerError) -> [ServerHealth] {
    guard let members = await core.autopilotHealth() else {
      throw ServerError(.notLeader, "No cluster leader: only the leader knows the servers' health")
    }
    let now = core.monotonicNow
    return members.map { member in
      let place = MemberAddress(member.member.address)
      var health = ServerHealth()
      health.id = place.id.isNone ? Identifier(high: member.member.id.rawValue, low: 0) : place.id
      health.name = name(of: health.id)
      health.address = address(of: health.id)
      health.serfStatus =
        switch member.state {
        case .alive?: "alive"
        case .failed?: "failed"
        case .left?: "left"
        case .forgotten?, nil: "none"
        }
      health.leader = member.member.id == ServerID(id)
      health.voter = member.member.role == .voter
      health.healthy = member.isHealthy
      // Clients of this interface read a duration. Of one that was never heard: as long as it has been looked after.
      let silence =
        member.sinceContact == .max ? now - Int64(clamping: member.since) : Int64(clamping: member.sinceContact)
      health.lastContact = Nanoseconds(max(0, silence)).description
      health.lastTerm = raftStatus.term
      health.lastIndex = member.match
      health.stableSince = self.now + Nanoseconds(Int64(clamping: member.since) - now)
      // The pool's members are the others.
      health.version =
        health.id == id ? SeraiVersion.text : poolMembers.first { $0.id == health.id }?.version ?? ""
      return health
    }
  }
}
