internal import Codec
internal import ConsulAPI
internal import HTTP
internal import Model
internal import Server
internal import Services
internal import State

/// The reading part of Consul's API, answered from Serai's own catalog. `ConsulListener` serves it without `/consul`.
let catalogRoutes: [Route] = [
  Route([.get], "/v1/consul/catalog/services", .server, .services) { request, context in
    let view = try await CatalogView(request, context)
    let instances = try request.selected(view.instances()) { ConsulCatalogService($0) }
    var services = JSONObject()
    for (name, tags) in instances.tagsByService.sorted(by: { $0.key < $1.key }) {
      services[name] = .array(tags.map { .string($0) })
    }
    return try view.json(JSONValue.object(services))
  }.filtered(),
  Route([.get], "/v1/consul/catalog/service/:name", .server, .services) { request, context in
    let view = try await CatalogView(request, context, service: request.parameter("name"))
    return try view.list(view.instances().map { ConsulCatalogService($0) })
  }.filtered(),
  Route([.get], "/v1/consul/catalog/nodes", .server, .cluster(.nodeRead)) { request, context in
    let view = try await CatalogView(request, context, hasNodes: true)
    return try view.list(view.nodes.map { ConsulNode($0) })
  }.filtered(),
  Route([.get], "/v1/consul/catalog/node/:node", .server, .cluster(.nodeRead)) { request, context in
    let view = try await CatalogView(request, context, hasNodes: true)
    guard let node = view.node(request.parameter("node")) else { return try view.json(JSONValue.null) }
    let services = try request.selected(view.instances(on: node).map { ConsulInstance($0).service }) { $0 }
    let byID = Dictionary(services.map { ($0.id, $0) }) { first, _ in first }
    return try view.json(ConsulNodeServices(node: ConsulNode(node), services: byID))
  }.filtered(),
  Route([.get], "/v1/consul/catalog/node-services/:node", .server, .cluster(.nodeRead)) { request, context in
    let view = try await CatalogView(request, context, hasNodes: true)
    guard let node = view.node(request.parameter("node")) else { return try view.json(JSONValue.null) }
    let services = try request.selected(view.instances(on: node).map { ConsulInstance($0).service }) { $0 }
    return try view.json(ConsulNodeServices(node: ConsulNode(node), services: services))
  }.filtered(),
  Route([.get], "/v1/consul/catalog/datacenters", .server, .services) { request, context in
    let view = try await CatalogView(request, context, hasNodes: true)
    return try view.json(Set(view.nodes.map(\.datacenter)).sorted())
  },

  Route([.get], "/v1/consul/health/service/:name", .server, .services) { request, context in
    let view = try await CatalogView(request, context, service: request.parameter("name"))
    let onlyPassing = try request.flag("passing")
    return try view.list(
      view.instances().filter { !onlyPassing || $0.details.status == .passing }.map { ConsulInstance($0) })
  }.filtered(),
  Route([.get], "/v1/consul/health/checks/:name", .server, .services) { request, context in
    let view = try await CatalogView(request, context, service: request.parameter("name"))
    return try view.list(CatalogView.checks(of: view.instances()))
  }.filtered(),
  Route([.get], "/v1/consul/health/node/:node", .server, .cluster(.nodeRead)) { request, context in
    let view = try await CatalogView(request, context, hasNodes: true)
    let checks = view.node(request.parameter("node")).map {
      [ConsulCheck(ofNode: $0)] + CatalogView.checks(of: view.instances(on: $0))
    }
    return try view.list(checks ?? [])
  }.filtered(),
  Route([.get], "/v1/consul/health/state/:state", .server, .services) { request, context in
    let state = request.parameter("state")
    guard state == "any" || CheckStatus(rawValue: state) != nil else {
      throw APIError.badRequest("the state must be any, passing, warning or critical")
    }
    let view = try await CatalogView(request, context, hasNodes: true)
    let ofNodes = request.allows(.nodeRead) ? view.nodes.map { ConsulCheck(ofNode: $0) } : []
    return try view.list(
      (ofNodes + CatalogView.checks(of: view.instances())).filter { state == "any" || $0.status == state })
  }.filtered(),

  // Monitoring systems ask for the datacenter here and name it in every later query. The region's name selects all.
  Route([.get], "/v1/consul/agent/self", .agent, .services) { request, context in
    let agent = context.agent
    let configuration: JSONValue = [
      "Datacenter": .string(agent.region), "NodeName": .string(agent.name), "Server": .bool(context.server != nil),
    ]
    return try request.json(["Config": configuration, "Member": ["Name": .string(agent.name)]] as JSONValue)
  },

  Route([.get], "/v1/consul/kv/:key*", .server, .keys) { request, context in try await request.consulKeys(context) },
  Route([.get], "/v1/consul/kv", .server, .keys) { request, context in try await request.consulKeys(context) },
]

extension Right {
  /// The right to read services in any namespace. `CatalogView` leaves out the services of the others.
  fileprivate static let services: Right = .checked(.readJob, .readServices) { _, _ in }
  /// Variables in the request's namespace. Those that the caller may not read are left out.
  fileprivate static let keys: Right = .checked(.variableRead) { request, _ in
    if request.mayList(with: .variableRead) { return }
    try request.require(.variableRead, on: request.singleNamespace, path: "consul/kv")
  }
}

extension APIRequest {
  /// A key, with `recurse` all below a prefix, or with `keys` their names. Unreadable variables are left out.
  fileprivate func consulKeys(_ context: APIContext) async throws -> HTTPResponse {
    try refuseConsulScopes()
    let (key, isPrefix) = (parameter("key"), query.has("recurse") || query.has("keys"))
    let namespace = singleNamespace
    if !isPrefix, key.isEmpty { throw APIError.badRequest("no key is named: name one, or add ?recurse") }
    let keys = CatalogKeys(namespace: namespace, key: key, isPrefix: isPrefix)
    let (state, index) = try await read(context, watching: keys.watchKeys) { $0.index(of: .variables) }
    let entries = try await context.theServer().variables.entries(keys, in: state) {
      allows(.variableRead, on: namespace, path: $0)
    }
    var headers = CatalogView.headers(index: index)
    guard let first = entries.first else {
      if !isPrefix { try require(.variableRead, on: namespace, path: "consul/kv/" + key) }
      return HTTPResponse(status: .notFound, headers: headers)
    }
    if query.has("keys") {
      return try json(Self.names(of: entries, below: key, upTo: query["separator"] ?? ""), headers: headers)
    }
    guard query.has("raw"), !isPrefix else { return try json(entries.map { ConsulPair($0) }, headers: headers) }
    headers["Content-Type"] = "text/plain"
    headers["X-Content-Type-Options"] = "nosniff"
    return HTTPResponse(headers: headers, bytes: Array(first.value.utf8))
  }

  /// Each key up to the first separator after the prefix, once.
  private static func names(of entries: [CatalogEntry], below prefix: String, upTo separator: String) -> [String] {
    var seen: Set<String> = []
    return entries.map { entry in
      let bytes = Array(entry.key.utf8)
      let end = separator.isEmpty ? nil : bytes.dropFirst(prefix.utf8.count).firstRange(of: separator.utf8)?.upperBound
      return String(decoding: bytes.prefix(end ?? bytes.count), as: UTF8.self)
    }.filter { seen.insert($0).inserted }
  }
}
