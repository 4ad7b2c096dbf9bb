import HTTP
import Linux
import TLS
import TestKit
import Testing

/// What a command says when a certificate keeps it from the agent.
@Suite(.timeLimit(.minutes(5))) struct CertificateDiagnosisTests {
  enum Made: Sendable { case valid, expired, early, foreign, byExpiredCA }

  @Test(
    arguments: [
      (.valid, .valid, []), (.valid, .expired, ["the CLI's certificate", "expired 10 days ago", "serai tls renew"]),
      (.valid, .early, ["the CLI's certificate", "is not yet valid", "clocks"]),
      (.valid, .foreign, ["the CLI's certificate", "is not trusted by the agent", "serai tls renew"]),
      (.valid, .byExpiredCA, ["the CLI's certificate", "a CA that expired", "serai tls ca replace"]),
      (.expired, .valid, ["the agent's certificate expired 10 days ago", "serai tls renew"]),
      (.early, .valid, ["the agent's certificate is not yet valid"]),
      (.foreign, .valid, ["the agent's certificate is not trusted", "NOMAD_CACERT"]),
      (.byExpiredCA, .valid, ["the agent's certificate was signed by a CA that expired", "serai tls ca replace"]),
      (.expired, .expired, ["the agent's certificate expired", "and the CLI's certificate"]),
    ] as [(Made, Made, [String])])
  func theMessageNamesTheCertificateAndTheCommand(agent: Made, caller: Made, expected: [String]) async throws {
    func subject(_ name: String, from day: Int, days: Int) -> CertificateSubject {
      var subject = CertificateSubject(
        commonName: name, days: days, now: Int(Clock.realtimeNanoseconds / 1_000_000_000) + day * 86400 - 600)
      subject.addresses = [[127, 0, 0, 1]]
      return subject
    }
    let authority = try CertificateAndKey.authority(subject("ca", from: -100, days: 200))
    let ended = try CertificateAndKey.authority(subject("ended", from: -100, days: 50))
    func make(_ made: Made) throws -> CertificateAndKey {
      let signer: CertificateAndKey =
        made == .foreign ? try .authority(subject("other", from: 0, days: 9)) : made == .byExpiredCA ? ended : authority
      return try signer.issue(
        subject("leaf", from: made == .expired ? -20 : made == .early ? 5 : 0, days: 10), isServer: true, isClient: true
      )
    }
    let (own, shown, trusted) = (try make(agent), try make(caller), authority.certificate + ended.certificate)
    var configuration = HTTPServerConfiguration(addresses: [.tcp(host: "127.0.0.1", port: 0)])
    configuration.security = HTTPServerSecurity(
      certificate: try ServedCertificate(certificate: own.certificate, key: own.key), clientAuthority: trusted)
    let server = try HTTPServer(configuration: configuration) { _ in .text("[]") }
    let folder = try TemporaryFolder()
    var environment: [String: String] = ["NOMAD_ADDR": "https://\(try #require(try server.start().first))"]
    for (name, bytes) in [
      ("NOMAD_CACERT", trusted), ("NOMAD_CLIENT_CERT", shown.certificate), ("NOMAD_CLIENT_KEY", shown.key),
    ] {
      environment[name] = "\(folder.path)/\(name)"
      try Files.replace("\(folder.path)/\(name)", with: bytes)
    }
    // One reads an answer, the other a stream.
    for command in [["tls", "status"], ["monitor"]].prefix(expected.isEmpty ? 1 : 2) {
      let outcome = await runTool(command, environment: environment)
      #expect(outcome.status == (expected.isEmpty ? 0 : 1), "\(outcome)")
      #expect(
        expected.allSatisfy { outcome.errors.contains($0) } && !outcome.errors.contains("try again"), "\(outcome)")
    }
    await server.stop(drain: .zero)
  }
}
