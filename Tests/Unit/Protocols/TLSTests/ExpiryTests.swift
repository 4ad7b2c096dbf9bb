import TLS
import Testing

@Suite struct ExpiryTests {
  @Test(arguments: [
    (365, 334, CertificateExpiry.Status.valid), (365, 336, .expiresSoon), (365, 366, .expired), (365, -1, .notYetValid),
    (3, 1, .valid), (3, 3, .expiresSoon), (10, 0, .expiresSoon), (60, 31, .expiresSoon),
  ]) func soonIsTheLastMonthOrAThirdOfAFewDays(days: Int, age: Int, status: CertificateExpiry.Status) {
    #expect(CertificateExpiry(notBefore: 0, notAfter: days * 86400).status(at: age * 86400) == status)
  }

  @Test func ofABundleOnlyTheIssuerCounts() throws {
    let now = 1_800_000_000
    func authority(_ name: String, days: Int) throws -> CertificateAndKey {
      try .authority(CertificateSubject(commonName: name, days: days, now: now))
    }
    let (old, issuer, next) = (
      try authority("old", days: 1), try authority("now", days: 50), try authority("next", days: 900)
    )
    let leaf = try issuer.issue(CertificateSubject(commonName: "a", days: 10, now: now), isServer: true, isClient: true)
    let bundle = old.certificate + Array("# a comment\r\n".utf8) + issuer.certificate + next.certificate
    let expiry = try CertificateExpiry.of(chain: leaf.key + leaf.certificate, authorities: bundle)
    #expect(expiry.certificate.text(at: now) == "expires in 10 days")
    #expect(expiry.authority.text(at: now) == "expires in 50 days")
    #expect(throws: TLSError.self) { try CertificateExpiry.of(chain: leaf.key, authorities: bundle) }
  }

  @Test func aProblemNamesItsDeepestCause() throws {
    let now = 1_800_000_000
    let subject = CertificateSubject(commonName: "ca", days: 50, now: now)
    let (authority, namesake) = (try CertificateAndKey.authority(subject), try CertificateAndKey.authority(subject))
    let leaf = try authority.issue(
      CertificateSubject(commonName: "a", days: 10, now: now + 86400), isServer: true, isClient: true)
    func kind(day: Int, trusting trusted: [CertificateAndKey]) throws -> CertificateProblem.Kind? {
      CertificateProblem(
        chain: try CertificateSummary.all(in: leaf.certificate),
        authorities: try CertificateSummary.all(in: trusted.flatMap(\.certificate)), now: now + day * 86400)?.kind
    }
    #expect(try kind(day: 5, trusting: [namesake, authority]) == nil)
    #expect(try kind(day: 5, trusting: [namesake]) == .untrusted)
    #expect(try kind(day: 0, trusting: [authority]) == .notYetValid)
    #expect(try kind(day: 12, trusting: [authority]) == .expired)
    #expect(try kind(day: 51, trusting: [authority]) == .authorityExpired)
  }
}
