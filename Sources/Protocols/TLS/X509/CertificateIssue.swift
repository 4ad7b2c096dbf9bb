internal import CGnuTLS

/// What a certificate that is made shall say.
public struct CertificateSubject: Sendable {
  /// CN.
  public var commonName: String
  /// O; empty for none.
  public var organization = ""
  /// OU; empty for none.
  public var organizationalUnit = ""
  /// The street's name and the house's number; empty for none.
  public var streetAddress = ""
  /// Empty for none.
  public var postalCode = ""
  /// C, two letters; empty for none.
  public var country = ""
  /// ST; empty for none.
  public var province = ""
  /// L; empty for none.
  public var locality = ""
  /// DNS names it is for.
  public var dnsNames: [String] = []
  /// URIs it is for, such as a SPIFFE id.
  public var uris: [String] = []
  /// Numeric IPv4 or IPv6 addresses, as bytes.
  public var addresses: [[UInt8]] = []
  /// Of a CA: it can only issue certificates for these DNS names and those below them; empty for any.
  public var permittedDomains: [String] = []
  /// Days from now that it is valid.
  public var days: Int
  /// Seconds that it is valid beyond those days.
  public var seconds: Int = 0
  /// Seconds since 1970-01-01 UTC.
  public var now: Int

  /// A subject without names.
  public init(commonName: String, days: Int, now: Int) {
    self.commonName = commonName
    self.days = days
    self.now = now
  }
}

/// A certificate and its key, as PEM.
public struct CertificateAndKey: Sendable {
  /// The certificate.
  public let certificate: [UInt8]
  /// The key, without a password.
  public let key: [UInt8]

  /// PEM texts that were read from files.
  public init(certificate: [UInt8], key: [UInt8]) {
    self.certificate = certificate
    self.key = key
  }

  /// A new CA that signs itself, with a key on NIST P-256.
  public static func authority(_ subject: CertificateSubject) throws(TLSError) -> CertificateAndKey {
    let key = try PrivateKey.generated()
    let certificate = try unsigned(subject, key)
    try check(gnutls_x509_crt_set_basic_constraints(certificate.pointer, 1, -1), "make a CA")
    try check(gnutls_x509_crt_set_key_usage(certificate.pointer, SERAI_GNUTLS_CA_USAGE), "make a CA")
    try identifyKey(of: certificate)
    if !subject.permittedDomains.isEmpty { try permit(subject.permittedDomains, by: certificate) }
    try check(
      gnutls_x509_crt_sign2(certificate.pointer, certificate.pointer, key.pointer, GNUTLS_DIG_SHA256, 0), "sign a CA")
    return CertificateAndKey(certificate: try pem(certificate), key: try key.pem())
  }

  /// Gives a CA the key identifier that its certificates repeat (RFC 5280 §4.2.1.2). Verifiers tell two CAs of one name apart
  /// by it, and strict ones, such as Python 3.13, refuse a chain without it.
  static func identifyKey(of authority: borrowing Certificate) throws(TLSError) {
    var identifier = [UInt8](repeating: 0, count: 64)
    var size = identifier.count
    try check(gnutls_x509_crt_get_key_id(authority.pointer, 0, &identifier, &size), "make a CA")
    try check(gnutls_x509_crt_set_subject_key_id(authority.pointer, identifier, size), "make a CA")
  }

  private static func permit(_ domains: [String], by authority: borrowing Certificate) throws(TLSError) {
    var list: gnutls_x509_name_constraints_t?
    try check(gnutls_x509_name_constraints_init(&list), "limit a CA to names")
    guard let list else { throw TLSError("limit a CA to names", reason: "no memory") }
    defer { gnutls_x509_name_constraints_deinit(list) }
    for domain in domains {
      let code = withDatum(Array(domain.utf8)) {
        gnutls_x509_name_constraints_add_permitted(list, GNUTLS_SAN_DNSNAME, &$0)
      }
      try check(code, "limit a CA to \"\(domain)\"")
    }
    try check(gnutls_x509_crt_set_name_constraints(authority.pointer, list, 1), "limit a CA to names")
  }

  /// A new certificate for servers and clients of TLS, signed by this CA, with a key on NIST P-256.
  /// - Parameters:
  ///   - isServer: it may be shown by a server; `isClient`: by a client.
  public func issue(
    _ subject: CertificateSubject, isServer: Bool, isClient: Bool
  ) throws(TLSError) -> CertificateAndKey {
    let key = try PrivateKey.generated()
    let made = try Self.unsigned(subject, key)
    try check(gnutls_x509_crt_set_basic_constraints(made.pointer, 0, -1), "make a certificate")
    try check(gnutls_x509_crt_set_key_usage(made.pointer, SERAI_GNUTLS_LEAF_USAGE), "make a certificate")
    for (on, purpose) in [(isServer, "1.3.6.1.5.5.7.3.1"), (isClient, "1.3.6.1.5.5.7.3.2")] where on {
      try check(gnutls_x509_crt_set_key_purpose_oid(made.pointer, purpose, 0), "make a certificate")
    }
    try sign(made)
    return CertificateAndKey(certificate: try Self.pem(made), key: try key.pem())
  }

