internal import Codec
internal import Linux
internal import Net
internal import TLS

let tlsCACreate = Command(
  path: ["tls", "ca", "create"], summary: "Create a certificate authority for a cluster",
  details: """
    Writes <domain>-agent-ca.pem and <domain>-agent-ca-key.pem to the current
    directory. Do not store the key on the agents: it can issue server
    certificates.
    """,
  flags: [
    .value("common-name", "name", "The CA's common name. Default: Nomad Agent CA and a random suffix."),
    .value("organization", "name", "The organization."),
    .value("country", "code", "The two-letter country code."),
    .value("province", "name", "The province."),
    .value("locality", "name", "The locality."),
    .value("days", "count", "The validity period in days. Default: 1825."),
    .value("domain", "name", "The domain of the names in the cluster's certificates. Default: nomad."),
    .value("organizational-unit", "name", "The organizational unit."),
    .value("street-address", "text", "The street address."),
    .value("postal-code", "code", "The postal code."),
    .bool("name-constraint", "Restrict the CA to localhost, -domain and its subdomains."),
    .repeated("additional-domain", "name", "With -name-constraint: also allow this domain. May be repeated."),
  ], usesAgent: false
) { invocation in
  let domain = invocation.parsed.value("domain") ?? "nomad"
  let (certificatePath, keyPath) = ("\(domain)-agent-ca.pem", "\(domain)-agent-ca-key.pem")
  try refuseExisting([certificatePath, keyPath])
  let name: String = try invocation.parsed.value("common-name") ?? ClusterAuthority.uniqueName()
  var subject = CertificateSubject(commonName: name, days: try validityDays(invocation, 1825), now: invocation.seconds)
  subject.organization = invocation.parsed.value("organization") ?? ""
  subject.country = invocation.parsed.value("country") ?? ""
  subject.province = invocation.parsed.value("province") ?? ""
  subject.locality = invocation.parsed.value("locality") ?? ""
  subject.organizationalUnit = invocation.parsed.value("organizational-unit") ?? ""
  subject.streetAddress = invocation.parsed.value("street-address") ?? ""
  subject.postalCode = invocation.parsed.value("postal-code") ?? ""
  let additional = invocation.parsed.all("additional-domain")
  if invocation.has("name-constraint") {
    subject.permittedDomains = ["localhost", domain] + additional
  } else if !additional.isEmpty {
    throw UsageError("-additional-domain needs -name-constraint: without it the CA is for any domain")
  }
  guard subject.country.isEmpty || subject.country.utf8.count == 2 else {
    throw UsageError("flag -country is two letters, not \"\(subject.country)\"")
  }
  let made = try CertificateAndKey.authority(subject)
  try write(made, certificatePath, keyPath, invocation, "CA certificate")
  return 0
}

let tlsCertCreate = Command(
  path: ["tls", "cert", "create"], summary: "Create a certificate for an agent or the CLI",
  details: """
    Writes <region>-<kind>-<domain>.pem and its key to the current directory. The
    certificate is valid for server.<region>.<domain>, client.<region>.<domain> or
    cli.<region>.<domain>, and for localhost and 127.0.0.1.

    For a cluster from `setup cluster`, use `tls renew` and `setup add`.
    """,
  flags: [
    .bool("server", "For a server."), .bool("client", "For a client."), .bool("cli", "Create a CLI certificate."),
    .value("region", "name", "The cluster's region. Default: that of a CA from setup cluster, else global."),
    .value("cluster-region", "name", "Same as -region."),
    .value("domain", "name", "The domain of the names in the cluster's certificates. Default: nomad."),
    .value("ca", "path", "The CA's certificate. Default: <domain>-agent-ca.pem.", completion: .files),
    .value("key", "path", "The CA's key. Default: <domain>-agent-ca-key.pem.", completion: .files),
    .repeated("additional-dnsname", "name", "An additional DNS name for the certificate. May be repeated."),
    .repeated("additional-ipaddress", "address", "An additional IP address for the certificate. May be repeated."),
    .value("days", "count", "The validity period in days. Default: 365."),
  ], usesAgent: false
) { invocation in
  let kinds = ["server", "client", "cli"].filter { invocation.has($0) }
  guard let kind = kinds.first, kinds.count == 1 else {
    throw UsageError("tls cert create needs one of -server, -client and -cli")
  }
  // As the region is named for other commands, which take it for the one to ask.
  let named: String? = invocation.parsed.value("cluster-region") ?? invocation.parsed.value("region")
  let domain = invocation.parsed.value("domain") ?? "nomad"
  let authorityPath: String = invocation.parsed.value("ca") ?? "\(domain)-agent-ca.pem"
  let own: String? = authorityPath == "-" ? nil : ClusterAuthority.region(ofFile: authorityPath)
  let region: String = named ?? own ?? "global"
  let prefix = "\(region)-\(kind)-\(domain)"
  let (certificatePath, keyPath) = ("\(prefix).pem", "\(prefix)-key.pem")
  try refuseExisting([certificatePath, keyPath])
  let name = "\(kind).\(region).\(domain)"
  var subject = CertificateSubject(commonName: name, days: try validityDays(invocation, 365), now: invocation.seconds)
  subject.dnsNames = [name, "localhost"] + invocation.parsed.all("additional-dnsname")
  subject.addresses = [[127, 0, 0, 1]]
  for text in invocation.parsed.all("additional-ipaddress") { subject.addresses.append(try address(text)) }

  let authorityKeyPath: String = invocation.parsed.value("key") ?? "\(domain)-agent-ca-key.pem"
  let files = CertificateAndKey(certificate: try read(authorityPath), key: try read(authorityKeyPath))
  try files.validate()
  guard let authority = try ClusterAuthority(among: files, object: authorityPath) else {
    throw CommandFailure("\(authorityKeyPath) is not the key of a CA in \(authorityPath): name the right one with -key")
  }

  let made = try authority.pair.issue(subject, isServer: kind != "cli", isClient: true)
  // GnuTLS signs whatever it is given.
  guard try CertificateSummary.all(in: made.certificate)[0].isSigned(by: authority.summary) else {
    throw CommandFailure(
      "nobody could verify a certificate from \(authorityPath) for \(subject.dnsNames.joined(separator: ", ")): name "
        + "a CA with -ca, and only names that its name constraints allow")
  }
  try write(made, certificatePath, keyPath, invocation, "\(kind.capitalizedASCII) certificate")

  let expiry: CertificateExpiry = authority.summary.expiry
  if expiry.notAfter < subject.now + subject.days * 86400 {
    invocation.terminal.printError(
      "Warning: the certificate works only as long as its CA, which \(expiry.text(at: subject.now)).")
  }
  if let own, own != region {
    invocation.terminal.printError(
      "Warning: this CA was made for region \(own), whose agents need certificates for \(kind).\(own).\(domain).")
  } else if named == nil {
    invocation.terminal.print("==> It is for region \(region): \(name)")
  }
  return 0
}

