import CNI
import CNIPlugins
import Codec
import Glibc
import Linux
import Net
import Netlink
import TestKit
import Testing

/// A host for network tests: a namespace of its own, linked to a second one that plays a machine next to it.
final class TestHost {
  enum Flavour: String, CaseIterable { case nft, legacy }

  static let isAvailable: Bool =
    geteuid() == 0 && ["/usr/sbin/ip", "/usr/sbin/xtables-nft-multi", "/usr/sbin/conntrack"].allSatisfy(Files.exists)
  static let requirement: Comment = "makes network namespaces: needs root, iproute2, iptables and conntrack"
  static let referencePlugins: String = "/usr/lib/cni"
  /// `serai-cni`, which is built beside the tests.
  static var program: String { get throws { try Programs.path("serai-cni") } }

  static let address: String = "10.213.0.1"
  static let addressIPv6: String = "fd00:213::1"
  static let remoteAddress: String = "10.213.0.2"
  static let remoteAddressIPv6: String = "fd00:213::2"

  let folder: String
  private(set) var namespace: NetworkNamespace
  private(set) var remote: NetworkNamespace
  /// For the next `agent()`.
  var settings: NetworkSettings

  init(_ flavour: Flavour = .nft) throws {
    folder = try TemporaryFolder.makePath("cni", in: processEnvironment()["TMPDIR"] ?? "/tmp", permissions: 0o755)
    namespace = try NetworkNamespace.create()
    remote = try NetworkNamespace.create()
    settings = NetworkSettings(stateDirectory: folder + "/state")
    settings.namespaceDirectory = folder + "/netns"
    settings.configDirectory = folder + "/config"
    settings.pluginPath = [folder + "/plugins"]
    settings.bundledPlugins = try Self.program
    settings.environment = ["PATH": "\(folder)/bin:/usr/sbin:/usr/bin:/bin"]
    for name in ["bin", "config", "plugins"] { try Files.makeDirectories("\(folder)/\(name)") }
    for name in ["iptables", "ip6tables"].flatMap({ [$0, $0 + "-save", $0 + "-restore"] }) {
      try FileDescriptor.open(folder + "/bin", .directory)
        .makeSymbolicLink(name, to: "/usr/sbin/xtables-\(flavour.rawValue)-multi")
    }
    try wire()
  }

  deinit {
    for name in NetworkNamespace.names(in: folder + "/netns") {
      try? NetworkNamespace.remove(at: "\(folder)/netns/\(name)")
    }
    umount2(folder + "/netns", Int32(MNT_DETACH))
    try? Files.removeTree(folder)
  }

  private func wire() throws {
    try #require(try namespace.routeSocket().addVeth(named: "eth0", peer: "eth0", peerMAC: nil, in: remote, mtu: nil))
    for (side, own, ownIPv6) in [
      (namespace, Self.address, Self.addressIPv6), (remote, Self.remoteAddress, Self.remoteAddressIPv6),
    ] {
      try shell(
        """
        echo 0 >/proc/sys/net/ipv6/conf/eth0/accept_dad
        ip address add \(own)/24 dev eth0; ip address add \(ownIPv6)/64 dev eth0 nodad; ip link set eth0 up
        """, in: side)
    }
    try shell("ip route add default via \(Self.remoteAddress); ip link show eth0")
  }

  /// Loses everything that the kernel held, and keeps the files.
  func reboot() throws {
    for name in NetworkNamespace.names(in: folder + "/netns") {
      try NetworkNamespace.remove(at: "\(folder)/netns/\(name)")
    }
    namespace = try NetworkNamespace.create()
    remote = try NetworkNamespace.create()
    try wire()
  }

  /// A newly started agent.
  func agent() -> TestAgent { TestAgent(manager: NetworkManager(settings: settings), host: self) }

  func run(
    _ path: String, _ arguments: [String] = [], environment: [String: String] = [:], input: String = "",
    in other: NetworkNamespace? = nil
  )
    throws -> ChildProcess.Outcome
  {
    var child = ChildProcess(path: path, arguments: [path] + arguments)
    child.environment = settings.environment.merging(environment) { $1 }
    child.input = Array(input.utf8)
    return try (other ?? namespace).run { try child.run() }
  }

  @discardableResult
  func shell(_ script: String, in other: NetworkNamespace? = nil) throws -> String {
    let outcome = try run("/bin/sh", ["-ec", script], in: other)
    try #require(outcome.succeeded, "\(script): \(excerpt(outcome.errors))")
    return String(decoding: outcome.output, as: UTF8.self)
  }

