public import Codec
public import Model

/// The rows of the catalog's topics. A row's key is the id of its allocation or node, or else a name.
extension StateReader {
  /// The keys under which a topic may have a row.
  public func keys(of topic: CatalogTopic) -> [String] {
    func texts(_ ids: IdentifierSet?) -> [String] { ids?.map { $0.key.description } ?? [] }
    let name: Name = Name(topic.name)
    switch topic.kind {
    case .service:
      let offerers: IdentifierSet? = catalog[name]?.allocations
      return texts(offerers)
        + (unlistedServices[name]?.filter { offerers?[$0.key] == nil }.map(\.key.description) ?? [])
    case .hosts:
      return Set(catalog[name]?.allocations.compactMap { allocations[$0.key]?.value.nodeID } ?? []).map(\.description)
    case .mesh: return texts(meshEndpoints[name])
    case .offers: return texts(Identifier(topic.name).flatMap { allocationsByNode[$0] })
    case .names: return catalog.map { $0.key.text }
    case .registrations: return texts(offerers(ofService: topic.serviceKey))
    case .registry: return serviceKeys(inNamespace: topic.name).map(\.id)
    case .peers:
      return allocationsByJob.from(JobKey(topic.name, "")).prefix { $0.key.namespace == topic.name }.flatMap { job in
        job.value.filter { allocations[$0.key].map { heldEndpoints(of: $0.value).isEmpty } == false }.map {
          $0.key.description
        }
      }
    case .node: return texts(nodesByName[name])
    case .nodes, .clients: return nodes.map { $0.key.description }
    case .datacenters: return Array(Set(nodes.map { $0.value.value.datacenter }))
    case .servers: return []
    case .intentions:
      return intentions.from(IntentionTable.key("", topic.name)).prefix { Name($0.value.value.destination) == name }.map
      { $0.value.value.source }
    }
  }

  /// One row; empty if there is none. The topics of the agents' services are left to the caller.
  public func row(_ key: String, of topic: CatalogTopic) -> CatalogRecords {
    var row: CatalogRecords = CatalogRecords()
    let id: Identifier = Identifier(key) ?? .none
    switch topic.kind {
    case .service:
      row.instances = instances(of: id) { $0.catalogServices(named: topic.name) }
      row.registrations = unlistedEndpoints(of: id, named: topic.name)
    case .mesh: row.instances = instances(of: id) { $0.liveServices.filter { $0.meshServices.contains(topic.name) } }
    case .offers: row.instances = instances(of: id, \.catalogServices)
    case .names: row.instances = Self.summary(of: catalogInstances(of: key))
    case .registrations: row.registrations = registrations(of: id, named: topic.serviceKey.id)
    case .registry:
      guard services[ServiceKey(topic.name, key)] != nil, !isClosed(key, to: topic.name) else { break }
      row.registrations = [ServiceRegistration()]
      (row.registrations[0].serviceName, row.registrations[0].tags) = (
        key, stub(ofService: ServiceKey(topic.name, key)).tags
      )
    case .peers: row.registrations = allocations[id].map { heldEndpoints(of: $0.value) } ?? []
    case .hosts:
      guard let offerers = catalog[Name(topic.name)]?.allocations, let node = node(id),
        allocationsByNode[id]?.contains(where: { offerers[$0.key] != nil }) == true
      else { break }
      row.nodes = [CatalogNode(node.value)]
    case .node, .nodes:
      guard let node = node(id)?.value, node.status == .ready,
        topic.kind == .nodes || node.name.lowercased() == topic.name
      else { break }
      row.nodes = [CatalogNode(node)]
    case .datacenters:
      guard nodes.contains(where: { $0.value.value.status == .ready && $0.value.value.datacenter == key }) else {
        break
      }
      row.nodes = [CatalogNode()]
      row.nodes[0].datacenter = key
    case .intentions:
      guard let found = intention(from: key, to: topic.name) else { break }
      row.intentions = [Intention(from: found.source, to: found.destination, allows: found.allows)]
    case .clients, .servers: break
    }
    for place in row.instances.indices { row.instances[place].node.meta = [:] }
    return row
  }

  /// Those of all its services.
  private func heldEndpoints(of allocation: StoredAllocation) -> [ServiceRegistration] {
    // Through `shutdown_delay` it has left the catalog, and serves those who have not heard.
    let isStopping: Bool = allocation.isServerTerminal && !allocation.isClientTerminal
    let labels: [String] =
      isStopping ? allocation.group?.allServices.map(\.portLabel) ?? [] : allocation.drainingPorts.map(\.port.label)

    let draining: [PortMapping] = allocation.ports.filter { labels.contains($0.label) }
    return heldEndpoints(of: allocation, services: allocation.liveServices, ports: draining)
  }

  /// A job can give its service any address and port, which must not open the way there.
  func heldEndpoints(of allocation: StoredAllocation, services: [OfferedService], ports: [PortMapping])
    -> [ServiceRegistration]
  {
    let onHost: [String?] =
      allocation.ports.map(\.hostIP) + [node(allocation.nodeID).map { CatalogNode($0.value).address }]
    let inside: [String?] = [allocation.networkStatus?.address, allocation.networkStatus?.addressIPv6]
    let namesAddress: Bool = allocation.group?.allServices.contains { !$0.address.isEmpty } ?? true
    var held: [(String, Int)] = services.filter { service in
      allocation.ports.contains { $0.hostIP == service.address && $0.value == service.port }
        || inside.contains(service.address) || !namesAddress && !onHost.contains(service.address)
    }.map { ($0.address, $0.port) }
    held += ports.map { ($0.hostIP, $0.value) }
    return held.map { address, port in
      var endpoint: ServiceRegistration = ServiceRegistration()
      (endpoint.nodeID, endpoint.address, endpoint.port) = (allocation.nodeID, address, port)
      return endpoint
    }
  }

  private static func summary(of instances: [CatalogInstance]) -> [CatalogInstance] {
    Dictionary(grouping: instances) { JobKey($0.node.datacenter, $0.service.name) }.sorted { $0.key < $1.key }.map {
      key, all in
      var instance: CatalogInstance = CatalogInstance()
      (instance.node.datacenter, instance.service.name) = (key.namespace, key.id)
      instance.service.tags = Set(all.flatMap(\.service.tags)).sorted()
      return instance
    }
  }

  /// Whether a node has an allocation of a namespace that has not ended.
  public func runs(namespace: String, on node: Identifier) -> Bool {
    allocations(onNode: node).contains { !$0.value.isClientTerminal && $0.value.jobKey.namespace == namespace }
  }
}

extension CatalogTopic {
  /// The service of a topic of registrations; of the registry, only the namespace.
  public var serviceKey: ServiceKey { name.cut(atFirst: "/").map { ServiceKey($0.0, $0.1) } ?? ServiceKey(name, "") }
}
