internal import CGnuTLS
internal import Glibc
internal import Linux
internal import ProxyConfig

/// A certificate with its key, the CAs that peers must come from, and what has been learnt under them. A renewal makes new
/// credentials; sessions keep those that they began with.
final class Credentials {
  /// What a peer's verified certificate says.
  private struct Verified {
    let identity: SPIFFEID
    /// Seconds since 1970, after which it is verified again.
    let until: Int
  }

  let pointer: gnutls_certificate_credentials_t
  /// The identity in our own certificate; nil outside the mesh.
  let identity: SPIFFEID?
  /// Encrypts the session tickets that we issue.
  let ticketKey: [UInt8]
  /// The sessions that we can resume, by the name and address of the instance.
  var tickets: [String: [UInt8]] = [:] {
    didSet { if tickets.count > Self.mostRemembered { tickets = [:] } }
  }
  private let trustDomain: String
  /// By the certificate's DER form. Verifying a chain costs as much as the rest of a handshake.
  private var verified: [[UInt8]: Verified] = [:]

  private static let mostRemembered: Int = 1024
  /// How late the expiry of a CA's certificate is noticed.
  private static let verificationSeconds: Int = 60

  /// For mutual TLS in the mesh.
  convenience init(_ own: MeshCertificate, roots: MeshRoots) throws(ProxyError) {
    try self.init(
      authorities: Array(roots.certificates.joined(separator: "\n").utf8),
      own: (Array(own.certificate.utf8), Array(own.privateKey.utf8)), trustDomain: roots.trustDomain.lowercased())
    if identity == nil { throw ProxyError("the certificate has no SPIFFE id of a service") }
  }

  /// For a service behind a terminating gateway.
  convenience init(_ files: ProxyTargetTLS) throws(ProxyError) {
    func read(_ path: String) throws(ProxyError) -> [UInt8] {
      do throws(SystemError) { return try Files.read(path) } catch {
        throw ProxyError("\(error): the file must be in the gateway's task, for example by a volume_mount")
      }
    }
    let own = files.certificateFile.isEmpty ? nil : (try read(files.certificateFile), try read(files.keyFile))
    try self.init(authorities: read(files.caFile), own: own, trustDomain: "")
  }

  private init(authorities: [UInt8], own: (certificate: [UInt8], key: [UInt8])?, trustDomain: String) throws(ProxyError)
  {
    do throws(SystemError) { ticketKey = try Randomness.bytes(64) } catch { throw ProxyError("\(error)") }
    var made: gnutls_certificate_credentials_t?
    guard gnutls_certificate_allocate_credentials(&made) == 0, let made else { throw ProxyError("out of memory") }
    (pointer, self.trustDomain) = (made, trustDomain)
    identity = own.flatMap { Self.inspect($0.certificate, GNUTLS_X509_FMT_PEM)?.identity }
    let count = withDatum(authorities) { gnutls_certificate_set_x509_trust_mem(made, &$0, GNUTLS_X509_FMT_PEM) }
    guard count > 0 else {
      throw ProxyError("read the CA certificates: \(count == 0 ? "there is none" : tlsText(count))")
    }
    guard let own else { return }
    let code = withDatum(own.certificate) { certificate in
      withDatum(own.key) { gnutls_certificate_set_x509_key_mem(made, &certificate, &$0, GNUTLS_X509_FMT_PEM) }
    }
    guard code >= 0 else { throw ProxyError("read the certificate and its key: \(tlsText(code))") }
  }

  deinit { gnutls_certificate_free_credentials(pointer) }

  /// The service at the other end of a finished handshake, resumed ones included.
  func meshPeer(of session: gnutls_session_t, isCaller: Bool) throws(Refusal) -> SPIFFEID {
    var count: UInt32 = 0
    guard let chain = gnutls_certificate_get_peers(session, &count), count > 0 else {
      throw Refusal(.noCertificate, "it has shown no certificate")
    }
    let leaf = Array(UnsafeBufferPointer(start: chain[0].data, count: Int(chain[0].size)))
    // A certificate that is good for one end need not be good for the other.
    let key: [UInt8] = leaf + [isCaller ? 1 : 0]
    let now: Int = time(nil)
    if let known = verified[key], now < known.until { return known.identity }
    try Self.verify(session, name: nil, isCaller: isCaller)
    guard let content = Self.inspect(leaf, GNUTLS_X509_FMT_DER), let identity = content.identity else {
      throw Refusal(.invalidCertificate, "its certificate has no SPIFFE id of a service")
    }
    guard identity.trustDomain == trustDomain else {
      throw Refusal(.invalidCertificate, "its certificate is of the trust domain \(identity.trustDomain)")
    }
    if verified.count >= Self.mostRemembered { verified = [:] }
    verified[key] = Verified(identity: identity, until: min(content.notAfter, now + Self.verificationSeconds))
    return identity
  }

