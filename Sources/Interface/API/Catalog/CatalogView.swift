internal import ACL
internal import Codec
internal import ConsulAPI
internal import HTTP
internal import Model
internal import Services
internal import State

/// What one request to Consul's API sees of the catalog: what its caller may read, narrowed by `dc`, `node-meta` and `tag`.
struct CatalogView {
  private let request: APIRequest
  private let state: StateReader
  private let index: UInt64
  private let region: String
  /// Nil for all.
  private let service: String?

  /// Waits as the request's blocking query says.
  /// - Parameter hasNodes: whether the answer also depends on nodes without services.
  init(_ request: APIRequest, _ context: APIContext, service: String? = nil, hasNodes: Bool = false)
    async throws(APIError)
  {
    try request.refuseConsulScopes()
    let keys: [WatchKey] =
      [service.map(WatchKey.catalogService) ?? .table(.catalog)] + (hasNodes ? [.table(.nodes)] : [])
    (state, index) = try await request.read(context, watching: keys) { state in
      let services = service.map { state.index(ofCatalogService: $0) } ?? state.index(of: .catalog)
      return hasNodes ? max(services, state.index(of: .nodes)) : services
    }
    (self.request, self.service, region) = (request, service, context.agent.region)
    let wanted = request.query["dc"] ?? ""
    guard
      CatalogNode().isIn(datacenter: wanted, region: region)
        || state.nodes.contains(where: { $0.value.value.datacenter.lowercased() == wanted.lowercased() })
    else {
      // The status and the first words that Consul's clients know.
      throw APIError(.internalServerError, "No path to datacenter \"\(wanted)\": no node is in it")
    }
  }

  var nodes: [CatalogNode] { state.catalogNodes.filter(isSelected) }

  /// By its name or its id.
  func node(_ name: String) -> CatalogNode? {
    nodes.first { $0.name.lowercased() == name.lowercased() || $0.id.description == name }
  }

  func instances(on node: CatalogNode? = nil) -> [CatalogInstance] {
    let tags = Set(request.query.all("tag").filter { !$0.isEmpty }.map { $0.lowercased() })
    let seesNodes = request.allows(.nodeRead)
    let all: [CatalogInstance] =
      service.map { state.catalogInstances(of: $0) } ?? node.map { state.catalogInstances(on: $0.id) }
      ?? state.catalogInstances
    return all.compactMap { instance in
      var instance = instance
      if !seesNodes { instance.node.meta = [:] }
      if !request.seesServiceDetails(of: instance.namespace) { instance.removeDetails() }
      let isShown =
        request.allows(.readServices, on: instance.namespace) && isSelected(instance.node)
        && (node == nil || node?.id == instance.node.id)
        && tags.isSubset(of: instance.service.tags.map { $0.lowercased() })
      return isShown ? instance : nil
    }
  }

  /// Their own checks, without those of their nodes.
  static func checks(of instances: [CatalogInstance]) -> [ConsulCheck] {
    instances.flatMap { ConsulInstance($0).checks }.filter { !$0.serviceID.isEmpty }
  }

  private func isSelected(_ node: CatalogNode) -> Bool {
    node.isIn(datacenter: request.query["dc"] ?? "", region: region)
      && request.query.all("node-meta").allSatisfy { pair in
        let (key, value) = pair.cut(atFirst: ":") ?? (pair, "")
        return node.meta[key] == value
      }
  }

  /// Answers with the records that the request's filter selects.
  func list<R: Record>(_ records: [R]) throws(APIError) -> HTTPResponse {
    try json(try request.selected(records) { $0 })
  }

  func json(_ value: some FieldValue) throws(APIError) -> HTTPResponse {
    try request.json(value, headers: Self.headers(index: index))
  }

  /// Consul's Go client fails on an answer without these.
  static func headers(index: UInt64) -> HTTPHeaders {
    ["X-Consul-Index": "\(index)", "X-Consul-KnownLeader": "true", "X-Consul-LastContact": "0"]
  }
}

extension APIRequest {
  /// Every workload finds every service, but reads metadata and check output only in its namespace, or where a policy lets it.
  func seesServiceDetails(of namespace: String) -> Bool {
    caller.workload?.namespace == namespace || allows(.readJob, on: namespace)
  }

  /// Refuses the namespaces, partitions and peers of Consul, which the catalog does not have.
  func refuseConsulScopes() throws(APIError) {
    for name in ["ns", "partition", "peer"] {
      guard let value = query[name], !["", "default", "*"].contains(value) else { continue }
      throw .badRequest("the query's \(name) is \"\(value)\", but Serai's catalog has none: leave it out")
    }
  }
}
