internal import Codec
internal import Linux
internal import Net
internal import Netlink

/// `bridge`: connects a container to a bridge with a veth pair, with addresses from the plugin that `ipam` names.
struct BridgePlugin: Plugin {
  let call: Invocation

  init(_ call: Invocation) { self.call = call }

  private var interfaceName: String { call.key.interfaceName }

  func add() throws -> JSONValue {
    let config = try BridgeConfiguration(call)
    var result = try call.config["prevResult"].isPresent ? call.previousResult() : CNIResult()
    let namespace = try call.openNamespace()
    let container = try namespace.routeSocket()
    guard try container.link(named: interfaceName) == nil else {
      throw CNIError(.other, "the container already has an interface \"\(interfaceName)\"")
    }
    var assigned = try callIPAM(.add).map { try CNIResult(ConfigValue($0)) } ?? CNIResult()
    do {
      let links = try connect(namespace, container, &assigned, config)
      for index in assigned.addresses.indices { assigned.addresses[index].interface = result.interfaces.count + 2 }
      result.interfaces += links.enumerated().map { index, link in
        CNIResult.Interface(
          name: link.name, mac: link.mac?.description, mtu: link.mtu, sandbox: index == 2 ? call.namespacePath : nil)
      }
    } catch {
      try? delete()
      throw error
    }
    result.addresses += assigned.addresses
    result.routes += assigned.routes
    result.dns = [config.dns, assigned.dns].first { $0 != DNSSettings() } ?? result.dns
    return result.json(version: call.version)
  }

  /// Returns the bridge, the host's end and the container's end. Adds the gateways and routes it implies to `assigned`.
  private func connect(
    _ namespace: NetworkNamespace, _ container: RouteSocket, _ assigned: inout CNIResult, _ config: BridgeConfiguration
  ) throws -> [Link] {
    let host = try RouteSocket()
    let bridge = try Bridge(named: config.name, mtu: config.mtu, host: host)
    if config.promiscuous { try host.setLink(bridge.link.index, promiscuous: true) }
    if config.isGateway { try becomeGateway(bridge, host, &assigned, config) }
    var port: Link?
    for _ in 0..<10 where port == nil {
      let name = "veth" + hexDigest("\(UInt64.random(in: 0...(.max)))", digits: 8)
      port = try bridge.addVeth(named: name, peer: interfaceName, mac: config.mac, in: namespace, mtu: config.mtu)
    }
    guard let port, let inner = try container.link(named: interfaceName) else {
      throw CNIError(.tryAgainLater, "found no free name for a veth pair")
    }
    if config.checksMAC, let mac = inner.mac { try bridge.filter(port, .ingress, with: PortFilter.only(from: mac)) }
    try bridge.connect(port, hairpin: config.hairpin, isolated: config.isolatesPort)
    if !config.leavesInterfaceDown {
      try namespace.run {
        try Bridge.configure(
          interface: interfaceName, addresses: assigned.addresses.map { ($0.address, $0.gateway) },
          routes: assigned.routes,
          detectDuplicates: config.detectsDuplicates)
      }
      try bridge.activate(port, addresses: assigned.addresses.map(\.address.address))
    }
    if config.masquerades { try masquerade(assigned.addresses.map(\.address)) }
    return [try host.link(index: bridge.link.index) ?? bridge.link, port, inner]
  }

  private func becomeGateway(
    _ bridge: Bridge, _ host: RouteSocket, _ assigned: inout CNIResult, _ config: BridgeConfiguration
  )
    throws
  {
    for index in assigned.addresses.indices {
      let network = assigned.addresses[index].address
      let gateway = assigned.addresses[index].gateway ?? network.first.advanced(by: 1)
      assigned.addresses[index].gateway = gateway
      let everything = IPNetwork.everything(network.family)
      if config.isDefaultGateway, !assigned.routes.contains(where: { $0.destination == everything }) {
        assigned.routes.append(Route(to: everything, via: gateway, link: nil))
      }
    }
    let gateways: [IPNetwork] = assigned.addresses.compactMap { entry in
      entry.gateway.map { IPNetwork($0, prefixLength: entry.address.prefixLength) }
    }
    for gateway in gateways {
      let present = try host.addresses(gateway.family).filter { $0.link == bridge.link.index }.map(\.address)
      // An IPv6 interface normally has several addresses, so there only an overlapping one is in the way.
      for other in present
      where !present.contains(gateway) && !gateways.contains(other)
        && (other.family == .ipv4 || other.overlaps(gateway))
      {
        guard config.forceAddress else {
          throw CNIError(
            .invalidConfiguration,
            "the bridge \"\(config.name)\" has the address \(other) instead of \(gateway): set \"forceAddress\" to replace it"
          )
        }
        try host.deleteAddress(other, from: bridge.link.index)
      }
      try bridge.route(as: gateway)
    }
  }

  func masquerade(_ addresses: [IPNetwork]) throws {
    for (family, groups) in masquerading(addresses) {
      try Iptables(family, programs: call.programs).add(RuleSet(groups: groups))
    }
  }

  func stopMasquerading() throws { try call.removeRules(.masquerade, knownAs: (try? ownAddresses()).map(masquerading)) }

