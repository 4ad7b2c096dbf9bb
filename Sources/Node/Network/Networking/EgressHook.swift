internal import Async
internal import ClientConfig
package import Codec
internal import Lifecycle
internal import Linux
internal import Log
package import Model
package import ServerConnection
package import Services
package import Workload

/// Holds an allocation to its namespace's network policy, and reports what that does not name.
package final class EgressHook: AllocationHook {
  package static let name: String = "egress"

  package struct State: Record {
    /// See `AllocationCondition.egress`.
    var observed: [String: Int] = [:]
    /// Whether its namespaces may have rules.
    var hasRules: Bool = false
    /// See `EgressGate.pinnedAddresses`.
    var pinned: [String: [String]] = [:]

    package init() {}

    package mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Observed", &observed)
      v.field(2, "HasRules", &hasRules)
      v.field(3, "Pinned", &pinned)
    }
  }

  package var state: State = State()

  /// How long a start waits for the namespace's services.
  private static let firstWait: Duration = .seconds(5)
  /// How often counts are reported while no destination is new.
  private static let reportInterval: Duration = .seconds(30)

  private let networks: ClientNetworks
  private let feed: CatalogFeed
  private let catalog: BuiltInCatalog?
  /// Nil until there has been a policy.
  private var gate: EgressGate?
  private var attached: [String: OwnNetwork] = [:]
  private var watch: Task<Void, Never>?
  private var hasEnded: Bool = false
  /// False after a reboot, while tasks that are gone count as running and their namespaces do not exist.
  fileprivate var guardsTasks: Bool = false
  /// The destinations that have had an event under the present policy.
  private var announced: Set<String> = []
  private var unreported: [String: Int] = [:]
  private var lastReport: ContinuousClock.Instant = .now

  package init(_ networks: ClientNetworks, feed: CatalogFeed, catalog: BuiltInCatalog?) {
    (self.networks, self.feed, self.catalog) = (networks, feed, catalog)
  }

  private var activeGate: EgressGate? { gate?.settings.policy.mode == .allow ? nil : gate }

  package func apply(to results: inout AllocationResults) {
    results.makeDialGuard = { [networks, activeGate] in
      DialFence(purpose: $0, plan: $1, own: $2, networks: networks, gate: activeGate).dialGuard
    }
  }

  package func apply(to update: inout AllocationClientUpdate) { update.condition.egress = state.observed }

  package func update(in context: isolated any HookContext) {
    let plan: AllocationPlan = context.plan
    guard plan.namespace.egressMode != .allow || state.hasRules, !hasEnded, !context.machine.finished else { return }
    var settings: EgressSettings = EgressSettings()
    settings.policy = plan.namespace.networkPolicy ?? NetworkPolicy()
    settings.policy.default = plan.namespace.egressMode.rawValue
    (settings.namespace, settings.node, settings.subnets) = (
      plan.allocation.namespace, plan.allocation.nodeID, networks.subnets
    )
    (settings.ownPorts, settings.agentPorts) = (
      plan.ports.map { hostPort($0.hostIP, $0.hostPort) }, networks.configuration.agentPorts
    )
    for (name, members) in plan.allocation.gangVariables.sorted(by: <) where name.hasPrefix("NOMAD_GANG_ADDRS_") {
      settings.ownPorts += members.split(separator: ",").map(String.init)
    }
    if settings == gate?.settings { return }
    gate?.settings = settings
    let gate: EgressGate = gate ?? EgressGate(settings, feed: feed, catalog: catalog)
    if self.gate == nil { gate.restore(pinned: state.pinned) }
    (self.gate, state.hasRules, announced) = (gate, true, [])
    for network in attached.values { cover(network) }
    watch?.cancel()
    watch = Self.watch(gate, feed, for: HookReference(self, in: context))
  }

  package func prerun(in context: isolated any HookContext) async throws(HookFailure) {
    try await protect(context.results.network, in: context)
  }

  package func restore(in context: isolated any HookContext) async { attach(context.results.network, in: context) }

  package func taskIsExiting(in context: isolated any HookContext) async { await collect(isDue: true, in: context) }

  package func postrun(in context: isolated any HookContext) async throws(HookFailure) {
    detach()
    await collect(isDue: true, in: context)
    for id in attached.keys { await release(id, in: context) }
  }

  package func detach() {
    hasEnded = true
    watch?.cancel()
  }

  // MARK: - Networks

  fileprivate func attach(_ network: OwnNetwork?, in context: isolated any HookContext) {
    update(in: context)
    guard let network else { return }
    attached[network.id] = network
    cover(network)
  }

  private func cover(_ network: OwnNetwork) {
    guard let gate else { return }
    gate.add(network: network.id, at: network.namespacePath)
    networks.dns.setGate(activeGate, of: network)
  }

  /// Returns when the kernel has the policy for a network.
  fileprivate func protect(_ network: OwnNetwork?, in context: isolated any HookContext) async throws(HookFailure) {
    // After a reboot the name stands for another namespace.
    if let gate, let id = network?.id, attached[id] != nil { await networks.pool.run { gate.remove(network: id) } }
    attach(network, in: context)
    guardsTasks = true
    guard let gate = activeGate else { return }
    _ = try? await feed.read(gate.topics, after: 0, wait: Self.firstWait)
    if let problem = await enforce(in: context) { throw .setup(problem) }
  }

  fileprivate func release(_ id: String, in context: isolated any HookContext) async {
    guard let network = attached.removeValue(forKey: id), let gate else { return }
    networks.dns.setGate(nil, of: network)
    await networks.pool.run { gate.remove(network: id) }
  }

  /// - Returns: why the tasks must not run.
  private func enforce(in context: isolated any HookContext) async -> String? {
    guard let gate else { return nil }
    do { try await networks.pool.run { try gate.enforce() } } catch {
      let problem: String = "failed to apply the network policy: \(error)"
      if gate.settings.policy.mode == .deny { return problem }
      if announced.insert("").inserted { announce(problem, in: context) }
    }
    return nil
  }

  // MARK: - Watching

  /// Follows the services, and reads the kernel's counts once a second.
  private static func watch(_ gate: EgressGate, _ feed: CatalogFeed, for hook: HookReference<EgressHook>) -> Task<
    Void, Never
  > {
    Task {
      let topics: [CatalogTopic] = gate.topics
      feed.hold(topics)
      defer { feed.release(topics) }
      // Connections to a service that the new policy names must not be cut for lack of its instances.
      var index: UInt64 = (try? await feed.read(topics, after: 0, wait: .milliseconds(300)))?.index ?? 0
      while !Task.isCancelled, await hook({ await $0.look(in: $1) }) == true {
        do { index = try await feed.read(topics, after: index, wait: .seconds(1)).index } catch {
          // A failed read may return at once, and the loop must not spin.
          await sleep(for: .seconds(1))
        }
      }
    }
  }

  /// - Returns: whether there is a policy to go on with.
  private func look(in context: isolated any HookContext) async -> Bool {
    // A task that has not started may have lost its namespace in a reboot, and its set-up sees to the new one.
    let wasGuarding: Bool = guardsTasks
    if let problem = await enforce(in: context), wasGuarding,
      context.machine.members.values.contains(where: \.machine.isRunning)
    {
      context.failTasks(with: .setupFailure(problem, at: Moment.now.wall))
    }
    await collect(isDue: .now - lastReport >= Self.reportInterval, in: context)
    refreshNames(in: context)
    return activeGate != nil
  }

  private func refreshNames(in context: isolated any HookContext) {
    guard let gate = activeGate, !hasEnded else { return }
    gate.refreshNames()

    // The kernel never closes these addresses by itself, so the next agent must know them.
    let pinned: [String: [String]] = gate.pinnedAddresses
    if pinned == state.pinned { return }
    state.pinned = pinned
    context.hookStateChanged()
  }

  private func collect(isDue: Bool, in context: isolated any HookContext) async {
    guard let gate = activeGate else { return }
    let found: [String: Int] = await networks.pool.run { gate.takeObserved() }
    var new: [String] = []
    for (destination, count) in found.sorted(by: { $0.key < $1.key }) {
      // The rest are counted together.
      let key: String =
        state.observed[destination] != nil || state.observed.count + new.count < EgressGate.mostObserved
        ? destination : EgressGate.others
      unreported[key, default: 0] += count
      if announced.insert(key).inserted { new.append(key) }
    }
    guard !unreported.isEmpty, isDue || !new.isEmpty else { return }
    state.observed.merge(unreported, uniquingKeysWith: &+)
    (unreported, lastReport) = ([:], .now)
    if !new.isEmpty {
      let list: String = new.prefix(8).joined(separator: ", ") + (new.count > 8 ? " and \(new.count - 8) more" : "")
      let verb: String = gate.settings.policy.mode == .deny ? "refused" : "would refuse"
      announce("The network policy of namespace \"\(gate.settings.namespace)\" \(verb) \(list)", in: context)
    }
    context.hookStateChanged()
  }

  /// Tasks share their network, so whose connection it was cannot be told.
  private func announce(_ text: String, in context: isolated any HookContext) {
    context.log.info("network policy", ["event": text])
    for name in context.machine.order { context.note(.networkPolicy, text, of: name) }
  }
}

/// The same for a task's own network.
package final class TaskEgressHook: TaskHook {
  package static let name: String = "task-egress"

  private let hook: EgressHook

  package init(_ hook: EgressHook) { self.hook = hook }

  package func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    if let network = context.results(of: task.name).network { try await hook.protect(network, in: context) }
  }

  package func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async {
    hook.guardsTasks = true
    hook.attach(context.results(of: task.name).network, in: context)
  }

  package func exited(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    await hook.release(AttachmentPlanner.id(ofTask: task.name, in: context.id), in: context)
  }
}
