internal import Async
internal import BaseEncoding
public import Codec
internal import HTTP
internal import JWT
public import Model

/// The two steps of OpenID Connect's authorization code flow (Core 1.0 §3.1).
extension Authenticator {
  /// Signs claims with the cluster's own key.
  public typealias Signer = @Sendable (JSONObject) async throws -> String

  /// The provider's page on which the user logs in.
  public func authorizationURL(
    for request: OIDCRequest, _ method: AuthMethod, now: Timestamp
  ) async throws(LoginError) -> String {
    let config: AuthMethodConfig = try checked(request, method)
    let provider: Discovery = try await discover(config)
    guard !provider.authorizationEndpoint.isEmpty, !provider.tokenEndpoint.isEmpty else {
      throw LoginError(.provider, "\(config.discoveryURL) offers no browser login: use it with a method of type JWT")
    }
    let state = try LoginState(beginning: request, key: method.stateKey, now: config.expectations(at: now).now)
    var items: [(String, String)] = [
      ("client_id", config.clientID), ("nonce", state.nonce), ("redirect_uri", request.redirectURI),
      ("response_type", "code"),
      ("scope", (["openid"] + config.scopes.filter { $0 != "openid" }).joined(separator: " ")),
      ("state", state.text),
    ]
    if config.enablesPKCE { items += [("code_challenge", try state.challenge), ("code_challenge_method", "S256")] }
    let endpoint: String = provider.authorizationEndpoint
    return endpoint + (endpoint.contains("?") ? "&" : "?") + ProviderClient.query(items)
  }

  /// Exchanges the code of a redirect for the user's claims: those of the ID token, over those of the UserInfo endpoint.
  public func claims(
    completing request: OIDCRequest, _ method: AuthMethod, now: Timestamp, signer: Signer
  ) async throws(LoginError) -> JSONObject {
    let config: AuthMethodConfig = try checked(request, method)
    guard !request.state.isEmpty, !request.code.isEmpty else { throw LoginError(.invalid, "State or Code is missing") }
    var expected: JWTExpectations = config.expectations(at: now)
    let state = try LoginState(continuing: request, key: method.stateKey, now: expected.now)
    let provider: Discovery = try await discover(config)
    // RFC 9207. Older commands do not pass the parameter on, but the state already ties the code to this method.
    guard request.issuer.isEmpty || request.issuer.utf8.elementsEqual(provider.issuer.utf8) else {
      throw LoginError(
        .refused, "the redirect comes from the issuer \(JSON.text(request.issuer)), not \(provider.issuer)")
    }
    var form: [(String, String)] = [
      ("grant_type", "authorization_code"), ("code", request.code), ("redirect_uri", request.redirectURI),
    ]
    if config.enablesPKCE { form.append(("code_verifier", state.verifier)) }
    if let assertion = try await assertion(config, now: expected.now, signer) {
      form += [
        ("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"),
        ("client_assertion", assertion),
      ]
    }
    let tokens: JSONValue = try await exchange(form, config, provider)
    guard let idToken = tokens["id_token"]?.stringValue else {
      throw LoginError(.provider, "the identity provider's answer has no id_token")
    }
    expected.requiresExpiry = true
    var claims = try await verify(
      idToken, .published(provider.jwksURI, config.providerClient), config.algorithms, expected)
    try Self.check(idToken: claims, issuer: provider.issuer, clientID: config.clientID, nonce: state.nonce)
    if !config.disablesUserInfo, !provider.userInfoEndpoint.isEmpty, let bearer = tokens["access_token"]?.stringValue {
      let more: JSONObject = try await userInfo(bearer, about: claims["sub"], config, provider)
      for (name, value) in more.members where claims[name] == nil { claims[name] = value }
    }
    return claims
  }

  /// What Core 1.0 §3.1.3.7 asks for besides signature and times.
  static func check(idToken claims: JSONObject, issuer: String, clientID: String, nonce: String) throws(LoginError) {
    func equals(_ claim: String, _ text: String) -> Bool {
      claims[claim]?.stringValue?.utf8.elementsEqual(text.utf8) == true
    }
    let isForUs: Bool = JWTExpectations.audiences(in: claims).contains { $0.utf8.elementsEqual(clientID.utf8) }
    for (holds, problem) in [
      (equals("iss", issuer), "its issuer (iss) is not \(issuer)"),
      (isForUs, "its audience (aud) lacks the client ID \(clientID)"),
      (claims["azp"] == nil || equals("azp", clientID), "it was issued to another client (azp)"),
      (equals("nonce", nonce), "its nonce belongs to another login"),
      (claims["sub"]?.stringValue?.isEmpty == false, "it has no subject (sub)"),
    ] where !holds {
      throw LoginError(.refused, "the ID token is invalid: \(problem)")
    }
  }

