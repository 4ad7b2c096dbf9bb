package import Codec
internal import Locks
package import Model
internal import Net
internal import Netlink

/// What a network policy means for one allocation on this node.
package struct EgressSettings: Record {
  package var namespace: String = ""
  package var policy: NetworkPolicy = NetworkPolicy()
  /// The published ports of the allocation and of its gang, as `address:port`.
  package var ownPorts: [String] = []
  package var agentPorts: [Int] = []
  /// Those of the bridge, whose addresses every node has anew.
  package var subnets: [String] = []
  package var node: Identifier = .none

  package init() {}

  package mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Namespace", &namespace)
    v.field(2, "Policy", &policy)
    v.field(3, "OwnPorts", &ownPorts)
    v.field(4, "AgentPorts", &agentPorts)
    v.field(5, "Subnets", &subnets)
    v.field(6, "Node", &node)
  }
}

/// The same, parsed, with the services as they are now. Pure.
struct EgressPolicy: Sendable {
  typealias Destination = EgressRuleset.Destination
  typealias Entry = (rule: EgressRule, mark: UInt32)

  let settings: EgressSettings
  /// Without the node's addresses.
  private(set) var ruleset: EgressRuleset = EgressRuleset()
  /// What `follow` takes.
  private(set) var topics: [CatalogTopic]
  /// Nil until the servers have answered.
  private(set) var instances: EgressFilter.Entries?
  /// Whether it needs `machines`. Other policies do not pay for following every node.
  private(set) var hasWideEntries: Bool = false
  /// Nil until the servers have answered, and for a policy without wide entries.
  var machines: ClusterAddresses?
  private var names: [Entry] = []
  /// The instances whose address is a host name.
  private var aliases: [Entry] = []
  private let subnets: [IPNetwork]

  /// The latest policies, since all allocations of a namespace have the same.
  private static let parsed: Mutex<[[String]: [Entry]]> = Mutex([:])

  private static func parse(_ texts: [String]) -> [Entry] {
    texts.compactMap { text in
      EgressRule(text).map {
        ($0, UInt32(truncatingIfNeeded: XXHash64.hash(Array(text.utf8))) | EgressRuleset.outgoing)
      }
    }
  }

  init(_ settings: EgressSettings) {
    (self.settings, subnets) = (settings, settings.subnets.compactMap { IPNetwork($0) })
    topics = [CatalogTopic(.peers, settings.namespace)]
    ruleset.isAudit = settings.policy.mode != .deny
    ruleset.agentPorts = settings.agentPorts.compactMap(UInt16.init(exactly:))
    let named: [Entry] = Self.parsed.withLock { known in
      if let entries = known[settings.policy.egress] { return entries }
      if known.count >= 16 { known = [:] }
      let entries: [Entry] = Self.parse(settings.policy.egress)
      known[settings.policy.egress] = entries
      return entries
    }
    for (rule, mark) in named + Self.parse(settings.ownPorts) {
      ruleset.marks.insert(mark)
      if case .network(let network) = rule.target {
        let destination: Destination = .init(network, port: rule.port)
        ruleset.networks[destination] = mark
        if destination.precision == .wide { hasWideEntries = true }
      } else {
        names.append((rule, mark))
        if rule.port == nil, case .host = rule.target { hasWideEntries = true }
      }
      guard case .service(let name) = rule.target else { continue }
      topics += [CatalogTopic(.service, name), CatalogTopic(.mesh, name), CatalogTopic(agentsOf: name)].compactMap {
        $0
      }
    }
  }

  /// - Parameter records: those of `topics`.
  mutating func follow(_ records: [CatalogRecords], local: LocalServices?) {
    let byTopic: [CatalogTopic: CatalogRecords] = Dictionary(zip(topics, records)) { first, _ in first }
    followAliases(in: byTopic, local: local)

    instances = [:]
    for (rule, mark) in names {
      guard case .service(let name) = rule.target else { continue }
      for (instance, port) in namedInstances(of: rule, in: byTopic, local: local) {
        add(instance.service.address, port, on: instance.node.id, mark)
      }
      for unlisted in byTopic[CatalogTopic(.service, name)]?.registrations ?? []
      where unlisted.port > 0 && rule.port.map({ $0 == unlisted.port }) ?? true {
        add(unlisted.address, UInt16(clamping: unlisted.port), on: unlisted.nodeID, mark)
      }
    }
    for peer in records.first?.registrations ?? [] where peer.port > 0 {
      add(peer.address, UInt16(clamping: peer.port), on: peer.nodeID, EgressRuleset.lastingMark)
    }
  }

