internal import ACL
internal import Async
internal import Client
internal import Codec
internal import HTTP
internal import Locks
internal import Model
internal import Transport

/// How an agent that is no server learns who its callers are. It asks a server, and uses the answer again only while a
/// blocking query for the same bearer is open, by which the server reports a deletion or a change of rights at once.
final class CallerResolver: Sendable {
  /// A server's answer about a bearer.
  struct Answer: Sendable {
    let caller: Caller
    /// What `resolve` can wait from.
    let index: UInt64
    let received: ContinuousClock.Instant

    /// How long before the servers were lost an answer may have come. It exceeds the longest blocking query, so that callers
    /// who wait for news go on in an outage.
    static let longestUnconfirmed: Duration = .seconds(15 * 60)

    /// Whether the answer may stand in for servers that were last heard at `lastContact`. Nobody reports the deletion of a token
    /// that is not followed any more, so every outage would otherwise revive tokens that were deleted months ago.
    func isUsable(serversLostAt lastContact: ContinuousClock.Instant) -> Bool {
      lastContact - received <= Self.longestUnconfirmed
    }
  }

  private struct State {
    var answers: [BearerKey: Answer] = [:]
    /// The bearers that a blocking query is open for.
    var followed: Set<BearerKey> = []
  }

  private static let capacity: Int = 1024
  /// Further bearers are asked about at every request.
  private static let mostFollowed: Int = 64
  private let lifetime: Duration
  private let state: Mutex<State> = Mutex(State())

  /// - Parameter lifetime: how long a bearer is followed before it is asked about anew.
  init(lifetime: Nanoseconds) { self.lifetime = .nanoseconds(lifetime.count) }

  /// The caller behind a bearer. While no server answers, a recent answer holds until the token expires.
  /// - Parameter isFresh: asks a server even if an answer is kept.
  func caller(withBearer bearer: String, isFresh: Bool, _ client: Client) async throws(APIError) -> Caller {
    let key: BearerKey = BearerKey(bearer)
    let (known, isFollowed): (Answer?, Bool) = state.withLock { ($0.answers[key], $0.followed.contains(key)) }
    if let known, isFollowed, !isFresh { return try Self.unexpired(known.caller) }
    do throws(APIError) {
      let answer: Answer = try await resolve(
        bearer, after: 0, timeout: known == nil ? .seconds(5) : .milliseconds(500), client)
      // A workload's identity also ends with its signing key, which wakes no blocking query.
      if answer.caller.workload == nil { follow(bearer, after: answer.index, client) }
      return answer.caller
    } catch {
      guard error.status == .serviceUnavailable, let known else { throw error }

      // This client knows by itself that an identity of its own tasks has not ended.
      if let id = known.caller.workload?.allocationID, await client.allocation(id)?.clientStatus.isTerminal == false {
        return try Self.unexpired(known.caller)
      }

      let silence: Duration = .nanoseconds(await client.lastHeartbeat?.age.count ?? 0)
      guard known.isUsable(serversLostAt: .now - silence) else { throw error }
      return try Self.unexpired(known.caller)
    }
  }

  private func follow(_ bearer: String, after first: UInt64, _ client: Client) {
    let key: BearerKey = BearerKey(bearer)
    guard lifetime > .zero,
      state.withLock({ $0.followed.count < Self.mostFollowed && $0.followed.insert(key).inserted })
    else { return }
    Task.detached { [self] in
      _ = await withTimeout(lifetime) { [self] in
        var index: UInt64 = first
        while !Task.isCancelled, let next = try? await resolve(bearer, after: index, timeout: .seconds(1), client) {
          index = next.index
        }
      }
      state.withLock { _ = $0.followed.remove(key) }
    }
  }

  /// Asks a server.
  /// - Parameters:
  ///   - index: unless 0, the server waits for a change after it.
  ///   - timeout: how long to wait for a connection and for an answer that is due.
  /// - Throws: a 403 for a bearer that is not valid, and a 503 if no server answers.
  func resolve(_ bearer: String, after index: UInt64, timeout: Duration, _ client: Client) async throws(APIError)
    -> Answer
  {
    var request = ResolveCallerRequest()
    (request.nodeID, request.secretID) = (await client.nodeID, await client.nodeSecret)
    (request.bearer, request.index) = (bearer, index)
    let response: ResolveCallerResponse
    do {
      let bytes: [UInt8] = try await client.serverConnection(timeout: timeout).call(
        method: ClientRPC.resolveCaller, body: Binary.encode(request),
        timeout: timeout + (index == 0 ? .seconds(2) : .seconds(330)))
      response = try Binary.decode(ResolveCallerResponse.self, fromPeer: bytes)
    } catch {
      throw APIError(.serviceUnavailable, "no server could check the request's token: \(APIError(error).message)")
    }
    guard response.refusal.isEmpty else {
      state.withLock { $0.answers[BearerKey(bearer)] = nil }
      throw .denied(response.refusal)
    }
    let answer = Answer(caller: Self.caller(from: response), index: response.index, received: .now)
    keep(answer, of: BearerKey(bearer))
    return answer
  }

  private func keep(_ answer: Answer, of key: BearerKey) {
    state.withLock { state in
      // A slow answer must not undo what the blocking query has reported meanwhile.
      if state.followed.contains(key), state.answers[key]?.index ?? .max > answer.index { return }
      if state.answers[key] == nil, state.answers.count >= Self.capacity,
        let oldest = state.answers.min(by: { $0.value.received < $1.value.received })
      {
        state.answers[oldest.key] = nil
      }
      state.answers[key] = answer
    }
  }

  static func unexpired(_ caller: Caller) throws(APIError) -> Caller {
    if let end = caller.expirationTime, end <= wallClock() { throw .denied("ACL token expired at \(end)") }
    return caller
  }

  private static func caller(from response: ResolveCallerResponse) -> Caller {
    let subject: Caller.Subject =
      response.token.map { .token(Shared($0)) } ?? response.workload.map { .workload($0) } ?? .anonymous
    if response.token?.isManagement == true { return Caller(subject, rights: .all) }
    // A policy that only a newer version reads may deny something, so the others do not count without it.
    let policies: [(name: String, policy: Policy)]? = try? response.policies.map {
      ($0.name, try Policy(parsing: $0.rules))
    }
    return Caller(subject, rights: policies.map { Rights($0, workload: response.workload) } ?? .none)
  }
}
