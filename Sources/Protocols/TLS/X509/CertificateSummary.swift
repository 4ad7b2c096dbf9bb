package import CGnuTLS

/// What one certificate says, as a value.
public struct CertificateSummary: Sendable, Equatable {
  /// In the form of RFC 4514.
  public let subject: String
  /// In the form of RFC 4514.
  public let issuer: String
  /// The DNS names that it is for.
  public let dnsNames: [String]
  /// The IP addresses that it is for, as bytes.
  public let addresses: [[UInt8]]
  /// When it is valid.
  public let expiry: CertificateExpiry
  /// SHA-256 over the DER form, in hexadecimal.
  public let fingerprint: String
  /// The certificate itself.
  public let pem: [UInt8]

  private init(_ certificate: borrowing Certificate) throws(TLSError) {
    subject = certificate.subject
    issuer = certificate.issuer
    dnsNames = certificate.dnsNames
    addresses = certificate.names(GNUTLS_SAN_IPADDRESS)
    expiry = CertificateExpiry(notBefore: certificate.notBefore, notAfter: certificate.notAfter)
    fingerprint = certificate.fingerprint
    pem = try CertificateAndKey.pem(certificate)
  }

  /// Every certificate of a PEM file, in order; there is at least one.
  /// - Parameter object: what errors call the file.
  public static func all(in pem: [UInt8], object: String = "") throws(TLSError) -> [CertificateSummary] {
    try TLSLibrary.require(for: "read a certificate")
    var all: [CertificateSummary] = []
    var block: [UInt8] = []
    for line in pem.split(separator: UInt8(ascii: "\n")) {
      block += line + [UInt8(ascii: "\n")]
      guard line.drop(while: { $0 <= 0x20 }).starts(with: "-----END CERTIFICATE".utf8) else { continue }
      all.append(try CertificateSummary(Certificate(pem: block, object: object)))
      block = []
    }
    if all.isEmpty { throw TLSError("read the certificate", object, reason: "the file has no PEM certificate") }
    return all
  }

  /// What the peer of a session has shown, its own certificate first. One that can't be read is left out.
  package static func shown(in session: gnutls_session_t) -> [CertificateSummary] {
    var count: UInt32 = 0
    guard let list = gnutls_certificate_get_peers(session, &count) else { return [] }
    return UnsafeBufferPointer(start: list, count: Int(count)).compactMap {
      try? CertificateSummary(Certificate(der: Array(UnsafeBufferPointer(start: $0.data, count: Int($0.size)))))
    }
  }

  /// The subject's CN, or all of the subject if it has none.
  public var commonName: String {
    subject.split(separator: ",").first { $0.hasPrefix("CN=") }.map { String($0.dropFirst(3)) } ?? subject
  }

  /// Whether that CA's key has signed it, whatever the date.
  public func isSigned(by authority: CertificateSummary) -> Bool {
    guard issuer == authority.subject else { return false }
    do throws(TLSError) {
      let own: Certificate = try Certificate(pem: pem)
      let signer: Certificate = try Certificate(pem: authority.pem)
      let flags: UInt32 =
        GNUTLS_VERIFY_DISABLE_TIME_CHECKS.rawValue | GNUTLS_VERIFY_DISABLE_TRUSTED_TIME_CHECKS.rawValue
      var list: gnutls_x509_crt_t? = signer.pointer
      var status: UInt32 = 0
      let code: Int32 = gnutls_x509_crt_verify(own.pointer, &list, 1, flags, &status)
      _ = consume own
      _ = consume signer
      return code == 0 && status == 0
    } catch {
      return false
    }
  }

  /// Of the CAs that have signed a member of the chain, the one that ends last.
  public static func signer(
    of chain: [CertificateSummary], among authorities: [CertificateSummary]
  ) -> CertificateSummary? {
    authorities.filter { authority in chain.contains { $0 == authority || $0.isSigned(by: authority) } }
      .max { $0.expiry.notAfter < $1.expiry.notAfter }
  }
}
