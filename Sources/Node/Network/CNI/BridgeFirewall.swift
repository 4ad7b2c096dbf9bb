internal import CNIPlugins
internal import Linux
internal import Locks
internal import Net
internal import Netlink

/// Keeps the host's iptables rules in line with the attachments to the built-in bridge.
final class BridgeFirewall: Sendable {
  private let settings: BridgeSettings
  private let programs: ProgramPath
  private let names: ChainNames
  private let store: AttachmentStore
  private let cleanup: BackgroundCleanup
  private let separation: NetworkSeparation
  /// Held while rules change.
  private let state: Mutex<State> = Mutex(State())

  private struct State {
    /// Whether all rules have been compared since the agent started.
    var isSynchronized: Bool = false
    var verified: VerifiedRules = VerifiedRules()
    /// When firewalld was last told about the subnets, on the monotonic clock.
    var trustedAt: Int64?
    /// The generation of nftables just before that.
    var trustedGeneration: UInt32?
  }

  private let additions: SharedTransaction = .init()
  private let removals: SharedTransaction = .init()

  init(settings: NetworkSettings, owner: Owner, store: AttachmentStore, cleanup: BackgroundCleanup) {
    self.settings = settings.bridge
    programs = ProgramPath(environment: settings.environment)
    names = ChainNames(owner: owner.name)
    self.store = store
    self.cleanup = cleanup
    separation = NetworkSeparation(directory: settings.stateDirectory)
  }

  /// An invalid setting refuses new attachments. It must not open the blocked networks to those that exist.
  private var rules: BridgeRules {
    BridgeRules(
      names: names, blocked: settings.blockedNetworks.compactMap { IPNetwork($0)?.subnet },
      spared: settings.agentListeners)
  }

  /// See `NetworkManager.isFirewallUntouched`.
  var isUntouched: Bool { state.withLock { $0.verified.isCurrent } }

  /// Whether there are rules to keep even without a bridge.
  var separatesNetworks: Bool { IPAddress.Family.allCases.contains { !separation.interfaces($0).isEmpty } }

  /// Keeps the host from becoming a router if `body` turns forwarding on.
  func keepingNetworksApart<Value>(during body: () throws -> Value) throws -> Value {
    let before: [IPAddress.Family] = NetworkSeparation.unroutedFamilies
    let outcome = Result { try body() }

    let turnedOn: Set<IPAddress.Family> = Set(before).subtracting(NetworkSeparation.unroutedFamilies)
    for family in turnedOn { try separation.record(family) }
    // If this fails, the reconciler reports it and tries again.
    if !turnedOn.isEmpty, separatesNetworks { _ = try? synchronize() }
    return try outcome.get()
  }

  /// Adds the rules of a new attachment, normally with one process for each address family.
  func add(_ record: AttachmentRecord) throws {
    guard let endpoint = record.endpoint else { return }
    let rules = rules
    let forwardings = rules.portForwarding(record.request, endpoint)

    var sets: SharedTransaction.Rules = [:]
    for forwarding in forwardings {
      var set: RuleSet = rules.rules(forwarding, bridge: endpoint.bridge)
      let blocking = rules.blocking(bridge: endpoint.bridge, subnet: forwarding.target.subnet)
      set.sharedRules += blocking.map { $0.entries + $0.rules } ?? []
      set.sharedRules += try closings(of: [endpoint.bridge], forwarding.target.family).flatMap { $0.entries + $0.rules }
      set.sharedRules += markings(of: record, forwarding.target.family)
      sets[forwarding.target.family] = set
    }

    additions.announce(sets, of: record.id)
    let wasQuick: Bool = try state.withLock { state in
      let wasQuick: Bool = try additions.commit(record.id) { family, set in
        guard state.isSynchronized else { return false }
        return try state.verified.addGroups(of: set, with: pooledIptables(family))
      }
      if !wasQuick { _ = try compare(including: record) }
      state.isSynchronized = true
      return wasQuick
    }
    if !wasQuick { try? trustInFirewalld(including: record) }
    for forwarding in forwardings { try forwarding.routeLoopback() }
  }

  /// Starts to delete the UDP flows that adding or removing an attachment has made stale.
  ///
  /// Call it last: walking the conntrack table keeps a core busy and holds up the RCU grace period that unmounting waits for.
  func deleteStaleFlows(of record: AttachmentRecord) {
    guard let endpoint = record.endpoint, record.request.ports.contains(where: { $0.transport == .udp }) else { return }
    if record.isComplete {
      cleanup.deleteStaleFlows(added: rules.portForwarding(record.request, endpoint), removed: [])
    } else {
      cleanup.deleteStaleFlows(added: [], removed: endpoint.addresses.map(\.address))
    }
  }

