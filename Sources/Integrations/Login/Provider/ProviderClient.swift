internal import HTTP
internal import Linux

/// Makes requests to an identity provider.
struct ProviderClient: Sendable, Hashable {
  private static let timeout: Duration = .seconds(10)
  private static let largestAnswer: Int = 1 << 20

  /// CA certificates in PEM; the system's are trusted if there are none.
  let authorities: [String]

  init(authorities: [String]) { self.authorities = authorities.filter { !$0.isEmpty } }

  static func isWebURL(_ url: String) -> Bool {
    (url.hasPrefix("https://") || url.hasPrefix("http://")) && url.utf8.allSatisfy { $0 > 0x20 && $0 != 0x7F }
  }

  /// The body of a successful GET.
  func get(_ url: String, bearer: String? = nil) async throws(LoginError) -> [UInt8] {
    var request = HTTPClientRequest(url: url)
    request.headers["Authorization"] = bearer.map { "Bearer \($0)" }
    request.maxRedirects = 10
    // Keys that were asked for by HTTPS must not come by HTTP.
    request.followsToPlainHTTP = false
    let (status, body) = try await perform(request)
    guard status.isSuccess else { throw LoginError(.provider, "the identity provider answered \(status) at \(url)") }
    return body
  }

  /// Posts a form, and returns whatever is answered.
  func post(
    _ form: [(String, String)], to url: String, authorization: String?
  ) async throws(LoginError) -> (status: HTTPStatus, body: [UInt8]) {
    var request = HTTPClientRequest(method: .post, url: url, body: Array(Self.query(form).utf8))
    request.headers["Content-Type"] = "application/x-www-form-urlencoded"
    request.headers["Authorization"] = authorization
    return try await perform(request)
  }

  static func query(_ items: [(String, String)]) -> String {
    HTTPQuery(items.map { HTTPQuery.Item(name: $0.0, value: $0.1) }).encoded
  }

  private func perform(_ request: HTTPClientRequest) async throws(LoginError) -> (status: HTTPStatus, body: [UInt8]) {
    var request = request
    request.timeout = Self.timeout
    request.headers["Accept"] = "application/json"
    do {
      var configuration = HTTPClientConfiguration()
      // libcurl takes CAs from a file.
      let file = OpenFile(try FileDescriptor.memory(name: "provider-ca"))
      defer { withExtendedLifetime(file) {} }
      if !authorities.isEmpty {
        try file.descriptor.writeAll(Array(authorities.joined(separator: "\n").utf8))
        configuration.tls.caFile = "/proc/self/fd/\(file.descriptor.number)"
      }
      let response: HTTPClientResponse = try await HTTPClient(configuration: configuration).request(request)
      return (response.status, try await response.bytes(upTo: Self.largestAnswer))
    } catch {
      throw LoginError(.provider, "failed to reach the identity provider: \(error)")
    }
  }
}
