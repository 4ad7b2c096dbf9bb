public import Codec
public import HTTP

/// One request to Vault's API.
public struct VaultRequest: Sendable, CustomStringConvertible {
  /// The method.
  public var method: HTTPMethod
  /// What follows `/v1/`, not encoded.
  public var path: String
  /// Query parameters.
  public var query: HTTPQuery = HTTPQuery()
  /// Sent as JSON.
  public var body: JSONObject?
  /// Empty for none.
  public var token: String
  /// Empty for the configured one.
  public var namespace: String
  /// False for the endpoints that exist only in the root namespace.
  public var usesNamespace: Bool = true
  /// For the whole exchange.
  public var timeout: Duration = .seconds(30)

  /// A request without a query.
  public init(_ method: HTTPMethod, _ path: String, body: JSONObject? = nil, token: String = "", namespace: String = "")
  {
    (self.method, self.path, self.body, self.token, self.namespace) = (method, path, body, token, namespace)
  }

  /// Method and path, for messages.
  public var description: String { "\(method) /v1/\(segments.joined(separator: "/"))" }

  private var segments: [String] { path.split(atASCII: "/", omittingEmptySubsequences: true).map(String.init) }

  func encoded(base: String, defaultNamespace: String) throws(VaultError) -> HTTPClientRequest {
    guard !segments.contains(where: { $0 == "." || $0 == ".." }) else {
      throw VaultError("\(self): a path must not have . or .. in it", status: 400)
    }
    let namespace = namespace.isEmpty ? defaultNamespace : namespace
    guard !(token + namespace).utf8.contains(where: { $0 < 0x20 || $0 == 0x7F }) else {
      throw VaultError("\(self): the token or the namespace has a control character", status: 400)
    }
    var headers: HTTPHeaders = ["X-Vault-Request": "true"]
    if !token.isEmpty { headers["X-Vault-Token"] = token }
    if usesNamespace, !namespace.isEmpty { headers["X-Vault-Namespace"] = namespace }
    if body != nil { headers["Content-Type"] = "application/json" }
    let url = "\(base)/v1/\(segments.map(percentEncoded).joined(separator: "/"))"
    return HTTPClientRequest(
      method: method, url: query.items.isEmpty ? url : url + "?" + query.encoded, headers: headers,
      body: body.map { JSON.encode($0) }, timeout: timeout)
  }
}
