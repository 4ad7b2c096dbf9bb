public import HTTP

/// What the port `consul_api` does with a request.
extension API {
  /// Answers `/v1/<path>` as `/v1/consul/<path>`, so that no other route can be reached there. Consul's header and query
  /// parameter for the token stand for Nomad's header.
  public func consulHandling(of request: HTTPRequest) -> HTTPHandling {
    guard request.method == .get || request.method == .head else {
      return refusing(
        request,
        with: .text(
          "Serai's Consul API only reads: register services in jobs, and write keys with `serai var put consul/kv/<key>`",
          status: .methodNotAllowed, headers: ["Allow": "GET, HEAD"]))
    }
    let path = request.target.rawPath.drop { $0 == "/" }
    let query = HTTPQuery(request.query.items.filter { $0.name != "token" }).encoded
    // Consul and Nomad answer these two alike.
    if path == "v1/status/leader" || path == "v1/status/peers" { return handling(of: request) }
    let rest = path == "v1/kv/" ? "kv" : path.dropFirst("v1/".count)
    guard path.hasPrefix("v1/"),
      let target = try? HTTPTarget(parsing: "/v1/consul/\(rest)" + (query.isEmpty ? "" : "?" + query))
    else {
      return .inline { .text("Invalid URL: this port serves Consul's catalog and health API", status: .notFound) }
    }
    var rewritten = request
    rewritten.target = target
    if let token = [request.query["token"], request.headers["X-Consul-Token"]].compactMap({ $0 }).first(where: {
      !$0.isEmpty
    }) {
      rewritten.headers["X-Nomad-Token"] = token
    }
    rewritten.headers["X-Consul-Token"] = nil
    return handling(of: rewritten)
  }
}
