internal import Async
public import Codec
internal import Linux
internal import Model
internal import Raft
internal import State
public import Transport

/// Where a request is to be carried out.
public enum Place: Sendable {
  /// Here: this server leads.
  case here
  /// On the leader, over this connection.
  case there(RPCConnection)
}

/// How servers that don't lead answer what only the leader can.
extension Subsystem {
  /// How long a request waits for a leader.
  public static var requestTimeout: Duration { .seconds(5) }

  /// Where the leader is now; waits for one to be elected.
  /// - Throws: `.notLeader` when there is none for a while; nothing has been asked then.
  public func leaderPlace(until deadline: ContinuousClock.Instant) async throws(ServerError) -> Place {
    var retry: LeaderRetry = retry(until: deadline)
    repeat {
      let raftStatus = raftStatus
      if raftStatus.isLeading || raftStatus.isTakingOver { return .here }
      if raftStatus.wasTakenOut { break }
      if let leader = raftStatus.leader, leader != id {
        // A leader that can't be reached is about to be replaced.
        if let connection = try? await links.connection(to: ServerID(leader)) { return .there(connection) }
      }
    } while await retry.pause()
    throw ServerError(.notLeader, raftStatus.withoutLeader)
  }

  func retry(until deadline: ContinuousClock.Instant) -> LeaderRetry {
    LeaderRetry(until: deadline, after: core.raftStatus.changes)
  }

  /// Makes sure that what this server is about to be read is the newest there is.
  /// - Parameter isConsistent: asks a majority; else a leader that has its lease answers alone.
  /// - Throws: `.notLeader` when there is no leader for a while.
  public func confirmRead(isConsistent: Bool) async throws(ServerError) {
    // Nobody can have overtaken the only server.
    if raftStatus.isAlone, raftStatus.isLeading { return }
    var retry: LeaderRetry = retry(until: .now + Self.requestTimeout)
    while true {
      do throws(ServerError) {
        return try await core.confirmRead(isConsistent ? .linearizable : .lease)
      } catch {
        guard error.kind == .notLeader, !raftStatus.wasTakenOut, await retry.pause() else {
          throw error
        }
      }
    }
  }

  /// Makes sure that a follower has every change that was acknowledged, such as a new token.
  /// - Returns: false if there was nothing to wait for, or nobody to ask.
  public func catchUpWithLeader() async -> Bool {
    let status: RaftStatus = raftStatus
    guard !status.isLeading, status.leader != nil else { return false }
    return (try? await core.confirmRead(.lease)) != nil
  }

  /// Makes sure of the same before a token is refused, and waits for a leader if need be: a server that has just started knows
  /// no token that is newer than its snapshot.
  /// - Throws: `.notLeader` when there is no leader for a while.
  public func catchUpBeforeRefusal() async throws(ServerError) {
    if !raftStatus.isLeading { try await confirmRead(isConsistent: false) }
  }

  /// Waits until this server's state has an index that the leader answered with, so that who has written reads what it
  /// wrote, whichever server it asks. Gives up after a second: the write is made all the same.
  public func catchUp(to index: UInt64) async {
    await core.committed.changes.wait(for: .seconds(1)) { reader.index >= index }
  }

  /// Runs a request on the leader: `local` if this server leads, otherwise `remote` with a connection to the leader. It is retried
  /// across a change of leader, for up to `requestTimeout`.
  /// - Parameters:
  ///   - isForwarded: another server sent the request here. It is tried once, locally: the sender looks for the leader again.
  ///   - isIdempotent: the request is also retried when it is unknown whether it took effect.
  public func onLeader<Answer>(
    isForwarded: Bool, isIdempotent: Bool, local: () async throws -> Answer,
    remote: (RPCConnection) async throws -> Answer
  ) async throws -> Answer {
    if isForwarded { return try await local() }
    var retry: LeaderRetry = retry(until: .now + Self.requestTimeout)
    while true {
      do {
        switch try await leaderPlace(until: retry.deadline) {
        case .here: return try await local()
        case .there(let connection): return try await remote(connection)
        }
      } catch {
        guard Self.mayRetry(after: error, isIdempotent: isIdempotent), await retry.pause()
        else { throw error }
      }
    }
  }

  private static func mayRetry(after error: any Error, isIdempotent: Bool) -> Bool {
    switch error {
    case let error as ServerError: error.kind == .notLeader || isIdempotent && error.kind == .uncertain
    case let error as RPCError:
      error.code == .noLeader || isIdempotent && (error.code == .unavailable || error.code == .deadlineExceeded)
    default: false
    }
  }

  /// Runs a client's call on the leader. Clients report states rather than changes, so all their calls are idempotent.
  func asLeader(
    _ request: RPCRequest, isForwarded: Bool, _ local: () async throws -> [UInt8]
  ) async throws -> [UInt8] {
    // No election takes this long: this server is partitioned, and the client has other servers to ask.
    if !isForwarded, let since = raftStatus.leaderless,
      Clock.monotonicNanoseconds - since > ServerCore.electionWaitTimeout
    {
      throw RPCError(.noLeader, raftStatus.withoutLeader)
    }
    do {
      return try await onLeader(isForwarded: isForwarded, isIdempotent: true, local: local) { leader in
        var call = ForwardedCall()
        call.method = request.method
        call.body = Blob(request.body)
        call.isVouchedFor = request.isVouchedFor
        return try await leader.call(method: ServerRPC.forward, body: Binary.encode(call), timeout: Self.requestTimeout)
      }
    } catch let error as ServerError {
      throw RPCError(error)
    }
  }

  // MARK: where they are

  /// Where the leader takes RPC; empty while nobody is known to lead.
  public var leaderAddress: String { raftStatus.leader.map { address(of: $0) } ?? "" }

  /// Where the members take RPC.
  public var peerAddresses: [String] { raftStatus.peers.map { address(of: $0.id) } }

  /// Where a member takes RPC now.
  public func address(of server: Identifier) -> String {
    server == id ? configuration.advertisedRPCAddress : links.address(of: ServerID(server)) ?? ""
  }

  /// How long ago the leader was heard of, in milliseconds; 0 on the leader.
  public var lastContact: Int64 {
    let raftStatus = raftStatus
    return raftStatus.isLeading ? 0 : max(0, Clock.bootNanoseconds - raftStatus.contact) / 1_000_000
  }

  /// The connection to a server by its name in the pool or its id, or to the leader by "leader"; nil for this one.
  public func connection(toServer name: String) async throws(ServerError) -> RPCConnection? {
    let wanted: Identifier? =
      switch name {
      case "leader": raftStatus.leader
      case configuration.name: id
      default: poolMembers.first { $0.name == name }?.id ?? Identifier(name)
      }
    guard let wanted else { throw ServerError(.notFound, "unknown server \"\(name)\": see `serai server members`") }
    if wanted == id { return nil }
    if let region = poolMembers.first(where: { $0.id == wanted })?.region, region != configuration.region {
      throw ServerError(.invalid, "server \"\(name)\" is in another region: ask for it with -region=\(region)")
    }
    do throws(RPCError) {
      return try await links.connection(to: ServerID(wanted))
    } catch {
      throw ServerError(.notFound, "No path to server \"\(name)\": \(error.message)")
    }
  }
}
