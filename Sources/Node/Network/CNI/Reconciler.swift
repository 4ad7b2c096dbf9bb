internal import CNIPlugins
internal import Glibc
internal import Locks
internal import Net
internal import Netlink

/// What one comparison of the host with the live attachments found. The lists hold sentences for the log.
public struct ReconcileReport: Equatable, Sendable {
  /// Orphans that were removed.
  public var removed: [String] = []
  /// What was missing and has been put back.
  public var restored: [String] = []
  /// What failed and will be tried again.
  public var problems: [String] = []
  /// By ID, why a live attachment cannot be mended under its tasks. `attach` makes it anew.
  public var broken: [String: String] = [:]

  /// Runs one step, and notes its failure instead of giving up the rest.
  fileprivate mutating func attempt(_ action: String, _ body: (inout ReconcileReport) throws -> Void) {
    do { try body(&self) } catch { problems.append("failed to \(action): \(error)") }
  }
}

/// What one pass hands on to the next.
struct ReconcileProgress: Sendable {
  var isFirstPass: Bool = true
  /// Whether the links that an earlier agent made have this agent's isolation and hairpin settings.
  var hasAppliedSettings: Bool = false
  /// The last attachment that plugins were asked to CHECK.
  var lastChecked: String = ""
  /// By attachment and plugin, the failures of CHECK that have been dealt with.
  var checkFailures: [String: [Int: CNIError]] = [:]
}

extension NetworkManager {
  /// How many attachments to CNI networks are checked in a pass that finds nothing wrong: each takes several processes.
  private static let checksPerPass: Int = 2

  /// Removes this agent's namespaces, links, addresses and rules that belong to no live attachment, and restores those
  /// of the live ones. `isLive` is asked just before a removal, so it must be true from before `attach` is called.
  public func reconcile(isLive: (String) -> Bool) -> ReconcileReport {
    var report = ReconcileReport()
    guard geteuid() == 0 else { return report }
    let isFirstPass: Bool = progress.withLock { progress in
      defer { progress.isFirstPass = false }
      return progress.isFirstPass
    }
    report.attempt("read the records of network namespaces") { report in
      for id in try store.all.map(\.id) {
        report.attempt("reconcile the network of \(id)") { report in
          try locks.withLockIfFree(id) { try reconcile(id, isLive: isLive, &report) }
        }
      }
      if isFirstPass { try removeNamespacesWithoutRecords(isLive: isLive, &report) }
      report.attempt("reconcile the bridge") { report in
        try firewall.keepingNetworksApart { try reconcileBridge(isLive: isLive, &report) }
      }
      try checkPlugins(&report)
      if isFirstPass || !report.removed.isEmpty { collectGarbage(&report) }
    }
    return report
  }

  private func reconcile(_ id: String, isLive: (String) -> Bool, _ report: inout ReconcileReport) throws {
    guard let record = try store.record(id) else { return }
    // Nobody holds the lock, so an incomplete record is what a crash or a failed removal has left.
    guard record.isComplete, isLive(id) else {
      try remove(record)
      return report.removed.append("removed the network of \(id)")
    }
    guard let namespace = try findNamespace(of: record) else {
      report.broken[id] = "its network namespace is gone"
      return
    }
    if try !hasInterface(record, namespace) { report.broken[id] = "its interface \(containerInterface) is gone" }
    if try relays.ensure(record) { report.restored.append("started the port relay of \(id)") }
  }

  /// These exist when the state directory has been emptied.
  private func removeNamespacesWithoutRecords(isLive: (String) -> Bool, _ report: inout ReconcileReport) throws {
    for id in NetworkNamespace.names(in: settings.namespaceDirectory) {
      try locks.withLockIfFree(id) {
        if try store.record(id) == nil, !isLive(id), removeOrphanedNamespace(id) {
          report.removed.append("removed the network namespace \(id)")
        }
      }
    }
  }

