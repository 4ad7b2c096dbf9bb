internal import Codec
internal import Glibc
internal import HCL
internal import Linux
internal import Model
internal import Net
internal import TLS

/// The directory that `setup cluster` writes. Its configurations and certificates are all that is known of the cluster, so that
/// it may be edited by hand.
struct ClusterFolder {
  /// One machine's directory.
  struct Machine {
    let host: ClusterPlan.Host
    var datacenter: String
    var httpPort: UInt16 = 4646
    var ports: ClusterPlan.Ports = ClusterPlan.Ports()
    /// The `encrypt` of a server's configuration, once that is written.
    var gossipKey: String?
    /// The paths in its `tls` block. The files of those names are in its `tls` directory here.
    var files: (authority: String, certificate: String, key: String)

    /// Where its configuration is on the machine.
    var directory: String { Files.parent(of: Files.parent(of: files.certificate)) }
    var isInPlace: Bool { directory.hasSuffix("/" + host.name) }
  }

  /// A machine or the CLI: who has a certificate.
  struct Holder {
    let name: String
    /// `server`, `client` or `cli`.
    let role: String
    let address: String?
    /// Paths in the folder.
    let authority: String
    let certificate: String
    let key: String
  }

  /// Keeps other commands out of the directory for as long as it lives.
  private final class Lock: Sendable {
    private let directory: FileDescriptor

    init(_ path: String) throws {
      directory = try FileDescriptor.open(path)
      // A file system without locks does not keep anybody from renewing.
      do { try directory.lock() } catch {
        guard error.errno == .wouldBlock else { return }
        throw CommandFailure("another command is changing \(path): run this one again when it has ended")
      }
    }

    // Closing is not enough while a child that was just forked has a copy.
    deinit { flock(directory.number, LOCK_UN) }
  }

  static let installedDirectory: String = "/etc/serai.d"
  static let authorityName: String = "nomad-agent-ca.pem"
  static let flag: Flag = .value(
    "dir", "path", "The directory that setup cluster wrote. Default: serai-cluster, or the one that you are in.",
    completion: .files)

  /// An absolute path.
  let path: String
  var region: String = "global"
  /// For new servers.
  var gossipKey: String = ""
  /// Servers first, in the order of the configurations' lists.
  var machines: [Machine] = []
  private var lock: Lock?

  /// One that is yet to be written.
  init(path: String) { self.path = path }

  /// The one that `-dir` names, locked.
  init(_ invocation: Invocation) throws {
    let candidates: [String] = invocation.parsed.value("dir").map { [$0] } ?? ["serai-cluster", ".", ".."]
    guard let found = candidates.first(where: { LocalFile.exists("\($0)/ca/\(Self.authorityName)") }) else {
      throw CommandFailure(
        "there is no \(candidates[0])/ca/\(Self.authorityName): name the directory that `setup cluster` wrote with "
          + "-dir. Certificates that were made by hand are renewed with `tls cert create`")
    }
    let held: Lock = try Lock(found)
    try self.init(reading: found)
    lock = held
  }

