internal import Async
internal import Codec
internal import HTTP

/// Requests to the JSON APIs of Google Cloud and Azure.
struct RESTClient: Sendable {
  private let http: HTTPClient
  private let timeout: Duration
  private let attempts: Int

  private static let longestPause: Duration = .seconds(30)

  /// For a provider's API.
  init() { (http, timeout, attempts) = (HTTPClient(), .seconds(30), 4) }

  /// For a metadata service, which no proxy can reach.
  init(metadataTimeout: Duration, attempts: Int) {
    var configuration: HTTPClientConfiguration = HTTPClientConfiguration()
    configuration.usesProxy = false
    (http, timeout, self.attempts) = (HTTPClient(configuration: configuration), metadataTimeout, attempts)
  }

  func get(_ url: String, headers: HTTPHeaders) async throws(CloudError) -> JSONValue {
    try await json(HTTPClientRequest(url: url, headers: headers))
  }

  func post(_ url: String, form: [String: String]) async throws(CloudError) -> JSONValue {
    let body: String = form.map { "\($0.key)=\(percentEncoded($0.value))" }.sorted().joined(separator: "&")
    return try await json(
      HTTPClientRequest(
        method: .post, url: url, headers: ["Content-Type": "application/x-www-form-urlencoded"], body: Array(body.utf8))
    )
  }

  func text(_ url: String, headers: HTTPHeaders) async throws(CloudError) -> String {
    String(decoding: try await send(HTTPClientRequest(url: url, headers: headers)), as: UTF8.self)
  }

  private func json(_ request: HTTPClientRequest) async throws(CloudError) -> JSONValue {
    guard let value = Self.decoded(try await send(request)), value.objectValue != nil else {
      throw CloudError("the response to \(Self.name(of: request)) is no JSON object: check the endpoint")
    }
    return value
  }

  /// Repeats a request that was throttled or met a server error, after `Retry-After` or with exponential backoff.
  private func send(_ request: HTTPClientRequest) async throws(CloudError) -> [UInt8] {
    var request: HTTPClientRequest = request
    request.timeout = timeout
    var backoff: Backoff = Backoff(first: .milliseconds(400), limit: Self.longestPause)
    while true {
      let (response, body): (HTTPClientResponse, [UInt8])
      do throws(HTTPClientError) {
        response = try await http.request(request)
        body = try await response.bytes(upTo: 32 << 20)
      } catch {
        throw CloudError(error.message)
      }
      let status: Int = Int(response.status.rawValue)
      if status == 200 { return body }
      let document: JSONValue? = Self.decoded(body)
      let error: CloudError = Self.error(request, status, document)
      let asked: Duration = RetryAfter.pause(response.headers["Retry-After"]) ?? .zero
      guard Self.isTransient(status, document), backoff.attempts + 1 < attempts, asked <= Self.longestPause,
        await backoff.wait(atLeast: asked)
      else { throw error }
    }
  }

  /// Google reports a rate limit as 403 with a reason. Azure's metadata service answers 410 while it is updated.
  private static func isTransient(_ status: Int, _ document: JSONValue?) -> Bool {
    let reason: String? = document?["error"]?["errors"]?.arrayValue?.first?["reason"]?.stringValue
    return [408, 410, 429].contains(status) || status >= 500
      || ["rateLimitExceeded", "userRateLimitExceeded"].contains(reason)
  }

  /// Reads the APIs' `{"error": {…}}` and OAuth's `{"error": "…", "error_description": "…"}`.
  private static func error(_ request: HTTPClientRequest, _ status: Int, _ document: JSONValue?) -> CloudError {
    let error: JSONValue? = document?["error"]
    let code: String? = error?.stringValue ?? error?["status"]?.stringValue ?? error?["code"]?.stringValue
    let message: String? = (error?["message"] ?? document?["error_description"])?.stringValue
    let details: [String] = [code, message].compactMap { $0.map { String($0.prefix(300).prefix { !$0.isNewline }) } }
    return CloudError(
      (["\(name(of: request)) failed with status \(status)"] + details).joined(separator: ": "), status: status)
  }

  private static func name(of request: HTTPClientRequest) -> String {
    "\(request.method) \(request.url.prefix { $0 != "?" })"
  }

  static func decoded(_ body: [UInt8]) -> JSONValue? { try? JSON.decode(JSONValue.self, from: body, limits: .request) }
}
