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
    let (members, bundle) = (try CertificateSummary.all(in: chain), try CertificateSummary.all(in: authorities))
    let issuers: [CertificateSummary] = CertificateSummary.signer(of: members, among: bundle).map { [$0] } ?? bundle
    guard let certificate = members.map(\.expiry).min(by: { $0.notAfter < $1.notAfter }),
      let authority = issuers.map(\.expiry).max(by: { $0.notAfter < $1.notAfter })
    else { throw TLSError("read the certificate", reason: "the file has no PEM certificate") }
    return (certificate, authority)
  }

  /// Soon is within 30 days. A certificate of less than four days is renewed by a program: for it, soon is its last third.
  public func status(at now: Int) -> Status {
    if now > notAfter { return .expired }
    if now < notBefore { return .notYetValid }
    let life: Int = notAfter - notBefore
    return notAfter - now < (life < 4 * 86400 ? life / 3 : 30 * 86400) ? .expiresSoon : .valid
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