  init(reading given: String) throws {
    path = try Self.absolute(given)
    var order: [String] = []
    for name in try LocalFile.names(in: path) where LocalFile.exists("\(path)/\(name)/serai.hcl") {
      let files: [JSONValue] = try Self.configurations(in: "\(path)/\(name)")
      func value(_ keys: String...) -> JSONValue? {
        files.compactMap { file in keys.reduce(JSONValue?.some(file)) { $0?[$1] } }.last
      }
      guard let address = value("advertise", "http")?.stringValue ?? value("bind_addr")?.stringValue,
        let authority = value("tls", "ca_file")?.stringValue, let certificate = value("tls", "cert_file")?.stringValue,
        let key = value("tls", "key_file")?.stringValue
      else {
        throw CommandFailure(
          "\(path)/\(name)/serai.hcl lacks an address or the files of the tls block: correct it (`serai config validate \(shellWord(path + "/" + name))` "
            + "finds mistakes), or move \(name) out of \(path)")
      }
      func port(_ kind: String, _ usual: UInt16) -> UInt16 {
        let bound: UInt16 = value("ports", kind)?.integer(in: 1...65535).map { UInt16($0) } ?? usual
        return value("advertise", kind)?.stringValue.flatMap { HostPort($0, defaultPort: bound) }?.port ?? bound
      }
      let http: UInt16 = port("http", 4646)
      let place: HostPort = HostPort(address, defaultPort: http) ?? HostPort(host: address, port: http)
      let host = ClusterPlan.Host(
        name: name, address: place.host, isServer: value("server", "enabled") == true,
        isClient: value("client", "enabled") == true)
      let ownDatacenter: String = value("datacenter")?.stringValue ?? "dc1"
      machines.append(
        Machine(
          host: host, datacenter: ownDatacenter, httpPort: place.port,
          ports: ClusterPlan.Ports(rpc: port("rpc", 4647), serf: port("serf", 4648)),
          gossipKey: host.isServer ? value("server", "encrypt")?.stringValue : nil, files: (authority, certificate, key)
        ))
      let ownRegion: String = value("region")?.stringValue ?? "global"
      guard machines.count == 1 || ownRegion == region else {
        throw CommandFailure(
          "\(name) is in region \"\(ownRegion)\" and \(machines[0].host.name) in \"\(region)\": keep each region in a "
            + "directory of its own")
      }
      region = ownRegion
      guard host.isServer else { continue }
      gossipKey = value("server", "encrypt")?.stringValue ?? gossipKey
      order = value("server", "server_join", "retry_join")?.arrayValue?.compactMap(\.stringValue) ?? order
    }
    guard !machines.isEmpty else {
      throw CommandFailure(
        "\(path) has no machine's directory with a serai.hcl: restore them from a backup or the machines")
    }
    func rank(_ machine: Machine) -> (Int, String) {
      let place: Int = order.firstIndex(of: hostPort(machine.host.address, machine.ports.serf)) ?? order.count
      return (machine.host.isServer ? place : .max, machine.host.name)
    }
    machines.sort { rank($0) < rank($1) }
  }

  static func absolute(_ given: String) throws -> String {
    let full: String = given.isAbsolutePath ? given : try CurrentProcess.workingDirectory() + "/" + given
    var parts: [String] = []
    for part in full.pathSegments where part != "." {
      if part == ".." { _ = parts.popLast() } else { parts.append(String(part)) }
    }
    return "/" + parts.joined(separator: "/")
  }

  /// Of each configuration file, the options that matter here. The agent judges the others.
  private static func configurations(in directory: String) throws -> [JSONValue] {
    func strings(_ names: String...) -> [SchemaItem] { names.map { string($0, $0) } }
    func block(_ name: String, _ items: [SchemaItem]) -> SchemaItem { one(name, name) { BlockSchema(items) } }
    let join: SchemaItem = block("server_join", [HCL.strings("retry_join", "retry_join")])
    let schema: BlockSchema = BlockSchema(
      strings("region", "datacenter", "bind_addr") + [
        block("advertise", strings("http", "rpc", "serf")),
        block("ports", ["http", "rpc", "serf"].map { int($0, $0) }),
        block("server", [bool("enabled", "enabled"), join] + strings("encrypt")),
        block("client", [bool("enabled", "enabled")]), block("tls", strings("ca_file", "cert_file", "key_file")),
      ])
    return try LocalFile.names(in: directory).filter { $0.hasSuffix(".hcl") || $0.hasSuffix(".json") }.map { name in
      let source = SourceFile(name: name, bytes: try LocalFile.read("\(directory)/\(name)"))
      return .object(BodyDecoder.decodeVersion1(source, schema: schema).result)
    }
  }

  // MARK: what is in it

  var plan: ClusterPlan {
    var plan: ClusterPlan = ClusterPlan(hosts: machines.map(\.host), region: region)
    for machine in machines { plan.ports[machine.host.name] = machine.ports }
    return plan
  }

  /// A new machine, with the file names of `tls ca create` and `tls cert create`.
  func machine(_ host: ClusterPlan.Host, datacenter: String, isInPlace: Bool) -> Machine {
    let tls: String = (isInPlace ? "\(path)/\(host.name)" : Self.installedDirectory) + "/tls"
    let stem: String = "\(tls)/\(region)-\(host.role)-nomad"
    return Machine(
      host: host, datacenter: datacenter, files: ("\(tls)/\(Self.authorityName)", stem + ".pem", stem + "-key.pem"))
  }

  func holder(_ machine: Machine) -> Holder {
    func own(_ file: String) -> String { "\(machine.host.name)/tls/\(file.pathSegments.last ?? "")" }
    return Holder(
      name: machine.host.name, role: machine.host.role, address: machine.host.address,
      authority: own(machine.files.authority), certificate: own(machine.files.certificate), key: own(machine.files.key))
  }