  /// Removes an attachment's rules. Its record must be marked incomplete, or `synchronize` would bring them back.
  func remove(_ record: AttachmentRecord) throws {
    let rules = rules
    if let endpoint = record.endpoint {
      var sets: SharedTransaction.Rules = [:]
      for forwarding in rules.portForwarding(record.request, endpoint) {
        sets[forwarding.target.family] = RuleSet(groups: forwarding.rules.groups)
      }
      removals.announce(sets, of: record.id)
    }

    try state.withLock { state in
      guard record.endpoint != nil else {
        // The agent was killed before it stored the addresses.
        for iptables in IPAddress.Family.allCases.map({ Iptables($0, programs: programs) }) where iptables.isAvailable {
          try iptables.synchronize(RuleSet()) { [name = rules.chainName(record.id)] in $0 == name }
        }
        return
      }
      _ = try removals.commit(record.id) { family, set in
        let iptables: Iptables = pooledIptables(family)
        if iptables.isAvailable { try state.verified.remove(set.groups, with: iptables) }
        return true
      }
    }
  }

  /// Restores missing rules and removes this agent's chains that have no record. Returns whether anything changed.
  @discardableResult
  func synchronize(onlyOnce: Bool = false) throws -> Bool {
    let wasTouched: Bool = !isUntouched
    let changed: Bool? = try state.withLock { state in
      if onlyOnce, state.isSynchronized { return nil }
      state.verified.hasMissedChange = false
      let changed = try compare(including: nil)
      state.isSynchronized = true
      return changed
    }
    // firewalld forgets the subnets when it is reloaded, but `firewall-cmd` is too slow to run in every pass. A reload
    // shows as somebody else's change of nftables, and with legacy iptables as missing rules.
    let generation: UInt32? = NftablesGeneration.current
    let now = Clock.monotonicNanoseconds
    let isDue: Bool = state.withLock { state in
      let mayHaveReloaded: Bool = changed == true || (wasTouched && generation != state.trustedGeneration)
      guard !onlyOnce, mayHaveReloaded || state.trustedAt.map({ now - $0 > 60_000_000_000 }) ?? true else {
        return false
      }
      (state.trustedAt, state.trustedGeneration) = (now, generation)
      return true
    }
    if isDue { try trustInFirewalld(including: nil) }
    return changed ?? false
  }

  /// This agent's port mapping chains that belong to none of the attachments `ids`.
  func strayChains(besides ids: [String]) throws -> [String] {
    let wanted = Set(ids.map(rules.chainName))
    return try IPAddress.Family.allCases.map { Iptables($0, programs: programs) }.filter(\.isAvailable)
      .flatMap { try $0.chainNames() }.filter { names.owns($0, .portMapping) && !wanted.contains($0) }
  }

  /// Applies one attachment's rules without regard to the others, for a trial in a scratch namespace.
  func rehearse(_ request: AttachmentRequest, _ endpoint: BridgeEndpoint) throws {
    for forwarding in rules.portForwarding(request, endpoint) {
      var set = rules.rules(forwarding, bridge: endpoint.bridge)
      set.groups += rules.blocking(bridge: endpoint.bridge, subnet: forwarding.target.subnet).map { [$0] } ?? []
      set.groups += try closings(of: [endpoint.bridge], forwarding.target.family)
      try Iptables(forwarding.target.family, programs: programs).synchronize(set) { _ in false }
      try forwarding.routeLoopback()
    }
  }

  /// For the rules of each attachment, whose processes shall not cost a thread each.
  private func pooledIptables(_ family: IPAddress.Family) -> Iptables {
    var iptables: Iptables = .init(family, programs: programs)
    iptables.inBackground = { [cleanup] in cleanup.start($0) }
    return iptables
  }

  private func closings(of bridges: Set<String>, _ family: IPAddress.Family) throws -> [RuleGroup] {
    if settings.allowsRouting || bridges.isEmpty { return [] }
    let hidden = try networkHiddenFromUplink(family)
    return bridges.sorted().map { BridgeRules.closing(bridge: $0, hiding: hidden) }
  }