  /// Checks the peer's chain, its dates and its key usage.
  /// - Parameter name: a host name that the certificate must have.
  static func verify(_ session: gnutls_session_t, name: String?, isCaller: Bool) throws(Refusal) {
    let purpose: String = isCaller ? GNUTLS_KP_TLS_WWW_CLIENT : GNUTLS_KP_TLS_WWW_SERVER
    var status: UInt32 = 0
    let code: Int32 =
      name.map { serai_gnutls_verify(session, $0, purpose, &status) }
      ?? serai_gnutls_verify(session, nil, purpose, &status)
    guard code >= 0 else { throw Refusal(.invalidCertificate, tlsText(code)) }
    func has(_ flag: gnutls_certificate_status_t) -> Bool { status & flag.rawValue != 0 }
    if has(GNUTLS_CERT_SIGNER_NOT_FOUND) || has(GNUTLS_CERT_SIGNATURE_FAILURE) || has(GNUTLS_CERT_SIGNER_NOT_CA) {
      throw Refusal(.unknownAuthority, "its certificate is from another CA")
    }
    if has(GNUTLS_CERT_EXPIRED) { throw Refusal(.expired, "its certificate has expired") }
    if has(GNUTLS_CERT_NOT_ACTIVATED) {
      throw Refusal(.invalidCertificate, "its certificate is not valid yet: are the clocks right?")
    }
    if has(GNUTLS_CERT_UNEXPECTED_OWNER) {
      throw Refusal(.invalidCertificate, "its certificate is not for \(name ?? "")")
    }
    if has(GNUTLS_CERT_PURPOSE_MISMATCH) {
      throw Refusal(.invalidCertificate, "its certificate is not for a TLS \(isCaller ? "client" : "server")")
    }
    if status != 0 { throw Refusal(.invalidCertificate, "its certificate cannot be trusted (GnuTLS status \(status))") }
  }

  /// The identity is nil unless the certificate has exactly one URI, as SPIFFE requires.
  private static func inspect(
    _ bytes: [UInt8], _ format: gnutls_x509_crt_fmt_t
  ) -> (identity: SPIFFEID?, notAfter: Int)? {
    var made: gnutls_x509_crt_t?
    guard gnutls_x509_crt_init(&made) == 0, let certificate = made else { return nil }
    defer { gnutls_x509_crt_deinit(certificate) }
    guard withDatum(bytes, { gnutls_x509_crt_import(certificate, &$0, format) }) == 0 else { return nil }
    var uris: [[UInt8]] = []
    var name = [UInt8](repeating: 0, count: 4096)
    for index: UInt32 in 0..<256 {
      var count: Int = name.count
      let kind: Int32 = gnutls_x509_crt_get_subject_alt_name(certificate, index, &name, &count, nil)
      if kind < 0 { break }
      if UInt32(kind) == GNUTLS_SAN_URI.rawValue { uris.append(Array(name.prefix(count))) }
    }
    return (uris.count == 1 ? SPIFFEID(uris[0]) : nil, gnutls_x509_crt_get_expiration_time(certificate))
  }
}

/// GnuTLS' words for an error code.
func tlsText(_ code: Int32) -> String { gnutls_strerror(code).map { String(cString: $0) } ?? "error \(code)" }

/// Lends bytes to a function of GnuTLS that copies what it needs.
func withDatum<Result>(_ bytes: [UInt8], _ body: (inout gnutls_datum_t) -> Result) -> Result {
  var copy: [UInt8] = bytes
  return copy.withUnsafeMutableBufferPointer { buffer in
    var datum = gnutls_datum_t(data: buffer.baseAddress, size: UInt32(clamping: buffer.count))
    return body(&datum)
  }
}
