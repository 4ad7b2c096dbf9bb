internal import Codec
internal import HTTP
internal import Server

/// What other systems need to verify workload identities.
let identityRoutes: [Route] = [
  Route([.get], "/.well-known/jwks.json", .leader, .public) { request, context in
    // A rotated key signs at once, so verifiers must not keep the set for long.
    try request.json(try await context.theServer().identities.publishedKeys(), headers: ["Cache-Control": "max-age=60"])
  },
  Route([.get], "/.well-known/openid-configuration", .anyServer, .public) { request, context in
    let issuer = try context.theServer().configuration.identity.issuer
    guard !issuer.isEmpty else {
      throw APIError.notFound("OIDC Discovery endpoint disabled: set oidc_issuer in the servers' configuration")
    }
    let document: JSONObject = [
      "issuer": .string(issuer),
      "jwks_uri": .string((issuer.hasSuffix("/") ? issuer : issuer + "/") + ".well-known/jwks.json"),
      "id_token_signing_alg_values_supported": ["RS256", "EdDSA"],
      "response_types_supported": ["code"],
      "subject_types_supported": ["public"],
    ]
    return try request.json(document)
  },
]