let tlsCAInfo = info(["tls", "ca", "info"], "Show the contents of a CA certificate", "nomad-agent-ca.pem")
let tlsCertInfo = info(["tls", "cert", "info"], "Show the contents of a certificate", nil)

private func info(_ path: [String], _ summary: String, _ defaultPath: String?) -> Command {
  Command(
    path: path, arguments: defaultPath == nil ? "<path>" : "[<path>]", summary: summary, flags: readFlags,
    completes: .files, usesAgent: false
  ) { invocation in
    try invocation.expectArguments((defaultPath == nil ? 1 : 0)...1)
    let file = invocation.arguments.first ?? defaultPath ?? ""
    let certificate = try Certificate(pem: try read(file), object: file)
    let value: JSONValue = [
      "Subject": .string(certificate.subject), "Issuer": .string(certificate.issuer),
      "IsAuthority": .bool(certificate.isAuthority), "Fingerprint": .string(certificate.fingerprint),
      "DNSNames": .array(certificate.dnsNames.map { .string($0) }),
      "IPAddresses": .array(certificate.addresses.map { .string($0) }),
      "NotBefore": .string(certificateTime(certificate.notBefore)),
      "NotAfter": .string(certificateTime(certificate.notAfter)),
    ]
    if try invocation.printedRaw(value: value) { return 0 }
    invocation.terminal.print(
      Table.keyValues([
        ("Subject", certificate.subject), ("Issuer", certificate.issuer),
        ("Certificate Authority", "\(certificate.isAuthority)"), ("Fingerprint (SHA-256)", certificate.fingerprint),
        ("DNS Names", certificate.dnsNames.joined(separator: ", ")),
        ("IP Addresses", certificate.addresses.joined(separator: ", ")),
        ("Not Before", certificateTime(certificate.notBefore)),
        ("Not After", certificateTime(certificate.notAfter)),
      ]))
    return 0
  }
}

extension Invocation {
  /// The time, as certificates count it: since 1970-01-01 UTC.
  var seconds: Int { Int(clock() / 1_000_000_000) }
}

/// A certificate's date. One beyond the year 2262 is shown as that.
func certificateTime(_ seconds: Int) -> String {
  TimeText.absolute(nanoseconds: Nanoseconds.seconds(Int64(seconds)).count, inUTC: true)
}

/// The value of `-days`.
func validityDays(_ invocation: Invocation, _ usual: Int) throws(UsageError) -> Int {
  let days = try invocation.parsed.integer("days") ?? usual
  guard (1...36500).contains(days) else { throw UsageError("flag -days is 1 to 36500, not \(days)") }
  return days
}

private func refuseExisting(_ paths: [String]) throws(CommandFailure) {
  for path in paths where LocalFile.exists(path) {
    throw CommandFailure("\(path) is there already: move it away, or work in another folder")
  }
}

private func read(_ path: String) throws(CommandFailure) -> [UInt8] { try LocalFile.read(path) }

private func write(
  _ made: CertificateAndKey, _ certificatePath: String, _ keyPath: String, _ invocation: Invocation, _ what: String
) throws {
  try Files.replace(keyPath, with: made.key, permissions: 0o600)
  try Files.replace(certificatePath, with: made.certificate, permissions: 0o644)
  invocation.terminal.print("==> \(what) saved to: \(certificatePath)")
  invocation.terminal.print("==> \(what) key saved to: \(keyPath)")
}

private func address(_ text: String) throws(UsageError) -> [UInt8] {
  if let bytes = IPAddress(text)?.bytes { return bytes }
  throw UsageError("flag -additional-ipaddress is a numeric address, not \"\(text)\"")
}

extension String {
  fileprivate var capitalizedASCII: String { prefix(1).uppercased() + dropFirst() }
}