  private func checked(_ request: OIDCRequest, _ method: AuthMethod) throws(LoginError) -> AuthMethodConfig {
    let config: AuthMethodConfig = try method.config(requiring: "OIDC")
    guard (1...1024).contains(request.clientNonce.utf8.count), (1...4096).contains(request.redirectURI.utf8.count)
    else {
      throw LoginError(.invalid, "ClientNonce must have 1 to 1024 bytes, and RedirectURI 1 to 4096")
    }
    guard RedirectURI.isAllowed(request.redirectURI, by: config.allowedRedirectURIs) else {
      throw LoginError(
        .invalid,
        "the redirect URI \(JSON.text(request.redirectURI)) is not among the AllowedRedirectURIs of auth method \"\(method.name)\""
      )
    }
    return config
  }

  private func assertion(_ config: AuthMethodConfig, now: Int64, _ signer: Signer) async throws(LoginError) -> String? {
    guard let assertion = config.clientAssertion else { return nil }
    let claims: JSONObject = assertion.claims(clientID: config.clientID, now: now)
    do {
      if assertion.keySource == "nomad" { return try await signer(claims) }
      return try await BlockingPool.shared.run { try assertion.signed(claims, clientSecret: config.clientSecret) }
    } catch {
      throw LoginError(.provider, "failed to sign the client assertion: \(error)")
    }
  }

  /// Asks the token endpoint. A provider may have registered this client for either way of sending its secret (RFC 6749 §2.3.1).
  private func exchange(
    _ form: [(String, String)], _ config: AuthMethodConfig, _ provider: Discovery
  ) async throws(LoginError) -> JSONValue {
    let usesSecret: Bool = config.clientAssertion == nil && !config.clientSecret.isEmpty
    let inBody: [(String, String)] =
      form + [("client_id", config.clientID)] + (usesSecret ? [("client_secret", config.clientSecret)] : [])
    var attempts: [(form: [(String, String)], authorization: String?)] = [(inBody, nil)]
    if usesSecret,
      provider.clientAuthentications.isEmpty || provider.clientAuthentications.contains("client_secret_basic")
    {
      let pair: String = percentEncoded(config.clientID) + ":" + percentEncoded(config.clientSecret)
      attempts.insert((form, "Basic " + Base64.text(pair.utf8)), at: 0)
    }
    var failure = LoginError(.provider, "the identity provider was not asked")
    for attempt in attempts {
      let (status, body) = try await config.providerClient.post(
        attempt.form, to: provider.tokenEndpoint, authorization: attempt.authorization)
      let answer: JSONValue = (try? JSON.decode(JSONValue.self, from: body)) ?? .null
      if status.isSuccess { return answer }
      let cause: [String] = ["error", "error_description"].compactMap { answer[$0]?.stringValue }
      let isAboutCode: Bool = cause.first == "invalid_grant"
      failure = LoginError(
        isAboutCode ? .refused : .provider,
        "the identity provider did not exchange the code: "
          + (["\(status)"] + cause).joined(separator: ", ").prefix(500))
      if isAboutCode || status.rawValue >= 500 { break }
    }
    throw failure
  }

  private func userInfo(
    _ bearer: String, about subject: JSONValue?, _ config: AuthMethodConfig, _ provider: Discovery
  ) async throws(LoginError) -> JSONObject {
    let body: [UInt8] = try await config.providerClient.get(provider.userInfoEndpoint, bearer: bearer)
    guard let claims = (try? JSON.decode(JSONValue.self, from: body))?.objectValue else {
      throw LoginError(.provider, "\(provider.userInfoEndpoint) did not answer with JSON: set OIDCDisableUserInfo")
    }
    guard claims["sub"] == subject else {
      throw LoginError(.refused, "the UserInfo endpoint describes another subject than the ID token")
    }
    return claims
  }
}