  static func unsigned(
    _ subject: CertificateSubject, _ key: borrowing PrivateKey
  ) throws(TLSError) -> Certificate {
    let certificate = try unsigned(subject)
    try check(gnutls_x509_crt_set_key(certificate.pointer, key.pointer), "make a certificate")
    return certificate
  }

  /// A certificate without a key and a signature.
  static func unsigned(_ subject: CertificateSubject) throws(TLSError) -> Certificate {
    let certificate = try Certificate()
    let pointer = certificate.pointer
    try check(gnutls_x509_crt_set_version(pointer, 3), "make a certificate")
    var serial = try SecureRandom.bytes(16)
    // Positive, and without a leading zero (RFC 5280 §4.1.2.2).
    serial[0] = serial[0] & 0x7F | 0x40
    try check(gnutls_x509_crt_set_serial(pointer, serial, serial.count), "make a certificate")
    // A minute back: the clocks of two hosts are never quite the same.
    try check(gnutls_x509_crt_set_activation_time(pointer, subject.now - 60), "make a certificate")
    try check(
      gnutls_x509_crt_set_expiration_time(pointer, subject.now + subject.days * 86400 + subject.seconds),
      "make a certificate")
    let fields = [
      ("2.5.4.6", subject.country), ("2.5.4.8", subject.province), ("2.5.4.7", subject.locality),
      ("2.5.4.9", subject.streetAddress), ("2.5.4.17", subject.postalCode), ("2.5.4.10", subject.organization),
      ("2.5.4.11", subject.organizationalUnit), ("2.5.4.3", subject.commonName),
    ]
    for (identifier, value) in fields where !value.isEmpty {
      try check(
        gnutls_x509_crt_set_dn_by_oid(pointer, identifier, 0, value, UInt32(value.utf8.count)),
        "put \"\(value)\" into a certificate")
    }
    for (kind, name) in subject.dnsNames.map({ (GNUTLS_SAN_DNSNAME, $0) }) + subject.uris.map({ (GNUTLS_SAN_URI, $0) })
    {
      try check(
        gnutls_x509_crt_set_subject_alt_name(
          pointer, kind, name, UInt32(name.utf8.count), UInt32(GNUTLS_FSAN_APPEND)),
        "put \"\(name)\" into a certificate")
    }
    for address in subject.addresses {
      try check(
        gnutls_x509_crt_set_subject_alt_name(
          pointer, GNUTLS_SAN_IPADDRESS, address, UInt32(address.count), UInt32(GNUTLS_FSAN_APPEND)),
        "put an address into a certificate")
    }
    return certificate
  }

  static func pem(_ certificate: borrowing Certificate) throws(TLSError) -> [UInt8] {
    var datum = gnutls_datum_t()
    try check(gnutls_x509_crt_export2(certificate.pointer, GNUTLS_X509_FMT_PEM, &datum), "write a certificate")
    return take(&datum)
  }
}

struct PrivateKey: ~Copyable {
  let pointer: gnutls_x509_privkey_t

  init(_ operation: String) throws(TLSError) {
    var key: gnutls_x509_privkey_t?
    try check(gnutls_x509_privkey_init(&key), operation)
    guard let key else { throw TLSError(operation, reason: "no memory") }
    pointer = key
  }

  /// How a P-256 key begins in DER: a sequence of 119 bytes, version 1, and a scalar of 32 bytes (RFC 5915 §3).
  private static let standardHeader: [UInt8] = [0x30, 0x77, 0x02, 0x01, 0x01, 0x04, 0x20]

  /// A new one on NIST P-256.
  ///
  /// GnuTLS writes the scalar as a signed number, which has 33 bytes for every second key. Strict readers, such as
  /// Python's `cryptography`, refuse those. So such keys are discarded, which costs one bit of 256.
  static func generated() throws(TLSError) -> PrivateKey {
    // A library that writes another header altogether must not keep this loop running.
    for _ in 0..<64 {
      let key = try anyOnP256()
      var datum = gnutls_datum_t()
      try check(gnutls_x509_privkey_export2(key.pointer, GNUTLS_X509_FMT_DER, &datum), "make a private key")
      if take(&datum).starts(with: standardHeader) { return key }
    }
    return try anyOnP256()
  }

  private static func anyOnP256() throws(TLSError) -> PrivateKey {
    let key = try PrivateKey("make a private key")
    try check(
      gnutls_x509_privkey_generate(key.pointer, GNUTLS_PK_ECDSA, serai_gnutls_p256(), 0), "make a private key")
    return key
  }

  static func read(pem: [UInt8]) throws(TLSError) -> PrivateKey {
    let key = try PrivateKey("read a private key")
    let code = withDatum(pem) { gnutls_x509_privkey_import2(key.pointer, &$0, GNUTLS_X509_FMT_PEM, nil, 0) }
    try check(code, "read a private key", advice: "it must be a PEM file without a password")
    return key
  }

  deinit { gnutls_x509_privkey_deinit(pointer) }

  func pem() throws(TLSError) -> [UInt8] {
    var datum = gnutls_datum_t()
    try check(gnutls_x509_privkey_export2(pointer, GNUTLS_X509_FMT_PEM, &datum), "write a private key")
    return take(&datum)
  }
}