  /// Linux takes a packet for any of its addresses on every interface, and a mapped port passes the host's firewall. Only the
  /// uplink is closed, because tunnels and the host's other bridges rightly lead to the private address.
  private func networkHiddenFromUplink(_ family: IPAddress.Family) throws -> HiddenNetwork? {
    if settings.privateInterface.isEmpty { return nil }
    let host: RouteSocket = try RouteSocket()
    guard let own = try host.link(named: settings.privateInterface), let uplink = try BuiltInBridge.uplink(host),
      uplink.index != own.index
    else { return nil }

    // Nothing arrives on these, so their addresses are meant to be reached by way of other interfaces.
    if own.index == RouteSocket.loopbackIndex || own.kind == "dummy" { return nil }
    let addresses: [IPAddress] = try host.addresses(family).filter { $0.link == own.index }.map(\.address.address)
    return HiddenNetwork(interface: own.name, addresses: addresses, uplink: uplink.name)
  }

  private func markings(of record: AttachmentRecord, _ family: IPAddress.Family) -> [Rule] {
    guard settings.isolatesTenants || record.request.isIsolated, let endpoint = record.endpoint else { return [] }
    return endpoint.addresses.filter { $0.family == family }.flatMap {
      rules.markings(bridge: endpoint.bridge, subnet: $0.subnet)
    }
  }

  private func compare(including extra: AttachmentRecord?) throws -> Bool {
    let rules = rules
    let records = try store.all
    let unfinished = Set(records.filter { !$0.isComplete }.map { rules.chainName($0.id) })
    let attached: [AttachmentRecord] = records.filter(\.isComplete) + (extra.map { [$0] } ?? [])
    let wanted: [(forwarding: PortForwarding, bridge: String)] = attached.flatMap { record in
      record.endpoint.map { endpoint in rules.portForwarding(record.request, endpoint).map { ($0, endpoint.bridge) } }
        ?? []
    }
    let openBridges: [String] = settings.allowsRouting ? [settings.name] + wanted.map(\.bridge) : []
    let obsoleteClosings: Set<String> = Set(Set(openBridges).map { BridgeRules.closing(bridge: $0).chain.name })
    var changed = false
    for family in IPAddress.Family.allCases {
      var set = RuleSet()
      var forwardingOnly = RuleSet()
      var subnets: Set<String> = []
      for (forwarding, bridge) in wanted where forwarding.target.family == family {
        set.merge(rules.rules(forwarding, bridge: bridge))
        guard subnets.insert("\(bridge) \(forwarding.target.subnet)").inserted else { continue }
        set.groups += rules.blocking(bridge: bridge, subnet: forwarding.target.subnet).map { [$0] } ?? []
        forwardingOnly.merge(rules.forwarding(bridge: bridge))
      }
      set.groups += try closings(of: Set(wanted.filter { $0.forwarding.target.family == family }.map(\.bridge)), family)
      let separated: [String] = settings.allowsRouting ? [] : separation.interfaces(family)
      if !separated.isEmpty { set.groups.append(BridgeRules.separating(separated)) }
      set.merge(RuleSet(sharedRules: attached.flatMap { markings(of: $0, family) }))
      let iptables = Iptables(family, programs: programs)
      // Many kernels lack the IPv6 tables, so they are left alone unless they are needed.
      if set.isEmpty, !iptables.isAvailable || (family == .ipv6 && settings.subnetIPv6.isEmpty) { continue }
      // An attachment that is being made has a record but no rules in `set` yet, and it may rely on the blocking chain.
      let isBusy = !unfinished.isEmpty && extra == nil
      func isObsolete(_ chain: String) -> Bool {
        if obsoleteClosings.contains(chain) { return true }
        if chain == BridgeRules.separatingChain.name { return separated.isEmpty }
        return rules.owns(chain) && !unfinished.contains(chain) && !(isBusy && names.owns(chain, .blocking))
      }
      if try iptables.synchronize(set, removing: isObsolete) { changed = true }
      if !set.isEmpty, Iptables.legacyDropsForwarding(family, programs: programs),
        try Iptables(family, programs: programs, legacy: true).synchronize(forwardingOnly, removing: { _ in false })
      {
        changed = true
      }
    }
    for (forwarding, _) in wanted { try? forwarding.routeLoopback() }
    if changed { cleanup.deleteStaleFlows(added: wanted.map(\.forwarding), removed: []) }
    return changed
  }

  private func trustInFirewalld(including extra: AttachmentRecord?) throws {
    let subnets = Set(
      (try store.all + (extra.map { [$0] } ?? [])).flatMap { $0.endpoint?.addresses.map(\.subnet) ?? [] })
    guard !subnets.isEmpty, let firewalld = Firewalld(programs: programs) else { return }
    for subnet in subnets { try firewalld.add(subnet) }
  }
}