  func write(_ text: String, to name: String, executable: Bool = false) throws {
    try Files.makeDirectories(Files.parent(of: "\(folder)/\(name)"))
    try Files.replace("\(folder)/\(name)", with: Array(text.utf8), permissions: executable ? 0o755 : 0o644)
  }

  /// A namespace for a plugin to work on.
  func container(_ name: String) throws -> (namespace: NetworkNamespace, path: String) {
    let container = try NetworkNamespace.create()
    try container.persist(at: "\(folder)/netns/\(name)")
    return (container, "\(folder)/netns/\(name)")
  }

  /// The rules and chains of both families, without counters and comments.
  func rules() throws -> [String] {
    try shell("iptables-save; ip6tables-save").split(separator: "\n").filter { $0.hasPrefix("-A") || $0.hasPrefix(":") }
      .map { $0.hasPrefix(":") ? String($0.prefix { $0 != " " }) : String($0) }
  }

  /// Whatever attachments have on the host.
  func leftovers() throws -> [String] {
    let links = try namespace.routeSocket().links().map(\.name).filter { $0.hasPrefix("veth") }
    let rules = try rules().filter { rule in ["CNI-DN-", "CNI-MQ-", "CNI-FW-"].contains { rule.contains($0) } }
    let files = try shell(
      "cd \(folder); find netns state/attachments leases -type f ! -name 'l[ao]*' 2>/dev/null || true")
    return links + rules + files.split(separator: "\n").map(String.init)
  }

  /// The chain that Nomad documents for its bridge mode, on a bridge and subnet of its own.
  func conflist(version: String = "1.0.0", ipv6: Bool = true) -> String {
    """
    {"cniVersion": "\(version)", "name": "test", "plugins": [
      {"type": "loopback"},
      {"type": "bridge", "bridge": "test0", "isGateway": true, "ipMasq": true, "hairpinMode": true, "forceAddress": true,
       "dns": {"nameservers": ["10.88.0.1"], "search": ["test.invalid"]},
       "ipam": {"type": "host-local", "dataDir": "\(folder)/leases",
                "ranges": [[{"subnet": "10.88.0.0/24"}]\(ipv6 ? #", [{"subnet": "fd00:88::/64"}]"# : "")],
                "routes": [{"dst": "0.0.0.0/0"}\(ipv6 ? #", {"dst": "::/0"}"# : "")]}},
      {"type": "firewall", "backend": "iptables", "iptablesAdminChainName": "NOMAD-ADMIN"},
      {"type": "portmap", "capabilities": {"portMappings": true}, "snat": true}]}
    """
  }
}

/// A `NetworkManager` whose calls run on the test host.
struct TestAgent {
  let manager: NetworkManager
  let host: TestHost

  /// Maps each host port to port 80, for TCP and UDP.
  @discardableResult
  func attach(
    _ id: String, _ mode: NetworkMode = .bridge, ports: [UInt16] = [], on address: String? = nil, tenant: String = ""
  )
    throws -> Container
  {
    var request = AttachmentRequest(id: id, mode: mode)
    request.tenant = tenant
    request.ports = ports.flatMap { port in
      [PortMapping.Transport.tcp, .udp].map {
        PortMapping(hostPort: port, containerPort: 80, transport: $0, hostAddress: address.flatMap { IPAddress($0) })
      }
    }
    return try attach(request)
  }

  @discardableResult
  func attach(_ request: AttachmentRequest) throws -> Container {
    let attachment = try host.namespace.run { try manager.attach(request) }
    manager.waitForCleanup()
    return Container(attachment: attachment, namespace: try NetworkNamespace(path: attachment.namespacePath))
  }

  func detach(_ id: String) throws {
    try host.namespace.run { try manager.detach(id: id) }
    manager.waitForCleanup()
  }

  func reconcile(live: Set<String>) throws -> ReconcileReport {
    defer { manager.waitForCleanup() }
    return try host.namespace.run { manager.reconcile(isLive: live.contains) }
  }

  func probe() throws -> HostSupport { try host.namespace.run { manager.probe() } }
}

struct Container {
  let attachment: CNI.Attachment
  let namespace: NetworkNamespace

  var address: String { attachment.address?.description ?? "" }
  var addressIPv6: String { attachment.addressIPv6?.description ?? "" }
}

/// The text of the error that `body` throws.
func failure(_ body: () throws -> some Any) -> String {
  do {
    _ = try body()
    return "no error"
  } catch {
    return "\(error)"
  }
}
