internal import Codec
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
  var end: Int = now
  for holder in holders { end = try folder.issue(to: holder, by: authority, days: days, now: now) }
  let machines: [ClusterFolder.Machine] = folder.machines.filter { isChosen($0.host.name) }
  var parts: [String] = [
    "Renewed \(holders.map(\.name).joined(separator: ", ")) in region \(folder.region), until \(certificateTime(end))."
  ]
  if !machines.isEmpty { parts.append(folder.installation(on: machines)) }
  if isChosen("cli") { parts.append(folder.commandLineAdvice) }
  parts.append("Then `serai tls status` shows what the agents have in use.")
  invocation.terminal.print(Printed(lines: parts.joined(separator: "\n\n")))
  if end < now + days * 86400 {
    invocation.terminal.printError(
      "Warning: they end with the CA, which \(authority.summary.expiry.text(at: now)): "
        + CertificateProblem.Kind.authorityExpired.remedy)
  }
  return 0
}

let tlsStatus = Command(
  path: ["tls", "status"], summary: "List the certificates that a region's agents have in use",
  details: """
    Lists those of the servers and clients, their CAs, and the one that this command
    showed, beginning with the first to expire. Agents before 0.3 are not listed.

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
  return status
}

extension ClusterFolder {
  /// What to do after the CLI's files have changed.
  var commandLineAdvice: String {
    "Commands on this host use the new files in cli/ at once. Copy them to wherever else they are\n"
      + "used, such as proxies and Prometheus, and import \(browserFile) into browsers again."
  }
}
