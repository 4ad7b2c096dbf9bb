internal import Async
internal import Codec
internal import HTTP
internal import Net

/// The requests of one pull to one repository: finds the scheme, answers challenges and waits out rate limits.
actor RegistrySession {
  nonisolated let endpoint: RegistryEndpoint
  private let transport: RegistryTransport
  private let credentials: RegistryCredentials?
  private let tracker: ProgressTracker
  /// Those that may still work; one once the server has answered.
  private var schemes: [String]
  private var authorization: Authorization?
  /// Anonymous tokens of the registries that this one redirects to.
  private var foreignTokens: [RegistryTransport.Origin: Authorization] = [:]
  private var hasAnswered: Bool = false
  /// The pauses in an outage: `retryDelays`, and more if the caller has no alternative.
  nonisolated let outageDelays: [Duration]

  /// Waits before the second and later attempts when the network or the server fails.
  static let retryDelays: [Duration] = [.milliseconds(100), .milliseconds(500), .seconds(2)]
  private static let rateLimitedAttempts: Int = 10
  private static let mostChallengers: Int = 4
  private static let longestWaitSeconds: Int64 = 600
  /// How long a token lasts whose service does not say, by the distribution project's token specification.
  private static let usualTokenSeconds: Int = 60
  private static let longestTokenSeconds: Int = 86_400

  private struct Authorization: Sendable {
    /// The value of the header.
    let header: String
    /// How and when a token is replaced; nil for credentials that do not expire.
    var renewal: (request: HTTPClientRequest, due: ContinuousClock.Instant)?
  }

  init(
    _ endpoint: RegistryEndpoint, _ transport: RegistryTransport, credentials: RegistryCredentials?,
    tracker: ProgressTracker, outlastsOutages: Bool
  ) {
    outageDelays = Self.retryDelays + (outlastsOutages ? transport.settings.outageDelays : [])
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
    var failures: Int = 0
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
        // A server that has never answered is more likely a wrong name than an outage.
        let delays: [Duration] = hasAnswered ? outageDelays : Self.retryDelays
        guard retries, failure.kind == .temporary, failures < delays.count else { throw failure }
        if failures == Self.retryDelays.count { tracker.note("\(failure.message): trying again") }
        try await pause(delays[failures])
        failures += 1
      }
    }
  }

  private func attempt(
    _ path: String, _ method: HTTPMethod, _ headers: HTTPHeaders
  ) async throws -> HTTPClientResponse {
    try await renewTokens()

    var challengers: Set<RegistryTransport.Origin> = []
    while true {
      let (answer, isOwn): (RegistryTransport.Answer, Bool) = try await send(
        "\(endpoint.repository)/\(path)", method, headers)
      // Each server on the way is answered once. Only the registry itself gets credentials.
      if answer.response.status == .unauthorized, challengers.count < Self.mostChallengers,
        challengers.insert(answer.origin).inserted,
        let header = try await authorization(for: answer, as: isOwn ? credentials : nil)
      {
        if isOwn { authorization = header } else { foreignTokens[answer.origin] = header }
        continue
      }
      if isOwn, credentials != nil, authorization == nil, [401, 403, 404].contains(answer.response.status.rawValue),
        let header = try await authorizationAtRoot()
      {
        authorization = header
        continue
      }
      if !isOwn, [401, 403].contains(answer.response.status.rawValue) {
        let advice: String =
          answer.response.status == .unauthorized
          ? "credentials do not follow a redirect; name a private image by the registry that has it"
          : "check that this node may reach that host too"
        throw ImageError(
          .denied,
          "\(endpoint.host) redirects to \(answer.origin.host), which answered \(answer.response.status): \(advice)")
      }
      try await check(answer.response, from: endpoint.host.description)
      return answer.response
    }
  }

  /// Replaces tokens before they expire. Registries answer an expired one with a 400, or with a challenge that leads nowhere.
  private func renewTokens() async throws {
    if let renewal = authorization?.renewal, renewal.due <= .now { authorization = try await token(renewal.request) }

    // A foreign token may not be needed again. If it is, its server asks for it.
    foreignTokens = foreignTokens.filter { $0.value.renewal.map { $0.due > .now } ?? true }
  }

  /// Some registries hide private images from anonymous callers, and tell only at `/v2/` how to log in.
  private func authorizationAtRoot() async throws -> Authorization? {
    let (answer, isOwn): (RegistryTransport.Answer, Bool) = try await send("", .get, [:])
    guard isOwn, answer.response.status == .unauthorized else { return nil }
    return try await authorization(for: answer, as: credentials, isAtRoot: true)
  }

  /// The final response for a path below `/v2/`, and whether the registry itself gave it.
  private func send(
    _ path: String, _ method: HTTPMethod, _ headers: HTTPHeaders
  ) async throws -> (answer: RegistryTransport.Answer, isOwn: Bool) {
    let candidates = schemes
    var failure: ImageError?
    for scheme in candidates {
      let request = HTTPClientRequest(
        method: method, url: "\(scheme)://\(endpoint.host)/v2/\(path)", headers: headers)
      let own: RegistryTransport.Origin = try RegistryTransport.Origin(of: request.url)
      do {
        let result = try await transport.send(request) { [authorization, foreignTokens] in
          $0.inherits(from: own) ? authorization?.header : foreignTokens[$0]?.header
        }
        // This is also how a TLS server answers plain HTTP.
        if result.response.status == .badRequest, scheme == "http", scheme != candidates.last {
          failure = ImageError(.refused, "\(endpoint.host) answered 400")
          continue
        }
        (schemes, hasAnswered) = ([scheme], true)
        return (result, result.origin.inherits(from: own))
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
  private func authorization(
    for answer: RegistryTransport.Answer, as credentials: RegistryCredentials?, isAtRoot: Bool = false
  ) async throws -> Authorization? {
    let challenges = answer.response.headers.all("WWW-Authenticate").flatMap(Challenge.all)
    guard var bearer = challenges.first(where: { $0.scheme == "bearer" }) else {
      guard challenges.contains(where: { $0.scheme == "basic" }) else { return nil }
      return (credentials?.basicAuthorization).map { Authorization(header: $0) }
    }
    if let token = credentials?.registryToken, !token.isEmpty { return Authorization(header: "Bearer \(token)") }
    // A scope that is named there is not this repository's.
    if isAtRoot { bearer.parameters["scope"] = nil }
    // A registry behind a reverse proxy may name only the path of its token service.
    bearer.parameters["realm"] = bearer.parameters["realm"].map(HTTPClientRequest(url: answer.url).resolved)
    return try await token(try tokenRequest(bearer, for: repository(in: answer.url), as: credentials))
  }

  private func token(_ request: HTTPClientRequest) async throws -> Authorization {
    let askedAt: ContinuousClock.Instant = .now
    let response: HTTPClientResponse = try await transport.send(request).response
    try await check(response, from: "the token service of \(endpoint.host)")
    let json = try? JSON.decode(JSONValue.self, from: try await response.bytes(upTo: 1 << 20))
    guard
      let token = ["token", "access_token"].compactMap({ json?[anyCase: $0]?.stringValue }).first(where: { !$0.isEmpty }
      )
    else { throw ImageError(.temporary, "the token service of \(endpoint.host) returned no token") }

    let stated: Int = json?["expires_in"]?.integer(clampedTo: 0...Self.longestTokenSeconds) ?? 0
    let lifetime: Duration = .seconds(stated > 0 ? stated : Self.usualTokenSeconds)
    // The last quarter is left for requests that are on their way.
    return Authorization(header: "Bearer \(token)", renewal: (request, askedAt + lifetime * 3 / 4))
  }

  /// A redirect may lead to a repository of another name: `/v2/NAME/manifests/TAG`.
  private func repository(in url: String) -> String {
    let segments: [String] = URLParts(url).path.after("/v2/")?.byteSplit("/") ?? []
    return segments.count > 2 ? segments.dropLast(2).joined(separator: "/") : endpoint.repository
  }

  private func tokenRequest(
    _ challenge: Challenge, for repository: String, as credentials: RegistryCredentials?
  ) throws(ImageError) -> HTTPClientRequest {
    guard let realm = challenge.parameters["realm"] else {
      throw ImageError(.refused, "\(endpoint.host) asks for a token but does not name the service that issues it")
    }
    var query = HTTPQuery()
    func add(_ name: String, _ value: String) { query.items.append(HTTPQuery.Item(name: name, value: value)) }
    if let service = challenge.parameters["service"] { add("service", service) }
    let scopes = (challenge.parameters["scope"] ?? "").byteSplit(" ").filter { !$0.isEmpty }
    for scope in scopes.isEmpty ? ["repository:\(repository):pull"] : scopes { add("scope", scope) }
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
