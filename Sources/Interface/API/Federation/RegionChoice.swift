internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

/// How the region that answers a route is found.
enum RegionChoice: Sendable {
  /// The one that the query names, else the agent's.
  case requested
  /// Always the agent's: the answer is about the gossip pool, which all regions share.
  case local
  /// As `requested`, but the body and its job have a say too.
  case ofJob(@Sendable (inout APIRequest) throws(APIError) -> (region: String, job: Job?))
  /// As `requested`, and that region passes the request on to its authoritative one if the condition holds.
  case authoritative(when: @Sendable (APIRequest, StateReader) -> Bool)
}

/// The body of a request that brings a job.
protocol JobCarrier: Record {
  var region: String { get }
  var namespace: String { get }
  var job: Job? { get }
}

extension JobRegisterRequest: JobCarrier {}
extension JobPlanRequest: JobCarrier {}
extension JobValidateRequest: JobCarrier {}

extension Route {
  /// The same route, which is answered alike in every region.
  func inEveryRegion() -> Route { choosing(.local) }

  /// The same route, which goes to the region of the job in its body.
  func inRegionOfJob<Body: JobCarrier>(_ type: Body.Type) -> Route {
    choosing(
      .ofJob { request throws(APIError) in
        let body: Body = try request.keptBody(type)
        return (body.region, body.job)
      }
    ).aboutJob(type)
  }

  /// The same route, which writes what all regions copy from the authoritative one.
  func replicated(when condition: @escaping @Sendable (APIRequest, StateReader) -> Bool = { _, _ in true }) -> Route {
    choosing(.authoritative(when: condition))
  }

  private func choosing(_ choice: RegionChoice) -> Route {
    var route: Route = self
    route.region = choice
    return route
  }

  /// The region that a request is for. Where the body decides that, the query is made to say the same.
  func region(of request: inout APIRequest, _ context: APIContext) -> String {
    let own: String = context.agent.region
    if case .agent = place { return own }
    let named: String? = request.query["region"].flatMap { $0.isEmpty ? nil : $0 }
    switch region {
    case .local: return own
    case .requested, .authoritative: return named ?? own
    case .ofJob(let read):
      guard let others = context.server?.otherRegions else { return named ?? own }
      // "global" is what parsers and libraries write into a job that names no region, and some copy it into the query.
      func meant(_ name: String?) -> String? { name == "" || name == "global" ? nil : name }
      let queried: String? = others.contains("global") || own == "global" ? named : meant(named)
      // Without other regions the body need not be read here. Its mistakes are left to the handler.
      guard !others.isEmpty, let body = try? read(&request) else { return queried ?? own }
      var chosen: String = meant(body.region) ?? queried ?? meant(body.job?.region) ?? own
      if let regions = body.job?.regionNames, let first = regions.first, !regions.contains(chosen) { chosen = first }
      request.http = request.http.addressed(to: chosen)
      return chosen
    }
  }
}

extension HTTPRequest {
  /// The same request with this region in its query.
  func addressed(to region: String) -> HTTPRequest {
    let items: [HTTPQuery.Item] =
      query.items.filter { $0.name != "region" } + [HTTPQuery.Item(name: "region", value: region)]
    var request: HTTPRequest = self
    // The path was parsed before, and the query is encoded.
    request.target = (try? HTTPTarget(parsing: "\(target.rawPath)?\(HTTPQuery(items).encoded)")) ?? target
    return request
  }
}

/// The conditions of `Route.replicated(when:)`. A body that can't be read is left to the handler.
extension APIRequest {
  /// Whether the request creates, changes or deletes a global token.
  @Sendable static func isAboutGlobalToken(_ request: APIRequest, _ state: StateReader) -> Bool {
    let given: ACLToken? = request.http.method == .delete ? nil : try? request.body(ACLToken.self)
    let accessor: Identifier = given?.accessorID ?? Identifier(request.parameter("id")) ?? .none
    return state.aclTokens[accessor]?.value.global ?? given?.global ?? false
  }

  /// Whether the request is part of a login that ends with a global token.
  @Sendable static func isGlobalLogin(_ request: APIRequest, _ state: StateReader) -> Bool {
    let name: String = (try? request.body(NamedAuthMethod.self))?.authMethodName ?? ""
    return state.authMethod(name)?.tokenLocality == "global"
  }
}

/// What the bodies of all login requests have in common.
private struct NamedAuthMethod: Record {
  var authMethodName: String = ""

  mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "AuthMethodName", &authMethodName) }
}
