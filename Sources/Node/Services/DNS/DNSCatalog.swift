internal import Codec
internal import Linux
internal import Model
internal import ServerConnection
internal import Synchronization

/// What names in the domain `consul` are answered from: the agent's copies of the catalog, and until the servers have filled
/// these, what an earlier agent knew and what follows from the other copies.
final class DNSCatalog: Sendable {
  enum Part: String, CaseIterable {
    case services, nodes, serverAgents, clientAgents, knownServers

    /// The part that has the agents that are a service; nil for any other service.
    init?(agentsOf service: String) {
      switch AgentService(rawValue: service) {
      case .servers, .consul: self = .serverAgents
      case .clients: self = .clientAgents
      case .vault, nil: return nil
      }
    }
  }

  /// All of it, for another process.
  struct Snapshot: Record {
    var region: String = ""
    var vaultAddress: String = ""
    var node: CatalogNode = CatalogNode()
    var httpAddress: String = ""
    /// By the part's name.
    var parts: [String: NodeCatalogResponse] = [:]

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Region", &region)
      v.field(2, "VaultAddress", &vaultAddress)
      v.field(3, "Node", &node)
      v.field(4, "Parts", &parts)
      v.field(5, "HTTPAddress", &httpAddress)
    }
  }

  /// How long the first query waits for the servers.
  private static let firstWait: Duration = .seconds(3)
  /// The same if there is an older or partial answer.
  private static let shortWait: Duration = .milliseconds(400)

  private struct Earlier {
    var local: LocalServices = LocalServices(vaultAddress: "")
    var parts: [Part: CatalogContents] = [:]
    /// Whether tasks were answered from these services until a moment ago.
    var isInUse: Bool = false
  }

  /// Nil in a process that has no servers.
  let live: BuiltInCatalog?
  let region: String
  private let earlier: Mutex<Earlier>

  init(live: BuiltInCatalog, earlier parts: [Part: CatalogContents]) {
    (self.live, region) = (live, live.region)
    earlier = Mutex(Earlier(parts: parts))
  }

  init(_ snapshot: Snapshot) {
    (live, region) = (nil, snapshot.region)
    earlier = Mutex(Earlier())
    adopt(snapshot)
  }

  /// Takes over what another process has answered from.
  func adopt(_ snapshot: Snapshot) {
    earlier.withLock { earlier in
      earlier.local = LocalServices(
        vaultAddress: snapshot.vaultAddress, node: snapshot.node, httpAddress: snapshot.httpAddress)
      earlier.isInUse = true
      for part in Part.allCases {
        guard let response = snapshot.parts[part.rawValue] else { continue }
        earlier.parts[part] = CatalogContents()
        earlier.parts[part]?.apply(response)
      }
    }
  }

  var localServices: LocalServices {
    let before: LocalServices = earlier.withLock { $0.local }
    guard var local = live?.localServices else { return before }
    // An agent answers before it has described its node.
    if local.node.name.isEmpty { (local.node, local.httpAddress) = (before.node, before.httpAddress) }
    return local
  }

  // MARK: - Reading

  // With `mayWait` these block for the servers' first answer. Nil means that nothing is known yet.

  /// - Parameter name: the service that is asked for, if any.
  func services(for name: String?, mayWait: Bool) -> CatalogContents? {
    read(.services, mayWait: mayWait) {
      // The agents and Vault are services without a job.
      lastKnown(.services) ?? name.flatMap { AgentService(rawValue: $0) }.map { _ in CatalogContents() }
    }
  }

  func agents(_ part: Part, mayWait: Bool) -> CatalogContents? {
    read(part, mayWait: mayWait) {
      lastKnown(part) ?? (part == .serverAgents ? lastKnown(.knownServers) : localServices.ownAgent)
    }
  }

  /// Contents with the nodes of that name, clients or else servers, and perhaps others.
  func nodes(named name: String, mayWait: Bool) -> CatalogContents? {
    func isNamed(_ node: CatalogNode) -> Bool { node.name.lowercased() == name }
    func node(in part: Part) -> CatalogNode? {
      lastKnown(part)?.services.values.lazy.joined().first { isNamed($0.node) }?.node
    }
    var contents: CatalogContents? = read(.nodes, mayWait: mayWait) {
      let own: CatalogNode = localServices.node
      guard let known = isNamed(own) ? own : node(in: .services) ?? node(in: .knownServers) else {
        return lastKnown(.nodes)
      }
      var contents: CatalogContents = CatalogContents()
      contents.nodes = [known]
      return contents
    }
    if contents?.nodes.contains(where: isNamed) == false, let server = node(in: .knownServers) {
      contents?.nodes = [server]
    }
    return contents
  }

  private func read(_ part: Part, mayWait: Bool, orElse substitute: () -> CatalogContents?) -> CatalogContents? {
    guard let mirror = live?.mirror(of: part) else { return substitute() }
    if let current = mirror.contents { return current }
    let known: CatalogContents? = substitute()
    let isInUse: Bool = part == .services && earlier.withLock { $0.isInUse }
    let wait: Duration = known == nil ? Self.firstWait : isInUse ? .zero : Self.shortWait - mirror.age
    if wait <= .zero { return known }
    guard mayWait else { return nil }
    let done: Semaphore = Semaphore()
    Task {
      // What counts is the copy, which is read below.
      _ = try? await mirror.contents(after: 0, wait: wait)
      done.signal()
    }
    done.wait()
    return mirror.contents ?? known
  }

  /// It does not begin to follow the servers.
  func lastKnown(_ part: Part) -> CatalogContents? {
    let current: CatalogContents? = live?.mirror(of: part).current
    return earlier.withLock { earlier in
      if current != nil { earlier.parts[part] = nil }
      return current ?? earlier.parts[part]
    }
  }

  // MARK: - For another process

  /// Differs whenever `snapshot` does.
  var version: [UInt64] {
    Part.allCases.map { live?.mirror(of: $0).current?.index ?? 0 } + [XXHash64.hash(Binary.encode(localServices.node))]
  }

  var snapshot: Snapshot {
    let local: LocalServices = localServices
    var snapshot: Snapshot = Snapshot(
      region: region, vaultAddress: local.vaultAddress, node: local.node, httpAddress: local.httpAddress)
    for part in Part.allCases {
      guard let contents = lastKnown(part) else { continue }
      var response: NodeCatalogResponse = NodeCatalogResponse()
      (response.index, response.nodes) = (contents.index, contents.nodes)
      (response.names, response.instances) = (Array(contents.services.keys), contents.services.values.flatMap { $0 })
      snapshot.parts[part.rawValue] = response
    }
    return snapshot
  }
}
