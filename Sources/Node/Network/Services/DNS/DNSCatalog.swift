internal import Codec
internal import Locks
internal import Model
internal import ServerConnection

/// What names in the domain `consul` are answered from: the agent's copies of their topics, and until the servers have filled
/// these, what an earlier agent knew and what follows from the other copies.
final class DNSCatalog: Sendable {
  typealias Parts = [CatalogTopic: CatalogRecords]

  /// All of it, for another process.
  struct Snapshot: Record {
    var region: String = ""
    var vaultAddress: String = ""
    var node: CatalogNode = CatalogNode()
    var httpAddress: String = ""
    /// By topic.
    var parts: [String: CatalogRecords] = [:]

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Region", &region)
      v.field(2, "VaultAddress", &vaultAddress)
      v.field(3, "Node", &node)
      v.field(5, "HTTPAddress", &httpAddress)
      v.field(6, "Parts", &parts)
    }
  }

  /// A name cannot be answered now.
  struct Unknown: Error {
    /// Returns when it is worth asking again; nil if the servers have had their time.
    var wait: (@Sendable () async -> Void)?
  }

  /// How long the first queries for a name wait for the servers.
  private static let firstWait: Duration = .seconds(3)
  /// The same if there is an older or partial answer.
  private static let shortWait: Duration = .milliseconds(400)

  private struct Earlier {
    var local: LocalServices = LocalServices(vaultAddress: "")
    var parts: Parts = [:]
    /// Whether tasks were answered from these until a moment ago.
    var isInUse: Bool = false
  }

  /// Nil in a process that has no servers.
  let live: BuiltInCatalog?
  let region: String
  private let earlier: Mutex<Earlier>

  init(live: BuiltInCatalog, earlier parts: Parts) {
    (self.live, region) = (live, live.region)
    earlier = Mutex(Earlier(parts: parts))
    // The servers are needed in an outage, also if nobody has asked for them before.
    live.feed.hold([CatalogTopic(.servers)])
    live.feed.lookUp(Array(parts.keys))
  }

  init(_ snapshot: Snapshot) {
    (live, region) = (nil, snapshot.region)
    earlier = Mutex(Earlier())
    adopt(snapshot)
  }

  /// Takes over what another process has answered from.
  func adopt(_ snapshot: Snapshot) {
    let topics = earlier.withLock { earlier in
      earlier.local = LocalServices(
        vaultAddress: snapshot.vaultAddress, node: snapshot.node, httpAddress: snapshot.httpAddress)
      earlier.isInUse = true
      for (text, records) in snapshot.parts {
        if let topic = CatalogTopic(parsing: text) { earlier.parts[topic] = records }
      }
      return Array(earlier.parts.keys)
    }
    live?.feed.lookUp(topics)
  }

  var localServices: LocalServices {
    let before: LocalServices = earlier.withLock { $0.local }
    guard var local = live?.localServices else { return before }
    // An agent answers before it has described its node.
    if local.node.name.isEmpty { (local.node, local.httpAddress) = (before.node, before.httpAddress) }
    return local
  }

  // MARK: - Reading

  /// All that the answer for a name depends on. Never blocks.
  /// - Parameter isOnHost: whether the asker has the host's network.
  func zone(for name: CatalogName, isOnHost: Bool) throws(Unknown) -> CatalogZone {
    let topics: [CatalogTopic] = name.topics
    // They are asked for together.
    if topics.count > 1 { live?.feed.lookUp(topics) }
    var contents: CatalogContents = CatalogContents()
    for topic in topics {
      if topic.kind == .node {
        contents.nodes = try nodes(topic)
        continue
      }
      // The agents and Vault are services without a job, and a dot mostly ends a tag.
      let isRare: Bool = AgentService(rawValue: topic.name) != nil || topic != topics.first
      let found: CatalogRecords = try read(topic) {
        ownInstances(of: topic, for: name) ?? (isRare ? CatalogRecords() : nil)
      }
      if !found.instances.isEmpty { contents.services[topic.name] = found.instances }
    }
    var zone: CatalogZone = CatalogZone(region: region, contents: contents)
    guard let service = zone.agentService(askedBy: name) else { return zone }
    var agents: CatalogRecords?
    if let topic = CatalogTopic(agentsOf: service) {
      agents = try read(topic) { topic.kind == .clients ? localServices.ownAgent : nil }
    }
    zone.agents = localServices.instances(of: service, agents: agents, isOnHost: isOnHost)
    return zone
  }

  /// A service's instances on this node, as the servers last listed them. Nil unless they answer `name`: other nodes may have
  /// what this one lacks.
  private func ownInstances(of service: CatalogTopic, for name: CatalogName) -> CatalogRecords? {
    let offers: CatalogTopic = .init(.offers, (live?.node ?? localServices.node.id).description)
    let current: CatalogRecords? = live?.feed.lastReading(of: [offers])?.topics.first
    guard var records = current ?? earlier.withLock({ $0.parts[offers] }) else { return nil }
    records.instances.removeAll { $0.service.name.lowercased() != service.name }

    var contents: CatalogContents = .init()
    contents.services[service.name] = records.instances
    return CatalogZone(region: region, contents: contents).resolves(name) ? records : nil
  }

  /// The clients of a name, or else the server.
  private func nodes(_ topic: CatalogTopic) throws(Unknown) -> [CatalogNode] {
    func named(_ nodes: some Sequence<CatalogNode>) -> CatalogRecords? {
      guard let node = nodes.first(where: { $0.name.lowercased() == topic.name }) else { return nil }
      var records: CatalogRecords = CatalogRecords()
      records.nodes = [node]
      return records
    }
    let clients: CatalogRecords = try read(topic) {
      named([localServices.node]) ?? named(parts.values.lazy.flatMap(\.instances).map(\.node))
    }
    if !clients.isEmpty { return clients.nodes }
    return named(try read(CatalogTopic(.servers)) { CatalogRecords() }.instances.map(\.node))?.nodes ?? []
  }

  private func read(_ topic: CatalogTopic, orElse substitute: () -> CatalogRecords?) throws(Unknown) -> CatalogRecords {
    let (reading, age): (CatalogFeed.Reading?, Duration) = live?.feed.lookUp([topic]) ?? (nil, Self.firstWait)
    if let reading { return reading.topics[0] }
    let (before, isInUse): (CatalogRecords?, Bool) = earlier.withLock { ($0.parts[topic], $0.isInUse) }
    if let before, isInUse { return before }
    if age >= Self.shortWait, let known = before ?? substitute() { return known }
    guard age < Self.firstWait, let feed = live?.feed else { throw Unknown() }
    throw Unknown {
      await feed.waitForCopy(of: topic, for: (age < Self.shortWait ? Self.shortWait : Self.firstWait) - age)
    }
  }

  // MARK: - For another process

  /// All that is known. It follows nothing new.
  var parts: Parts {
    let current: Parts = live?.feed.copies(of: [.service, .node, .clients, .servers, .offers]) ?? [:]
    return earlier.withLock { earlier in
      earlier.parts = earlier.parts.filter { current[$0.key] == nil }
      return current.merging(earlier.parts) { new, _ in new }
    }
  }

  /// Differs whenever `snapshot` does.
  var version: [UInt64] { [live?.feed.version ?? 0, XXHash64.hash(Binary.encode(localServices.node))] }

  var snapshot: Snapshot {
    let local: LocalServices = localServices
    return Snapshot(
      region: region, vaultAddress: local.vaultAddress, node: local.node, httpAddress: local.httpAddress,
      parts: parts.reduce(into: [:]) { $0[$1.key.description] = $1.value })
  }
}
