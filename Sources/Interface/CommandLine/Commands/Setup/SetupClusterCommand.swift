internal import Codec
internal import Linux
internal import Net
internal import TLS

let setupCluster = Command(
  path: ["setup", "cluster"], summary: "Write certificates and configurations for a secure cluster",
  details: """
    Writes a CA, a certificate and a configuration for each machine, a gossip key
    and a CLI certificate into a new directory, and prints the next commands. The
    configurations turn on mutual TLS and ACLs.

    Without -server, the cluster is this machine alone, on 127.0.0.1. A machine
    that is named with both -server and -client is both.
    """,
  flags: [
    .repeated(
      "server", "[name=]address", "A server's IP address or DNS name. May be repeated or list several with commas."),
    .repeated("client", "[name=]address", "A client, in the same form."),
    .value("output", "path", "The directory to create. Default: serai-cluster.", completion: .files),
    .value("region", "name", "The cluster's region. Default: global."),
    .value("datacenter", "name", "The machines' datacenter. Default: dc1."),
    .value("days", "count", "How long the certificates are valid. Default: 365. The CA is valid five times as long."),
    .bool("in-place", "Run the agents from the new directory, with their data in it, not from /etc/serai.d."),
  ], usesAgent: false
) { invocation in
  var plan = try ClusterPlan(servers: invocation.parsed.all("server"), clients: invocation.parsed.all("client"))
  plan.region = invocation.parsed.value("region") ?? plan.region
  plan.datacenter = invocation.parsed.value("datacenter") ?? plan.datacenter
  for (flag, value) in [("region", plan.region), ("datacenter", plan.datacenter)] where !ClusterPlan.isName(value) {
    throw UsageError("flag -\(flag) takes letters, digits and -_. but not \"\(value)\"")
  }
  let given: String = invocation.parsed.value("output") ?? "serai-cluster"
  let path: String = given.isAbsolutePath ? given : try CurrentProcess.workingDirectory() + "/" + given
  let setup = ClusterSetup(
    plan: plan, output: "/" + path.pathSegments.filter { $0 != "." }.joined(separator: "/"),
    isInPlace: invocation.has("in-place"))
  try setup.write(
    try setup.files(days: try validityDays(invocation, 365), now: Int(invocation.clock() / 1_000_000_000)))
  invocation.terminal.print(Printed(lines: setup.instructions))
  if plan.servers.count % 2 == 0 {
    invocation.terminal.printError(
      "Warning: \(plan.servers.count) servers tolerate no more failures than \(plan.servers.count - 1).")
  }
  return 0
}

/// The directory that `setup cluster` makes.
private struct ClusterSetup {
  typealias File = (path: String, bytes: [UInt8], isSecret: Bool)

  let plan: ClusterPlan
  /// An absolute path.
  let output: String
  let isInPlace: Bool

  /// With the names of `tls ca create` and `tls cert create`, so that those commands renew them.
  func files(days: Int, now: Int) throws -> [File] {
    let authority = try CertificateAndKey.authority(
      CertificateSubject(commonName: "Nomad Agent CA", days: days * 5, now: now))
    func certificate(_ role: String, for host: ClusterPlan.Host?, in folder: String) throws -> [File] {
      let name: String = "\(role).\(plan.region).nomad"
      var subject = CertificateSubject(commonName: name, days: days, now: now)
      (subject.dnsNames, subject.addresses) = ([name, "localhost"], [[127, 0, 0, 1]])
      if let host, !["localhost", "127.0.0.1"].contains(host.address) {
        if let bytes = host.numericAddress?.bytes {
          subject.addresses.append(bytes)
        } else {
          subject.dnsNames.append(host.address)
        }
      }
      let made = try authority.issue(subject, isServer: host != nil, isClient: true)
      let stem: String = "\(folder)/\(plan.region)-\(role)-nomad"
      return [
        (folder + "/nomad-agent-ca.pem", authority.certificate, false), (stem + ".pem", made.certificate, false),
        (stem + "-key.pem", made.key, true),
      ]
    }
    var files: [File] = [
      ("ca/nomad-agent-ca.pem", authority.certificate, false), ("ca/nomad-agent-ca-key.pem", authority.key, true),
      ("cli/env.sh", Array(environment.utf8), false),
    ]
    files += try certificate("cli", for: nil, in: "cli")
    let gossipKey: String = Blob(try Randomness.bytes(32)).base64
    for host in plan.hosts {
      let own: String = "\(output)/\(host.name)"
      let text: String = plan.configuration(
        of: host, directory: isInPlace ? own : "/etc/serai.d",
        dataDirectory: isInPlace ? own + "/data" : "/var/lib/serai",
        gossipKey: gossipKey)
      files.append((host.name + "/serai.hcl", Array(text.utf8), host.isServer))
      files += try certificate(host.role, for: host, in: host.name + "/tls")
    }
    return files
  }