  var commandLine: Holder {
    Holder(
      name: "cli", role: "cli", address: nil, authority: "cli/" + Self.authorityName,
      certificate: "cli/\(region)-cli-nomad.pem", key: "cli/\(region)-cli-nomad-key.pem")
  }

  var holders: [Holder] { machines.map(holder) + [commandLine] }

  func configuration(of machine: Machine) -> String {
    plan.configuration(
      of: machine.host, datacenter: machine.datacenter, directory: machine.directory,
      dataDirectory: machine.isInPlace ? machine.directory + "/data" : "/var/lib/serai",
      gossipKey: machine.gossipKey ?? gossipKey)
  }

  /// `cli/env.sh`.
  var environment: String {
    let servers: String = machines.filter(\.host.isServer).map(apiAddress).joined(separator: ",")
    return environmentWithoutList + "export SERAI_ADDRS=\(shellWord(servers))\n"
  }

  private func apiAddress(of machine: Machine) -> String {
    "https://" + hostPort(machine.host.address, machine.httpPort)
  }

  /// `cli/env.sh` without `SERAI_ADDRS`, which also counts as unedited.
  var environmentWithoutList: String {
    [
      ("NOMAD_ADDR", apiAddress(of: machines[0])),
      ("NOMAD_CACERT", "\(path)/\(commandLine.authority)"), ("NOMAD_CLIENT_CERT", "\(path)/\(commandLine.certificate)"),
      ("NOMAD_CLIENT_KEY", "\(path)/\(commandLine.key)"),
    ].map { "export \($0)=\(shellWord($1))\n" }.joined()
  }

  /// Nil for a file that is not there.
  func read(_ file: String) throws -> [UInt8]? {
    LocalFile.exists("\(path)/\(file)") ? try LocalFile.read("\(path)/\(file)") : nil
  }

  func write(_ file: String, _ bytes: [UInt8], isSecret: Bool = false) throws {
    try CommandFailure.wrapping("Error writing \(path)/\(file)") {
      try Files.makeDirectories(Files.parent(of: "\(path)/\(file)"))
      try Files.replace("\(path)/\(file)", with: bytes, permissions: isSecret ? 0o600 : 0o644, durable: true)
    }
  }

  // MARK: what to run

  /// The commands that install a machine's directory and start its agent.
  func startCommands(_ machine: Machine) -> [String] {
    let start: String = "sudo systemctl enable serai && sudo systemctl restart serai"
    let own: String = shellWord("\(path)/\(machine.host.name)")
    if machine.isInPlace { return ["\(machine.host.isClient ? "sudo " : "")serai agent -config \(own)"] }
    if isThisMachineAlone { return ["sudo cp -r --remove-destination \(own)/. \(Self.installedDirectory)/", start] }
    return ["tar -C \(own) -c . | ssh \(machine.host.address) 'sudo tar -C \(Self.installedDirectory) -xo && \(start)'"]
  }

  /// The command that copies one file or directory to a machine, whose files keep their owners.
  func copyCommand(_ name: String, to machine: Machine, reloading: Bool) -> String {
    let reload: String = reloading ? " && sudo systemctl reload serai" : ""
    let (own, target): (String, String) = (shellWord("\(path)/\(machine.host.name)"), shellWord(machine.directory))
    if machine.isInPlace {
      return "# \(machine.host.name) reads it here" + (reloading ? ": send its agent SIGHUP" : "")
    }
    if isThisMachineAlone { return "sudo cp -r \(own)/\(name) \(target)/\(reload)" }
    return "tar -C \(own) -c \(name) | ssh \(shellWord(machine.host.address)) "
      + shellWord("sudo tar -C \(target) -xo --overwrite\(reload)")
  }

  /// What to do after the files in `tls` have changed.
  func installation(on machines: [Machine]) -> String {
    let commands: [String] = machines.map { copyCommand("tls", to: $0, reloading: true) }
    return "Install the files and reload the agents. No task stops.\n\n"
      + Help.indented(commands.joined(separator: "\n"), by: 2)
  }

  /// A command line with the `-dir` that was given.
  func command(_ words: String, _ invocation: Invocation) -> String {
    "serai \(words)" + (invocation.parsed.value("dir") == nil ? "" : " -dir \(shellWord(path))")
  }

  private var isThisMachineAlone: Bool { machines.count == 1 && machines[0].host.isLoopback }
}
