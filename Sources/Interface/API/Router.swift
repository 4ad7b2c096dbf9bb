internal import HTTP
internal import TLS

/// One path of the API and what answers it.
struct Route: Sendable {
  /// Where a route is answered.
  enum Place: Sendable {
    /// By any agent itself.
    case agent
    /// By a server; other agents hand the request on to one. What changes something is answered by the leader; what only
    /// reads by the server that is asked, once it knows that it has the newest state, or at once with `?stale`.
    case server
    /// By the leader, also what only reads.
    case leader
    /// By the leader, whose queue knows why jobs wait; with `?stale` by the server that is asked.
    case scheduler
    /// By any server itself; other agents hand the request on to one.
    case anyServer
    /// By the agent that runs the allocation named by this path parameter.
    case allocation(String)
    /// The same with an item of the query instead.
    case queriedAllocation(String)
    /// By the agent of the node that `node_id` names, by the server that `server_id` names, or by the agent that is asked.
    case node

    /// Whether the request may have to go to some node's agent.
    var isNode: Bool {
      switch self {
      case .allocation, .queriedAllocation, .node: true
      case .agent, .server, .leader, .scheduler, .anyServer: false
      }
    }
  }

  /// A part of the pattern.
  private enum Part {
    case literal(String)
    /// One segment, or as many as the other parts leave.
    case parameter(String, takesRest: Bool)
  }

  let methods: [HTTPMethod]
  /// Literal segments, and parameters as `:name`; one of them may be `:name*`, which takes one or more segments, for ids with
  /// slashes.
  let pattern: [String]
  /// The pattern as it was written.
  let path: String
  private let parts: [Part]
  /// How many segments are literal.
  let literals: Int
  let place: Place
  /// What a caller needs while ACLs are on.
  let right: Right
  /// Which region answers.
  var region: RegionChoice = .requested
  /// Whether the route answers that ACLs are disabled while they are.
  var needsACLs: Bool = false
  /// Whether the token may come in the first message of a WebSocket, because browsers can't set headers there.
  var takesHandshake: Bool = false
  /// Whether `?filter=` selects from what the route lists.
  var isFiltered = false
  /// Whether the route changes nothing although its method says so.
  var onlyReads = false
  /// When the route is answered on the thread that read the request.
  var inlineRule: InlineRule = .never
  /// What the audit log records of the body.
  var subjectsInBody: (@Sendable (inout APIRequest) throws -> [AuditSubject])?
  /// Whether a GET may have a body, as in Nomad.
  var takesBodyWithGET: Bool = false
  /// Whether the caller's certificate goes along in a header, wherever the request is answered.
  var isToldOfCallersCertificate: Bool = false
  var metrics: RouteMetrics = RouteMetrics()
  let handle: @Sendable (APIRequest, APIContext) async throws -> HTTPResponse

  init(
    _ methods: [HTTPMethod], _ path: String, _ place: Place, _ right: Right,
    _ handle: @escaping @Sendable (APIRequest, APIContext) async throws -> HTTPResponse
  ) {
    self.methods = methods
    pattern = path.split(separator: "/").map(String.init)
    self.path = path
    literals = pattern.count { !$0.hasPrefix(":") }
    parts = pattern.map { part in
      part.hasPrefix(":")
        ? .parameter(String(part.dropFirst().prefix { $0 != "*" }), takesRest: part.hasSuffix("*")) : .literal(part)
    }
    self.place = place
    self.right = right
    self.handle = handle
  }

  /// The same route, under the names that Nomad has for the timer and the rate of its RPC, and for a client's timer.
  func measured(_ timer: String?, _ rate: String, onClient clientTimer: String? = nil) -> Route {
    var route = self
    route.metrics = RouteMetrics(timer: timer, rate: rate, clientTimer: clientTimer)
    return route
  }

  /// The same route, which finds a `CertificateNote` of the caller among the headers.
  func toldOfCallersCertificate() -> Route {
    var route = self
    route.isToldOfCallersCertificate = true
    return route
  }

