public import Codec
internal import Digests
internal import JWT
internal import Linux
public import Model

extension AuthMethod {
  private static let largestEncoding: Int = 256 << 10

  /// The method as it is stored: with defaults, and with what it leaves empty or redacted from the method that it replaces.
  /// Reads no file and asks no provider.
  /// - Parameter lifetimes: the shortest and longest lifetime that tokens may have.
  /// - Throws: `LoginError` with every mistake.
  public func validated(
    replacing old: AuthMethod?, lifetimes: (minimum: Nanoseconds, maximum: Nanoseconds)
  ) throws(LoginError) -> AuthMethod {
    var method: AuthMethod = merged(with: old)
    var problems: [String] = method.problems
    if method.maxTokenTTL < lifetimes.minimum || method.maxTokenTTL > lifetimes.maximum {
      problems.append(
        "MaxTokenTTL is \(method.maxTokenTTL) and must be from \(lifetimes.minimum) to \(lifetimes.maximum)")
    }
    guard problems.isEmpty else {
      throw LoginError(.invalid, "invalid auth method: " + problems.joined(separator: "; "))
    }
    method.hash = Blob(try primitive { try Digest.of(Binary.encode(method.redacted), .sha256) })
    // A new key with each change: a login that began under one configuration does not end under another.
    method.stateKey = Blob(try primitive { try Randomness.bytes(32) })
    return method
  }

  private func merged(with old: AuthMethod?) -> AuthMethod {
    func first(_ candidates: String?...) -> String { candidates.lazy.compactMap { $0 }.first { !$0.isEmpty } ?? "" }
    var method = AuthMethod()
    (method.name, method.isDefault) = (name, isDefault)
    method.type = first(type, old?.type)
    method.tokenLocality = first(tokenLocality, old?.tokenLocality)
    method.tokenNameFormat = first(tokenNameFormat, old?.tokenNameFormat, Self.defaultTokenNameFormat)
    method.maxTokenTTL = maxTokenTTL == .zero ? old?.maxTokenTTL ?? .zero : maxTokenTTL
    guard var config = config ?? old?.config else { return method }
    if config.clientSecret == Self.redaction, let stored = old?.config?.clientSecret, !stored.isEmpty {
      config.clientSecret = stored
    }
    if config.clientAssertion?.privateKey?.pemKey == Self.redaction,
      let stored = old?.config?.clientAssertion?.privateKey?.pemKey, !stored.isEmpty
    {
      config.clientAssertion?.privateKey?.pemKey = stored
    }
    config.clientAssertion = config.clientAssertion?.withDefaults(audience: config.discoveryURL)
    method.config = config
    return method
  }

  private var problems: [String] {
    var problems: [String] = []
    let isName: Bool = name.unicodeScalars.allSatisfy {
      $0.isASCII && ($0.properties.isAlphabetic || $0.properties.isASCIIHexDigit || $0 == "-")
    }
    if !isName || !(1...128).contains(name.utf8.count) {
      problems.append("the name \"\(name)\" must be 1 to 128 letters, digits and hyphens")
    }
    if type != "OIDC", type != "JWT" { problems.append("Type must be OIDC or JWT, not \"\(type)\"") }
    if tokenLocality != "local", tokenLocality != "global" {
      problems.append("TokenLocality must be local or global, not \"\(tokenLocality)\"")
    }
    do { _ = try tokenNameTemplate } catch { problems.append("TokenNameFormat \(error)") }
    guard let config else { return problems + ["Config is missing"] }
    guard Binary.encode(self).count <= Self.largestEncoding else {
      return problems + ["it is larger than \(Self.largestEncoding) bytes"]
    }
    return problems + config.problems(ofType: type)
  }
}

extension AuthMethodConfig {
  /// The algorithms that tokens may be signed with.
  var algorithms: [JWTAlgorithm] {
    signingAlgorithms.isEmpty ? [.rs256] : signingAlgorithms.compactMap(JWTAlgorithm.init(rawValue:))
  }

  fileprivate func problems(ofType type: String) -> [String] {
    var problems: [String] = []
    if type == "OIDC" {
      if discoveryURL.isEmpty { problems.append("OIDCDiscoveryURL is missing") }
      if clientID.isEmpty { problems.append("OIDCClientID is missing") }
    } else if publicKeys.isEmpty, jwksURL.isEmpty, discoveryURL.isEmpty {
      problems.append("one of JWTValidationPubKeys, JWKSURL and OIDCDiscoveryURL must be set")
    }
    if clientSecret == AuthMethod.redaction {
      problems.append("OIDCClientSecret is \"\(AuthMethod.redaction)\", as the API shows it: give the secret itself")
    }
    for (field, url) in [("OIDCDiscoveryURL", discoveryURL), ("JWKSURL", jwksURL)]
    where !url.isEmpty && !ProviderClient.isWebURL(url) {
      problems.append("\(field) must be an http or https URL, not \"\(url)\"")
    }
    for (number, pem) in publicKeys.enumerated() {
      do { _ = try JWTPublicKey(pem: pem) } catch { problems.append("JWTValidationPubKeys[\(number)]: \(error)") }
    }
    for (field, pem) in discoveryCAs.map({ ("DiscoveryCaPem", $0) }) + [("JWKSCACert", jwksCA)]
    where !pem.isEmpty && certificateBytes(inPEM: pem) == nil {
      problems.append("\(field) must hold certificates in PEM, not a path")
    }
    for name in signingAlgorithms where JWTAlgorithm(rawValue: name) == nil {
      let known: String = JWTAlgorithm.allCases.map(\.rawValue).joined(separator: ", ")
      problems.append("SigningAlgs has \"\(name)\", which is not one of \(known)")
    }
    return problems + (clientAssertion?.problems(hasClientSecret: !clientSecret.isEmpty) ?? [])
  }
}
