internal import Async
internal import Codec
internal import Linux
internal import Locks
internal import Log
internal import Model
internal import Raft
public import Transport

/// To whom a server that has no cluster yet has given its word that it will be in theirs.
final class BootstrapReservation: Sendable {
  /// Who asked for it makes the cluster within a fraction of this time, or not at all.
  static let seconds: Int64 = 30

  private let given = Mutex<(to: Identifier, until: Int64)?>(nil)

  /// Gives the word, unless somebody else has it.
  /// - Returns: who has it now.
  func give(to proposer: Identifier) -> Identifier {
    let now = Clock.monotonicNanoseconds
    return given.withLock { given in
      if let known = given, known.to != proposer, known.until > now { return known.to }
      given = (proposer, now + Self.seconds * 1_000_000_000)
      return proposer
    }
  }
}

/// Servers that the log has a complaint about: one is enough.
final class LogOnce: Sendable {
  private let known = Mutex<Set<Identifier>>([])

  func contains(_ server: Identifier) -> Bool { known.withLock { $0.contains(server) } }

  /// Whether it was not among them yet.
  func insert(_ server: Identifier) -> Bool { known.withLock { $0.insert(server).inserted } }
}

/// Servers that gossip takes for alive and that do not answer.
final class UnresponsiveServers: Sendable {
  private struct Outage {
    var begin: Int64
    /// When it was asked last.
    var last: Int64
    var isReported = false
  }

  /// One that has just begun, or has just ended, is silent for a moment, too.
  private static let warningInterval: Int64 = 5_000_000_000
  /// One that was not asked for this long was gone meanwhile.
  private static let absence: Int64 = 60_000_000_000

  private let known = Mutex<[Identifier: Outage]>([:])

  /// Notes that it did not answer.
  /// - Parameter now: on CLOCK_MONOTONIC.
  /// - Returns: whether the log is to say so: once, until it answers again.
  func goesOn(_ server: Identifier, at now: Int64 = Clock.monotonicNanoseconds) -> Bool {
    known.withLock { known in
      known = known.filter { now - $0.value.last <= Self.absence }
      var outage = known[server] ?? Outage(begin: now, last: now)
      outage.last = now
      let isDue = !outage.isReported && now - outage.begin >= Self.warningInterval
      if isDue { outage.isReported = true }
      known[server] = outage
      return isDue
    }
  }

  /// Notes that it has answered.
  func ends(_ server: Identifier) { known.withLock { $0[server] = nil } }
}

