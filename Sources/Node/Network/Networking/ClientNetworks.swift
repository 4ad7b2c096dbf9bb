internal import Async
internal import CNI
internal import CNIPlugins
package import ClientConfig
package import Drivers
internal import Linux
internal import Locks
package import Log
package import Model
internal import Net
internal import Netlink
package import Services
package import Workload

/// The bridge and CNI networks of a client: the asynchronous shell around `NetworkManager`, which keeps the records.
package final class ClientNetworks: Sendable {
  private struct State {
    /// Attachments that this agent has begun or restored and not yet detached, each with the number of its last change.
    var held: [String: Int] = [:]
    var changes: Int = 0
    var attaching: Set<String> = []
    var support: HostSupport?
    /// Ends when the latest probe does, or has taken too long.
    var probing: Task<Void, Never>?
    /// What the last reconciliation could not do, so that the log says it once.
    var problems: Set<String> = []
    var watchesFirewall: Bool = false
    /// Of `deletions`, when the last reconciliation began.
    var reconciled: Signal.Mark?
  }

  let manager: NetworkManager
  let configuration: NetworkConfiguration
  private let log: Logger
  package let dns: DNSServer = DNSServer()
  /// Threads of its own: a plugin that hangs must not hold up the set-up of other tasks.
  let pool: BlockingPool = BlockingPool(named: "network", threads: 32)
  /// Notified when firewall rules are deleted, by whomever.
  private let deletions: Signal = Signal()
  private let state: Mutex<State> = Mutex(State())
  private let hostResolver: HostResolverWatch = .init { await BlockingPool.shared.run { .ofHost } }

  package init(_ client: ClientConfiguration, log: Logger) {
    configuration = client.networks
    var settings: NetworkSettings = client.networks.settings(stateDirectory: client.stateDirectory + "/network")
    if client.networks.mapsEveryAddress != true { settings.bridge.privateInterface = client.networkInterface }
    manager = NetworkManager(settings: settings)
    self.log = log.named("network")
  }

  // MARK: - Attachments

  /// Sets up a network, or finds it intact. On failure nothing of it is left.
  func attach(_ request: AttachmentRequest, mode: String) async throws(HookFailure) -> OwnNetwork {
    let id = request.id
    watchFirewall()
    state.withLock { state in
      state.held[id] = state.changes
      state.attaching.insert(id)
    }
    defer {
      state.withLock { state in
        state.changes += 1
        state.held[id] = state.changes
        state.attaching.remove(id)
      }
    }
    do throws(CNIError) {
      return OwnNetwork(try await pool.run { [manager] () throws(CNIError) in try manager.attach(request) })
    } catch {
      throw .setup("failed to set up network \"\(mode)\": \(error)", isTemporary: error.isTransient)
    }
  }

  /// A network that an earlier agent set up; nil when there is none.
  /// - Parameter request: what this agent would ask for, whose settings may publish ports on fewer addresses.
  func restore(_ id: String, as request: AttachmentRequest?) async -> OwnNetwork? {
    do throws(CNIError) {
      if let request { try await pool.run { [manager] () throws(CNIError) in try manager.narrowPorts(to: request) } }
    } catch {
      log.warn("failed to limit ports to their addresses: restart the allocation", ["id": id, "error": "\(error)"])
    }
    guard let attachment = await pool.run({ [manager] in manager.attachment(id: id) }) else {
      return nil
    }
    state.withLock { $0.held[id] = $0.held[id] ?? 0 }
    watchFirewall()
    return OwnNetwork(attachment)
  }

  /// Removes a network if it exists. What fails is left to the reconciler.
  func detach(_ id: String) async {
    dns.stopServing(id)
    do throws(CNIError) {
      try await pool.run { [manager] () throws(CNIError) in try manager.detach(id: id) }
    } catch {
      log.warn("failed to remove a network, trying again later", ["id": id, "error": "\(error)"])
    }
    state.withLock { $0.held[id] = nil }
  }

  /// Returns when the links of detached networks are gone, which happens in the background.
  package func waitForCleanup() async { await pool.run { [manager] in manager.waitForCleanup() } }

  /// Removes what belongs to no live allocation and restores what is missing of the others.
  /// - Parameter allocations: the ids of those that have not ended.
  /// - Returns: by attachment, why it cannot be repaired while its tasks run.
  package func reconcile(keeping allocations: Set<String>) async -> [String: String] {
    let before = state.withLock { state in
      state.reconciled = deletions.mark
      return state.changes
    }
    let report = await pool.run { [self] in
      manager.reconcile { id in
        allocations.contains(AttachmentPlanner.allocation(of: id)) || state.withLock { $0.held[id] != nil }
      }
    }
    // Listeners that were taken over, in namespaces of which this agent knows nothing.
    dns.stopServing { id in
      id != DNSServer.host && !allocations.contains(AttachmentPlanner.allocation(of: id))
        && state.withLock { $0.held[id] == nil }
    }
    for sentence in report.removed { log.info("removed an orphan", ["what": sentence]) }
    for sentence in report.restored { log.warn("restored what was missing", ["what": sentence]) }
    let known = state.withLock { state in
      defer { state.problems = Set(report.problems) }
      return state.problems
    }
    for sentence in report.problems where !known.contains(sentence) {
      log.error("failed to reconcile networks", ["error": sentence])
    }
    // One that was attached meanwhile, as all are after a reboot, is whole again.
    let broken = state.withLock { state in
      report.broken.filter { id, _ in !state.attaching.contains(id) && state.held[id].map { $0 <= before } == true }
    }
    for id in broken.keys { dns.stopServing(id) }
    return broken
  }

  /// Waits until another program has deleted firewall rules since the last reconciliation began, or for `limit`.
  package func waitForFlush(limit: Duration) async {
    let end: ContinuousClock.Instant = .now + limit
    var mark: Signal.Mark = state.withLock { $0.reconciled } ?? deletions.mark
    while ContinuousClock.now < end, await deletions.wait(after: mark, for: end - .now) {
      mark = deletions.mark
      guard await pool.run({ [manager] in manager.isFirewallUntouched }) else { return }
    }
  }

  /// Begins with the first attachment. Legacy iptables sends no notifications, and is left to the periodic reconciliation.
  private func watchFirewall() {
    let wasWatching: Bool = state.withLock { state in
      defer { state.watchesFirewall = true }
      return state.watchesFirewall
    }
    guard !wasWatching, let source = try? NftablesDeletions() else { return }
    try? DetachedThread.start(named: "firewall") { [deletions] in
      while source.wait() { deletions.notify() }
    }
  }

  /// See `NetworkManager.portsOnEveryAddress`.
  func portsOnEveryAddress() async -> Set<UInt16> { await pool.run { [manager] in manager.portsOnEveryAddress() } }

  // MARK: - Resolver files

  /// Writes the files that a task needs into `folder`, and serves DNS in its namespace where it needs that.
  /// - Parameter shared: the folder for the hosts file of the group's containers.
  package func write(_ files: ResolverFiles, into folder: String, shared: String) async throws(ClientError)
    -> TaskNetwork
  {
    var result = TaskNetwork()
    result.namespacePath = files.network?.namespacePath
    result.hostname = files.hostname
    guard files.dependsOnHostResolver || files.hostname != nil || !files.extraHosts.isEmpty else {
      return result
    }
    (result.hostsFile, result.resolverFile, result.sharedHostsFile) = try await pool.run {
      [self] () throws(ClientError) in
      let hosts = try files.hosts { (try? Files.readText("/etc/hosts")) ?? "127.0.0.1\tlocalhost\n" }
      let resolver = try resolver(files, host: .ofHost)
      // After a reboot the allocation may have another address, of which the old file knows nothing.
      let path: String = "\(shared)/hosts-\(files.network?.address ?? "")"
      let isShared: Bool = files.sharesHosts ? try SharedHosts.add(hosts ?? "", to: path) : false
      return (
        try Self.write(hosts, to: folder + "/hosts"), try Self.write(resolver, to: folder + "/resolv.conf"),
        isShared ? path : nil
      )
    }
    return result
  }

  /// Copies a file of the host that is a link, because the link may lead out of what tasks see.
  /// - Returns: where a task needs the copy; nil for a file that is no link.
  func copyIfLinked(_ path: String, to copy: String) async throws(ClientError) -> String? {
    try await pool.run { () throws(ClientError) in
      guard let link = try? Files.readLink(path), let text = try? Files.readText(path) else { return nil }
      _ = try Self.write(text, to: copy)

      // Resolvers keep their files in /run. A copy there leaves the task's /etc a plain bind; any other covers the link.
      let end: String = link.hasPrefix("../") ? String(link.dropFirst("..".count)) : link
      guard end.hasPrefix("/run/"), !end.pathSegments.contains(where: { $0 == "." || $0 == ".." }) else { return path }

      let hasNoFurtherLink: Bool =
        (try? FileDescriptor.open("/", [.path]).open(beneath: "." + end, [.path]).status()) != nil
      return hasNoFurtherLink ? end : path
    }
  }

  /// Relays the queries of a task that an earlier agent started.
  func resumeRelay(for files: ResolverFiles) async {
    guard files.network != nil else { return }
    await pool.run { [self] in _ = startRelay(for: files, host: .ofHost) }
  }

  /// Keeps a running task's `resolv.conf`, and its copy of the host's `hosts`, current until it is cancelled.
  func keepCurrent(_ file: MountedResolverFile, for files: ResolverFiles, of driver: (any SupervisedDriver)?) async {
    await hostResolver.follow { host in
      await pool.run { [self] in
        do {
          let hasOwnFile = Files.exists(file.path)
          if hasOwnFile { try file.rewrite(as: try resolver(files, host: host) ?? host.text) }

          // A container's is its own to change.
          let hosts: MountedResolverFile = .init(path: Files.parent(of: file.path) + "/hosts")
          if !files.request.hasImageRoot, Files.exists(hosts.path), let text = try? Files.readText("/etc/hosts") {
            try hosts.rewrite(as: try files.hosts { text } ?? text)
          }

          // A task that got no file has the one in its snapshot of the host.
          for path in (hasOwnFile ? [] : ["/etc/resolv.conf"]) + ["/etc/hosts"] {
            for copy in driver?.copies(ofHostFile: path) ?? [] {
              try MountedResolverFile(path: copy).rewrite(as: try Files.readText(path))
            }
          }
        } catch {
          log.warn(
            "failed to update a task's resolver files: restart the task", ["path": file.path, "error": "\(error)"])
        }
      }
    }
  }

  private func resolver(_ files: ResolverFiles, host: ResolverConfiguration) throws(ClientError) -> String? {
    guard files.needsRelay(to: host) else {
      return try files.resolver(host: host, relay: nil, upstream: [])
    }
    // Where systemd-resolved and NetworkManager list the servers behind their local resolvers.
    let lists = ["/run/systemd/resolve/resolv.conf", "/run/NetworkManager/no-stub-resolv.conf"]
    let upstream = (host.hasLoopbackServer ? lists : []).flatMap {
      ResolverConfiguration(parsing: (try? Files.readText($0)) ?? "").servers
    }
    let isRelayed = startRelay(for: files, host: host)
    return try files.resolver(host: host, relay: isRelayed ? DNSServer.address : nil, upstream: upstream)
  }

  private func startRelay(for files: ResolverFiles, host: ResolverConfiguration) -> Bool {
    guard let network = files.network, files.needsRelay(to: host) else { return false }
    do throws(ClientError) {
      let timeout: Int = files.timeoutSeconds(host: host)
      try dns.serve(network, timeoutSeconds: timeout, mayHoldPort: !files.servesDNS, localNames: files.localNames)
      return true
    } catch {
      log.warn("failed to relay DNS", ["id": network.id, "error": error.message])
      return false
    }
  }

  private static func write(_ text: String?, to path: String) throws(ClientError) -> String? {
    guard let text else { return nil }
    do throws(SystemError) {
      try Files.makeDirectories(Files.parent(of: path), permissions: 0o700)
      try Files.replace(path, with: Array(text.utf8), permissions: 0o644)
    } catch {
      throw ClientError(.system, "write the task's resolver files: \(error)")
    }
    return path
  }

  // MARK: - Fingerprint

  /// The bridge's address, as text.
  var gateway: String { configuration.bridge.gateway?.description ?? "" }

  /// The bridge's subnets.
  var subnets: [String] { [configuration.bridge.subnet, configuration.subnetIPv6].filter { !$0.isEmpty } }

  /// Begins to look at what the host supports. `describe` waits for it, but only a few seconds if plugins hang.
  package func beginProbe() {
    let deadline = Task<Void, Never> { await sleep(for: .seconds(5)) }
    state.withLock { $0.probing = deadline }
    Task {
      await updateSupport()
      deadline.cancel()
    }
  }

  private func updateSupport() async {
    let support = await pool.run { [manager] in manager.probe() }
    let before = state.withLock { state in
      defer { state.support = support }
      return state.support.map { Self.problems($0) } ?? [:]
    }
    for (name, problem) in Self.problems(support) where before[name] != problem {
      log.warn("a network is not available", ["network": name, "reason": problem])
    }
  }

  /// Adds the network modes that the node offers, and the reasons for those that it does not.
  package func describe(_ node: inout Node) async {
    await state.withLock { $0.probing }?.value
    let reserved: [String] =
      [node.reservedResources?.networks.reservedHostPorts ?? ""] + configuration.agentPorts.map(String.init)
    node.reservedResources?.networks.reservedHostPorts = reserved.filter { !$0.isEmpty }.joined(separator: ",")
    guard let support = state.withLock({ $0.support }) else { return }
    for (name, version) in support.pluginVersions { node.attributes["plugins.cni.version.\(name)"] = version }
    for (name, problem) in Self.problems(support) { node.attributes[NetworkAttribute.problemPrefix + name] = problem }
    if support.policyProblem == nil { node.attributes[NetworkAttribute.policy] = "true" }
    guard support.namespaceProblem == nil else { return }
    for mode in (support.bridgeProblem == nil ? ["bridge"] : []) + support.networks.sorted().map({ "cni/\($0)" }) {
      var network = NetworkResource()
      network.mode = mode
      node.nodeResources?.networks.append(network)
      var described = NodeNetworkResource()
      described.mode = mode
      described.device = mode == "bridge" ? configuration.bridgeName : ""
      node.nodeResources?.nodeNetworks.append(described)
    }
  }

  /// By network mode or file name.
  private static func problems(_ support: HostSupport) -> [String: String] {
    var problems = Dictionary(uniqueKeysWithValues: support.networkProblems.map { ("cni/\($0.key)", $0.value) })
    problems["bridge"] = support.namespaceProblem ?? support.bridgeProblem
    if support.namespaceProblem == nil { problems["policy"] = support.policyProblem }
    if let problem = support.namespaceProblem {
      for name in support.networks { problems["cni/\(name)"] = problem }
    }
    return problems
  }
}

extension OwnNetwork {
  init(_ attachment: Attachment) {
    self.init(id: attachment.id, namespacePath: attachment.namespacePath)
    sharedPorts = attachment.sharedPorts.map(Int.init)
    status.interfaceName = attachment.interfaceName
    status.address = attachment.address?.description ?? ""
    status.addressIPv6 = attachment.addressIPv6?.description ?? ""
    var dns = DNSConfig()
    dns.servers = attachment.dns.nameservers
    dns.searches =
      attachment.dns.search.isEmpty ? [attachment.dns.domain].filter { !$0.isEmpty } : attachment.dns.search
    dns.options = attachment.dns.options
    if dns != DNSConfig() { status.dns = dns }
  }
}
