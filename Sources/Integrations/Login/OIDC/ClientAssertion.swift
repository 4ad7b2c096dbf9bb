internal import BaseEncoding
internal import Codec
internal import Digests
internal import JWT
internal import Linux
internal import Model

/// The JWT with which the cluster authenticates to a provider's token endpoint (RFC 7523 §2.2).
extension OIDCClientAssertion {
  private static let macs: [String: DigestAlgorithm] = ["HS256": .sha256, "HS512": .sha512]
  private static let reservedHeaders: Set<String> = ["alg", "kid", "x5t", "x5t#S256"]

  func withDefaults(audience defaultAudience: String) -> OIDCClientAssertion {
    var result = self
    if audience.isEmpty { result.audience = [defaultAudience] }
    if keyAlgorithm.isEmpty { result.keyAlgorithm = keySource == "client_secret" ? "HS256" : "RS256" }
    if let key = privateKey, key.keyIDHeader.isEmpty {
      result.privateKey?.keyIDHeader = key.keyID.isEmpty ? "x5t#S256" : "kid"
    }
    return result
  }

  func problems(hasClientSecret: Bool) -> [String] {
    var problems: [String] = []
    switch keySource {
    case "nomad":
      if keyAlgorithm != "RS256" { problems.append("the key source nomad signs with RS256") }
      if !extraHeaders.isEmpty { problems.append("the key source nomad takes no ExtraHeaders") }
    case "client_secret":
      if !hasClientSecret { problems.append("the key source client_secret needs OIDCClientSecret") }
      if Self.macs[keyAlgorithm] == nil { problems.append("the key source client_secret signs with HS256 or HS512") }
    case "private_key": problems += privateKey?.problems(algorithm: keyAlgorithm) ?? ["PrivateKey is missing"]
    default: problems.append("KeySource must be nomad, private_key or client_secret, not \"\(keySource)\"")
    }
    if keySource != "private_key", privateKey != nil { problems.append("PrivateKey needs the key source private_key") }
    problems += extraHeaders.keys.filter(Self.reservedHeaders.contains).sorted().map {
      "ExtraHeaders must not set \($0)"
    }
    return problems.map { "OIDCClientAssertion: \($0)" }
  }

  /// The claims of an assertion that is valid for five minutes.
  func claims(clientID: String, now: Int64) -> JSONObject {
    var random = SystemRandomNumberGenerator()
    // Some providers refuse a list of one, which RFC 7519 §4.1.3 allows to be a string.
    let audiences: JSONValue = audience.count == 1 ? .string(audience[0]) : .array(audience.map(JSONValue.string))
    return [
      "iss": .string(clientID), "sub": .string(clientID), "aud": audiences,
      "iat": .int(now), "nbf": .int(now - 1), "exp": .int(now + 300), "jti": .string("\(Identifier(using: &random))"),
    ]
  }

  /// Signs with the operator's key or the client secret. Blocks if the key is in a file.
  func signed(_ claims: JSONObject, clientSecret: String) throws -> String {
    var header = JSONObject()
    for (name, value) in extraHeaders.sorted(by: { $0.key < $1.key }) { header[name] = .string(value) }
    if let privateKey, let algorithm = JWTAlgorithm(rawValue: keyAlgorithm) {
      header[privateKey.keyIDHeader] = .string(try privateKey.identifier())
      let pem: [UInt8] =
        privateKey.pemKey.isEmpty
        ? try Files.read(privateKey.pemKeyFile, limit: 1 << 20) : Array(privateKey.pemKey.utf8)
      return try JWTSigningKey(pem: pem, algorithm: algorithm).sign(claims, header: header)
    }
    guard let mac = Self.macs[keyAlgorithm] else { throw LoginError(.invalid, "cannot sign with \(keyAlgorithm)") }
    header["alg"] = .string(keyAlgorithm)
    header["typ"] = header["typ"] ?? "JWT"
    let message: String = base64URL(JSON.encode(header)) + "." + base64URL(JSON.encode(claims))
    return message + "." + base64URL(try Digest.hmac(Array(message.utf8), key: Array(clientSecret.utf8), mac))
  }
}

extension OIDCClientAssertionKey {
  fileprivate func problems(algorithm name: String) -> [String] {
    var problems: [String] = []
    if pemKey.isEmpty == pemKeyFile.isEmpty { problems.append("set one of PemKey and PemKeyFile") }
    if [keyID, pemCertificate, pemCertificateFile].count(where: { !$0.isEmpty }) != 1 {
      problems.append("set one of KeyID, PemCert and PemCertFile")
    }
    if ![pemKeyFile, pemCertificateFile].allSatisfy({ $0.isEmpty || $0.hasPrefix("/") }) {
      problems.append("PemKeyFile and PemCertFile must be absolute paths")
    }
    if !(keyID.isEmpty ? ["x5t", "x5t#S256"] : ["kid"]).contains(keyIDHeader) {
      problems.append("KeyIDHeader must be kid with a KeyID, and x5t or x5t#S256 with a certificate")
    }
    if !pemCertificate.isEmpty, certificateBytes(inPEM: pemCertificate) == nil {
      problems.append("PemCert is not a certificate in PEM")
    }
    guard let algorithm = JWTAlgorithm(rawValue: name) else {
      return problems + ["KeyAlgorithm \"\(name)\" is unknown"]
    }
    if !pemKey.isEmpty {
      do { _ = try JWTSigningKey(pem: Array(pemKey.utf8), algorithm: algorithm) } catch {
        problems.append("PemKey: \(error)")
      }
    }
    return problems
  }

  /// The value of the header by which the provider finds the public key.
  fileprivate func identifier() throws -> String {
    guard keyID.isEmpty else { return keyID }
    let pem: String = pemCertificate.isEmpty ? try Files.readText(pemCertificateFile, limit: 1 << 20) : pemCertificate
    guard let certificate = certificateBytes(inPEM: pem) else {
      throw LoginError(.invalid, "\(pemCertificateFile) holds no certificate in PEM")
    }
    return base64URL(try Digest.of(certificate, keyIDHeader == "x5t" ? .sha1 : .sha256))
  }
}

/// The DER of the first certificate in a PEM text.
func certificateBytes(inPEM pem: String) -> [UInt8]? {
  let lines = pem.split(whereSeparator: \.isNewline).map { $0.filter { !$0.isWhitespace } }
  let body = lines.drop { !$0.hasSuffix("-----BEGINCERTIFICATE-----") }.dropFirst().prefix { !$0.hasPrefix("-----") }
  return body.isEmpty ? nil : try? Base64.decode(body.joined().utf8)
}

func base64URL(_ bytes: [UInt8]) -> String { Base64.text(bytes, .url, padded: false) }
