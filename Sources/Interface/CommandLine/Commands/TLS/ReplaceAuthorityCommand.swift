internal import Linux
internal import Net
internal import TLS

let tlsCAReplace = Command(
  path: ["tls", "ca", "replace"], arguments: "<trust|reissue|drop>",
  summary: "Replace the CA in the directory of setup cluster, without an outage",
  details: """
    Takes three steps. Each prints the commands that install its files, and may be
    repeated.

      trust     Makes a new CA, which everybody trusts beside the old one.
      reissue   Replaces all certificates with ones from the new CA.
      drop      Ends the trust in the old CA.

    The last two first connect to each machine's HTTP port, and change nothing
    unless its agent has loaded the files of the step before.
    """,
  flags: [
    ClusterFolder.flag,
    .value(
      "days", "count", "For trust, the CA's validity; default: 1825. For reissue, the certificates'; default: 365."),
    .bool("force", "Do not check the agents. One that lacks the last step's files is cut off."),
  ], completes: .oneOf(["trust", "reissue", "drop"]), usesAgent: false
) { invocation in
  let step: String = try invocation.onlyArgument()
  guard ["trust", "reissue", "drop"].contains(step) else {
    throw UsageError("the steps are trust, reissue and drop, not \"\(step)\"")
  }
  if step == "drop", invocation.parsed.value("days") != nil { throw UsageError("drop issues nothing: leave out -days") }
  if step == "trust", invocation.has("force") { throw UsageError("trust checks no agent: leave out -force") }
  let replacement = AuthorityReplacement(folder: try ClusterFolder(invocation), invocation: invocation)
  let parts: [String] =
    switch step {
    case "trust": try replacement.trust()
    case "reissue": try replacement.reissue()
    default: try replacement.drop()
    }
  invocation.terminal.print(Printed(lines: parts.joined(separator: "\n\n")))
  return 0
}

/// The steps, each of which returns the paragraphs to print. `ca/next` and `ca/previous` say how far they have come, and files
/// are written in such an order that a step that was interrupted can be run again.
private struct AuthorityReplacement {
  let folder: ClusterFolder
  let invocation: Invocation

  /// How long an agent may take to act on a reload that was just asked for.
  private static let reloadNanoseconds: Int64 = 3_000_000_000

  private func command(_ step: String) -> String { "`\(folder.command("tls ca replace \(step)", invocation))`" }

  func trust() throws -> [String] {
    guard try folder.authorityCertificate(.previous) == nil else {
      return ["This step is done, and the next has begun. Go on with \(command("reissue")), then \(command("drop"))."]
    }
    let days: Int = try validityDays(invocation, 1825)
    if try folder.authorityCertificate(.next) == nil {
      try folder.store(ClusterAuthority(region: folder.region, days: days, now: invocation.seconds), at: .next)
    }
    let next: CertificateSummary = try folder.authority(.next).summary
    for holder in folder.holders { try folder.writeTrust(of: holder) }
    return [
      "Step 1 of 3: the CA files hold the old CA and \"\(next.commonName)\", valid until "
        + "\(certificateTime(next.expiry.notAfter)).",
      folder.installation(on: folder.machines),
      "Copy \(folder.commandLine.authority) to whatever else trusts the cluster: other CLIs, browsers, proxies,\n"
        + "Prometheus, other regions and agents that are not in this directory.",
      "Then run \(command("reissue")).",
    ]
  }

  func reissue() throws -> [String] {
    let (days, now): (Int, Int) = (try validityDays(invocation, 365), invocation.seconds)
    if try folder.authorityCertificate(.next) != nil {
      let next: ClusterAuthority = try folder.authority(.next)
      if try folder.authorityCertificate(.previous) == nil {
        try requireTrust(in: next)
        // Its key is not kept: it signs nothing any more.
        try folder.write(
          "\(ClusterAuthority.Place.previous.rawValue)/\(ClusterFolder.authorityName)",
          try folder.authorityCertificate(.current)?.pem ?? [])
      }
      try folder.store(next, at: .current)
      try folder.discard(.next)
    }
    guard try folder.authorityCertificate(.previous) != nil else {
      throw CommandFailure("no replacement is under way: begin one with \(command("trust"))")
    }
    let authority: ClusterAuthority = try folder.signer(now: now)
    for holder in try holders(notCertifiedBy: authority.summary) {
      try folder.issue(to: holder, by: authority, days: days, now: now)
    }
    return [
      "Step 2 of 3: all certificates are from \"\(authority.summary.commonName)\".",
      folder.installation(on: folder.machines), try folder.commandLineAdvice(),
      "Replace the certificates that were made with `tls cert create` too. Then run\n\(command("drop")).",
    ]
  }