/// How servers that gossip knows become members of one cluster.
public struct Joining: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  let keyring: Keyring
  let bootstrapReservation: BootstrapReservation = BootstrapReservation()
  let foreign: LogOnce = LogOnce()
  let disagreeing: LogOnce = LogOnce()
  let silent: UnresponsiveServers = UnresponsiveServers()
  /// Reads this server's own entry in the gossip pool.
  let ownEntry: Callback<@Sendable () -> ServerMember?> = Callback()

  private static let callTimeout = Duration.seconds(2)

  /// Other servers are asked until they answer, which nothing announces.
  private var probeInterval: Duration { links.pool.isEmpty ? .seconds(1) : .milliseconds(250) }

  /// Tries to make a cluster for as long as this server has none.
  func keepBootstrapping() async {
    while await waitForStatus(until: { $0.isBlank && $0.problem.isEmpty }) {
      await bootstrapIfComplete()
      guard await sleep(for: probeInterval) else { return }
    }
  }

  /// The leader's work: asks new servers whether they may become members, and gives members the keys.
  func keepAdmittingServers() async {
    repeat {
      await askCandidates()
      await keyring.spreadVariableKeys()
    } while await sleep(for: probeInterval)
  }

  /// As leader: a server with a part in another cluster has entries that this one doesn't know, and must not become a
  /// member: one of the two logs would be lost.
  private func askCandidates() async {
    let members = Set(raftStatus.peers.map(\.serverID))
    for candidate in links.unknownCandidates {
      guard let answer = await probeCandidate(candidate) else { continue }
      let known = Set(answer.members.map { ServerID($0) })
      let mayJoin = answer.isBlank || !known.isDisjoint(with: members)
      links.setJoinable(candidate.id, mayJoin)
      if mayJoin {
        await core.poolChanged()
      } else if foreign.insert(candidate.id) {
        logger.error(
          "a server in the gossip pool belongs to another cluster and cannot join this one: to add it, stop "
            + "it, delete <data_dir>/server, which has that cluster's jobs and variables, and start it again",
          ["name": candidate.name, "address": candidate.rpcAddress])
      }
    }
  }

  /// Whether a server that gossip takes for alive answers.
  public func answers(_ name: String) async -> Bool {
    guard let server = links.pool.first(where: { $0.name == name && $0.status == .alive }) else { return false }
    return (try? await probe(server)) != nil
  }

  /// The address of a running member whose data directory this server has a copy of. Call it before `Server.attach`.
  public func addressOfOriginal(asking endpoint: RPCEndpoint) async -> String? {
    let peers = raftStatus.peers
    guard peers.count > 1, let recorded = peers.first(where: { $0.serverID == ServerID(id) })?.address,
      recorded != configuration.advertisedRPCAddress
    else { return nil }

    // After a real move, nobody answers at the recorded address, or another server does.
    guard let connection = try? await endpoint.connect(to: recorded, timeout: Self.callTimeout) else { return nil }
    defer { connection.close() }
    guard let bytes = try? await connection.call(method: ServerRPC.probe, body: [], timeout: Self.callTimeout),
      let answer = try? Binary.decode(ProbeAnswer.self, fromPeer: bytes), answer.id == id
    else { return nil }

    // This server answers there itself if only its advertised address has changed.
    return answer.isStarting ? nil : recorded
  }

  /// A server of the pool with this one's identity is this one under its old name, or has a copy of its data directory.
  func reportDuplicate(_ member: ServerMember) async {
    guard member.status == .alive, member.rpcAddress != configuration.advertisedRPCAddress,
      (try? await probe(member)) != nil, foreign.insert(id)
    else { return }
    logger.error(
      "another server is running with a copy of this server's data directory and so has the same identity: "
        + "stop the copy, delete <data_dir>/server there (the rest may hold volumes) and restart both. If the "
        + "original then logs that its disk is older than what it acknowledged, it has to rejoin as a new server too",
      ["name": member.name, "address": member.rpcAddress])
  }

  private func probe(_ server: ServerMember) async throws -> ProbeAnswer {
    let answer = try Binary.decode(ProbeAnswer.self, fromPeer: try await ask(server, ServerRPC.probe, []))
    guard answer.id == server.id else { throw RPCError(.unavailable, "server \(answer.id) answers there instead") }
    return answer
  }

  /// Asks a server that is to be in one cluster with this one. Gossip gets through where RPC does not: behind a packet
  /// filter, with a wrong address, with TLS on one side only. Nobody would know what the two wait for.
  private func probeCandidate(_ server: ServerMember) async -> ProbeAnswer? {
    do {
      let answer = try await probe(server)
      silent.ends(server.id)
      return answer
    } catch {
      if !Task.isCancelled, silent.goesOn(server.id) {
        logger.warn(
          "a server in the gossip pool does not answer and cannot join until it does: check that its RPC "
            + "port is reachable at this address and that it has joined with a token or has the same `tls` settings",
          ["name": server.name, "address": server.rpcAddress, "error": "\(error)"])
      }
      return nil
    }
  }

  private func ask(_ server: ServerMember, _ method: String, _ body: [UInt8]) async throws -> [UInt8] {
    let connection = try await links.connect(to: server.rpcAddress, region: server.region, timeout: .seconds(1))
    defer { connection.close() }
    return try await connection.call(method: method, body: body, timeout: Self.callTimeout)
  }

  /// When as many servers as `bootstrap_expect` says have found each other and none has a cluster, the one with the lowest
  /// identity makes it, once all others have promised to be in that one and no other.
  private func bootstrapIfComplete() async {
    let expect = configuration.bootstrapExpect
    guard expect > 1 else { return }
    await logMismatchedBootstrapExpect(than: expect)
    let others = links.pool.filter {
      $0.status == .alive && $0.region == configuration.region && !$0.id.isNone && $0.expect == expect
        && $0.refusal == nil
    }
    guard others.count >= expect - 1, others.allSatisfy({ ServerID(id) < ServerID($0.id) }) else { return }
    // Servers beyond the expected number join a moment later.
    let chosen = Array(others.sorted { ServerID($0.id) < ServerID($1.id) }.prefix(expect - 1))
    let began = Clock.monotonicNanoseconds
    guard bootstrapReservation.give(to: id) == id else { return }
    // One that has a cluster already will have this server, too.
    for server in links.pool where server.status == .alive && server.region == configuration.region {
      guard let answer = await probeCandidate(server), answer.isBlank else { return }
    }
    var request = BootstrapReservationRequest()
    request.proposer = id
    for server in chosen {
      guard let bytes = try? await ask(server, ServerRPC.bootstrapReservation, Binary.encode(request)),
        let answer = try? Binary.decode(BootstrapReservationAnswer.self, fromPeer: bytes), answer.isReserved
      else { return }
    }
    guard Clock.monotonicNanoseconds - began < BootstrapReservation.seconds * 1_000_000_000 / 3 else { return }
    let servers = [(id, configuration.advertisedRPCAddress)] + chosen.map { ($0.id, $0.rpcAddress) }
    if let problem = await core.bootstrap(servers) {
      logger.error("failed to bootstrap the cluster", ["error": problem])
    } else {
      logger.info("bootstrapped a cluster", ["servers": "\(servers.count)"])
    }
  }

  /// Servers that wait for different numbers wait for ever.
  private func logMismatchedBootstrapExpect(than expect: Int) async {
    for other in links.pool
    where other.status == .alive && other.region == configuration.region && other.expect != expect
      && !disagreeing.contains(other.id)
    {
      // One that has a cluster takes this server in, whatever it says.
      guard let answer = try? await probe(other), answer.isBlank, disagreeing.insert(other.id) else { continue }
      logger.warn(
        "not bootstrapping with a server that has another bootstrap_expect: set the same value on all servers",
        ["name": other.name, "bootstrap_expect": "\(other.expect)"])
    }
  }

  // MARK: answering

  func answerProbe() async -> ProbeAnswer {
    var answer = ProbeAnswer()
    answer.id = id
    answer.isBlank = await core.isBlank
    answer.members = raftStatus.peers.map(\.id)
    answer.record = ownEntry.action?().map { ServerRecord($0) }
    answer.isStarting = answer.record == nil
    return answer
  }

  func answerBootstrapReservation(_ request: BootstrapReservationRequest) async -> BootstrapReservationAnswer {
    var answer = BootstrapReservationAnswer()
    if await !core.isBlank {
      answer.reason = "this server already belongs to a cluster"
    } else {
      let holder = bootstrapReservation.give(to: request.proposer)
      answer.isReserved = holder == request.proposer
      if !answer.isReserved { answer.reason = "this server is reserved for bootstrapping by server \(holder)" }
    }
    return answer
  }
}
