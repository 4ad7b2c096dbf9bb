internal import CGnuTLS

/// A key on NIST P-256 whose public half somebody else is to certify.
public struct KeyPair: Sendable {
  /// As PEM, without a password.
  public let privateKey: [UInt8]
  /// As PEM.
  public let publicKey: [UInt8]

  /// Generates one.
  public init() throws(TLSError) {
    let operation = "generate a key pair"
    privateKey = try KeyAlgorithm.ecdsa.generate()
    var key: gnutls_privkey_t?
    try check(gnutls_privkey_init(&key), operation)
    defer { gnutls_privkey_deinit(key) }
    try check(
      withDatum(privateKey) { gnutls_privkey_import_x509_raw(key, &$0, GNUTLS_X509_FMT_PEM, nil, 0) }, operation)
    var half: gnutls_pubkey_t?
    try check(gnutls_pubkey_init(&half), operation)
    defer { gnutls_pubkey_deinit(half) }
    try check(gnutls_pubkey_import_privkey(half, key, 0, 0), operation)
    var datum = gnutls_datum_t()
    try check(gnutls_pubkey_export2(half, GNUTLS_X509_FMT_PEM, &datum), operation)
    publicKey = take(&datum)
  }
}

extension CertificateAndKey {
  /// Signs a certificate for servers and clients of TLS whose private key is elsewhere.
  /// - Parameter publicKey: as PEM.
  /// - Returns: the certificate, as PEM.
  public func sign(publicKey: [UInt8], as subject: CertificateSubject) throws(TLSError) -> [UInt8] {
    let operation = "sign a certificate"
    try TLSLibrary.require(for: operation)
    var half: gnutls_pubkey_t?
    try check(gnutls_pubkey_init(&half), operation)
    defer { gnutls_pubkey_deinit(half) }
    let code = withDatum(publicKey) { gnutls_pubkey_import(half, &$0, GNUTLS_X509_FMT_PEM) }
    try check(code, "read a public key", advice: "it must be PEM")
    let made = try Self.unsigned(subject)
    try check(gnutls_x509_crt_set_pubkey(made.pointer, half), operation)
    try check(gnutls_x509_crt_set_basic_constraints(made.pointer, 0, -1), operation)
    try check(gnutls_x509_crt_set_key_usage(made.pointer, SERAI_GNUTLS_LEAF_USAGE), operation)
    for purpose in [GNUTLS_KP_TLS_WWW_SERVER, GNUTLS_KP_TLS_WWW_CLIENT] {
      try check(gnutls_x509_crt_set_key_purpose_oid(made.pointer, purpose, 0), operation)
    }
    try sign(made)
    return try Self.pem(made)
  }

  /// Names this CA as the issuer, and signs with the digest that suits its key.
  func sign(_ made: borrowing Certificate) throws(TLSError) {
    let operation = "sign a certificate"
    let signer = try Certificate(pem: certificate)
    let signerKey = try PrivateKey.read(pem: key)
    var identifier = [UInt8](repeating: 0, count: 64)
    var size = identifier.count
    if gnutls_x509_crt_get_subject_key_id(signer.pointer, &identifier, &size, nil) == 0 {
      try check(gnutls_x509_crt_set_authority_key_id(made.pointer, identifier, size), operation)
    }
    try check(gnutls_x509_crt_sign2(made.pointer, signer.pointer, signerKey.pointer, GNUTLS_DIG_UNKNOWN, 0), operation)
  }
}