  func drop() throws -> [String] {
    let old: CertificateSummary? = try folder.authorityCertificate(.previous)
    guard let current = try folder.authorityCertificate(.current), try folder.authorityCertificate(.next) == nil,
      try old == nil || holders(notCertifiedBy: current).isEmpty
    else { throw CommandFailure("certificates of the old CA are still in use: first run \(command("reissue"))") }
    guard let old else {
      return [
        "No replacement is under way: the CA is \"\(current.commonName)\". If you have just dropped the old one:",
        folder.installation(on: folder.machines),
      ]
    }
    try require("reissue") { machine in
      let probe = try TLSProbe(machine.httpPlace, showing: nil, authority: current.pem)
      guard !probe.shown.isEmpty else { return "its HTTP port does not speak TLS" }
      return CertificateSummary.signer(of: probe.shown, among: [current]) == nil
        ? "its certificate is not from the new CA" : nil
    }
    for holder in folder.holders { try folder.writeTrust(of: holder, without: old) }
    try folder.discard(.previous)
    return [
      "Step 3 of 3: the CA files no longer hold \"\(old.commonName)\".", folder.installation(on: folder.machines),
      "Copy \(folder.commandLine.authority) to whatever else trusts the cluster. Open connections stay open:\n"
        + "if a key was stolen, also restart the agents one after another.",
      "Then `serai tls status` names the agents that still trust both CAs.",
    ]
  }

  private func holders(notCertifiedBy authority: CertificateSummary) throws -> [ClusterFolder.Holder] {
    try folder.holders.filter { try folder.certificates(in: $0.certificate).first?.isSigned(by: authority) != true }
  }

  /// An agent trusts a CA if it admits a certificate of it, and not everybody.
  private func requireTrust(in next: ClusterAuthority) throws {
    let trial: CertificateAndKey = try next.pair.issue(
      CertificateSubject(commonName: "cli.\(folder.region).nomad", days: 1, now: invocation.seconds), isServer: false,
      isClient: true)
    try require("trust") { machine in
      guard try TLSProbe(machine.httpPlace, showing: trial, authority: next.summary.pem).isAdmitted else {
        return "it does not trust the new CA"
      }
      return try TLSProbe(machine.httpPlace, showing: nil, authority: next.summary.pem).isAdmitted
        ? "it cannot be checked, because verify_https_client is off" : nil
    }
  }

  /// Throws unless every agent has the files of a step.
  /// - Parameter lack: why one has not.
  private func require(_ step: String, lack: (ClusterFolder.Machine) throws -> String?) throws {
    if invocation.has("force") { return }
    let deadline: Int64 = Clock.monotonicNanoseconds + Self.reloadNanoseconds
    var lacking: [(machine: ClusterFolder.Machine, reason: String)] = folder.machines.map { ($0, "") }
    while true {
      lacking = lacking.compactMap { machine, _ in
        do { return try lack(machine).map { (machine, $0) } } catch { return (machine, "\(error)") }
      }
      if lacking.isEmpty { return }
      if Clock.monotonicNanoseconds > deadline { break }
      // Nothing announces the end of a reload.
      Clock.sleep(nanoseconds: 500_000_000)
    }
    let parts: [String] = [
      "Nothing was changed: not every agent has loaded the files of the step \"\(step)\".",
      Help.indented(lacking.map { "\($0.machine.host.name): \($0.reason)" }.joined(separator: "\n"), by: 2),
      folder.installation(on: lacking.map(\.machine)),
      "Take a machine that is gone out with `serai setup remove <name>`. If one cannot be checked from here,\n"
        + "make sure of it yourself and add -force.",
    ]
    throw CommandFailure(Printed(lines: parts.joined(separator: "\n\n")))
  }
}

extension ClusterFolder.Machine {
  fileprivate var httpPlace: HostPort { HostPort(host: host.address, port: httpPort) }
}