  /// The request with what the route needs to know of its connection.
  func completing(_ request: HTTPRequest) -> HTTPRequest {
    guard isToldOfCallersCertificate, let shown = request.clientCertificate else { return request }
    var request: HTTPRequest = request
    request.headers[CertificateNote.header] = CertificateNote(name: shown.commonName, expiry: shown.expiry).text
    return request
  }

  /// The same route, which acts on `?filter=`.
  func filtered() -> Route {
    var route = self
    route.isFiltered = true
    return route
  }

  /// The same route, which takes a body only to know what to read.
  func reading() -> Route {
    var route = self
    route.onlyReads = true
    return route
  }

  /// The same route, which reads the body of a GET too.
  func withBodyInGET() -> Route {
    var route: Route = self
    route.takesBodyWithGET = true
    return route
  }

  /// The same route, which exists only while ACLs are on.
  func onlyWithACLs() -> Route {
    var route = self
    route.needsACLs = true
    return route
  }

  /// The same route, whose handler is `runSession` and admits a request with `ws_handshake` itself.
  func withHandshake() -> Route {
    var route = self
    route.takesHandshake = true
    return route
  }

  /// Whether the route is one for this path.
  func fits(_ segments: [String]) -> Bool {
    var position = 0
    for part in parts {
      switch part {
      case .literal(let text):
        guard position < segments.count, segments[position] == text else { return false }
        position += 1
      case .parameter(_, let takesRest):
        let count = takesRest ? segments.count - parts.count + 1 : 1
        guard count >= 1, position + count <= segments.count, count > 1 || !segments[position].isEmpty else {
          return false
        }
        position += count
      }
    }
    return position == segments.count
  }

  /// The path parameters by name, in a path that fits.
  func parameters(in segments: [String]) -> [String: String] {
    var parameters: [String: String] = [:]
    var position = 0
    for part in parts {
      guard case .parameter(let name, let takesRest) = part else {
        position += 1
        continue
      }
      let end = position + (takesRest ? segments.count - parts.count + 1 : 1)
      var value = segments[position]
      for segment in segments[position..<end].dropFirst() { value += "/" + segment }
      parameters[name] = value
      position = end
    }
    return parameters
  }
}

/// All routes.
struct Router: Sendable {
  let routes: [Route]
  /// The routes by their second segment, which all have as a literal (`/v1/jobs`), in the order of the table: a request is
  /// compared with a handful of them.
  private let bySecondSegment: [String: [Route]]

  init(routes: [Route]) {
    self.routes = routes
    bySecondSegment = Dictionary(grouping: routes) { $0.pattern.count > 1 ? $0.pattern[1] : "" }
  }

  /// What a path leads to.
  enum Finding {
    case route(Route, [String: String])
    /// The path exists, but not for this method.
    case wrongMethod(allowed: [HTTPMethod])
    case nothing
  }

  /// Routes with more literal segments win over those with parameters; the table lists them in that order. They win for
  /// every method: `DELETE /v1/job/x/summary` must not delete a job called "x/summary".
  func find(_ method: HTTPMethod, _ segments: [String]) -> Finding {
    // "//v1/jobs" comes from those whose address of the agent ends with a slash.
    if segments.count > 1, segments[0].isEmpty { return find(method, Array(segments.drop { $0.isEmpty })) }
    let wanted = method == .head ? .get : method
    var allowed: [HTTPMethod] = []
    var literals = 0
    for route in bySecondSegment[segments.count > 1 ? segments[1] : ""] ?? [] where route.literals >= literals {
      guard route.fits(segments) else { continue }
      literals = route.literals
      if route.methods.contains(wanted) { return .route(route, route.parameters(in: segments)) }
      allowed += route.methods.filter { !allowed.contains($0) }
    }
    return allowed.isEmpty ? .nothing : .wrongMethod(allowed: allowed)
  }
}
