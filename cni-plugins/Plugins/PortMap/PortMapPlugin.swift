internal import Codec
internal import Net
internal import Netlink

/// `portmap`: forwards ports of the host to the addresses that an earlier plugin gave the container.
struct PortMapPlugin: Plugin {
  let call: Invocation

  init(_ call: Invocation) { self.call = call }

  func add() throws -> JSONValue {
    let forwardings = try forwardings()
    do {
      for forwarding in forwardings {
        try Iptables(forwarding.target.family, programs: call.programs).add(forwarding.rules)
        try forwarding.routeLoopback()
      }
    } catch {
      try? delete()
      throw error
    }
    // Stale flows also expire by themselves, so a kernel without the conntrack interface is no reason to fail.
    try? PortForwarding.deleteStaleFlows(added: forwardings, removed: [])
    return call.unchangedResult
  }

  func delete() throws {
    let known: [PortForwarding] = (try? forwardings()) ?? []
    let groups = Dictionary(uniqueKeysWithValues: known.map { ($0.target.family, $0.rules.groups) })
    try call.removeRules(.portMapping, knownAs: known.isEmpty ? nil : groups)
    let addresses = known.filter { $0.mappings.contains { $0.transport == .udp } }.map(\.target.address)
    try? PortForwarding.deleteStaleFlows(added: [], removed: Set(addresses))
  }

  func check() throws {
    for forwarding in try forwardings() {
      try Iptables(forwarding.target.family, programs: call.programs).check(forwarding.rules)
    }
  }

  func collectGarbage() throws { try call.collectRules(.portMapping) }

  func status() throws { try call.requireIptables() }

  /// One for the first address of each family that has mappings.
  private func forwardings() throws -> [PortForwarding] {
    let config = call.config
    guard try config["backend"].string() ?? "iptables" == "iptables" else {
      throw config["backend"].unsupported("use \"iptables\", which also works on hosts with nftables")
    }
    let markBit = try config["markMasqBit"].integer(in: 0...31)
    let markChain = try config["externalSetMarkChain"].chainName()
    guard markBit == nil || markChain == nil else {
      throw CNIError(.invalidConfiguration, "\"markMasqBit\" and \"externalSetMarkChain\" exclude each other")
    }
    let masquerading: PortForwarding.Masquerading =
      try config["snat"].bool() == false ? .never : config["masqAll"].bool() == true ? .always : .whereNeeded
    let mappings = try config["runtimeConfig"]["portMappings"].map(PortMapping.init)
    let addresses = try call.previousResult().containerAddresses(preferring: call.key.interfaceName)
    let socket = try RouteSocket()
    return try IPAddress.Family.allCases.compactMap { family in
      guard let target = addresses.first(where: { $0.family == family }) else { return nil }
      var forwarding = PortForwarding(
        mappings, to: target, chain: call.chainNames.name(.portMapping, call.key), network: call.network,
        containerID: call.key.containerID)
      forwarding.masquerading = masquerading
      forwarding.markBit = markBit ?? forwarding.markBit
      forwarding.externalMarkChain = markChain
      forwarding.conditions = try config[family == .ipv4 ? "conditionsV4" : "conditionsV6"].strings()
      if let index = socket.outgoingLink(to: target.address), index != RouteSocket.loopbackIndex {
        forwarding.hostInterface = try socket.link(index: index)?.name
      }
      return forwarding.mappings.isEmpty ? nil : forwarding
    }
  }
}

extension ConfigValue {
  func chainName() throws(CNIError) -> String? {
    try parse("a chain name of at most 28 characters; \(identifierRule)") {
      isValidIdentifier($0) && $0.utf8.count <= 28 ? $0 : nil
    }
  }
}
