internal import CGnuTLS

/// The kinds of private key that can be generated.
public enum KeyAlgorithm: Sendable, Equatable {
  case rsa(bits: UInt32)
  /// 2,048 bits.
  case dsa
  /// On NIST P-256.
  case ecdsa
  case ed25519

  /// A new key as PEM, without a password.
  public func generate() throws(TLSError) -> [UInt8] {
    let operation = "generate a private key"
    try TLSLibrary.require(for: operation)

    let key = try PrivateKey(operation)
    switch self {
    case .ecdsa: return try PrivateKey.generated().pem()
    case .rsa(let bits): try check(gnutls_x509_privkey_generate(key.pointer, GNUTLS_PK_RSA, bits, 0), operation)
    case .dsa: try check(gnutls_x509_privkey_generate(key.pointer, GNUTLS_PK_DSA, 2048, 0), operation)
    case .ed25519: try check(gnutls_x509_privkey_generate(key.pointer, GNUTLS_PK_EDDSA_ED25519, 256, 0), operation)
    }

    guard self == .ed25519 else { return try key.pem() }
    // Ed25519 has no format of its own; it is written as PKCS #8.
    var datum = gnutls_datum_t()
    let flags = GNUTLS_PKCS_PLAIN.rawValue
    try check(gnutls_x509_privkey_export2_pkcs8(key.pointer, GNUTLS_X509_FMT_PEM, nil, flags, &datum), operation)
    return take(&datum)
  }
}

// Certificates for workloads, with a key of the caller's choice. Those of the cluster itself come from `authority` and
// `issue`.
extension CertificateAndKey {
  /// A certificate for `key` (PEM) that TLS servers and clients may use.
  /// - Parameters:
  ///   - isAuthority: it may also sign certificates.
  ///   - issuer: who signs it; nil for a self-signed one.
  public static func certify(
    _ key: [UInt8], as subject: CertificateSubject, isAuthority: Bool, issuer: CertificateAndKey?
  ) throws(TLSError) -> CertificateAndKey {
    let operation = "make a certificate"
    try TLSLibrary.require(for: operation)
    let ownKey = try PrivateKey.read(pem: key)
    let made = try unsigned(subject, ownKey)
    try check(gnutls_x509_crt_set_basic_constraints(made.pointer, isAuthority ? 1 : 0, -1), operation)
    let usage =
      GNUTLS_KEY_DIGITAL_SIGNATURE | GNUTLS_KEY_KEY_ENCIPHERMENT | (isAuthority ? GNUTLS_KEY_KEY_CERT_SIGN : 0)
    try check(gnutls_x509_crt_set_key_usage(made.pointer, UInt32(usage)), operation)
    for purpose in [GNUTLS_KP_TLS_WWW_SERVER, GNUTLS_KP_TLS_WWW_CLIENT] {
      try check(gnutls_x509_crt_set_key_purpose_oid(made.pointer, purpose, 0), operation)
    }
    if isAuthority { try identifyKey(of: made) }
    if let issuer {
      try issuer.sign(made)
    } else {
      try check(gnutls_x509_crt_sign2(made.pointer, made.pointer, ownKey.pointer, GNUTLS_DIG_UNKNOWN, 0), operation)
    }
    return CertificateAndKey(certificate: try pem(made), key: key)
  }

  /// Throws unless the certificate and the key can both be read.
  public func validate() throws(TLSError) {
    try TLSLibrary.require(for: "read a certificate")
    _ = try Certificate(pem: certificate)
    _ = try PrivateKey.read(pem: key)
  }
}
