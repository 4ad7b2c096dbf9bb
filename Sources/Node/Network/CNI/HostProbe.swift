internal import CNIPlugins
internal import Linux
internal import Locks
internal import Netlink

/// The networks that a host can provide. Each problem says what is lacking and how to mend it.
public struct HostSupport: Equatable, Sendable {
  /// Why network namespaces cannot be made; nil if they can.
  public var namespaceProblem: String?
  /// Why the built-in bridge does not work; nil if it does.
  public var bridgeProblem: String?
  /// Why a network policy cannot be enforced; nil if it can.
  public var policyProblem: String?
  /// The CNI networks that can be used.
  public var networks: [String] = []
  /// By the name of a network or file, why it cannot be used.
  public var networkProblems: [String: String] = [:]
  /// By plugin, the version that it prints. Our own are included unless the plugin path has others of their names.
  public var pluginVersions: [String: String] = [:]
}

/// What a later probe need not find out again.
struct ProbeCache: Sendable {
  var bridgeWorks: Bool = false
  var policyWorks: Bool = false
  /// By path, with the time of the file's last change. nil for a program that printed no version.
  var versions: [String: (changed: Int64, version: String?)] = [:]
}

extension NetworkManager {
  /// Finds out what the host supports, by building a bridge network with a mapped port in a scratch namespace.
  /// Once that has worked, later calls only look at the host's routes and at files.
  public func probe() -> HostSupport {
    var support = HostSupport()
    support.pluginVersions = pluginVersions()
    let scratch: NetworkNamespace?
    let bridgeWorks: Bool = probed.withLock { $0.bridgeWorks }
    do { scratch = bridgeWorks ? nil : try NetworkNamespace.create() } catch {
      let advice =
        error.errno == .noSpace
        ? "run `sysctl -w user.max_net_namespaces=10000`" : "run the agent as root: `sudo serai agent`"
      support.namespaceProblem = "cannot create network namespaces (\(error)): \(advice)"
      support.bridgeProblem = support.namespaceProblem
      support.policyProblem = support.namespaceProblem
      return support
    }
    do {
      try checkBridgeSettings()
      if let scratch { try rehearseBridge(in: scratch) }
      probed.withLock { $0.bridgeWorks = true }
    } catch {
      support.bridgeProblem = "\(error)"
    }
    support.policyProblem = rehearsePolicy()
    let catalog = NetworkCatalog(directory: settings.configDirectory)
    support.networkProblems = catalog.problems
    for (name, list) in catalog.networks.sorted(by: { $0.key < $1.key }) {
      do {
        try runner.locatePlugins(of: list)
        try runner.status(of: list)
        support.networks.append(name)
      } catch {
        support.networkProblems[name] = error.description
      }
    }
    return support
  }

  private func rehearsePolicy() -> String? {
    if probed.withLock({ $0.policyWorks }) { return nil }
    do {
      try NetworkNamespace.create().run { try EgressFilter().apply(EgressFilter.Changes(ruleset: EgressRuleset())) }
    } catch {
      return "\(error): run `modprobe -a nf_tables nft_ct nft_fib_inet nft_reject_inet`"
    }
    probed.withLock { $0.policyWorks = true }
    return nil
  }

  private func checkBridgeSettings() throws {
    let parsed = try settings.bridge.parsed()
    let host = try RouteSocket()
    if let link = try host.link(named: settings.bridge.name), link.kind != "bridge" {
      throw CNIError(
        .invalidConfiguration, "the interface \"\(link.name)\" is not a bridge: set another bridge_network_name")
    }
    if parsed.subnetIPv6 != nil, !Files.exists("/proc/sys/net/ipv6") {
      throw CNIError(
        .unavailable, "the kernel has no IPv6: boot without `ipv6.disable=1`, or unset bridge_network_subnet_ipv6")
    }
    for case let subnet? in [parsed.subnet, parsed.subnetIPv6] {
      try BuiltInBridge.checkOverlap(of: subnet, bridge: settings.bridge.name, host: host)
    }
  }

  private func rehearseBridge(in scratch: NetworkNamespace) throws {
    var request = AttachmentRequest(id: "probe", mode: .bridge)
    request.ports = [PortMapping(hostPort: 1, containerPort: 1, transport: .tcp)]
    try scratch.run {
      let container = try NetworkNamespace.create()
      defer { withExtendedLifetime(container) {} }
      let endpoint = try BuiltInBridge(settings: settings.bridge, owner: owner, cleanup: BackgroundCleanup())
        .connect(request, to: container, previous: nil, reserved: [])
      do { try firewall.rehearse(request, endpoint) } catch let error as CNIError
        where error.code == CNIError.Code.inputOutput.rawValue
      {
        let modules = "xt_nat xt_MASQUERADE xt_addrtype xt_comment xt_conntrack xt_mark xt_multiport"
        let onRHEL: String = "on RHEL 10, `dnf install kernel-modules-extra-$(uname -r)`"
        throw CNIError(.unavailable, "\(error): run `modprobe -a \(modules)` (\(onRHEL))")
      }
    }
  }

  private func pluginVersions() -> [String: String] {
    var versions: [String: String] = [:]
    for directory in settings.pluginPath {
      for name in ((try? FileDescriptor.open(directory, .directory).entries()) ?? []).map(\.name)
      where versions[name] == nil {
        versions[name] = ProgramPath([directory]).find(name).flatMap(version(ofPlugin:))
      }
    }
    return versions.merging(PluginProgram.names.map { ($0, PluginProgram.version) }) { installed, _ in installed }
  }

  private func version(ofPlugin path: String) -> String? {
    let changed: Int64 = (try? FileStatus.of(path))?.changedNanoseconds ?? 0
    if let known = probed.withLock({ $0.versions[path] }), known.changed == changed { return known.version }
    var child = ChildProcess(path: path, arguments: [path])
    child.timeout = min(settings.pluginTimeout, .seconds(2))
    // A timeout may be due to load, so it is not remembered.
    guard let outcome = try? child.run(), outcome.status != nil else { return nil }
    let banner = String(decoding: outcome.errors + outcome.output, as: UTF8.self)
    let version: String? = outcome.succeeded ? Self.version(inBanner: banner) : nil
    probed.withLock { $0.versions[path] = (changed, version) }
    return version
  }

  /// The version at the end of the first line that a plugin prints when it is run without a command. Distributions' builds
  /// say "unknown" there; as in Nomad, the newest protocol version then stands in.
  static func version(inBanner text: String) -> String {
    let lastWords = text.split(whereSeparator: \.isNewline).compactMap { $0.split(separator: " ").last }
    let version = lastWords.first { word in
      word.count <= 64 && word.contains(".") && word.drop { $0 == "v" }.first?.isNumber == true
    }
    return version.map(String.init) ?? "unknown"
  }
}