  private var environment: String {
    [
      ("NOMAD_ADDR", "https://" + hostPort(plan.servers[0].address, 4646)),
      ("NOMAD_CACERT", "\(output)/cli/nomad-agent-ca.pem"),
      ("NOMAD_CLIENT_CERT", "\(output)/cli/\(plan.region)-cli-nomad.pem"),
      ("NOMAD_CLIENT_KEY", "\(output)/cli/\(plan.region)-cli-nomad-key.pem"),
    ].map { "export \($0)=\(Self.shellWord($1))\n" }.joined()
  }

  /// Writes all files or none, and never over another cluster's keys.
  func write(_ files: [File]) throws {
    if LocalFile.exists(output), !(try LocalFile.isFolder(output) && LocalFile.names(in: output).isEmpty) {
      throw CommandFailure("\(output) is there already: move it away, or name another directory with -output")
    }
    let staging: String = "\(output).\(try Proc.ownPID()).new"
    do throws(SystemError) {
      for file in files {
        try Files.makeDirectories(Files.parent(of: "\(staging)/\(file.path)"))
        try Files.replace(
          "\(staging)/\(file.path)", with: file.bytes, permissions: file.isSecret ? 0o600 : 0o644, durable: true)
      }
      try Files.rename(staging, to: output)
    } catch {
      // The first error is the one to report.
      try? Files.removeTree(staging)
      throw CommandFailure("Error writing \(output): \(error)")
    }
  }

  var instructions: String {
    let isLocal: Bool = plan.hosts.count == 1 && plan.hosts[0].isLoopback
    let start: String = "sudo systemctl enable serai && sudo systemctl restart serai"
    let commands: [String] = plan.hosts.flatMap { host -> [String] in
      let folder: String = Self.shellWord("\(output)/\(host.name)")
      if isInPlace { return ["\(host.isClient ? "sudo " : "")serai agent -config \(folder)"] }
      if isLocal { return ["sudo cp -r --remove-destination \(folder)/. /etc/serai.d/", start] }
      return ["tar -C \(folder) -c . | ssh \(host.address) 'sudo tar -C /etc/serai.d -xo && \(start)'"]
    }
    let advice: String =
      plan.servers.count == 1 || isInPlace
      ? "" : "\n   A server that has run on its own must start with an empty /var/lib/serai."
    return """
      Wrote the CA, certificates and configurations to \(output).
      Keep ca/nomad-agent-ca-key.pem off the agents: it can issue server certificates.

      1. Start the agent\(plan.hosts.count == 1 ? "" : "s").\(advice)

      \(Help.indented(commands.joined(separator: "\n"), by: 5))

      2. Create the first ACL token, and keep its secret ID.

           . \(Self.shellWord(output + "/cli/env.sh"))
           serai acl bootstrap
           export NOMAD_TOKEN=<secret ID>

      3. Look at the cluster.

           serai server members
           serai node status
      """
  }

  private static func shellWord(_ text: String) -> String {
    let isPlain: Bool = text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "/-_.:".contains($0)) }
    return isPlain ? text : "'" + text.replacing("'", with: "'\\''") + "'"
  }
}
