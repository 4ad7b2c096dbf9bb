internal import ACL
internal import Client
internal import Codec
internal import HTTP
internal import Model
internal import Server

/// Authenticates requests and checks their routes' rights.
extension APIContext {
  /// Fills in the request's caller and checks `right`. After a refusal the caller is still set, if its token is valid.
  func admit(_ request: inout APIRequest, to right: Right) async throws {
    guard await requiresRights(of: request.http) else { return request.caller = .unrestricted }
    if right.isPublic { return }
    if right.filtersNamespaces { request.listedCapabilities = right.capabilities }
    do {
      let bearer: String = request.http.bearer
      if let known = server?.acl.knownCaller(withBearer: bearer) {
        request.caller = known
      } else {
        request.caller = try await caller(withBearer: bearer, isFresh: false)
      }
      try await right.check(&request, self)
    } catch let error as APIError where error.status == .forbidden {
      // The token or the policy may be newer than what this agent knows.
      guard server != nil || request.caller.isChecked else { throw error }
      do throws(ServerError) { try await server?.catchUpBeforeRefusal() } catch let noLeader {
        if request.caller.isChecked { throw error }
        guard case .anyone = right.kind else { throw APIError(noLeader) }
        return request.caller = Caller(.anonymous, rights: .none)
      }
      request.caller = .unknown
      request.caller = try await caller(withBearer: request.http.bearer, isFresh: true)
      try await right.check(&request, self)
    } catch let error as APIError where error.status == .serviceUnavailable {
      // Metrics are wanted most while the servers are away.
      guard case .anyone = right.kind else { throw error }
      request.caller = Caller(.anonymous, rights: .none)
    }
  }

  /// Admits a WebSocket by the token of its first message, and reports the outcome, which its status 101 did not tell.
  func admitAfterHandshake(_ request: APIRequest, to right: Right, token: () async throws -> String) async throws
    -> APIRequest
  {
    var request: APIRequest = request
    do {
      request.http.headers["X-Nomad-Token"] = try await token()
      try await admit(&request, to: right)
      try await audit?.recordReceipt(of: RequestOutcome(session: request))
    } catch {
      await audit?.recordRefusal(of: request, error)
      throw error
    }
    await audit?.recordCompletion(of: RequestOutcome(session: request))
    return request
  }

  /// Refuses a request without a valid token or workload identity, whether or not ACLs are on.
  /// The messages end with the word that is Nomad's whole answer.
  func requireToken(_ request: HTTPRequest) async throws(APIError) {
    guard !request.bearer.isEmpty else {
      throw APIError(.unauthorized, "the request needs a token or the task's workload identity: Unauthorized")
    }

    do throws(APIError) {
      try await requireKnownToken(request)
    } catch {
      throw error.status == .forbidden ? APIError(.forbidden, error.message + ": Forbidden") : error
    }
  }

  private func requireKnownToken(_ request: HTTPRequest) async throws(APIError) {
    do throws(APIError) {
      _ = try await caller(withBearer: request.bearer, isFresh: false)
    } catch {
      guard let server else { throw error }
      do throws(ServerError) { try await server.catchUpBeforeRefusal() } catch { throw APIError(error) }
      _ = try await caller(withBearer: request.bearer, isFresh: true)
    }
  }

  private func caller(withBearer bearer: String, isFresh: Bool) async throws(APIError) -> Caller {
    guard let server else { return try await resolver.caller(withBearer: bearer, isFresh: isFresh, try theClient()) }
    do throws(ServerError) {
      return try await server.acl.caller(withBearer: bearer)
    } catch {
      throw error.kind == .permissionDenied ? .denied(error.message) : APIError(error)
    }
  }
}