  private func reconcileBridge(isLive: (String) -> Bool, _ report: inout ReconcileReport) throws {
    let host = try RouteSocket()
    let hasBridge: Bool =
      try store.all.contains { $0.endpoint != nil } || (try? host.link(named: settings.bridge.name)) != nil
    guard hasBridge || firewall.separatesNetworks else { return }
    // Links that are being deleted would be taken for orphans.
    cleanup.waitUntilIdle()
    // Links are listed before the records are read, so that none can be newer than its record.
    let links = Dictionary(try host.links().map { ($0.name, $0) }) { first, _ in first }
    let records = try store.all
    let byID = Dictionary(records.map { ($0.id, $0) }) { first, _ in first }
    let ids: [String: String] = owner.index(records.map(\.id))
    for link in links.values where owner.owns(link.alias) && link.kind == "veth" {
      if let record = ids[link.alias].flatMap({ byID[$0] }),
        !record.isComplete || record.endpoint?.portName == link.name
      {
        continue
      }
      cleanup.deleteLink(link.index)
      report.removed.append("removed the link \(link.name)" + (ids[link.alias].map { " of \($0)" } ?? ""))
    }
    let hasAppliedSettings: Bool = progress.withLock { $0.hasAppliedSettings }
    let earlierProblems: Int = report.problems.count
    var ensured: Set<String> = []
    for record in records where record.isComplete && report.broken[record.id] == nil {
      guard let endpoint = record.endpoint else { continue }
      report.attempt("restore the network of \(record.id)") { report in
        let port = links[endpoint.portName]
        let subnets = endpoint.addresses.map(\.subnet)
        if ensured.insert("\(endpoint.bridge) \(subnets)").inserted {
          _ = try bridge.ensureBridge(named: endpoint.bridge, subnets: subnets, mtu: port?.mtu, host: host)
        }
        if let port, port.isUp, port.master != nil, port.master == links[endpoint.bridge]?.index,
          owner.marks(port.alias, as: record.id)
        {
          if !hasAppliedSettings { try applySettings(to: record, at: endpoint) }
          return
        }
        try locks.withLockIfFree(record.id) {
          guard try store.record(record.id) == record else { return }
          switch Result(catching: { try ensure(record.request).endpoint }) {
          case .success(endpoint): report.restored.append("connected \(record.id) to the bridge again")
          case .success: report.broken[record.id] = "its link was deleted and its address is no longer available"
          case .failure(let error): report.broken[record.id] = "it could not be connected to the bridge again: \(error)"
          }
        }
      }
    }
    if report.problems.count == earlierProblems { progress.withLock { $0.hasAppliedSettings = true } }

    if try firewall.synchronize() {
      report.restored.append("brought the iptables rules of the bridge in line with its allocations")
    }
  }

  /// Gives an intact link this agent's settings, which may differ from those that it was made with.
  private func applySettings(to record: AttachmentRecord, at endpoint: BridgeEndpoint) throws {
    // Whoever holds the lock either removes the attachment or mends it in the same way.
    try locks.withLockIfFree(record.id) {
      guard try store.record(record.id) == record, let namespace = try findNamespace(of: record) else { return }
      _ = try bridge.mend(record.request, endpoint, in: namespace)
    }
  }

  private func checkPlugins(_ report: inout ReconcileReport) throws {
    let ids = try store.all.filter { $0.list?.allowsCheck == true && report.broken[$0.id] == nil }.map(\.id)
    let last: String = progress.withLock { progress in
      let current = Set(ids)
      progress.checkFailures = progress.checkFailures.filter { current.contains($0.key) }
      return progress.lastChecked
    }
    var budget = Self.checksPerPass
    for id in ids.filter({ $0 > last }) + ids.filter({ $0 <= last }) where budget > 0 {
      budget -= 1
      progress.withLock { $0.lastChecked = id }
      report.attempt("check the network of \(id)") { report in
        try locks.withLockIfFree(id) {
          guard let stored = try store.record(id), stored.isComplete else { return }
          var record = stored
          var known: [Int: CNIError] = progress.withLock { $0.checkFailures[id] ?? [:] }
          let (restored, failure) = runner.checkAndRestore(&record, namespacePath: namespacePath(id), known: &known)
          progress.withLock { $0.checkFailures[id] = known }
          if record != stored { try store.save(record) }
          if restored {
            report.restored.append("restored the iptables rules of \(id)")
            // Whoever flushed these has flushed the others' too.
            budget = ids.count
          }
          if let failure { throw failure }
        }
      }
    }
  }

  private func collectGarbage(_ report: inout ReconcileReport) {
    for list in NetworkCatalog(directory: settings.configDirectory).networks.values where list.allowsGC {
      report.attempt("collect garbage") { _ in
        try withGarbageCollectionExcluded(list) {
          try runner.collectGarbage(in: list, keeping: store.all.filter { $0.list?.name == list.name }.map(\.id))
        }
      }
    }
  }
}
