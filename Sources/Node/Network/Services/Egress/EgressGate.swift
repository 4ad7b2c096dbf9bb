internal import Async
internal import DNS
internal import Linux
internal import Locks
package import Model
package import Net
internal import Netlink
package import ServerConnection

/// Enforces one allocation's network policy: in its network namespaces, in its DNS, and where the agent connects for it.
package final class EgressGate: Sendable {
  /// So many destinations of an allocation are counted apart.
  package static let mostObserved: Int = 128
  /// Stands for the rest.
  package static let others: String = "(others)"
  /// The kernel's timeout for a pinned address, which must stay open while no agent runs.
  private static let pinnedTimeout: Duration = .seconds(10 * 365 * 86_400)

  private struct Network {
    let path: String
    var filter: EgressFilter?
    /// The `version` that the kernel has.
    var version: Int = 0
    var instances: EgressFilter.Entries?
    var machines: Set<IPAddress>?
    /// The policy's `serviceHosts` that the kernel's resolved addresses are in line with.
    var serviceHosts: Set<String>?
  }

  private typealias Answer = ResolvedNames.Answer

  private struct State {
    var policy: EgressPolicy
    var version: Int = 1
    /// That of the reading which the policy has followed.
    var index: UInt64?
    var resolved: ResolvedNames = .init()
    var observed: [String: Int] = [:]
    var lastRefusedName: String = ""

    mutating func observe(_ rule: EgressRule, _ count: Int = 1) {
      observed[observed.count < mostObserved || observed["\(rule)"] != nil ? "\(rule)" : others, default: 0] += count
    }
  }

  /// Both are nil in a process that has no servers.
  private let feed: CatalogFeed?
  private let catalog: BuiltInCatalog?
  private let state: Mutex<State>
  /// By attachment. It is held while the kernel is changed, and taken before `state`.
  private let networks: Mutex<[String: Network]> = Mutex([:])

  package init(_ settings: EgressSettings, feed: CatalogFeed?, catalog: BuiltInCatalog?) {
    (self.feed, self.catalog) = (feed, catalog)
    state = Mutex(State(policy: EgressPolicy(settings)))
  }

  /// The kernel follows at the next `enforce`.
  package var settings: EgressSettings {
    get { state.withLock { $0.policy.settings } }
    set {
      let policy: EgressPolicy = EgressPolicy(newValue)
      state.withLock { ($0.policy, $0.version, $0.index) = (policy, $0.version + 1, nil) }
    }
  }

  /// Changes with the settings.
  var version: Int { state.withLock { $0.version } }
  /// What the node must follow for it.
  package var topics: [CatalogTopic] {
    state.withLock { $0.policy.topics + ($0.policy.hasWideEntries ? ClusterAddresses.topics : []) }
  }

  /// With the services as the node knows them now.
  private var current: (policy: EgressPolicy, version: Int) {
    state.withLock { state in
      if let reading = feed?.lastReading(of: state.policy.topics), reading.index != state.index {
        state.policy.follow(reading.topics, local: catalog?.localServices)
        state.index = reading.index
      }
      if state.policy.hasWideEntries, let reading = feed?.lastReading(of: ClusterAddresses.topics),
        reading.index != state.policy.machines?.index
      {
        state.policy.machines = ClusterAddresses(reading.topics, index: reading.index)
      }
      return (state.policy, state.version)
    }
  }

  // MARK: - The kernel; all of these block

  /// Takes in a network namespace, whose rules the next `enforce` writes.
  package func add(network id: String, at path: String) {
    networks.withLock { if $0[id] == nil { $0[id] = Network(path: path) } }
  }

  package func remove(network id: String) { _ = networks.withLock { $0.removeValue(forKey: id) } }

  /// Brings the kernel up to date. Without the servers, services stay as it has them.
  package func enforce() throws {
    if feed == nil { return }
    try withFilters { network, filter in
      let (policy, version): (EgressPolicy, Int) = current
      if policy.settings.policy.mode == .allow {
        if network.version != version { try filter.remove() }
        network.machines = nil
        network.serviceHosts = nil
        network.version = version
        network.instances = nil
        return
      }
      var changes: EgressFilter.Changes = EgressFilter.Changes()
      if network.version != version {
        changes.ruleset = policy.ruleset
        changes.ruleset?.nodeAddresses = try Self.nodeAddresses()
      }

      // Earlier answers are opened before the rules change, so that a connection which the new policy names is not cut. That
      // fails if the network has no table yet.
      let answers: [Answer: ContinuousClock.Instant] =
        network.version == version ? [:] : state.withLock { $0.resolved.answers }
      let areAnswersOpen: Bool = (try? open(answers, by: policy, in: filter)) != nil

      if let instances = policy.instances, instances != network.instances {
        changes.services = (network.instances.take(), instances)
      }
      if let machines = policy.machines?.addresses, machines != network.machines {
        changes.machines = (network.machines.take(), machines)
      }
      try filter.apply(changes)
      // A failure is no reason to end tasks: their next lookup opens the address.
      if !areAnswersOpen { try? open(answers, by: policy, in: filter) }
      // After a failure, the next call tries again.
      if let hosts = policy.serviceHosts, hosts != network.serviceHosts, (try? realign(filter, with: policy)) != nil {
        network.serviceHosts = hosts
      }

      network.machines = policy.machines?.addresses ?? network.machines
      (network.version, network.instances) = (version, policy.instances ?? network.instances)
    }
  }

  /// A service's entry stays live when the service moves to another host name, so the former name's addresses have to be closed
  /// one by one. Their answers are kept, and open again if the name returns.
  private func realign(_ filter: EgressFilter, with policy: EgressPolicy) throws {
    let answers: [Answer: ContinuousClock.Instant] = state.withLock { $0.resolved.answers }
    if answers.isEmpty { return }

    let wanted = Set(answers.keys.flatMap { policy.openings(for: $0.name, at: $0.address).keys })
    // An address without an answer was opened by another process, for a name that is not known here.
    let known = Set(answers.keys.map(\.address))
    try filter.withdraw { known.contains($0.network.address) && !wanted.contains($0) }
    try open(answers.filter { policy.isServiceHost($0.key.name) }, by: policy, in: filter)
  }

  /// What the policy has not named since the last call, as entries, and how often.
  package func takeObserved() -> [String: Int] {
    var refused: [EgressRuleset.Destination: Int] = [:]
    try? withFilters { _, filter in refused.merge((try? filter.takeRefused()) ?? [:], uniquingKeysWith: +) }
    let known: [CatalogInstance] =
      refused.isEmpty ? [] : feed?.copies(of: [.service, .mesh, .servers, .clients]).values.flatMap(\.instances) ?? []
    return state.withLock { state in
      let names: [IPAddress: [Answer]] =
        refused.isEmpty ? [:] : Dictionary(grouping: state.resolved.answers.keys, by: \.address)
      for (destination, count) in refused {
        let (address, port): (String, Int?) = ("\(destination.network.address)", destination.port.map(Int.init))
        let service: OfferedService? = known.first {
          $0.service.port == port && $0.service.address == address && $0.namespace != state.policy.settings.namespace
        }?.service
        var rules: [EgressRule] =
          names[destination.network.address]?.compactMap {
            // Where the name's entry was not enough, the address is needed.
            let rule: EgressRule = EgressRule(.host($0.name), port: destination.port)
            return state.policy.entries(for: $0.name).contains { $0.rule.covers(rule) } ? nil : rule
          } ?? []
        if let service {
          rules = [EgressRule(.service((service.meshServices.first ?? service.name).lowercased()), port: nil)]
        }
        for rule in rules.isEmpty ? [EgressRule(.network(destination.network), port: destination.port)] : rules {
          state.observe(rule, count)
        }
      }
      defer { state.observed = [:] }
      return state.observed
    }
  }

  private func withFilters(_ body: (inout Network, EgressFilter) throws -> Void) throws {
    try networks.withLock { networks in
      for (id, var network) in networks {
        defer { networks[id] = network }
        let filter: EgressFilter = try network.filter ?? NetworkNamespace(path: network.path).run { try EgressFilter() }
        network.filter = filter
        try body(&network, filter)
      }
    }
  }

  /// Sets the kernel's timeouts for the destinations of some answers. Where answers share one, the longest holds.
  private func open(
    _ answers: [Answer: ContinuousClock.Instant], by policy: EgressPolicy, in filter: EgressFilter,
    atLeast shortest: Duration = .seconds(ResolvedNames.lifetimes.lowerBound)
  ) throws {
    let pinned: [Answer: ContinuousClock.Instant] = state.withLock { $0.resolved.pinned }
    for (answer, end) in answers.sorted(by: { $0.value < $1.value }) {
      for (destination, mark) in policy.openings(for: answer.name, at: answer.address) {
        let isPinned: Bool = pinned.keys.contains {
          $0.address == answer.address && policy.openings(for: $0.name, at: $0.address)[destination] != nil
        }
        try filter.allow(destination, mark: mark, for: isPinned ? Self.pinnedTimeout : max(end - .now, shortest))
      }
    }
  }

  /// Without loopback and link-local ones.
  package static func nodeAddresses() throws -> [IPAddress] {
    let socket: RouteSocket = try RouteSocket()
    return try IPAddress.Family.allCases.flatMap { try socket.addresses($0) }.map(\.address.address).filter { address in
      !address.isLoopback && !EgressRuleset.linkLocal.contains { $0.contains(address) }
    }
  }

  // MARK: - DNS

  /// Whether a name may be looked up. A refusal is counted.
  func permits(_ name: DNSName) -> Bool {
    let (text, policy): (String, EgressPolicy) = (name.words.joined(separator: "."), current.policy)
    if policy.ruleset.isAudit || !allowedNames(for: name, by: policy).isEmpty { return true }
    if let rule = EgressRule(text), rule.matches(name: text), name.words.last != "arpa",
      !name.words.dropLast().contains("consul")
    {
      state.withLock { state in
        // A resolver goes on with each of its search domains.
        if state.lastRefusedName.contains("."), text.hasPrefix(state.lastRefusedName + ".") { return }
        state.lastRefusedName = text
        state.observe(rule)
      }
    }
    return false
  }

  /// Those that the policy allows, of `name` and of the aliases that lead to it.
  private func allowedNames(for name: DNSName, by policy: EgressPolicy) -> [String] {
    var names: [String] = state.withLock { $0.resolved.aliases(of: name, now: .now) }
    let text: String = name.words.joined(separator: ".")
    // A label may hold a dot, and the name would then only look like one of an allowed domain.
    if DNSName(text) == name { names.append(text) }
    return names.filter { !policy.entries(for: $0).isEmpty }
  }

  /// Opens the addresses of an answer. Blocks.
  /// - Returns: false if the answer must not be sent.
  func learn(_ records: [DNSRecord], of name: DNSName) -> Bool {
    let text: String = name.words.joined(separator: ".")
    guard EgressRule(text)?.matches(name: text) == true else { return true }

    let allowed: [String] = allowedNames(for: name, by: state.withLock { $0.policy })
    let learned: [Answer: ContinuousClock.Instant]? = state.withLock {
      // An audit reports by name what the policy does not allow.
      $0.resolved.learn(records, about: name, for: allowed.isEmpty ? [text] : allowed, now: .now)
    }

    let policy: EgressPolicy = state.withLock { $0.policy }
    guard let learned else { return policy.ruleset.isAudit }
    // The policy is read again under the lock, so that nothing is opened that `realign` has just closed.
    let isOpen: Bool =
      (try? withFilters { _, filter in try open(learned, by: state.withLock { $0.policy }, in: filter) }) != nil
    return isOpen || policy.ruleset.isAudit
  }

  /// The addresses that stay open until `refreshNames` closes them, by name.
  package var pinnedAddresses: [String: [String]] {
    let answers: [Answer] = state.withLock { Array($0.resolved.pinned.keys) }
    return Dictionary(grouping: answers, by: \.name).mapValues { $0.map(\.address.description).sorted() }
  }

  /// Takes over the `pinnedAddresses` of an earlier agent.
  package func restore(pinned: [String: [String]]) {
    for (name, addresses) in pinned {
      for address in addresses.compactMap({ IPAddress($0) }) {
        state.withLock { $0.resolved.restore(Answer(name: name, address: address), now: .now) }
      }
    }
  }

  /// See `ResolvedNames.allAliases`.
  var aliases: [ResolvedNames.Alias] { state.withLock { $0.resolved }.allAliases(now: .now) }
  var aliasVersion: Int { state.withLock { $0.resolved.aliasVersion } }

  /// Takes over the `aliases` of another gate of this allocation.
  func restore(aliases: [ResolvedNames.Alias]) { state.withLock { $0.resolved.restore(aliases, now: .now) } }

  /// Until the servers have answered, takes the host names of services from the copies that DNS is answered from.
  func fallBack(on catalog: DNSCatalog) {
    guard current.policy.instances == nil else { return }

    let parts: DNSCatalog.Parts = catalog.parts
    let local: LocalServices = catalog.localServices
    state.withLock { state in
      if state.policy.instances == nil { state.policy.followAliases(in: parts, local: local) }
    }
  }

  /// Repeats the lookups that are due, in the background, and closes the addresses that their names have lost.
  package func refreshNames() {
    let policy: EgressPolicy = current.policy
    for lookup in state.withLock({ $0.resolved.takeDueLookups(now: .now) }) {
      let isAllowed: Bool = policy.ruleset.isAudit || !policy.entries(for: lookup.name).isEmpty
      guard isAllowed, let name = DNSName(lookup.name) else { continue }
      Task {
        guard let records = await HostResolver.lookUp(DNSQuestion(name, lookup.type)) else { return }
        let ended: [Answer] = state.withLock { $0.resolved.refresh(lookup, with: records, now: .now) }
        for answer in ended { await BlockingPool.dns.run { self.close(answer) } }
      }
    }
  }

  /// Lets the kernel expire an answer's destinations, except those that other names still need. Blocks.
  private func close(_ ended: Answer) {
    do {
      try withFilters { _, filter in
        var answers: [Answer: ContinuousClock.Instant] = state.withLock { $0.resolved.answers }
        answers = answers.filter { $0.key.address == ended.address }
        answers[ended] = answers[ended] ?? .now
        try open(answers, by: current.policy, in: filter, atLeast: .seconds(1))
      }
    } catch {
      // The address is still open, so a later refresh has to close it.
      state.withLock { $0.resolved.restore(ended, now: .now) }
    }
  }

  /// What the allocation may see of a name in the domain `consul`: all of a service that is named, or else its namespace's part.
  func narrow(_ zone: CatalogZone, for name: CatalogName) -> CatalogZone {
    let policy: EgressPolicy = current.policy
    // The answer must not come before the rule. It takes microseconds, and the hook reports a failure.
    try? enforce()
    func isNamed(_ service: String) -> Bool { policy.topics.contains(CatalogTopic(.service, service)) }
    if policy.ruleset.isAudit {
      // A connection to such an instance shows only its host name.
      for (service, all) in zone.contents.services
      where !isNamed(service) && all.contains(where: { IPAddress($0.service.address) == nil }) {
        state.withLock { $0.observe(EgressRule(.service(service), port: nil)) }
      }
      return zone
    }
    var contents: CatalogContents = CatalogContents()
    // Without the servers only the kernel knows which nodes are reachable, and it still refuses the others.
    contents.nodes = zone.contents.nodes.filter {
      policy.instances == nil || IPAddress($0.address).map(policy.leads) == true
    }
    guard case .service(let service, _, _) = name else { return CatalogZone(region: zone.region, contents: contents) }
    for (key, all) in zone.contents.services {
      let shown: [CatalogInstance] = isNamed(key) ? all : all.filter { $0.namespace == policy.settings.namespace }
      if !shown.isEmpty { contents.services[key] = shown }
    }
    if !isNamed(service), contents.services.isEmpty, !zone.contents.services.isEmpty || zone.agents?.isEmpty == false {
      state.withLock { $0.observe(EgressRule(.service(service), port: nil)) }
    }
    return CatalogZone(region: zone.region, contents: contents, agents: isNamed(service) ? zone.agents : nil)
  }

  // MARK: - The agent's own connections

  /// Whether the agent may go on, as `DialGuard.Decision` asks. What the policy does not name is counted.
  package func allows(_ place: HostPort, at address: IPAddress?) -> Bool {
    let policy: EgressPolicy = current.policy
    let isNamed: Bool =
      address.map { policy.allows(place, at: $0, isNode: (try? Self.nodeAddresses())?.contains($0) ?? true) }
      ?? policy.entries(for: place.host).contains { $0.rule.port ?? place.port == place.port }
    if !isNamed, let rule = EgressRule("\(place)") { state.withLock { $0.observe(rule) } }
    return isNamed || policy.ruleset.isAudit
  }
}
