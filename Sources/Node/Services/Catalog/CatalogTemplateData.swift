internal import ConsulAPI
internal import Model
internal import ServerConnection
internal import Templates
internal import Workload

/// Answers Consul's template functions from Serai's own catalog, and from the variables of the job's namespace.
struct CatalogTemplateData: ConsulData {
  let catalog: BuiltInCatalog
  let namespace: String

  var key: String { "catalog/\(namespace)" }
  var system: String { "Serai's catalog (its keys are the variables under consul/kv/)" }

  func read(_ query: ConsulQuery, after index: UInt64, wait: Duration) async throws(TemplateSourceError) -> ConsulAnswer
  {
    do throws(ClientError) {
      // The first answer has to be waited for once.
      return try await answer(query, after: index, wait: index == 0 ? ServerLink.callTimeout : wait)
    } catch {
      throw TemplateSourceError(error.message)
    }
  }

  private func answer(_ query: ConsulQuery, after index: UInt64, wait: Duration) async throws(ClientError)
    -> ConsulAnswer
  {
    func isAsked(_ node: CatalogNode) -> Bool { node.isIn(datacenter: query.datacenter, region: catalog.region) }
    var answer = ConsulAnswer()
    switch query.subject {
    case .key(let key), .keys(let key):
      let response = try await catalog.entries(
        key, isPrefix: query.subject != .key(key), namespace: namespace, after: index, wait: wait)
      (answer.index, answer.pairs) = (response.index, response.entries.map { ConsulPair($0) })
    case .service(let name):
      let (found, instances) = try await instances(of: name.lowercased(), after: index, wait: wait)
      let sorted = try await sorted(instances.filter { isAsked($0.node) }, near: query.near) { $0.node }
      (answer.index, answer.instances) = (found, sorted.map { ConsulInstance($0) })
    case .services:
      let contents = try await catalog.services.contents(after: index, wait: wait)
      answer.index = contents.index
      answer.services = contents.services.values.joined().filter { isAsked($0.node) }.tagsByService
    case .nodes:
      let contents = try await catalog.nodes.contents(after: index, wait: wait)
      let sorted = try await sorted(contents.nodes.filter(isAsked), near: query.near) { $0 }
      (answer.index, answer.nodes) = (contents.index, sorted.map { ConsulNode($0) })
    case .datacenters:
      let contents = try await catalog.nodes.contents(after: index, wait: wait)
      (answer.index, answer.datacenters) = (contents.index, Set(contents.nodes.map(\.datacenter)).sorted())
    case .node(let name):
      let (nodes, services) = try await self.services(and: catalog.nodes, after: index, wait: wait)
      answer.index = nodes.index &+ services.index
      guard let node = nodes.nodes.first(where: { isNamed($0, name) && isAsked($0) }) else { break }
      answer.nodes = [ConsulNode(node)]
      answer.nodeServices = services.services.values.joined().filter { $0.node.id == node.id }
        .sorted { $0.id < $1.id }.map { ConsulInstance($0).service }
    }
    return answer
  }

  /// The agents and Vault count where no job offers a service of their name.
  private func instances(of name: String, after index: UInt64, wait: Duration) async throws(ClientError)
    -> (index: UInt64, instances: [CatalogInstance])
  {
    let (agents, offered): (CatalogContents?, CatalogContents) =
      if let mirror = catalog.agents(named: name) {
        try await services(and: mirror, after: index, wait: wait)
      } else {
        (nil, try await catalog.services.contents(after: index, wait: wait))
      }
    return (
      offered.index &+ (agents?.index ?? 0),
      offered.services[name] ?? catalog.localServices.instances(of: name, agents: agents, isOnHost: true)
    )
  }

  /// The empty name and `_agent` mean this client's node.
  private func isNamed(_ node: CatalogNode, _ name: String) -> Bool {
    ["", "_agent"].contains(name) ? node.id == catalog.node : node.name.lowercased() == name.lowercased()
  }

  /// What is on the node `near` comes first, then its datacenter. Serai measures no round-trip times.
  private func sorted<Element>(
    _ elements: [Element], near: String, node: (Element) -> CatalogNode
  ) async throws(ClientError) -> [Element] {
    guard !near.isEmpty else { return elements }
    let nodes = try await catalog.nodes.contents(after: 0, wait: ServerLink.callTimeout).nodes
    guard let origin = nodes.first(where: { isNamed($0, near) }) else { return elements }
    func distance(_ element: Element) -> Int {
      node(element).id == origin.id ? 0 : node(element).datacenter == origin.datacenter ? 1 : 2
    }
    return (0...2).flatMap { wanted in elements.filter { distance($0) == wanted } }
  }

  /// Another copy and the services, as soon as the sum of their indexes is not `index`.
  private func services(
    and other: CatalogMirror, after index: UInt64, wait: Duration
  ) async throws(ClientError) -> (other: CatalogContents, services: CatalogContents) {
    func current() async throws(ClientError) -> (other: CatalogContents, services: CatalogContents) {
      (
        try await other.contents(after: 0, wait: wait),
        try await catalog.services.contents(after: 0, wait: wait)
      )
    }
    let known = try await current()
    guard known.other.index &+ known.services.index == index else { return known }
    await withTaskGroup(of: Void.self) { group in
      // `current` reports a failure.
      group.addTask { _ = try? await other.contents(after: known.other.index, wait: wait) }
      group.addTask { _ = try? await catalog.services.contents(after: known.services.index, wait: wait) }
      await group.next()
      group.cancelAll()
    }
    return try await current()
  }
}
