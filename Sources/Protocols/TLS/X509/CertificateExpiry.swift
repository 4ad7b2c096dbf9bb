/// When an agent's certificate or its CA ends.
public struct CertificateExpiry: Sendable, Equatable {
  /// How urgent a renewal is.
  public enum Status: Sendable, Equatable { case valid, expiresSoon, expired, notYetValid }

  /// Seconds since 1970-01-01 UTC.
  public let notBefore: Int
  /// Seconds since 1970-01-01 UTC.
  public let notAfter: Int

  /// A validity period.
  public init(notBefore: Int, notAfter: Int) { (self.notBefore, self.notAfter) = (notBefore, notAfter) }

  /// Of a PEM chain, the member that ends first. Of the PEM bundle of CAs, the chain's issuer that ends last: during a
  /// rotation the bundle has others, whose end does not matter.
  public static func of(
    chain: [UInt8], authorities: [UInt8]
  ) throws(TLSError) -> (certificate: CertificateExpiry, authority: CertificateExpiry) {
    let (members, bundle) = (try entries(in: chain), try entries(in: authorities))
    let issuers: [Entry] = bundle.filter { authority in members.contains { $0.issuer == authority.subject } }
    guard let certificate = members.map(\.expiry).min(by: { $0.notAfter < $1.notAfter }),
      let authority = (issuers.isEmpty ? bundle : issuers).map(\.expiry).max(by: { $0.notAfter < $1.notAfter })
    else { throw TLSError("read the certificate", reason: "the file has no PEM certificate") }
    return (certificate, authority)
  }

  private typealias Entry = (subject: String, issuer: String, expiry: CertificateExpiry)

  private static func entries(in pem: [UInt8]) throws(TLSError) -> [Entry] {
    var entries: [Entry] = []
    var block: [UInt8] = []
    for line in pem.split(separator: UInt8(ascii: "\n")) {
      block += line + [UInt8(ascii: "\n")]
      guard line.drop(while: { $0 <= 0x20 }).starts(with: "-----END CERTIFICATE".utf8) else { continue }
      let certificate = try Certificate(pem: block)
      let expiry = CertificateExpiry(notBefore: certificate.notBefore, notAfter: certificate.notAfter)
      entries.append((certificate.subject, certificate.issuer, expiry))
      block = []
    }
    return entries
  }

  /// Soon is within 30 days, or within the last third of a short-lived certificate's life.
  public func status(at now: Int) -> Status {
    if now > notAfter { return .expired }
    if now < notBefore { return .notYetValid }
    return notAfter - now < min(30 * 86400, (notAfter - notBefore) / 3) ? .expiresSoon : .valid
  }

  /// Such as "expires in 12 days".
  public func text(at now: Int) -> String {
    switch status(at: now) {
    case .valid, .expiresSoon: "expires in \(Self.span(notAfter - now))"
    case .expired: "expired \(Self.span(now - notAfter)) ago"
    case .notYetValid: "becomes valid in \(Self.span(notBefore - now))"
    }
  }

  private static func span(_ seconds: Int) -> String {
    for (unit, name) in [(86400, "days"), (3600, "hours"), (60, "minutes")] where seconds >= 2 * unit {
      return "\(seconds / unit) \(name)"
    }
    return "\(seconds) s"
  }
}
