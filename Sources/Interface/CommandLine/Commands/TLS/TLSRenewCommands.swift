internal import Codec
internal import Model
internal import TLS

let tlsRenew = Command(
  path: ["tls", "renew"], arguments: "[<name>...]", summary: "Renew the certificates in the directory of setup cluster",
  details: """
    Gives every machine and the CLI a new key and certificate, for the same names
    and addresses, and prints the commands that install them. Names select some:
    a machine's, or "cli". The old certificates stay valid until they expire.
    """,
  flags: [
    ClusterFolder.flag,
    .value("days", "count", "How long they are valid, but no longer than the CA. Default: 365."),
  ], usesAgent: false
) { invocation in
  let (days, now): (Int, Int) = (try validityDays(invocation, 365), invocation.seconds)
  let folder: ClusterFolder = try ClusterFolder(invocation)
  try folder.requireKnown(invocation.arguments, among: folder.holders.map(\.name))
  func isChosen(_ name: String) -> Bool { invocation.arguments.isEmpty || invocation.arguments.contains(name) }
  let authority: ClusterAuthority = try folder.signer(now: now)
  let holders: [ClusterFolder.Holder] = folder.holders.filter { isChosen($0.name) }
  let machines: [ClusterFolder.Machine] = folder.machines.filter { isChosen($0.host.name) }
  let expired: [ClusterFolder.Machine] = machines.filter {
    (try? folder.certificates(in: folder.holder($0).certificate))?.first?.expiry.status(at: now) == .expired
  }
  var end: Int = now
  for holder in holders { end = try folder.issue(to: holder, by: authority, days: days, now: now) }
  var parts: [String] = [
    "Renewed \(holders.map(\.name).joined(separator: ", ")) in region \(folder.region), until \(certificateTime(end))."
  ]
  if !machines.isEmpty { parts.append(folder.installation(on: machines)) }
  if !expired.isEmpty {
    parts.append(
      "But the certificates of \(names(of: expired)) had expired. A client that was cut off by this counts as\n"
        + "lost, and its allocations are replaced when it returns, unless their `disconnect` block keeps them.")
  }
  if isChosen("cli") { parts.append(try folder.commandLineAdvice()) }
  parts.append("Then `serai tls status` shows what the agents have in use.")
  invocation.terminal.print(Printed(lines: parts.joined(separator: "\n\n")))
  for name in try LocalFile.names(in: folder.path)
  where LocalFile.exists("\(folder.path)/\(name)/tls") && !folder.holders.contains(where: { $0.name == name }) {
    invocation.terminal.printError(
      "Warning: \(name) was not renewed, because it has no serai.hcl: copy that file back from the machine")
  }
  if end < now + days * 86400 {
    let isReplacing: Bool = try folder.authorityCertificate(.next) != nil
    invocation.terminal.printError(
      "Warning: they end with the CA, which \(authority.summary.expiry.text(at: now)): "
        + (isReplacing
          ? "go on replacing it, with `\(folder.command("tls ca replace reissue", invocation))`"
          : CertificateProblem.Kind.authorityExpired.remedy))
  }
  return 0
}

let tlsStatus = Command(
  path: ["tls", "status"], summary: "List the certificates that a region's agents have in use",
  details: """
    Lists those of the servers and clients, their CAs, and the one that this command
    showed, beginning with the first to expire.

    Exit status: 2 if one has expired or is about to, 1 for an error, 0 otherwise.
    """,
  flags: readFlags
) { invocation in
  let bytes: [UInt8] = try invocation.client.raw("/v1/operator/certificates")
  let all: [JSONValue] = try JSON.decode(JSONValue.self, from: bytes).arrayValue ?? []
  let status: Int32 = all.contains { $0["Expiring"] == true } ? 2 : 0
  if try invocation.printedRaw(bytes) { return status }
  guard !all.isEmpty else {
    invocation.terminal.print("No agent has a certificate")
    return 0
  }
  let rows: [[String]] = all.map { entry in
    let end: Int64 = entry["NotAfter"]?.stringValue.flatMap { Timestamp(parsing: $0) }?.nanoseconds ?? 0
    let left: String = CertificateExpiry(notBefore: 0, notAfter: Int(end / 1_000_000_000)).text(at: invocation.seconds)
    return [
      entry["Kind"]?.stringValue ?? "", entry["Name"]?.stringValue ?? "",
      TimeText.absolute(nanoseconds: end, inUTC: true),
      entry["Expiring"] == true ? "\(left): run `\(entry["Fix"]?.stringValue ?? "")`" : left,
    ]
  }
  invocation.terminal.print(Table.columns(["Kind", "Name", "Not After", "Status"], rows))
  let agents: [JSONValue] = all.filter { $0["Issuer"]?.stringValue?.isEmpty == false }
  let byIssuer: [String: [JSONValue]] = Dictionary(grouping: agents) { $0["Issuer"]?.stringValue ?? "" }
  if byIssuer.count > 1 {
    let lines: [String] = byIssuer.sorted { $0.key < $1.key }.map { "  \($0.key): \(firstNames(of: $0.value))" }
    invocation.terminal.printError(
      Printed(
        lines:
          "Warning: the agents' certificates are from \(byIssuer.count) CAs. Unless the CA is being replaced, install the\n"
          + "current files: an agent with those of a dropped CA is cut off at its next connection.\n"
          + lines.joined(separator: "\n")))
  }

  // Nothing else shows that an agent has missed the last step of a replacement, and still admits a stolen key.
  let trustingSeveral: [JSONValue] = agents.filter { $0["TrustedCAs"]?.integer(in: 2...1_000_000) != nil }
  if !trustingSeveral.isEmpty {
    let lines: [String] = [
      "Note: these agents trust more than one CA: \(firstNames(of: trustingSeveral)).",
      "If you have dropped a CA, they still admit its certificates: install the current files, reload",
      "these agents, and look for a failed reload in their logs.",
    ]
    invocation.terminal.printError(Printed(lines: lines.joined(separator: "\n")))
  }
  return status
}

private func firstNames(of agents: [JSONValue]) -> String {
  let mostShown: Int = 10
  let shown: String = agents.prefix(mostShown).compactMap { $0["Name"]?.stringValue }.joined(separator: ", ")
  return agents.count > mostShown ? "\(shown) and \(agents.count - mostShown) more" : shown
}

extension ClusterFolder {
  /// What to do after the CLI's files have changed. It first writes `env.sh`, if that is missing.
  func commandLineAdvice() throws -> String {
    if try read("cli/env.sh") == nil { try write("cli/env.sh", Array(environment.utf8)) }
    let script: String = String(decoding: try read("cli/env.sh") ?? [], as: UTF8.self)
    let use: String =
      script.contains(shellWord("\(path)/\(commandLine.certificate)"))
      ? "Commands on this host use the new files in cli/ at once. "
      : "cli/env.sh does not name the new files in \(path)/cli: correct its paths.\n"
    return use + "Copy them to wherever else they are\n"
      + "used, such as proxies and Prometheus, and import \(browserFile) into browsers again."
  }
}
