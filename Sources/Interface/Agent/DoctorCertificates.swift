internal import Codec
internal import Doctor
internal import Linux
internal import TLS

/// What `serai doctor` finds about certificates.
enum DoctorCertificates {
  private static var now: Int { Int(Clock.realtimeNanoseconds / 1_000_000_000) }

  /// The files of the `tls` block.
  static func ofAgent(_ configuration: AgentConfiguration) -> [Finding] {
    do {
      guard let files = try TLSFiles(configuration) else { return [] }
      _ = (try files.rpc(), try files.http())
      return files.contents.concerns(at: now).map(finding)
    } catch {
      let fix: String = "correct the files of the tls block, or run doctor as the agent's user"
      return [Finding(.fault, "certificates", "\(error)", fix: fix)]
    }
  }

  /// The certificate that commands show.
  static func ofCommandLine(_ path: String) -> [Finding] {
    do {
      let chain: [CertificateSummary] = try CertificateSummary.all(in: Files.read(path, limit: 1 << 20), object: path)
      return [finding(TLSFiles.Concern(option: "", path: path, chain[0].expiry, whenEnded: .expired, now: now))]
    } catch {
      return [Finding(.warning, "certificates", "\(error)", fix: "correct NOMAD_CLIENT_CERT")]
    }
  }

  /// Those that the region's agents have in use, which may be older than their files.
  /// - Parameter all: the answer of `/v1/operator/certificates`.
  static func ofCluster(_ all: [JSONValue]) -> [Finding] {
    let issuers: Set<String> = Set(all.compactMap { $0["Issuer"]?.stringValue }).subtracting([""])
    let fix: String = "unless the CA is being replaced, install the current files; `serai tls status` says where"
    let mixed: Finding = Finding(
      .warning, "certificates", "\(issuers.count) different CAs have issued those of the agents", fix: fix)
    return (issuers.count > 1 ? [mixed] : []) + ending(all.filter { $0["Expiring"] == true })
  }

  private static func ending(_ expiring: [JSONValue]) -> [Finding] {
    ["serai tls ca replace trust", "serai tls renew"].compactMap { command in
      let found: [JSONValue] = expiring.filter { $0["Fix"] == .string(command) && $0["Kind"] != "cli" }
      guard let end = found.first?["NotAfter"]?.stringValue else { return nil }
      let names: [String] = found.prefix(5).map { "\($0["Kind"]?.stringValue ?? "") \($0["Name"]?.stringValue ?? "")" }
      let more: String = found.count > 5 ? " and \(found.count - 5) more" : ""
      return Finding(
        .warning, "certificates",
        "in use and expired or expiring, the first at \(end): \(names.joined(separator: ", "))\(more)",
        fix: "run `\(command)`, install the new files and reload the agents; `serai tls status` lists all")
    }
  }

  private static func finding(_ concern: TLSFiles.Concern) -> Finding {
    let message: String = "\(concern.path) \(concern.text)"
    guard concern.status != .valid else { return .ok("certificates", message) }
    return Finding(concern.status == .expiresSoon ? .warning : .fault, "certificates", message, fix: concern.fix)
  }
}
