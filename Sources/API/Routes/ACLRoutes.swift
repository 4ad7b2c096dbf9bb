internal import Codec
internal import HTTP

/// The answers of a cluster without ACLs. Clients ask for their own token to find out whether they need one.
let aclRoutes: [Route] = [
  Route([.get], "/v1/acl/token/self", .agent) { request, _ in
    let token: JSONValue = [
      "AccessorID": "acls-disabled", "SecretID": "", "Name": "ACLs disabled token", "Type": "client",
      "Policies": .null, "Roles": .null, "Global": false, "Hash": .null, "CreateTime": "0001-01-01T00:00:00Z",
      "ExpirationTime": .null, "ExpirationTTL": "", "CreateIndex": 0, "ModifyIndex": 0,
    ]
    return try request.json(token, headers: request.indexHeaders(1))
  },
  Route([.get, .put, .post, .delete], "/v1/acl/:path*", .agent) { _, _ in
    // Clients compare this text.
    throw APIError.badRequest("ACL support disabled")
  },
]
