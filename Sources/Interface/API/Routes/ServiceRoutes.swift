internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

let serviceRoutes: [Route] = [
  Route([.get], "/v1/services", .server, .listing(.readServices, mayBeEmpty: true)) { request, context in
    let (state, index) = try await request.read(context, watching: [.table(.services)]) { $0.index(of: .services) }
    return try request.servicePage(state, index: index)
  }.measured("service_registration.list", "service_registration.list").filtered(),
  Route([.get], "/v1/service/:name", .server, .listing(.readServices)) { request, context in
    let key = ServiceKey(request.namespace, request.parameter("name"))
    let isEveryNamespace = request.namespace == "*"
    let (state, index) = try await request.read(
      context, watching: [isEveryNamespace ? .table(.services) : .service(key)]
    ) { isEveryNamespace ? $0.index(of: .services) : $0.index(ofService: key) }
    let keys: [ServiceKey] =
      isEveryNamespace
      ? state.namespaces.map(\.key.text).filter(request.includes).map { ServiceKey($0, key.id) } : [key]
    guard let choice = try request.choice() else { return try request.registrationPage(keys, state, index: index) }
    let listsAll: Bool = try request.flag("all")
    let found: [ServiceRegistration] = keys.map(state.registrations(ofService:)).flatMap { listsAll ? $0 : $0.serving }
      .map(request.shown)
    return try request.json(
      request.selected(found) { $0 }.chosen(choice.count, by: choice.key), headers: request.indexHeaders(index))
  }.inline(counting: InlineRecords.ofService).measured("service_registration.get_service", "service_registration.read")
    .filtered(),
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
  fileprivate func servicePage(_ state: StateReader, index: UInt64) throws(APIError) -> HTTPResponse {
    let filter: ListFilter = try ListFilter(query["filter"])
    func list(_ name: Name, _: Shared<Namespace>) throws(APIError) -> ServiceRegistrationListStub? {
      guard includes(name.text) else { return nil }
      var list: ServiceRegistrationListStub = ServiceRegistrationListStub()
      list.namespace = name.text
      list.services = state.serviceKeys(inNamespace: name.text).filter { !state.isClosed($0.id, to: $0.namespace) }
        .map(state.stub(ofService:))
      if list.services.isEmpty { return nil }
      if let isSelected = try? filter.selects(list) { return isSelected ? list : nil }
      var matching: [ServiceRegistrationStub] = []
      for stub in list.services {
        for each in state.registrations(ofService: ServiceKey(name.text, stub.serviceName))
        where try filter.selects(shown(each)) {
          matching.append(stub)
          break
        }
      }
      list.services = matching
      return matching.isEmpty ? nil : list
    }
    let range: ClosedRange<Name>? = namespace == "*" ? nil : Name(namespace)...Name(namespace)
    return try unfilteredPage(of: state.namespaces, within: range, index: index, select: list) { $0 }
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

extension APIRequest {
  /// Reads only the allocations of the page. The one of the token may also have instances on the page before.
  /// - Parameter keys: in the order of their namespaces.
  fileprivate func registrationPage(_ keys: [ServiceKey], _ state: StateReader, index: UInt64) throws(APIError)
    -> HTTPResponse
  {
    let place: String? = pageToken.map { $0.cut(atFirst: ".")?.before ?? $0 }
    let first: String? = place?.cut(atFirst: ",")?.before
    let allocation: Identifier? = place.map { Identifier(token: $0.cut(atFirst: ",")?.after ?? $0) }
    let (isReversed, filter): (Bool, ListFilter) = (try flag("reverse"), try ListFilter(query["filter"]))
    let listsAll: Bool = try flag("all")
    var (found, room): ([[ServiceRegistration]], Int) = ([], try pageSize ?? .max)
    for key in isReversed ? keys.reversed() : keys where room >= 0 {
      if let first, isReversed ? Name(first) < Name(key.namespace) : Name(key.namespace) < Name(first) { continue }
      let start: Identifier? = first == nil || first == key.namespace ? allocation : nil
      let omitsFaulty: Bool = !listsAll && state.hasPassingInstance(ofService: key)
      try state.offerers(ofService: key).visit(from: start, descending: isReversed) { id, _ throws(APIError) in
        var own: [ServiceRegistration] = []
        for each in state.registrations(of: id, named: key.id).map(shown) where try filter.selects(each) {
          if !(omitsFaulty && each.hasLastingFault) { own.append(each) }
        }
        found.append(own)
        if id != start { room -= own.count }
        return room >= 0
      }
    }
    // A comma sorts before every character of a namespace's name, so tokens are in the order of the list.
    return try page((isReversed ? found.reversed() : found).flatMap { $0 }, index: index) {
      (namespace == "*" ? $0.namespace + "," : "") + "\($0.allocID).\($0.id)"
    }
  }
}
