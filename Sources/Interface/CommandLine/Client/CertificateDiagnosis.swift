internal import HTTP
internal import Linux
internal import Net
internal import TLS

extension ConnectionSettings {
  /// The error of a request in other words if a certificate is its cause, else the error itself.
  func explaining(_ error: any Error) -> any Error {
    guard let failure = error as? HTTPClientError, [.tls, .broken].contains(failure.kind),
      address.lowercased().hasPrefix("https:"), let place = HostPort(URLParts(address).hostAndPort, defaultPort: 443)
    else { return error }
    func read(_ path: String?) -> [UInt8]? { path.flatMap { try? Files.read($0, limit: 1 << 20) } }
    let (authority, certificate): ([UInt8]?, [UInt8]?) = (read(caCertificate), read(clientCertificate))
    // A file that cannot be read is what libcurl's message is about.
    if caCertificate != nil && authority == nil || clientCertificate != nil && certificate == nil { return error }
    let own: CertificateAndKey? = certificate.map { CertificateAndKey(certificate: $0, key: read(clientKey) ?? $0) }
    let probe: TLSProbe? =
      ProxySettings.inherited.proxy(for: address) != nil
      ? nil : try? TLSProbe(place, showing: own, authority: authority ?? certificate)
    let now: Int = Int(Clock.realtimeNanoseconds / 1_000_000_000)
    let trusted: [CertificateSummary]? = authority.flatMap { try? CertificateSummary.all(in: $0) }
    var found: [(whose: String, problem: CertificateProblem)] = []
    if !tlsSkipVerify, let shown = probe?.shown,
      let problem = CertificateProblem(chain: shown, authorities: caPath == nil ? trusted : nil, now: now)
    {
      found.append(("the agent's certificate", problem))
    }
    if let chain = certificate.flatMap({ try? CertificateSummary.all(in: $0) }), probe?.isAdmitted != true {
      // The agent's CA need not be that of its callers.
      let isOwnCA: Bool = CertificateSummary.signer(of: chain, among: trusted ?? []) != nil
      let problem: CertificateProblem? =
        CertificateProblem(chain: chain, authorities: isOwnCA ? trusted : nil, now: now) ?? probe?.objection(to: chain)
      if let problem { found.append(("the CLI's certificate \(clientCertificate ?? "")", problem)) }
    }
    guard let first = found.first?.problem else { return error }
    let check: String = first.kind == .untrusted ? "check NOMAD_CACERT and NOMAD_CLIENT_CERT, or " : ""
    return HTTPClientError(
      .tls,
      "the request to \(place) failed in TLS: "
        + found.map { "\($0.whose) \($0.problem.text)" }.joined(separator: ", and ")
        + ": \(check)\(first.kind.remedy)")
  }
}

extension TLSProbe {
  /// What the agent has against a certificate that is valid here.
  fileprivate func objection(to chain: [CertificateSummary]) -> CertificateProblem? {
    guard !shown.isEmpty, !isAdmitted else { return nil }
    if refusal?.problem == .notYetValid {
      return CertificateProblem(
        .notYetValid, "is valid by this host's clock, but expired or not yet valid by the agent's")
    }
    return CertificateProblem(
      .untrusted, "is not trusted by the agent: it was signed by \(chain[0].issuer), and must be one for TLS clients")
  }
}
