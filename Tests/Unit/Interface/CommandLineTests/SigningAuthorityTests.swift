import Linux
import TLS
import TestKit
import Testing

@testable import CommandLine

@Suite struct SigningAuthorityTests {
  private func authority(_ name: String) throws -> CertificateAndKey {
    try .authority(CertificateSubject(commonName: name, days: 10, now: 1_800_000_000))
  }

  @Test func theKeyChoosesItsAuthorityInABundle() throws {
    let old = try authority("old")
    let new = try authority("new")
    let files = CertificateAndKey(certificate: old.certificate + new.certificate, key: new.key)

    #expect(try ClusterAuthority(among: files, object: "bundle")?.summary.commonName == "new")
  }

  @Test(arguments: [true, false]) func whatNobodyCouldVerifyIsNotIssued(isAuthority: Bool) async throws {
    var subject = CertificateSubject(commonName: "one", days: 10, now: 1_800_000_000)
    subject.permittedDomains = ["localhost", "nomad"]
    let signer =
      isAuthority
      ? try CertificateAndKey.authority(subject) : try authority("ca").issue(subject, isServer: true, isClient: true)

    let folder = try TemporaryFolder()
    defer { withExtendedLifetime(folder) {} }
    let certificate = "\(folder.path)/ca.pem"
    let key = "\(folder.path)/key.pem"
    try Files.replace(certificate, with: signer.certificate, permissions: 0o600)
    try Files.replace(key, with: signer.key, permissions: 0o600)

    let outcome = await runTool([
      "tls", "cert", "create", "-server", "-additional-dnsname", "serai.example.com", "-ca", certificate, "-key", key,
    ])
    #expect(outcome.status == 1 && outcome.errors.contains("nobody could verify"), "\(outcome)")
  }

  @Test func anotherAuthoritysKeyIssuesNothing() async throws {
    let folder = try TemporaryFolder()
    let certificate = "\(folder.path)/ca.pem"
    let key = "\(folder.path)/key.pem"
    try Files.replace(certificate, with: try authority("one").certificate, permissions: 0o600)
    try Files.replace(key, with: try authority("other").key, permissions: 0o600)

    let outcome = await runTool(["tls", "cert", "create", "-client", "-ca", certificate, "-key", key])
    #expect(outcome.status == 1 && outcome.errors.contains("is not the key of a CA"), "\(outcome)")
  }
}