  /// Masquerades what leaves the container's subnets, except multicast.
  private func masquerading(_ addresses: [IPNetwork]) -> [IPAddress.Family: [RuleGroup]] {
    let chain = Chain(.nat, call.chainNames.name(.masquerade, call.key))
    let comment = Rule.comment("name: \"\(call.network)\" id: \"\(call.key.containerID)\"")
    return Dictionary(grouping: addresses, by: \.family).mapValues { addresses in
      let multicast = addresses.first?.family == .ipv4 ? "224.0.0.0/4" : "ff00::/8"
      let rules: [[String]] =
        addresses.map { ["-d", "\($0.subnet)", "-j", "ACCEPT"] } + [["!", "-d", multicast, "-j", "MASQUERADE"]]
      let entries: [Rule] = addresses.map {
        Chain(.nat, "POSTROUTING").appending(["-s", "\(IPNetwork($0.address))"] + comment + ["-j", chain.name])
      }
      return [RuleGroup(chain: chain, rules: rules, entries: entries)]
    }
  }

  /// The addresses of this plugin's interface in `prevResult`.
  func ownAddresses() throws -> [IPNetwork] {
    let result = try call.previousResult()
    guard let index = result.interfaces.firstIndex(where: { $0.name == interfaceName && $0.sandbox != nil }) else {
      throw call.config["prevResult"]["interfaces"].invalid("the container's interface \"\(interfaceName)\"")
    }
    return result.addresses.filter { $0.interface ?? index == index }.map(\.address)
  }

  /// The address is released last, when nothing uses it any more.
  func delete() throws {
    if let container = try call.namespaceIfPresent()?.routeSocket(),
      let link = try container.link(named: interfaceName),
      link.kind == "veth"
    {
      try container.deleteLink(link.index)
    }
    if call.config["ipMasq"].json == true { try stopMasquerading() }
    _ = try callIPAM(.delete)
  }

  func check() throws {
    let config = try BridgeConfiguration(call)
    let addresses = try ownAddresses()
    let expected = try call.previousResult()
    _ = try callIPAM(.check)
    func require(_ condition: Bool, _ problem: String) throws(CNIError) {
      if !condition { throw CNIError(.other, problem) }
    }
    let host = try RouteSocket()
    let container = try call.openNamespace().routeSocket()
    guard let bridge = try host.link(named: config.name), bridge.kind == "bridge", bridge.isUp else {
      throw CNIError(.other, "the bridge \"\(config.name)\" is missing or down")
    }
    guard let inner = try container.link(named: interfaceName), inner.isUp || config.leavesInterfaceDown else {
      throw CNIError(.other, "the container's interface \"\(interfaceName)\" is missing or down")
    }
    let port = try inner.peer.flatMap { try host.link(index: $0) }
    try require(
      port?.master == bridge.index && port?.isUp == true,
      "the host's end of \"\(interfaceName)\" is down or not on the bridge")
    let mac = expected.interfaces.first { $0.name == interfaceName && $0.sandbox != nil }?.mac.flatMap {
      MACAddress($0)
    }
    try require(mac == nil || mac == inner.mac, "the MAC address of \"\(interfaceName)\" has changed")
    for address in addresses {
      let isPresent = try container.addresses(address.family).contains { $0 == (inner.index, address) }
      try require(isPresent, "\"\(interfaceName)\" has lost the address \(address)")
    }
    for route in expected.routes {
      let isPresent = try container.routes(route.destination.family).contains {
        $0.destination == route.destination.subnet && $0.gateway == route.gateway ?? $0.gateway
      }
      try require(isPresent, "the container has lost the route to \(route.destination)")
    }
    guard config.masquerades else { return }
    for (family, groups) in masquerading(addresses) {
      try Iptables(family, programs: call.programs).check(RuleSet(groups: groups))
    }
  }

  func collectGarbage() throws {
    let rules = Result { if call.config["ipMasq"].json == true { try call.collectRules(.masquerade) } }
    _ = try callIPAM(.collectGarbage)
    try rules.get()
  }

  func status() throws {
    if try BridgeConfiguration(call).masquerades { try call.requireIptables() }
    _ = try callIPAM(.status)
  }

  /// Delegates to the IPAM plugin in `CNI_PATH`. `host-local` runs in this process if it is this program or not there.
  private func callIPAM(_ command: CNICommand) throws -> JSONValue? {
    let field = call.config["ipam"]["type"]
    guard let type = try field.parse("the name of a plugin", { $0.contains("/") ? nil : $0 }) else { return nil }
    let directories = call.environment["CNI_PATH", default: ""]
    let path = ProgramPath(directories.split(separator: ":").map(String.init)).find(type)
    if type == "host-local", path.map({ PluginProgram.isSameFile($0, "/proc/self/exe") }) ?? true {
      return try PluginProgram.perform(command, with: HostLocalPlugin(call))
    }
    guard let path else {
      throw CNIError(.invalidConfiguration, "the IPAM plugin \(quoted(type)) is not in CNI_PATH \(quoted(directories))")
    }
    var process = PluginProcess(type: type, path: path, timeout: .seconds(300))
    process.hasOwnGroup = false
    do {
      return try process.call(command, config: call.config.json, environment: call.environment)
    } catch {
      if command == .add { _ = try? process.call(.delete, config: call.config.json, environment: call.environment) }
      throw error
    }
  }
}
