public import CNIPlugins
internal import Codec
internal import Linux
internal import Locks
public import Net
internal import Netlink

/// Makes, restores and removes the network namespaces of one agent.
///
/// Its methods block and may be called from any thread. The host is the network namespace of the calling thread.
public final class NetworkManager: Sendable {
  let settings: NetworkSettings
  package let owner: Owner
  let store: AttachmentStore
  let cleanup: BackgroundCleanup = BackgroundCleanup()
  let bridge: BuiltInBridge
  let firewall: BridgeFirewall
  let runner: PluginRunner
  let relays: PortRelays
  /// One for each attachment, and one for each CNI network that allows GC.
  let locks: NamedLocks = NamedLocks()
  let probed: Mutex<ProbeCache> = Mutex(ProbeCache())
  let progress: Mutex<ReconcileProgress> = Mutex(ReconcileProgress())

  /// Touches neither the disk nor the host's network.
  public init(settings: NetworkSettings) {
    self.settings = settings
    owner = Owner(stateDirectory: settings.stateDirectory)
    store = AttachmentStore(directory: settings.stateDirectory + "/attachments")
    bridge = BuiltInBridge(settings: settings.bridge, owner: owner, cleanup: cleanup)
    firewall = BridgeFirewall(settings: settings, owner: owner, store: store, cleanup: cleanup)
    runner = PluginRunner(settings: settings)
    relays = PortRelays(settings: settings)
  }

  /// Makes the requested namespace exist and be connected. What is intact is kept, and what a reboot or a crash has left
  /// incomplete is made anew. After a failure nothing is left.
  public func attach(_ request: AttachmentRequest) throws(CNIError) -> Attachment {
    try request.validate()
    return try withCNIError {
      try firewall.keepingNetworksApart {
        try locks.withLock(request.id) { try ensure(request).attachment(namespacePath: namespacePath(request.id)) }
      }
    }
  }

  /// Limits the ports that a running attachment has on every address to the addresses that `request` names.
  /// Open connections stay, and the next `reconcile` rewrites the built-in bridge's rules.
  public func narrowPorts(to request: AttachmentRequest) throws(CNIError) {
    try withCNIError {
      try locks.withLock(request.id) {
        guard var record = try store.record(request.id), record.isComplete,
          record.endpoint != nil || record.list?.plugins.contains(where: { $0.type == "portmap" }) == true,
          (record.request.ports + record.askedPorts).contains(where: { $0.specificAddress == nil }),
          !request.ports.isEmpty, request.ports.allSatisfy({ $0.specificAddress != nil })
        else { return }

        // An address that was left to a program of the host stays with it.
        let old = record
        let held = Set(old.request.ports)
        record.request.ports = request.ports.filter { port in
          var onEveryAddress = port
          onEveryAddress.hostAddress = nil
          return held.contains(port) || held.contains(onEveryAddress)
        }
        record.askedPorts = record.request.ports == request.ports ? [] : request.ports
        if let list = record.list {
          try withGarbageCollectionExcluded(list) {
            try runner.remapPorts(from: old, to: record, namespacePath: namespacePath(record.id))
          }
        }
        try store.save(record)
      }
    }
  }

  /// Removes an attachment if it exists. What fails is tried again by `reconcile`.
  public func detach(id: String) throws(CNIError) {
    try withCNIError {
      try locks.withLock(id) {
        if let record = try store.record(id) { try remove(record) }
      }
    }
  }

  /// The attachment as it was last made, without a look at the host.
  public func attachment(id: String) -> Attachment? {
    guard let record = try? store.record(id), record.isComplete else { return nil }
    return record.attachment(namespacePath: namespacePath(id))
  }

  /// The inode of each recorded attachment's namespace, by its id.
  package var namespaceInodes: [String: UInt64] {
    get throws { Dictionary(uniqueKeysWithValues: try store.all.map { ($0.id, $0.namespaceInode) }) }
  }

  /// Whether an address on the bridge is cut off from a tenant.
  public func isIsolated(_ address: IPAddress, from tenant: String) -> Bool {
    let holder: AttachmentRequest? = try? store.record(at: address)?.request
    return holder?.tenant != tenant && (settings.bridge.isolatesTenants || holder?.isIsolated == true)
  }

  /// The host ports that attachments have on every address.
  public func portsOnEveryAddress() -> Set<UInt16> {
    let records: [AttachmentRecord] = ((try? store.all) ?? []).filter(\.mapsPorts)
    return Set(records.flatMap(\.request.ports).filter { $0.specificAddress == nil }.map(\.hostPort))
  }

