internal import Codec
internal import ConsulAPI
internal import Model
internal import ServerConnection
internal import Templates
internal import Workload

/// Answers Consul's template functions from Serai's own catalog, and from the variables of the job's namespace.
struct CatalogTemplateData: ConsulData {
  let catalog: BuiltInCatalog
  let namespace: String
  /// Whether other namespaces' services come without their metadata and check output.
  var hidesDetails: Bool = false

  var key: String { "catalog/\(namespace)" + (hidesDetails ? "/own" : "") }
  var system: String { "Serai's catalog (its keys are the variables under consul/kv/)" }

  func read(_ query: ConsulQuery, after index: UInt64, wait: Duration) async throws(TemplateSourceError) -> ConsulAnswer
  {
    do throws(ClientError) {
      // The first answer has to be waited for once.
      return try await answer(query, after: index, wait: index == 0 ? ServerLink.callTimeout : wait)
    } catch {
      throw TemplateSourceError(error.message, recovery: catalog.feed.recovery)
    }
  }

  private func answer(_ query: ConsulQuery, after index: UInt64, wait: Duration) async throws(ClientError)
    -> ConsulAnswer
  {
    func isAsked(_ node: CatalogNode) -> Bool { node.isIn(datacenter: query.datacenter, region: catalog.region) }
    var answer = ConsulAnswer()
    let near: [CatalogTopic] = query.near.isEmpty ? [] : [topic(ofNode: query.near)]
    func read(_ topics: [CatalogTopic]) async throws(ClientError) -> [CatalogRecords] {
      let reading: CatalogFeed.Reading = try await catalog.feed.read(topics + near, after: index, wait: wait)
      answer.index = reading.index
      return hidesDetails ? reading.topics.map(withOwnDetails) : reading.topics
    }
    func origin(_ found: [CatalogRecords]) -> CatalogNode? {
      near.isEmpty ? nil : found.last?.nodes.first { isNamed($0, query.near) }
    }
    switch query.subject {
    case .key(let key), .keys(let key):
      let response = try await catalog.entries(
        key, isPrefix: query.subject != .key(key), namespace: namespace, after: index, wait: wait)
      (answer.index, answer.pairs) = (response.index, response.entries.map { ConsulPair($0) })
    case .service(let name):
      let agents: CatalogTopic? = CatalogTopic(agentsOf: name.lowercased())
      let found: [CatalogRecords] = try await read(
        [CatalogTopic(.service, name), CatalogTopic(.hosts, name), agents].compactMap { $0 })
      // The agents and Vault count where no job offers a service of their name.
      let all: [CatalogInstance] =
        found[0].instances.isEmpty
        ? catalog.localServices.instances(of: name.lowercased(), agents: agents == nil ? nil : found[2], isOnHost: true)
        : found[0].instances.placed(on: found[1].nodes)
      answer.instances = Self.sorted(all.filter { isAsked($0.node) }, near: origin(found)) { $0.node }.map {
        ConsulInstance($0)
      }
    case .services:
      let found: [CatalogRecords] = try await read([CatalogTopic(.names)])
      answer.services = found[0].instances.filter { isAsked($0.node) }.tagsByService
    case .nodes:
      let found: [CatalogRecords] = try await read([CatalogTopic(.nodes)])
      let all: [CatalogNode] = found[0].nodes.filter(isAsked).sorted {
        $0.name.utf8.lexicographicallyPrecedes($1.name.utf8)
      }
      answer.nodes = Self.sorted(all, near: origin(found)) { $0 }.map { ConsulNode($0) }
    case .datacenters:
      let found: [CatalogRecords] = try await read([CatalogTopic(.datacenters)])
      answer.datacenters = Set(found[0].nodes.map(\.datacenter)).sorted()
    case .node(let name):
      func node(in found: [CatalogRecords]) -> CatalogNode? {
        found[0].nodes.first { isNamed($0, name) && isAsked($0) }
      }
      let id: Identifier? = node(in: try await catalog.feed.read([topic(ofNode: name)], after: 0, wait: wait).topics)?
        .id
      let found: [CatalogRecords] = try await read([topic(ofNode: name), CatalogTopic(.offers, "\(id ?? .none)")])
      guard let node = node(in: found) else { break }
      // The name has passed to another node meanwhile.
      if node.id != id { return try await self.answer(query, after: 0, wait: ServerLink.callTimeout) }
      answer.nodes = [ConsulNode(node)]
      answer.nodeServices = found[1].instances.sorted { $0.id < $1.id }.map { ConsulInstance($0).service }
    }
    return answer
  }

  private func withOwnDetails(_ records: CatalogRecords) -> CatalogRecords {
    var shown: CatalogRecords = records
    for place in shown.instances.indices where shown.instances[place].namespace != namespace {
      shown.instances[place].removeDetails()
    }
    return shown
  }

  /// They mean this client's node.
  private static let ownNames: [String] = ["", "_agent"]

  private func topic(ofNode name: String) -> CatalogTopic {
    CatalogTopic(.node, Self.ownNames.contains(name) ? catalog.localServices.node.name : name)
  }

  /// For a node of `topic(ofNode:)`: several may have this client's name.
  private func isNamed(_ node: CatalogNode, _ name: String) -> Bool {
    !Self.ownNames.contains(name) || node.id == catalog.node
  }

  /// What is on the node `origin` comes first, then its datacenter. Serai measures no round-trip times.
  private static func sorted<Element>(_ elements: [Element], near origin: CatalogNode?, node: (Element) -> CatalogNode)
    -> [Element]
  {
    guard let origin else { return elements }
    func distance(_ element: Element) -> Int {
      node(element).id == origin.id ? 0 : node(element).datacenter == origin.datacenter ? 1 : 2
    }
    return (0...2).flatMap { wanted in elements.filter { distance($0) == wanted } }
  }
}
