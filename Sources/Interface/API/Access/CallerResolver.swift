internal import ACL
internal import Client
internal import Codec
internal import HTTP
internal import Model
internal import Synchronization
internal import Transport

/// How an agent that is no server learns who its callers are: it asks a server and keeps the answers for a while.
final class CallerResolver: Sendable {
  /// A server's answer about a bearer.
  struct Answer: Sendable {
    let caller: Caller
    /// What `resolve` can wait from.
    let index: UInt64
    let received: ContinuousClock.Instant
  }

  /// A bearer as a dictionary's key, compared in constant time.
  private struct Secret: Hashable {
    let bytes: [UInt8]

    init(_ bearer: String) { bytes = Array(bearer.utf8) }

    static func == (left: Secret, right: Secret) -> Bool {
      left.bytes.count == right.bytes.count && zip(left.bytes, right.bytes).reduce(0) { $0 | ($1.0 ^ $1.1) } == 0
    }
  }

  private static let capacity: Int = 1024
  private let lifetime: Duration
  private let answers: Mutex<[Secret: Answer]> = Mutex([:])

  /// - Parameter lifetime: how long an answer is used without asking again.
  init(lifetime: Nanoseconds) { self.lifetime = .nanoseconds(lifetime.count) }

  /// The caller behind a bearer. While no server answers, the last answer holds until the token expires.
  /// - Parameter isFresh: asks a server even if an answer is kept.
  func caller(withBearer bearer: String, isFresh: Bool, _ client: Client) async throws(APIError) -> Caller {
    let known: Answer? = answers.withLock { $0[Secret(bearer)] }
    // A workload's identity ends with its allocation, which no expiration time announces.
    if let known, !isFresh, known.received + (known.caller.workload == nil ? lifetime : .zero) > .now {
      return try Self.unexpired(known.caller)
    }
    do throws(APIError) {
      return try await resolve(bearer, after: 0, timeout: known == nil ? .seconds(5) : .milliseconds(500), client)
        .caller
    } catch {
      guard error.status == .serviceUnavailable, let known else { throw error }
      return try Self.unexpired(known.caller)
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
      response = try Binary.decode(ResolveCallerResponse.self, from: bytes)
    } catch {
      throw APIError(.serviceUnavailable, "no server could check the request's token: \(APIError(error).message)")
    }
    guard response.refusal.isEmpty else {
      answers.withLock { $0[Secret(bearer)] = nil }
      throw .denied(response.refusal)
    }
    let answer = Answer(caller: Self.caller(from: response), index: response.index, received: .now)
    answers.withLock { answers in
      if answers.count >= Self.capacity, let oldest = answers.min(by: { $0.value.received < $1.value.received }) {
        answers[oldest.key] = nil
      }
      answers[Secret(bearer)] = answer
    }
    return answer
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
