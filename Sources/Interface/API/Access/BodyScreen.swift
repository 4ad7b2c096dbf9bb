internal import ACL
internal import Client
internal import Codec
public import HTTP
internal import Model
internal import Server

/// Decides on a request's head whether its body is held.
extension API {
  /// A body of this size is held for anybody: its connection has more than that for the head. So a login gets through while
  /// the budget is used up.
  static let smallBodyBytes: Int = 16 << 10
  /// What the larger bodies of callers who have shown no right may have together.
  static let anonymousBodyBytes: Int = 32 << 20
  /// The same for those of all other callers, who wait for room instead. Management tokens have as much again.
  static let queuedBodyBytes: Int = 256 << 20
  /// How long a body waits for room. Agents that hand bodies to each other could otherwise wait for ever.
  static let queuedBodyTimeout: Duration = .seconds(300)

  /// For a request that has a body.
  /// - Parameters:
  ///   - length: nil for a chunked body.
  ///   - requiresToken: as for `handling`.
  public func screen(_ head: HTTPRequest, length: Int?, requiresToken: Bool = false) -> HTTPBodyScreening {
    guard case .route(let route, let parameters) = router.find(head.method, head.target.segments) else {
      return .decided(.drop)
    }
    let isSmall: Bool = length ?? .max <= Self.smallBodyBytes
    if head.method == .get || head.method == .head {
      guard route.takesBodyWithGET else { return .decided(.drop) }
    }
    if isSmall { return .decided(.hold) }
    if let length, length > route.bodyLimit { return .decided(.refuse(route.bodyIsTooLarge.response)) }
    let request = APIRequest(http: head, parameters: parameters, onlyReads: route.onlyReads)
    return .pending { await verdict(on: request, route, upTo: length ?? route.bodyLimit, requiresToken: requiresToken) }
  }

  private func verdict(on head: APIRequest, _ route: Route, upTo bytes: Int, requiresToken: Bool) async
    -> HTTPBodyVerdict
  {
    var request: APIRequest = head
    request.http = await context.vouched(head.http, for: route)
    do {
      if requiresToken { try await context.requireToken(head.http) }
      guard await context.requiresRights(of: request.http) else { return await context.bodies.verdict(forUpTo: bytes) }
      try await context.admit(&request, to: route.right.onHead)
    } catch {
      // Only another region knows its local tokens, and a client's servers may ask for none.
      let serversAreOpen: Bool = await context.serversMayBeOpen
      if !requiresToken, serversAreOpen || (!head.http.bearer.isEmpty && mayLeaveRegion(head, route)) {
        return .holdWithin(context.anonymousBodies)
      }
      return .refuse(await refusal(of: request, route, APIError(error)))
    }
    let caller: Caller = request.caller
    if caller.rights.isManagement { return await context.managementBodies.verdict(forUpTo: bytes) }
    guard caller.isIdentified, !route.right.capabilities.isEmpty else { return .holdWithin(context.anonymousBodies) }
    return await context.bodies.verdict(forUpTo: bytes)
  }

  private func mayLeaveRegion(_ head: APIRequest, _ route: Route) -> Bool {
    if context.server?.otherRegions.isEmpty == true { return false }
    if case .ofJob = route.region { return true }
    var request: APIRequest = head
    return route.region(of: &request, context) != context.agent.region
  }

  private func refusal(of request: APIRequest, _ route: Route, _ error: APIError) async -> HTTPResponse {
    var outcome = RequestOutcome(request: request.http)
    (outcome.id, outcome.route) = (Identifier.random(), route.path)
    (outcome.isReading, outcome.status, outcome.error) = (request.isReading, error.status, error.message)
    outcome.caller = request.caller.isChecked ? request.caller : nil
    if context.audit != nil {
      var read: APIRequest = request
      outcome.subjects = await route.subjects(of: &read, context, isTrusted: false)
    }
    await context.audit?.recordCompletion(of: outcome)
    return await context.advising(error, to: outcome).response
  }
}

extension Route {
  /// The body of a route that asks for no right: a search, or a login with a token that lists many groups.
  static let openBodyBytes: Int = 256 << 10

  /// Bytes that a request's body may have. It follows from the right, so that no route lets strangers have much parsed.
  var bodyLimit: Int {
    switch right.kind {
    case .public, .anyone, .anyToken: Self.openBodyBytes
    case .cluster, .namespace, .listing, .checked: HTTPOverRPC.bodyLimit(of: path)
    }
  }

  var bodyIsTooLarge: APIError { APIError(.contentTooLarge, "the request body is larger than \(bodyLimit) bytes") }
}

extension Right {
  /// As much of it as can be checked without the body.
  fileprivate var onHead: Right {
    guard case .checked = kind else { return self }
    return Right(kind: .checked { _, _ in }, capabilities: capabilities)
  }
}
