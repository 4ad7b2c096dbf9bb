import Codec
import Log
import TLS
import TestKit
import Testing

@testable import Agent

@Suite struct CertificateWatchTests {
  @Test func doctorWarnsOfAgentsWithDifferentCAs() {
    let agents: [JSONValue] = [["Issuer": "new"], ["Issuer": ""], ["Issuer": "new"]]
    #expect(DoctorCertificates.ofCluster(agents).count == 0)
    #expect(DoctorCertificates.ofCluster(agents + [["Issuer": "old"]]).count == 1)
  }

  private struct Lines: LogSink {
    let all: Locked<[String]> = Locked([])

    func write(line: String) { all.withLock { $0.append(line) } }

    func take() -> [String] { all.withLock { lines in (lines, lines = []).0 } }
  }

  private static let start: Int = 1_800_000_000

  private func contents(
    _ name: String, days: Int, by authority: CertificateAndKey, isClient: Bool = true
  ) throws -> TLSFiles.Contents {
    var configuration = AgentConfiguration()
    (configuration.region, configuration.server.enabled) = ("eu", true)
    (configuration.tls.enableRPC, configuration.tls.verifyServerHostname) = (true, true)
    var subject = CertificateSubject(commonName: name, days: days, now: Self.start)
    subject.dnsNames = [name]
    return try TLSFiles.Contents(
      configuration, certificate: try authority.issue(subject, isServer: true, isClient: isClient).certificate,
      authority: authority.certificate)
  }

  @Test(arguments: [true, false]) func aCertificateMustAllowTLSClients(isClient: Bool) throws {
    let authority = try CertificateAndKey.authority(CertificateSubject(commonName: "ca", days: 400, now: Self.start))
    let files = try contents("server.eu.nomad", days: 100, by: authority, isClient: isClient)

    let flaws = files.concerns(at: Self.start).filter { $0.status == .unfit }
    #expect(flaws.map { $0.fix.contains("clientAuth") } == (isClient ? [] : [true]))
  }

  @Test func anAgentPublishesHowManyCAsItTrusts() throws {
    let old = try CertificateAndKey.authority(CertificateSubject(commonName: "old", days: 400, now: Self.start))
    let new = try CertificateAndKey.authority(CertificateSubject(commonName: "new", days: 400, now: Self.start))
    let subject = CertificateSubject(commonName: "agent", days: 100, now: Self.start)
    let own = try new.issue(subject, isServer: true, isClient: true)
    let watch = CertificateWatch(logger: Logger(module: "agent", level: .info, sink: Lines())) { Self.start }

    // The last bundle has a certificate and its issuer, as one with an intermediate does.
    for (bundle, count) in [([old, new], "2"), ([new], "1"), ([new, new], "1"), ([own, new], "1")] {
      let trusted = bundle.flatMap(\.certificate)
      watch.watch(try TLSFiles.Contents(AgentConfiguration(), certificate: own.certificate, authority: trusted))
      #expect(watch.published.tags["tls_trusted"] == count)
      #expect(watch.published.attributes["unique.tls.trusted"] == count)
    }
  }

  @Test func itWarnsDailyInTheLastMonthAndSaysWhatAReloadDid() throws {
    let authority = try CertificateAndKey.authority(CertificateSubject(commonName: "ca", days: 400, now: Self.start))
    let (lines, now) = (Lines(), Locked(Self.start))
    let watch = CertificateWatch(logger: Logger(module: "agent", level: .info, sink: lines)) { now.withLock { $0 } }
    func logged(day: Int, hour: Int = 1) -> String {
      now.withLock { $0 = Self.start + day * 86400 + hour * 3600 }
      watch.check()
      return lines.take().joined()
    }
    let first: TLSFiles.Contents = try contents("server.eu.nomad", days: 100, by: authority)
    watch.watch(first)
    #expect(logged(day: 69).isEmpty)
    #expect(logged(day: 70).contains("tls.cert_file expires in 29 days: renew it with `serai tls renew`"))
    #expect(logged(day: 70, hour: 23).isEmpty)
    #expect(logged(day: 71).contains("expires in 28 days"))
    #expect(logged(day: 103).contains("expired 3 days ago"))
    watch.watch(first)
    #expect(lines.take().first?.contains("is unchanged") == true)
    watch.watch(try contents("server.global.nomad", days: 400, by: authority))
    let reload: String = lines.take().joined()
    #expect(reload.contains("was replaced") && reload.contains("2028-02-19T08:00:00Z"), "\(reload)")
    #expect(reload.contains("is for server.global.nomad, not for server.eu.nomad"), "\(reload)")
    #expect(logged(day: 371).contains("tls.ca_file expires in 28 days: replace the CA"))
  }
}