  /// Whether it is certain that nobody else has changed the firewall since the bridge's rules were last written.
  public var isFirewallUntouched: Bool { firewall.isUntouched }

  /// Waits until the links and conntrack entries of earlier calls are gone.
  public func waitForCleanup() { cleanup.waitUntilIdle() }

  func namespacePath(_ id: String) -> String { "\(settings.namespaceDirectory)/\(id)" }

  func ensure(_ request: AttachmentRequest) throws -> AttachmentRecord {
    guard var old = try store.record(request.id) else { return try build(request, in: nil, previous: nil) }
    let namespace = try findNamespace(of: old)
    let isSame =
      (old.request.mode, old.request.tenant, old.request.addresses) == (request.mode, request.tenant, request.addresses)
      && (Set(old.request.ports) == Set(request.ports)
        || !old.askedPorts.isEmpty && Set(old.askedPorts) == Set(request.ports))
    if let namespace, old.isComplete, isSame, try mend(old, in: namespace) { return old }
    // Tasks may be running in the namespace, so it is kept and only its connection is made anew.
    try disconnect(&old, from: namespace)
    firewall.deleteStaleFlows(of: old)
    if let endpoint = old.endpoint { try bridge.disconnect(old.id, endpoint) }
    if let socket = try namespace?.routeSocket(), let link = try socket.link(named: containerInterface),
      link.kind == "veth"
    {
      try socket.deleteLink(link.index)
    }
    if namespace == nil { try NetworkNamespace.remove(at: namespacePath(request.id)) }
    if old.endpoint != nil { cleanup.waitUntilIdle() }
    return try build(request, in: namespace, previous: old.endpoint)
  }

  /// Returns false if the namespace has lost its interface.
  private func mend(_ record: AttachmentRecord, in namespace: NetworkNamespace) throws -> Bool {
    guard let endpoint = record.endpoint else { return try hasInterface(record, namespace) }
    guard try bridge.mend(record.request, endpoint, in: namespace) else { return false }
    // Trouble with iptables is no reason to fail running tasks; the reconciler reports it.
    _ = try? firewall.synchronize(onlyOnce: true)
    return true
  }

  func hasInterface(_ record: AttachmentRecord, _ namespace: NetworkNamespace) throws -> Bool {
    guard
      record.result?["interfaces"]?.arrayValue?.contains(where: { $0["name"]?.stringValue == containerInterface })
        == true
    else { return true }
    return try namespace.routeSocket().link(named: containerInterface) != nil
  }

  private func build(_ request: AttachmentRequest, in existing: NetworkNamespace?, previous: BridgeEndpoint?) throws
    -> AttachmentRecord
  {
    let path = namespacePath(request.id)
    guard existing != nil || !Files.exists(path) || removeOrphanedNamespace(request.id) else {
      throw CNIError(
        .other, "\(path) exists and was not made by this agent: remove it with `ip netns delete \(request.id)`")
    }
    var record = AttachmentRecord(request)
    // Says what must be undone so far. Until then the stored record overstates it, which is safe.
    var made = AttachmentRecord(AttachmentRequest(id: request.id, mode: .none))
    var namespace: NetworkNamespace?
    do {
      if case .cni(let name) = request.mode {
        let list = try NetworkCatalog(directory: settings.configDirectory).network(named: name)
        try runner.locatePlugins(of: list)
        record.list = list
        record.addedPlugins = Array(list.plugins.indices)
      }
      if record.mapsPorts, !request.ports.isEmpty {
        let hasIPv6: Bool = request.mode != .bridge || !settings.bridge.subnetIPv6.isEmpty
        let gateways: [IPAddress] = request.mode == .bridge ? settings.bridge.gateways : []
        record.request.ports = try HostListeners.free(
          of: request, families: hasIPv6 ? [.ipv4, .ipv6] : [.ipv4], gateways: gateways,
          besides: store.all.filter { $0.id != request.id && $0.mapsPorts }.flatMap(\.request.ports))
        if record.request.ports != request.ports { record.askedPorts = request.ports }
      }
      try store.save(record)
      let opened = try existing ?? createNamespace(request.id)
      namespace = opened
      record.namespaceInode = opened.inode
      if request.mode == .bridge {
        record.endpoint = try bridge.connect(request, to: opened, previous: previous, reserved: store.addresses)
        made = record
        try firewall.add(record)
      } else if let list = record.list {
        defer { made = record }
        try withGarbageCollectionExcluded(list) {
          // Some plugins can only undo their work given the result so far.
          try runner.add(&record, namespacePath: path) { try? store.save($0, durable: false) }
        }
      }
      try requireAddresses(of: record)
      try relays.ensure(record)
      record.isComplete = true
      try store.save(record)
      firewall.deleteStaleFlows(of: record)
      return record
    } catch {
      if request.mode == .bridge, let socket = try? namespace?.routeSocket(),
        let link = try? socket.link(named: containerInterface)
      {
        try? socket.deleteLink(link.index)
      }
      try? remove(made)
      throw error
    }
  }

