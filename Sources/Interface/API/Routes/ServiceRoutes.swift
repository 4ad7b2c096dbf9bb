internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

let serviceRoutes: [Route] = [
  Route([.get], "/v1/services", .server, .listing(.readServices, mayBeEmpty: true)) { request, context in
    let (state, index) = try await request.read(context, watching: [.table(.services)]) { $0.index(of: .services) }
    return try request.page(try request.serviceLists(state), index: index) { $0.namespace }
  }.measured("service_registration.list", "service_registration.list").filtered(),
  Route([.get], "/v1/service/:name", .server, .listing(.readServices)) { request, context in
    let key = ServiceKey(request.namespace, request.parameter("name"))
    let isEveryNamespace = request.namespace == "*"
    let (state, index) = try await request.read(
      context, watching: [isEveryNamespace ? .table(.services) : .service(key)]
    ) { isEveryNamespace ? $0.index(of: .services) : $0.index(ofService: key) }
    if !isEveryNamespace, try request.choice() == nil { return try request.registrationPage(key, state, index: index) }
    let found =
      isEveryNamespace
      ? state.namespaces.map(\.key.text).filter(request.includes).flatMap {
        state.registrations(ofService: ServiceKey($0, key.id))
      }
      : state.registrations(ofService: key)
    let selected = try request.selected(found.map(request.shown)) { $0 }
    if let choice = try request.choice() {
      return try request.json(selected.chosen(choice.count, by: choice.key), headers: request.indexHeaders(index))
    }
    return try request.page(selected, index: index) { $0.pageToken }
  }.measured("service_registration.get_service", "service_registration.read").filtered(),
  Route([.delete], "/v1/service/:name/:id", .server, .namespace(.submitJob, .deleteServiceRegistration)) {
    request, context in
    let namespace = request.namespace == "*" ? "default" : request.namespace
    let index = try await context.theServer().allocations.deleteService(
      ServiceKey(namespace, request.parameter("name")), id: request.parameter("id"))
    return request.empty(index: index)
  }.measured("service_registration.delete_id", "service_registration.write"),
]

extension APIRequest {
  /// The services by namespace. A filter names either the fields of a namespace's list (`Namespace`, `Services`), or those
  /// of a registration (`"web" in Tags`): then the services with a matching registration are listed.
  fileprivate func serviceLists(_ state: StateReader) throws(APIError) -> [ServiceRegistrationListStub] {
    func lists(of keys: [ServiceKey]) -> [ServiceRegistrationListStub] {
      var lists: [ServiceRegistrationListStub] = []
      for key in keys where !state.isClosed(key.id, to: key.namespace) {
        if lists.last?.namespace != key.namespace {
          lists.append(ServiceRegistrationListStub())
          lists[lists.count - 1].namespace = key.namespace
        }
        lists[lists.count - 1].services.append(state.stub(ofService: key))
      }
      return lists
    }
    let keys: [ServiceKey] = state.services.map { $0.key }.filter { includes($0.namespace) }
    if let whole = try? selected(lists(of: keys), by: { $0 }) { return whole }
    let matching = try selected(keys.flatMap { state.registrations(ofService: $0) }.map(shown)) { $0 }
    let names = Set(matching.map { ServiceKey($0.namespace, $0.serviceName) })
    return lists(of: keys.filter { names.contains($0) })
  }

  fileprivate func shown(_ registration: ServiceRegistration) -> ServiceRegistration {
    var shown: ServiceRegistration = registration
    if !shown.meta.isEmpty, !seesServiceDetails(of: shown.namespace) { shown.meta = [:] }
    return shown
  }

  /// `?choose=<number>|<key>`: a few instances, the same ones for the same key. Nil when the query does not ask for that.
  fileprivate func choice() throws(APIError) -> (count: Int, key: String)? {
    guard let text = query["choose"], !text.isEmpty else { return nil }
    let parts = text.split(atASCII: "|", maxSplits: 1, omittingEmptySubsequences: false)
    guard parts.count == 2, let count = Int(parts[0], in: 1...Int.max), !parts[1].isEmpty else {
      throw .badRequest("the query's choose is \"\(text)\": write a number, | and a key, such as 2|client-7")
    }
    return (count, String(parts[1]))
  }
}

extension ServiceRegistration {
  fileprivate var pageToken: String { "\(allocID).\(id)" }
}

extension APIRequest {
  /// Reads only the allocations of the page. The one of the token may also have instances on the page before.
  fileprivate func registrationPage(_ key: ServiceKey, _ state: StateReader, index: UInt64) throws(APIError)
    -> HTTPResponse
  {
    let start: Identifier? = pageToken.map { Identifier(token: $0.cut(atFirst: ".")?.before ?? $0) }
    let (isReversed, filter): (Bool, ListFilter) = (try flag("reverse"), try ListFilter(query["filter"]))
    var (found, room): ([[ServiceRegistration]], Int) = ([], try pageSize ?? .max)
    try state.offerers(ofService: key).visit(from: start, descending: isReversed) { id, _ throws(APIError) in
      var own: [ServiceRegistration] = []
      for each in state.registrations(of: id, named: key.id).map(shown) where try filter.selects(each) {
        own.append(each)
      }
      found.append(own)
      if id != start { room -= own.count }
      return room >= 0
    }
    return try page((isReversed ? found.reversed() : found).flatMap { $0 }, index: index, key: \.pageToken)
  }
}
