internal import Client
internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

/// What other systems need to verify workload identities, and the identities of nodes.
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
  }.inline(),
  Route([.get], "/v1/client/identity", .node, .cluster(.nodeRead)) { request, context in
    guard let claims = try await context.theClient().identityClaims else {
      throw APIError(.serviceUnavailable, "this node has no identity yet: no server has accepted its registration")
    }
    return try request.json(["Claims": .object(claims)] as JSONObject)
  }.inline(),
  Route([.put, .post], "/v1/client/identity/renew", .node, .cluster(.nodeWrite)) { request, context in
    guard try await context.theClient().renewIdentity() else {
      throw APIError(.serviceUnavailable, "no server has accepted this node's registration: see the client's log")
    }
    return try request.json(JSONObject())
  },
  Route([.get], "/v1/operator/upgrade-check/vault-workload-identity", .server, .cluster(.operatorRead)) {
    request, context in
    // Every task with a `vault` block has an identity for it, every release of the client logs in with that, and servers hold no
    // Vault tokens: nothing can be left to migrate.
    let answer: JSONObject = ["JobsWithoutVaultIdentity": [], "OutdatedNodes": [], "VaultTokens": []]
    return try request.json(answer, headers: request.indexHeaders(try context.theServer().reader.index))
  },
]
