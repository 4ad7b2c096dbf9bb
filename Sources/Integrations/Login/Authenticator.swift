public import Codec
internal import JWT
public import Model

/// Verifies credentials of other systems, and returns their claims.
public struct Authenticator: Sendable {
  private let documents = DocumentCache()

  /// An authenticator that has fetched nothing yet.
  public init() {}

  /// The claims of a JWT that a method of type JWT accepts.
  public func claims(ofJWT text: String, for method: AuthMethod, now: Timestamp) async throws(LoginError) -> JSONObject
  {
    let config: AuthMethodConfig = try method.config(requiring: "JWT")
    var expected: JWTExpectations = config.expectations(at: now)
    let keys: KeySource
    if !config.publicKeys.isEmpty {
      keys = .fixed(config.publicKeys.compactMap { try? JWTPublicKey(pem: $0) })
    } else if !config.jwksURL.isEmpty {
      keys = .published(config.jwksURL, ProviderClient(authorities: [config.jwksCA]))
    } else {
      let provider: Discovery = try await discover(config)
      keys = .published(provider.jwksURI, config.providerClient)
      if expected.issuers.isEmpty { expected.issuers = [provider.issuer] }
    }
    let claims: JSONObject = try await verify(text, keys, config.algorithms, expected)
    try config.checkImpliedTimes(of: claims, expected)
    return claims
  }

  enum KeySource {
    case fixed([JWTPublicKey])
    case published(String, ProviderClient)
  }

  func discover(_ config: AuthMethodConfig) async throws(LoginError) -> Discovery {
    let (url, client) = (Discovery.url(of: config.discoveryURL), config.providerClient)
    let kept: [UInt8] = try await documents.document(at: url, by: client)
    if let provider = try? Discovery(kept, of: config.discoveryURL) { return provider }
    // It may have been mended since.
    return try Discovery(try await documents.document(at: url, by: client, age: .zero), of: config.discoveryURL)
  }

  func verify(
    _ text: String, _ source: KeySource, _ algorithms: [JWTAlgorithm], _ expected: JWTExpectations
  ) async throws(LoginError) -> JSONObject {
    do {
      let token = try JWTToken(parsing: text)
      do {
        return try token.verify(keys: try await keys(source), algorithms: algorithms, expecting: expected)
      } catch JWTError.unknownKey, JWTError.badSignature {
        // The provider may have rotated its keys.
        return try token.verify(keys: try await keys(source, age: .zero), algorithms: algorithms, expecting: expected)
      }
    } catch {
      throw error as? LoginError ?? LoginError(.refused, "unable to validate provided token: \(error)")
    }
  }

  private func keys(_ source: KeySource, age: Duration = DocumentCache.lifetime) async throws(LoginError)
    -> [JWTPublicKey]
  {
    switch source {
    case .fixed(let keys): return keys
    case .published(let url, let client):
      let bytes: [UInt8] = try await documents.document(at: url, by: client, age: age)
      if let keys = try? JWTPublicKey.set(fromJWKS: bytes) { return keys }
      // A provider's error page must not be kept as its keys.
      guard age == .zero else { return [] }
      throw LoginError(.provider, "\(url) is not a JSON Web Key Set")
    }
  }
}

extension AuthMethod {
  func config(requiring wanted: String) throws(LoginError) -> AuthMethodConfig {
    guard type == wanted, let config else {
      throw LoginError(.invalid, "auth method \"\(name)\" has the type \(type), and this login needs \(wanted)")
    }
    return config
  }
}

extension AuthMethodConfig {
  var providerClient: ProviderClient { ProviderClient(authorities: discoveryCAs) }

  func expectations(at now: Timestamp) -> JWTExpectations {
    var expected = JWTExpectations(now: now.nanoseconds / 1_000_000_000)
    (expected.issuers, expected.audiences) = (boundIssuers, boundAudiences)
    expected.clockSkewLeeway = Self.seconds(clockSkewLeeway, default: 60)
    return expected
  }

  /// No token is valid for ever: one without `exp` ends soon after it began, and one without a beginning is valid only shortly
  /// before its end.
  func checkImpliedTimes(of claims: JSONObject, _ expected: JWTExpectations) throws(LoginError) {
    let (now, skew) = (Double(expected.now), Double(expected.clockSkewLeeway))
    let start: Double? = ["iat", "nbf"].compactMap { claims[$0]?.doubleValue }.max()
    let problem: String
    switch (start, claims["exp"]?.doubleValue) {
    case (nil, nil): problem = "it has none of the claims exp, nbf and iat"
    case (let start?, nil) where now > start + Double(Self.seconds(expirationLeeway, default: 150)) + skew:
      problem = "it has no exp claim and is older than the method's ExpirationLeeway, so it has expired"
    case (nil, let end?) where now < end - Double(Self.seconds(notBeforeLeeway, default: 150)) - skew:
      problem = "it has no iat or nbf claim and expires later than the method's NotBeforeLeeway, so it is not valid yet"
    default: return
    }
    throw LoginError(.refused, "unable to validate provided token: \(problem)")
  }

  /// Zero stands for the default, and a negative leeway for none.
  private static func seconds(_ leeway: Nanoseconds, default standard: Int64) -> Int64 {
    leeway == .zero ? standard : max(leeway.count / 1_000_000_000, 0)
  }
}