  /// A plugin may ignore the request for an address.
  private func requireAddresses(of record: AttachmentRecord) throws(CNIError) {
    guard !record.request.addresses.isEmpty else { return }
    let result: CNIResult? = record.result.flatMap { try? CNIResult(ConfigValue($0)) }
    let given: [IPAddress] = result?.addresses.map(\.address.address) ?? []
    guard let missing = record.request.addresses.first(where: { !given.contains($0) }) else { return }
    throw CNIError(
      .invalidConfiguration,
      "the CNI network \"\(record.list?.name ?? "")\" did not give the address \(missing): use an IPAM plugin that "
        + "takes requests for addresses, such as host-local")
  }

  private func createNamespace(_ id: String) throws -> NetworkNamespace {
    // Tasks have the namespace to themselves, so they may bind port 80 and ping without capabilities.
    let namespace = try NetworkNamespace.create(label: owner.label(id)) {
      try? NetworkSysctl.set("ipv4/ip_unprivileged_port_start", to: 0)
      try? Files.writeControl("/proc/sys/net/ipv4/ping_group_range", "0 2147483647")
    }
    try namespace.persist(at: namespacePath(id))
    return namespace
  }

  /// The namespace on the record's file. If that has been unmounted while tasks still run in it, it is mounted again.
  func findNamespace(of record: AttachmentRecord) throws -> NetworkNamespace? {
    let path = namespacePath(record.id)
    do { return try NetworkNamespace(path: path) } catch {
      guard error.errno == .noSuchFile || error.errno == .invalidArgument else { throw error }
    }
    guard record.isComplete else { return nil }
    for process in try FileDescriptor.open("/proc", .directory).entries() where Int32(process.name) != nil {
      let file = "/proc/\(process.name)/ns/net"
      guard (try? FileStatus.of(file))?.inode == record.namespaceInode,
        let namespace = try? NetworkNamespace(path: file),
        owner.marks(namespace.label, as: record.id)
      else { continue }
      try NetworkNamespace.remove(at: path)
      try namespace.persist(at: path)
      return namespace
    }
    return nil
  }

  /// Removes a namespace without a record if it has this agent's label.
  func removeOrphanedNamespace(_ id: String) -> Bool {
    owner.marks((try? NetworkNamespace(path: namespacePath(id)))?.label, as: id)
      && (try? NetworkNamespace.remove(at: namespacePath(id))) != nil
  }

  func remove(_ record: AttachmentRecord) throws {
    var record = record
    let path = namespacePath(record.id)
    let outcome = Result { try disconnect(&record, from: try? NetworkNamespace(path: path)) }
    defer { firewall.deleteStaleFlows(of: record) }
    try NetworkNamespace.remove(at: path)
    if let endpoint = record.endpoint { try bridge.disconnect(record.id, endpoint) }
    try outcome.get()
    try store.remove(record.id)
  }

  /// Removes the rules, or calls DEL. After a failure the stored record says what is left to do.
  private func disconnect(_ record: inout AttachmentRecord, from namespace: NetworkNamespace?) throws {
    record.isComplete = false
    try store.markIncomplete(record.id)
    do {
      try relays.stop(record.id)
      if record.request.mode == .bridge {
        try firewall.remove(record)
      } else if let list = record.list {
        let path = namespace == nil ? "" : namespacePath(record.id)
        try withGarbageCollectionExcluded(list) { try runner.delete(&record, namespacePath: path) }
      }
    } catch {
      if (try? store.record(record.id)) != record { try? store.save(record) }
      throw error
    }
  }

  /// The specification forbids ADD and DEL while GC runs.
  func withGarbageCollectionExcluded(_ list: NetworkList, _ body: () throws -> Void) rethrows {
    if list.allowsGC { try locks.withLock("cni/" + list.name, body) } else { try body() }
  }
}
