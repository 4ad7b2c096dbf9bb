internal import Codec
internal import Linux
internal import Model
internal import ServerConnection

/// What names in the domain `consul` are answered from: the agent's copies of the catalog, and until the servers have filled
/// these, what an earlier agent knew.
struct DNSCatalog: Sendable {
  enum Part: String, CaseIterable {
    case services, nodes, serverAgents, clientAgents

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
    /// By the part's name.
    var parts: [String: NodeCatalogResponse] = [:]

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Region", &region)
      v.field(2, "VaultAddress", &vaultAddress)
      v.field(3, "Node", &node)
      v.field(4, "Parts", &parts)
    }
  }

  /// How long the first query waits for the servers.
  private static let firstWait: Duration = .seconds(3)

  /// Nil in a process that has no servers.
  let live: BuiltInCatalog?
  let region: String
  private var earlierServices: LocalServices
  private var earlier: [Part: CatalogContents] = [:]

  init(live: BuiltInCatalog?, earlier snapshot: Snapshot = Snapshot()) {
    (self.live, region) = (live, live?.region ?? snapshot.region)
    earlierServices = LocalServices(vaultAddress: snapshot.vaultAddress, node: snapshot.node)
    for part in Part.allCases {
      if let response = snapshot.parts[part.rawValue] { earlier[part, default: CatalogContents()].apply(response) }
    }
  }

  var localServices: LocalServices { live?.localServices ?? earlierServices }

  /// Nil if nothing is known of it yet. Never blocks.
  func contents(of part: Part) -> CatalogContents? { live?.mirror(of: part).contents ?? earlier[part] }

  /// Blocks until something is known of it; nil if that takes too long.
  func firstContents(of part: Part) -> CatalogContents? {
    if let known = contents(of: part) { return known }
    guard let mirror = live?.mirror(of: part) else { return nil }
    let done: Semaphore = Semaphore()
    Task {
      // What counts is the copy, which is read below.
      _ = try? await mirror.contents(after: 0, wait: Self.firstWait)
      done.signal()
    }
    done.wait()
    return mirror.contents
  }

  /// Differs whenever `snapshot` does.
  var version: [UInt64] { Part.allCases.map { live?.mirror(of: $0).current?.index ?? 0 } }

  var snapshot: Snapshot {
    var snapshot: Snapshot = Snapshot(
      region: region, vaultAddress: localServices.vaultAddress, node: localServices.node)
    for part in Part.allCases {
      guard let contents = live?.mirror(of: part).current ?? earlier[part] else { continue }
      var response: NodeCatalogResponse = NodeCatalogResponse()
      (response.index, response.nodes) = (contents.index, contents.nodes)
      (response.names, response.instances) = (Array(contents.services.keys), contents.services.values.flatMap { $0 })
      snapshot.parts[part.rawValue] = response
    }
    return snapshot
  }
}
