internal import Linux
package import Net
internal import Netlink

/// The port mappings to one address of a container, and the rules that implement them.
package struct PortForwarding: Sendable {
  /// Which connections to a mapped port get the host's address as their source.
  package enum Masquerading: Sendable {
    case never
    /// Those from the host's loopback and from the container's own subnet, whose replies would otherwise miss the host.
    case whereNeeded
    case always
  }

  package let target: IPNetwork
  package let mappings: [PortMapping]
  private let chain: Chain
  private let comment: String
  package var masquerading: Masquerading = .whereNeeded
  var markBit: Int = 13
  /// Another program's chain that marks packets for masquerading.
  var externalMarkChain: String?
  /// Further matches that a packet must meet.
  var conditions: [String] = []
  /// The host's interface towards the container, on which loopback addresses are routed.
  package var hostInterface: String?
  /// Listeners of the host that keep their connections. A host that is no specific address stands for all.
  package var spared: [HostPort] = []

  private static let entryChain: Chain = Chain(.nat, "CNI-HOSTPORT-DNAT")
  private static let markChain: Chain = Chain(.nat, "CNI-HOSTPORT-SETMARK")
  private static let masqueradeChain: Chain = Chain(.nat, "CNI-HOSTPORT-MASQ")
  private static let loopback: String = "127.0.0.0/8"

  /// Keeps the mappings that apply to the family of `target`.
  package init(_ mappings: [PortMapping], to target: IPNetwork, chain: String, network: String, containerID: String) {
    var seen: Set<PortMapping> = []
    self.mappings = mappings.filter { $0.applies(to: target.family) && seen.insert($0).inserted }
    self.target = target
    self.chain = Chain(.nat, chain)
    comment = "dnat name: \"\(network)\" id: \"\(containerID)\""
  }

  private var routesLoopback: Bool { target.family == .ipv4 && masquerading != .never && !mappings.isEmpty }

  package var rules: RuleSet {
    guard !mappings.isEmpty else { return RuleSet() }
    let local = ["-m", "addrtype", "--dst-type", "LOCAL", "-j", Self.entryChain.name]
    var set = RuleSet(
      sharedChains: [Self.entryChain],
      sharedRules: [Chain(.nat, "PREROUTING").appending(local), Chain(.nat, "OUTPUT").appending(local)],
      groups: [RuleGroup(chain: chain, rules: chainRules, entries: entries)])
    if masquerading != .never, externalMarkChain == nil {
      let bit = "0x" + String(1 << markBit, radix: 16)
      set.sharedChains += [Self.markChain, Self.masqueradeChain]
      // The comments are those of the reference plugin, so that each finds the other's rules and adds no second copy.
      set.sharedRules += [
        Self.markChain.appending(
          Rule.comment("CNI portfwd masquerade mark") + ["-j", "MARK", "--set-xmark", "\(bit)/\(bit)"]),
        Self.masqueradeChain.appending(["-m", "mark", "--mark", "\(bit)/\(bit)", "-j", "MASQUERADE"]),
        Chain(.nat, "POSTROUTING").inserting(
          Rule.comment("CNI portfwd requiring masquerade") + ["-j", Self.masqueradeChain.name]),
      ]
    }
    if routesLoopback, let hostInterface {
      // `route_localnet` would let containers reach the host's loopback services. Replies to mapped connections pass,
      // because they still have the gateway's address here.
      set.sharedRules += ["-d", "-s"].map { side in
        Chain(.raw, "PREROUTING").inserting(
          [side, Self.loopback, "-i", hostInterface] + Rule.comment("CNI portfwd loopback guard") + ["-j", "DROP"])
      }
    }
    return set
  }

  private var chainRules: [[String]] {
    // A neighbour can send a packet for 127.0.0.1 to the host's MAC address, and DNAT would make it routable. The kernel
    // never routes from ::1, so a connection to it is better refused than left to time out.
    var rules: [[String]] = [
      (target.family == .ipv4 ? ["!", "-s", Self.loopback, "-d", Self.loopback] : ["-d", "::1/128"]) + ["-j", "RETURN"]
    ]
    for listener in spared where mappings.contains(where: { $0.hostPort == listener.port }) {
      let address: IPAddress? = IPAddress(listener.host).flatMap { $0.isUnspecified ? nil : $0 }
      guard address?.family ?? target.family == target.family else { continue }
      let destination: [String] = address.map { ["-d", "\(IPNetwork($0))"] } ?? []
      rules += ["tcp", "udp"].map { destination + ["-p", $0, "-m", $0, "--dport", "\(listener.port)", "-j", "RETURN"] }
    }
    var sources: [[String]] = []
    if masquerading == .always { sources = [[]] }
    if masquerading == .whereNeeded {
      sources = [["-s", "\(target.subnet)"]] + (target.family == .ipv4 ? [["-s", Self.loopback]] : [])
    }
    let mark = ["-j", externalMarkChain ?? Self.markChain.name]
    // Without host addresses every packet that enters the chain is translated, so it can be marked once for all ports.
    let marksOnce = mappings.allSatisfy { $0.specificAddress == nil }
    if marksOnce { rules += sources.map { $0 + mark } }
    for mapping in mappings.filter({ $0.specificAddress != nil }) + mappings.filter({ $0.specificAddress == nil }) {
      let name = mapping.transport.rawValue
      let destination: [String] = mapping.specificAddress.map { ["-d", "\(IPNetwork($0))"] } ?? []
      let match = destination + ["-p", name, "-m", name, "--dport", "\(mapping.hostPort)"]
      if !marksOnce { rules += sources.map { $0 + match + mark } }
      rules.append(match + ["-j", "DNAT", "--to-destination", hostPort("\(target.address)", mapping.containerPort)])
    }
    return rules
  }

  /// They go first, so that a rule that another runtime left behind for the same port cannot shadow them.
  private var entries: [Rule] {
    let portsPerMatch = 15
    return PortMapping.Transport.allCases.flatMap { transport -> [Rule] in
      let ports = Set(mappings.filter { $0.transport == transport }.map(\.hostPort)).sorted()
      return stride(from: 0, to: ports.count, by: portsPerMatch).map { start in
        let list = ports[start...].prefix(portsPerMatch).map(String.init).joined(separator: ",")
        let match: [String] =
          ["-p", transport.rawValue] + Rule.comment(comment) + ["-m", "multiport", "--dports", list]
        return Self.entryChain.inserting(match + conditions + ["-j", chain.name])
      }
    }
  }

  /// Lets mapped ports answer on 127.0.0.1. Call it after `rules`, which hold the guard, are in place.
  package func routeLoopback() throws {
    if routesLoopback, let hostInterface { try NetworkSysctl.set("ipv4/conf/\(hostInterface)/route_localnet", to: 1) }
  }

  /// A UDP flow keeps its translation, or the lack of one, for as long as packets keep coming. This deletes the flows to
  /// the host ports of `added` that lead elsewhere, and the flows from and to the `removed` addresses.
  package static func deleteStaleFlows(added: [PortForwarding], removed: Set<IPAddress>) throws {
    var targets: [UInt16: [(host: IPAddress?, container: IPAddress)]] = [:]
    for forwarding in added {
      for mapping in forwarding.mappings where mapping.transport == .udp {
        targets[mapping.hostPort, default: []].append((mapping.specificAddress, forwarding.target.address))
      }
    }
    let families = Set(removed.map(\.family) + targets.values.joined().map(\.container.family))
    guard !families.isEmpty else { return }
    // Flows that only pass through the host, such as a container's queries to port 53 of a server, are not stale.
    let socket = try RouteSocket()
    let local = Set(try families.flatMap { try targets.isEmpty ? [] : socket.addresses($0).map(\.address.address) })
    try ConnectionTracking.deleteUDPFlows(of: families) { original, reply in
      if removed.contains(original.source) || removed.contains(reply.source) { return true }
      let destination = original.destination
      guard destination.isLoopback || local.contains(destination) else { return false }
      let candidates = targets[original.destinationPort, default: []].filter {
        $0.container.family == destination.family && ($0.host ?? destination) == destination
      }
      return !candidates.isEmpty && !candidates.contains { $0.container == reply.source }
    }
  }
}
