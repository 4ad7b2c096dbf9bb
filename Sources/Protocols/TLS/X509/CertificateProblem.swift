/// Why a certificate is refused, and what mends that in a cluster.
public struct CertificateProblem: Sendable, Equatable {
  /// What is wrong.
  public enum Kind: Sendable, Equatable {
    /// It has ended.
    case expired
    /// It or its CA has not begun.
    case notYetValid
    /// No trusted CA has signed it.
    case untrusted
    /// Its CA has ended.
    case authorityExpired
    /// It is for other names.
    case wrongName
    /// Its extended key usage excludes TLS clients.
    case wrongUsage
  }

  /// What is wrong.
  public let kind: Kind
  /// What follows "the certificate" in a sentence: "expired 3 days ago".
  public let text: String

  /// A problem that was found elsewhere.
  public init(_ kind: Kind, _ text: String) { (self.kind, self.text) = (kind, text) }

  /// Nil for a chain that is trusted and valid. This explains a refusal; it decides none.
  /// - Parameters:
  ///   - authorities: the trusted CAs; nil to look at the chain's dates alone.
  ///   - now: seconds since 1970-01-01 UTC.
  public init?(chain: [CertificateSummary], authorities: [CertificateSummary]?, now: Int) {
    guard let last = chain.last else { return nil }
    var dated: [(expiry: CertificateExpiry, prefix: String, ended: Kind)] = chain.map { ($0.expiry, "", .expired) }
    if let authorities {
      guard let signer = CertificateSummary.signer(of: chain, among: authorities) else {
        self.init(.untrusted, "is not trusted: it was signed by an unknown CA (\(last.issuer))")
        return
      }
      dated.insert((signer.expiry, "was signed by a CA that ", .authorityExpired), at: 0)
    }
    guard let found = dated.first(where: { now < $0.expiry.notBefore || now > $0.expiry.notAfter }) else { return nil }
    if now < found.expiry.notBefore {
      self.init(.notYetValid, found.prefix + "is not yet valid (it \(found.expiry.text(at: now)))")
    } else {
      self.init(found.ended, found.prefix + found.expiry.text(at: now))
    }
  }
}

extension CertificateProblem.Kind {
  /// What to do when the certificate is an agent's or the CLI's.
  public var remedy: String {
    switch self {
    case .expired: "renew it with `serai tls renew`, install the new files and reload the agents"
    case .notYetValid:
      "correct the clocks (`serai doctor` checks them); if a wrong clock issued it, run `serai tls renew`"
    case .untrusted:
      "install the current CA file and certificate on both sides. With `setup found`, the CA file is server/ca.pem in a server's "
        + "data directory; with `setup cluster`, `serai tls renew` issues new certificates"
    case .authorityExpired: "replace the CA, beginning with `serai tls ca replace trust`"
    case .wrongName:
      "use an address and a region that it was made for; `serai tls cert info <file>` shows its names"
    case .wrongUsage: "issue one whose extended key usage has both serverAuth and clientAuth"
    }
  }
}
