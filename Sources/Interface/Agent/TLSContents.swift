internal import API
internal import TLS
internal import Transport

extension TLSFiles {
  /// What the log and `doctor` say of one file.
  struct Concern {
    enum Status { case valid, expiresSoon, outOfDate, unfit }

    /// `cert_file` or `ca_file`.
    let option: String
    let path: String
    let status: Status
    /// What follows "the certificate" in a sentence.
    let text: String
    let fix: String
  }

  /// What the certificates of the `tls` block say.
  struct Contents: Sendable {
    let certificatePath: String
    let authorityPath: String
    /// Never empty.
    let chain: [CertificateSummary]
    let authorities: [CertificateSummary]
    let expiry: CertificateExpiry
    /// Of the CA that signed the certificate.
    let authorityExpiry: CertificateExpiry
    private let signer: CertificateSummary?
    /// Why other agents refuse it, whatever the date.
    private let flaw: CertificateProblem?

    init(_ configuration: AgentConfiguration, certificate: [UInt8], authority: [UInt8]) throws(TLSError) {
      let section: TLSSection = configuration.tls
      (certificatePath, authorityPath) = (section.certFile, section.caFile)
      chain = try CertificateSummary.all(in: certificate, object: section.certFile)
      authorities = try CertificateSummary.all(in: authority, object: section.caFile)
      (expiry, authorityExpiry) = try CertificateExpiry.of(chain: certificate, authorities: authority)
      signer = CertificateSummary.signer(of: chain, among: authorities)
      let name: String = RPCSecurity.serverName(in: configuration.region)
      if section.enableRPC, signer == nil {
        flaw = CertificateProblem(chain: chain, authorities: authorities, now: 0)
      } else if section.enableRPC, section.verifyServerHostname == true, configuration.server.enabled,
        !chain[0].dnsNames.contains(name)
      {
        flaw = CertificateProblem(.wrongName, "is for \(chain[0].dnsNames.joined(separator: ", ")), not for \(name)")
      } else if section.enableRPC, try !Certificate(pem: chain[0].pem).isForClients {
        // Open connections outlast a reload, so the refusal itself may come weeks later.
        flaw = CertificateProblem(
          .wrongUsage, "is not for TLS clients, so servers will refuse this agent's connections")
      } else {
        flaw = nil
      }
    }

    var note: CertificateNote { CertificateNote(name: chain[0].commonName, expiry: expiry) }

    var authorityNote: CertificateNote {
      CertificateNote(name: (signer ?? authorities[0]).commonName, expiry: authorityExpiry)
    }

    /// The number of CAs in `ca_file`. An intermediate counts as one with the CA above it.
    var trustedCount: Int {
      let subjects: Set<String> = Set(authorities.map(\.subject))
      let topmost: [CertificateSummary] = authorities.filter {
        $0.issuer == $0.subject || !subjects.contains($0.issuer)
      }
      return Set(topmost.map(\.fingerprint)).count
    }

    func concerns(at now: Int) -> [Concern] {
      var all: [Concern] = [
        Concern(option: "cert_file", path: certificatePath, expiry, whenEnded: .expired, now: now),
        Concern(option: "ca_file", path: authorityPath, authorityExpiry, whenEnded: .authorityExpired, now: now),
      ]
      guard let flaw else { return all }
      let fix: String =
        flaw.kind == .wrongName
        ? "issue one for this region with `serai tls renew` or `serai tls cert create -server -region <region>`"
        : flaw.kind.remedy
      all.append(Concern(option: "cert_file", path: certificatePath, status: .unfit, text: flaw.text, fix: fix))
      return all
    }
  }
}

extension TLSFiles.Concern {
  init(option: String, path: String, _ expiry: CertificateExpiry, whenEnded: CertificateProblem.Kind, now: Int) {
    let (status, kind): (Status, CertificateProblem.Kind) =
      switch expiry.status(at: now) {
      case .valid: (.valid, whenEnded)
      case .expiresSoon: (.expiresSoon, whenEnded)
      case .expired: (.outOfDate, whenEnded)
      case .notYetValid: (.outOfDate, .notYetValid)
      }
    let text: String = kind == .notYetValid ? "is not yet valid (it \(expiry.text(at: now)))" : expiry.text(at: now)
    self.init(option: option, path: path, status: status, text: text, fix: kind.remedy)
  }
}
