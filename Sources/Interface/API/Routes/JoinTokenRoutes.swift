internal import Codec
internal import HTTP
internal import Server

/// Join tokens are made on a server's machine, without the API. Only a revocation goes through the log.
let joinTokenRoutes: [Route] = [
  Route([.delete], "/v1/operator/join-token/:id", .server, .management) { request, context in
    guard let id = Identifier(request.parameter("id")), !id.isNone else {
      throw APIError.badRequest("a join token's ID is a UUID, which `serai setup token` has printed")
    }
    return request.empty(index: try await context.theServer().identities.revokeJoinToken(id))
  }
]
