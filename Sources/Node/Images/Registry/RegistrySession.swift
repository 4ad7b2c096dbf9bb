internal import Async
internal import Codec
internal import HTTP

/// The requests of one pull to one repository: finds the scheme, answers challenges and waits out rate limits.
actor RegistrySession {
  nonisolated let endpoint: RegistryEndpoint
  private let transport: RegistryTransport
  private let credentials: RegistryCredentials?
  private let tracker: ProgressTracker
  /// Those that may still work; one once the server has answered.
  private var schemes: [String]
  private var authorization: String?

  /// Waits before the second and later attempts when the network or the server fails.
  static let retryDelays: [Duration] = [.milliseconds(100), .milliseconds(500), .seconds(2)]
  private static let rateLimitedAttempts: Int = 10
  private static let longestWaitSeconds: Int64 = 600

  init(
    _ endpoint: RegistryEndpoint, _ transport: RegistryTransport, credentials: RegistryCredentials?,
    tracker: ProgressTracker
  ) {
    self.endpoint = endpoint
    self.transport = transport
    self.credentials = credentials
    self.tracker = tracker
    schemes = endpoint.schemes
  }

  /// Whether everything so far was served without credentials.
  var isAnonymous: Bool { credentials == nil || authorization == nil }

  /// A successful response for a path below the repository.
  /// - Parameter retries: false to fail at once, for a caller with an alternative.
  func open(
    _ path: String, method: HTTPMethod = .get, headers: HTTPHeaders = [:], retries: Bool = true
  ) async throws(ImageError) -> HTTPClientResponse {
    var delays = retries ? Self.retryDelays[...] : []
    var backoff: Backoff = Backoff(first: .seconds(1), limit: .seconds(32), jitter: false)
    while true {
      do {
        return try await attempt(path, method, headers)
      } catch let limit as RateLimit {
        let usual: Duration = backoff.next()
        let seconds: Int64 = limit.seconds ?? usual.components.seconds
        guard retries, backoff.attempts < Self.rateLimitedAttempts, seconds <= Self.longestWaitSeconds else {
          throw limit.error
        }
        tracker.note("\(endpoint.host) limits requests: waiting \(seconds) s")
        try await pause(max(.seconds(seconds), .milliseconds(100)))
      } catch {
        let failure = ImageError(error)
        guard failure.kind == .temporary, let delay = delays.popFirst() else { throw failure }
        try await pause(delay)
      }
    }
  }

  private func attempt(
    _ path: String, _ method: HTTPMethod, _ headers: HTTPHeaders
  ) async throws -> HTTPClientResponse {
    var (response, isFromOrigin) = try await send(path, method, headers)
    // Only the registry may ask for credentials, not a server that it redirected to.
    if response.status == .unauthorized, isFromOrigin, let answer = try await answer(response.headers) {
      authorization = answer
      (response, isFromOrigin) = try await send(path, method, headers)
    }
    try await check(response, from: endpoint.host.description)
    return response
  }

  private func send(
    _ path: String, _ method: HTTPMethod, _ headers: HTTPHeaders
  ) async throws -> (response: HTTPClientResponse, isFromOrigin: Bool) {
    let candidates = schemes
    var failure: ImageError?
    for scheme in candidates {
      var request = HTTPClientRequest(
        method: method, url: "\(scheme)://\(endpoint.host)/v2/\(endpoint.repository)/\(path)", headers: headers)
      request.headers["Authorization"] = authorization
      do {
        let result = try await transport.send(request)
        // This is also how a TLS server answers plain HTTP.
        if result.response.status == .badRequest, scheme == "http", scheme != candidates.last {
          failure = ImageError(.refused, "\(endpoint.host) answered 400")
          continue
        }
        schemes = [scheme]
        return result
      } catch let error as HTTPClientError {
        if error.kind == .cancelled { throw ImageError.cancelled }
        if endpoint.schemes == ["https"], [.tls, .broken].contains(error.kind), !error.isAboutCertificate {
          let advice = "a registry without TLS must be listed in the client's images { insecure_registries }"
          throw ImageError(.temporary, "\(error.reason); \(advice)")
        }
        // An untrusted certificate explains more than the failure of the other scheme on the same port.
        let advice = "give the client its authority in images { ca_file }, or list it in insecure_registries"
        failure =
          error.isAboutCertificate ? ImageError(.refused, "\(error.reason): \(advice)") : failure ?? ImageError(error)
      }
    }
    throw failure ?? ImageError(.temporary, "\(endpoint.host) did not answer")
  }

  /// The `Authorization` header that a challenge asks for; nil if there is none to give.
  private func answer(_ headers: HTTPHeaders) async throws -> String? {
    let challenges = headers.all("WWW-Authenticate").flatMap(Challenge.all)
    guard let bearer = challenges.first(where: { $0.scheme == "bearer" }) else {
      return challenges.contains { $0.scheme == "basic" } ? credentials?.basicAuthorization : nil
    }
    if let token = credentials?.registryToken, !token.isEmpty { return "Bearer \(token)" }
    let (response, _) = try await transport.send(try tokenRequest(bearer))
    try await check(response, from: "the token service of \(endpoint.host)")
    let json = try? JSON.decode(JSONValue.self, from: try await response.bytes(upTo: 1 << 20))
    guard let token = ["token", "access_token"].compactMap({ json?[$0]?.stringValue }).first(where: { !$0.isEmpty })
    else { throw ImageError(.temporary, "the token service of \(endpoint.host) returned no token") }
    return "Bearer \(token)"
  }

  private func tokenRequest(_ challenge: Challenge) throws(ImageError) -> HTTPClientRequest {
    guard let realm = challenge.parameters["realm"] else {
      throw ImageError(.refused, "\(endpoint.host) asks for a token but does not name the service that issues it")
    }
    var query = HTTPQuery()
    func add(_ name: String, _ value: String) { query.items.append(HTTPQuery.Item(name: name, value: value)) }
    if let service = challenge.parameters["service"] { add("service", service) }
    let scopes = (challenge.parameters["scope"] ?? "").byteSplit(" ").filter { !$0.isEmpty }
    for scope in scopes.isEmpty ? ["repository:\(endpoint.repository):pull"] : scopes { add("scope", scope) }
    if let token = credentials?.identityToken, !token.isEmpty {
      add("grant_type", "refresh_token")
      add("refresh_token", token)
      add("client_id", "serai")
      return HTTPClientRequest(
        method: .post, url: realm, headers: ["Content-Type": "application/x-www-form-urlencoded"],
        body: Array(query.encoded.utf8))
    }
    var request = HTTPClientRequest(url: realm + (realm.utf8.contains(UInt8(ascii: "?")) ? "&" : "?") + query.encoded)
    request.headers["Authorization"] = credentials?.basicAuthorization
    return request
  }

  /// Throws what an unsuccessful response means.
  private func check(_ response: HTTPClientResponse, from server: String) async throws {
    if response.status.isSuccess { return }
    let body = (try? await response.bytes(upTo: 64 << 10)) ?? []
    let detail = (try? JSON.decode(JSONValue.self, from: body))?["errors"]?.arrayValue?.first?["message"]?.stringValue
    let text = "\(server) answered \(response.status)" + (detail.map { " (\(printable($0)))" } ?? "")
    let wait: Int64? = RetryAfter.pause(response.headers["Retry-After"])?.components.seconds
    switch response.status.rawValue {
    case 401, 403:
      let advice =
        credentials == nil
        ? "the image does not exist or needs credentials; check its name, or add an auth block"
        : "the credentials are wrong or give no access to \(endpoint.repository)"
      throw ImageError(.denied, "\(text): \(advice)")
    case 404: throw ImageError(.notFound, "\(text): check the image's name and tag")
    case 416: throw ImageError(.corrupt, "\(text): a blob is shorter than its manifest says")
    case 429,
      503 where wait != nil:
      let advice = wait.map { "try again in \($0) s" } ?? "try again later, log in or use a mirror"
      throw RateLimit(seconds: wait, error: ImageError(.temporary, "\(text): it limits requests; \(advice)"))
    case 408, 500...: throw ImageError(.temporary, text)
    default: throw ImageError(.refused, text)
    }
  }

  private struct RateLimit: Error {
    var seconds: Int64?
    var error: ImageError
  }
}

/// Waits between two attempts.
func pause(_ duration: Duration) async throws(ImageError) {
  guard await sleep(for: duration) else { throw .cancelled }
}