  /// The host names and ports that the named services open; nil until the servers have answered.
  var serviceHosts: Set<String>? { instances == nil ? nil : Set(aliases.map { "\($0.rule)" }) }

  func isServiceHost(_ name: String) -> Bool { aliases.contains { $0.rule.matches(name: name) } }

  /// Allows the host names that instances of the named services have as their addresses.
  mutating func followAliases(in catalog: DNSCatalog.Parts, local: LocalServices?) {
    aliases = []
    for (rule, mark) in names {
      for (instance, port) in namedInstances(of: rule, in: catalog, local: local) {
        // Read as an entry, a name loses its capitals and its final dot.
        guard case .host(let host) = EgressRule(instance.service.address)?.target, host.first != "*" else { continue }
        aliases.append((EgressRule(.host(host), port: port), mark))
      }
    }
  }

  /// The instances that an entry opens, each with its open port. Empty unless the entry names a service.
  private func namedInstances(of rule: EgressRule, in catalog: DNSCatalog.Parts, local: LocalServices?)
    -> [(CatalogInstance, UInt16)]
  {
    guard case .service(let name) = rule.target else { return [] }

    // A job of the namespace could offer the name with any address. An instance without a namespace could be its own.
    let ofJobs: [CatalogInstance] = [CatalogTopic(.service, name), CatalogTopic(.mesh, name)]
      .flatMap { catalog[$0]?.instances ?? [] }
      .filter { !$0.namespace.isEmpty && $0.namespace != settings.namespace }
    let agents: CatalogRecords? = CatalogTopic(agentsOf: name).flatMap { catalog[$0] }
    let ofAgents: [CatalogInstance] = local?.instances(of: name, agents: agents, isOnHost: false) ?? []

    return (ofJobs + ofAgents).compactMap { instance in
      guard let port = rule.port ?? UInt16(exactly: instance.service.port), port > 0 else { return nil }
      return (instance, port)
    }
  }

  private mutating func add(_ host: String, _ port: UInt16, on node: Identifier, _ mark: UInt32) {
    guard let address = IPAddress(host), node == settings.node || !isOnBridge(address) else { return }
    instances?[Destination(IPNetwork(address), port: port)] = mark
  }

  /// The gateway is the node, and no neighbour.
  private func isOnBridge(_ address: IPAddress) -> Bool {
    subnets.contains { $0.contains(address) && address != $0.first.advanced(by: 1) }
  }

  /// Whether an entry other than a host name leads to some port of an address.
  func leads(to address: IPAddress) -> Bool {
    [ruleset.networks, instances ?? [:]].contains { $0.keys.contains { $0.network.contains(address) } }
  }

  func entries(for name: String) -> [Entry] { (names + aliases).filter { $0.rule.matches(name: name) } }

  /// What it opens that a name has this address. Whoever owns the name chooses that, so it is never a neighbour's.
  func openings(for name: String, at address: IPAddress) -> EgressFilter.Entries {
    isOnBridge(address)
      ? [:]
      : Dictionary(
        entries(for: name).map { (Destination(IPNetwork(address), port: $0.rule.port), $0.mark) }, uniquingKeysWith: min
      )
  }

  /// What the kernel would decide, had a task looked the host up.
  func allows(_ place: HostPort, at address: IPAddress, isNode: Bool) -> Bool {
    var found: [EgressRuleset.Precision] = ruleset.networks.keys.filter { $0.contains(address, port: place.port) }.map(
      \.precision)
    found += openings(for: place.host, at: address).keys.filter { $0.contains(address, port: place.port) }.map {
      $0.port == nil ? .wide : .port
    }
    if instances?[Destination(IPNetwork(address), port: place.port)] != nil { found.append(.port) }
    let isLocal: Bool =
      address.isLoopback || address.isUnspecified || EgressRuleset.linkLocal.contains { $0.contains(address) }
    let mayBeMachine: Bool = isNode || machines?.addresses.contains(address) != false
    let needed: EgressRuleset.Precision =
      isLocal ? .exact : mayBeMachine || ruleset.agentPorts.contains(place.port) ? .port : .wide
    return found.contains { $0 >= needed }
  }
}
