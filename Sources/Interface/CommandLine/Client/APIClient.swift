internal import Async
internal import Codec
internal import HTTP
internal import Net

/// The agent's HTTP API on the calling thread: one request at a time, no thread of its own.
struct APIClient: Sendable {
  let settings: ConnectionSettings
  /// For everything but blocking queries and streams. Generous, as a garbage collection of a large cluster takes its time.
  var timeout: Duration = .seconds(300)
  /// Keeps connections open between requests. Without it, each request has a connection of its own.
  var pool: HTTPClient?

  /// How long a blocking query may stay open at the server before it answers with what it had.
  static let blockingWait = "60s"
  /// How much later than asked a server may answer a blocking query.
  private static let blockingMargin: Duration = .seconds(15)

  // MARK: reading

  /// The answer of a GET, decoded.
  /// - Parameter namespace: instead of the one that the flags or the environment name; "*" for all where a list is read.
  func get<T: FieldValue>(_ path: String, _ query: [String: String] = [:], namespace: String? = nil) throws -> T {
    try JSON.decode(T.self, from: try raw(path, query, namespace: namespace))
  }

  /// The answer of a GET as it came.
  func raw(_ path: String, _ query: [String: String] = [:], namespace: String? = nil) throws -> [UInt8] {
    try perform(request(.get, path, query, namespace)).body
  }

  /// A list, or a page of it, as it came, and where the next page begins.
  func page(_ path: String, _ query: [String: String]) throws -> (bytes: [UInt8], next: String?) {
    let (bytes, headers) = try list(path, query)
    return (bytes, headers.nextToken)
  }

  /// The same with all that the agent says of its answer.
  func list(_ path: String, _ query: [String: String]) throws -> (bytes: [UInt8], headers: HTTPHeaders) {
    let result = try perform(request(.get, path, query, nil))
    return (result.body, result.headers)
  }

  /// The answer of a GET as it came, also when it comes with a status that is no success but an answer all the same.
  func raw(_ path: String, also status: HTTPStatus) throws -> [UInt8] {
    try perform(request(.get, path, [:], nil), also: status).body
  }

  /// Like `get`, but nil for what does not exist: a 404, or an answer of `null`.
  func optional<T: FieldValue>(_ path: String, _ query: [String: String] = [:], namespace: String? = nil) throws -> T? {
    do {
      let bytes = try raw(path, query, namespace: namespace)
      if try JSON.decode(JSONValue.self, from: bytes) == .null { return nil }
      return try JSON.decode(T.self, from: bytes)
    } catch let error as APIError where error.status == .notFound {
      return nil
    }
  }

  /// A GET that returns when something has changed since `index`, or after a minute.
  /// - Parameter index: what the last answer came with; 0 for an answer at once.
  func blocking<T: FieldValue>(
    _ path: String, after index: UInt64, namespace: String? = nil, wait: String = Self.blockingWait
  ) throws -> (value: T, index: UInt64) {
    var query: [String: String] = [:]
    if index > 0 { query = ["index": "\(index)", "wait": wait] }
    var request = request(.get, path, query, namespace)
    // A connection can be lost without notice although its agent answers on new ones.
    let longest: Duration = .nanoseconds((Nanoseconds(parsing: wait) ?? .minutes(1)).count) + Self.blockingMargin
    request.timeout = settings.agents == nil ? nil : longest
    let result = try perform(request)
    let seen = UInt64(result.headers["X-Nomad-Index"], in: 0...UInt64.max) ?? 0
    // An index that went back means that the servers' state was restored: begin again. One below 1 would not block.
    return (try JSON.decode(T.self, from: result.body), seen < index ? 1 : max(seen, 1))
  }

  /// Reads something after each of its changes until `find` has found in it what is sought.
  func watch<T: FieldValue, Found>(
    _ path: String, namespace: String? = nil, until find: (T) throws -> Found?
  ) throws -> Found {
    var index: UInt64 = 0
    while true {
      let (value, seen): (T, UInt64) = try blocking(path, after: index, namespace: namespace)
      if let found = try find(value) { return found }
      index = seen
    }
  }

  /// As `blocking`, but it returns within half a second: for what is watched beside something else.
  func blockingShortly<T: FieldValue>(_ path: String, after index: UInt64) throws -> (value: T, index: UInt64) {
    try blocking(path, after: index, wait: "500ms")
  }

  /// A GET, or with a body a PUT, whose answer is used while it arrives.
  func stream(
    _ path: String, _ query: [String: String] = [:], namespace: String? = nil, body: [UInt8]? = nil,
    headers: [(String, String)] = [], repeating items: [(String, String)] = [], onChunk: ([UInt8]) -> Void
  ) throws {
    var request = request(body == nil ? .get : .put, path, query, namespace, body: body, repeating: items)
    for (name, value) in headers { request.headers[name] = value }
    request.timeout = nil
    var isSuccess = false
    var refusal: [UInt8] = []
    let head = try performStreaming(request) { head in
      isSuccess = head.status.isSuccess
    } chunk: { chunk in
      if isSuccess {
        onChunk(chunk)
      } else if refusal.count < APIError.longestText {
        refusal += chunk
      }
    }
    if !isSuccess { throw APIError(request, head.status, refusal) }
  }

  // MARK: changing

  /// A PUT with a JSON body; the answer decoded.
  func put<Body: FieldValue, T: FieldValue>(
    _ path: String, _ query: [String: String] = [:], body: Body, namespace: String? = nil
  ) throws -> T {
    try JSON.decode(T.self, from: try perform(request(.put, path, query, namespace, body: JSON.encode(body))).body)
  }

  /// A PUT without a body whose query may name one thing several times; the answer decoded.
  func put<T: FieldValue>(_ path: String, repeating items: [(String, String)]) throws -> T {
    try JSON.decode(T.self, from: try perform(request(.put, path, [:], nil, repeating: items)).body)
  }

  /// The same when the answer is not looked at.
  func send(_ path: String, repeating items: [(String, String)]) throws {
    _ = try perform(request(.put, path, [:], nil, repeating: items))
  }

  /// A DELETE; the answer decoded.
  func delete<T: FieldValue>(
    _ path: String, _ query: [String: String] = [:], namespace: String? = nil, body: JSONObject? = nil
  ) throws -> T {
    try JSON.decode(
      T.self, from: try perform(request(.delete, path, query, namespace, body: body.map { JSON.encode($0) })).body)
  }

  /// A PUT with a JSON body; the answer's bytes.
  @discardableResult
  func send<Body: FieldValue>(_ path: String, body: Body, namespace: String? = nil) throws -> [UInt8] {
    try perform(request(.put, path, [:], namespace, body: JSON.encode(body))).body
  }

  /// A request with headers of its own and no body; the answer's bytes.
  func send(
    _ method: HTTPMethod, _ path: String, _ query: [String: String], namespace: String?, headers: HTTPHeaders
  ) throws -> [UInt8] {
    var request: HTTPClientRequest = request(method, path, query, namespace)
    for field in headers { request.headers[field.name] = field.value }
    return try perform(request).body
  }

  /// A PUT of bytes; what the agent says beside its answer.
  func send(_ path: String, _ query: [String: String] = [:], bytes: [UInt8], headers: [(String, String)] = []) throws
    -> HTTPHeaders
  {
    var request = request(.put, path, query, nil, body: bytes)
    for (name, value) in headers { request.headers[name] = value }
    request.headers["Content-Type"] = "application/octet-stream"
    return try perform(request).headers
  }

  /// A DELETE whose answer is not looked at.
  func remove(_ path: String, _ query: [String: String] = [:]) throws {
    _ = try perform(request(.delete, path, query, nil))
  }

  /// Opens a WebSocket.
  /// - Throws: `APIError` when the agent answers something else.
  func webSocket(_ path: String, _ query: [String: String], namespace: String? = nil) async throws -> WebSocket {
    let agent: APIClient = await BlockingPool.shared.run { pinned(to: address) }
    let request = try agent.addressed(request(.get, path, query, namespace))
    do {
      return try await WebSocket.connect(request, configuration: try agent.configuration())
    } catch let refusal as WebSocketRefusal {
      throw APIError(request, refusal.status, refusal.body)
    } catch {
      throw await BlockingPool.shared.run { agent.settings.explaining(error) }
    }
  }

  // MARK: requests

  /// Any request, with whatever answer it gets.
  func exchange(_ method: HTTPMethod, _ path: String) throws -> HTTPClient.Result {
    try exchange(request(method, path, [:], nil))
  }

  /// The same for an answer that is used while it arrives, and may never end.
  /// - Parameter path: may have a query of its own.
  func exchange(
    _ method: HTTPMethod, _ path: String, _ query: [String: String], headers: [(String, String)], body: [UInt8]?,
    onHead: (HTTPClientResponseHead) -> Void, onChunk: ([UInt8]) -> Void
  ) throws -> HTTPStatus {
    let (path, items) = try Self.split(path)
    var request = request(method, path, query, nil, body: body, repeating: items)
    for (name, value) in headers { request.headers[name] = value }
    request.timeout = nil
    return try performStreaming(request, head: onHead, chunk: onChunk).status
  }

  /// What such a request goes to.
  func url(_ path: String, _ query: [String: String]) throws -> String {
    let (path, items) = try Self.split(path)
    return try addressed(request(.get, path, query, nil, repeating: items)).url
  }

  private static func split(_ path: String) throws -> (path: String, items: [(String, String)]) {
    guard let mark = path.firstIndex(of: "?") else { return (path, []) }
    let query = try HTTPQuery(parsing: path[path.index(after: mark)...])
    return (String(path[..<mark]), query.items.map { ($0.name, $0.value) })
  }

  /// A GET whose failure is not explained, which could take another connection.
  func probe(_ path: String) throws -> HTTPClient.Result {
    try HTTPClient.perform(addressed(request(.get, path, [:], nil)), configuration: try configuration())
  }

  private func exchange(_ request: HTTPClientRequest) throws -> HTTPClient.Result {
    try onAnyAgent(isRepeatable: { request.method == .get }) { agent in
      do { return try agent.exchange(addressed: watching(agent, in: agent.addressed(request)), over: pool) } catch {
        throw agent.settings.explaining(error)
      }
    }
  }

  private func exchange(addressed request: HTTPClientRequest, over pool: HTTPClient?) throws(HTTPClientError)
    -> HTTPClient.Result
  {
    let configuration: HTTPClientConfiguration = try configuration()

    // After a change of agents, the pool may be for another Unix socket.
    guard let pool, pool.configuration.unixSocketPath == configuration.unixSocketPath else {
      return try HTTPClient.perform(request, configuration: configuration)
    }
    return try waiting { () async throws(HTTPClientError) -> HTTPClient.Result in try await pool.result(of: request) }
  }

  /// For a command that sends thousands of requests. A connection for each would cost a TLS handshake, and could use up
  /// the host's ports.
  func keepingConnections() throws(HTTPClientError) -> APIClient {
    APIClient(settings: settings, timeout: timeout, pool: HTTPClient(configuration: try configuration()))
  }

  private func performStreaming(
    _ request: HTTPClientRequest, head: (HTTPClientResponseHead) -> Void, chunk: ([UInt8]) -> Void
  ) throws -> HTTPClientResponseHead {
    // Another agent would send again what the caller has used already.
    var hasBegun: Bool = false
    return try onAnyAgent(isRepeatable: { request.method == .get && !hasBegun }) { agent in
      do {
        return try HTTPClient.performStreaming(
          watching(agent, in: agent.addressed(request)), configuration: try agent.configuration(),
          head: {
            hasBegun = true
            head($0)
          }, chunk: chunk)
      } catch {
        throw agent.settings.explaining(error)
      }
    }
  }

  private func perform(_ request: HTTPClientRequest, also status: HTTPStatus? = nil) throws -> HTTPClient.Result {
    let result = try exchange(request)
    guard result.status.isSuccess || result.status == status else {
      throw APIError(request, result.status, result.body)
    }
    return result
  }

  /// The request with this client's agent before its path.
  private func addressed(_ request: HTTPClientRequest) throws(HTTPClientError) -> HTTPClientRequest {
    var addressed: HTTPClientRequest = request
    addressed.url = try base() + request.url
    return addressed
  }

  /// A request for any agent: its URL is only the path and the query.
  private func request(
    _ method: HTTPMethod, _ path: String, _ query: [String: String], _ namespace: String?, body: [UInt8]? = nil,
    repeating repeated: [(String, String)] = []
  ) -> HTTPClientRequest {
    var items = repeated.map { HTTPQuery.Item(name: $0.0, value: $0.1) }
    items += query.map { HTTPQuery.Item(name: $0.key, value: $0.value) }.sorted { $0.name < $1.name }
    if let region = settings.region, !items.contains(where: { $0.name == "region" }) {
      items.append(.init(name: "region", value: region))
    }
    if let namespace = namespace ?? settings.namespace { items.append(.init(name: "namespace", value: namespace)) }
    var headers: HTTPHeaders = [:]
    if let token = settings.token { headers["X-Nomad-Token"] = token }
    if body != nil { headers["Content-Type"] = "application/json" }
    let suffix = items.isEmpty ? "" : "?" + HTTPQuery(items).encoded
    return HTTPClientRequest(
      method: method, url: path + suffix, headers: headers, body: body, timeout: timeout)
  }

  /// What stands before the path in every URL.
  func base() throws(HTTPClientError) -> String {
    let agent: HTTPAddress = try HTTPAddress(parsing: address)
    var base: URLParts = URLParts(agent.base)
    if operatorSocket(for: agent) != nil { base.scheme = "http" }
    if let auth = settings.httpAuth {
      let parts = auth.split(atASCII: ":", maxSplits: 1, omittingEmptySubsequences: false).map {
        String($0).pathEncoded
      }
      base.userInfo = parts.joined(separator: ":")
    }
    return base.description
  }

  /// How the agent is reached and trusted.
  func configuration() throws(HTTPClientError) -> HTTPClientConfiguration {
    var configuration = HTTPClientConfiguration()
    configuration.isForAgent = true
    let agent: HTTPAddress = try HTTPAddress(parsing: address)
    configuration.unixSocketPath = agent.unixSocketPath ?? operatorSocket(for: agent)
    if let path = configuration.unixSocketPath { configuration.takeConnection = { Self.takeProbe(to: path) } }
    configuration.tls.caFile = settings.caCertificate
    configuration.tls.caPath = settings.caPath
    configuration.tls.certificateFile = settings.clientCertificate
    configuration.tls.keyFile = settings.clientKey
    configuration.tls.serverName = settings.tlsServerName
    configuration.tls.skipVerify = settings.tlsSkipVerify
    return configuration
  }
}

/// An agent's answer that is no success.
struct APIError: Error, CustomStringConvertible {
  /// Bytes of the agent's text that are shown at most.
  static let longestText = 64 << 10

  let method: HTTPMethod
  let path: String
  let status: HTTPStatus
  /// What the agent says.
  let text: String

  init(_ request: HTTPClientRequest, _ status: HTTPStatus, _ body: [UInt8]) {
    method = request.method
    path =
      request.url.range(of: "/v1/").map { String(request.url[$0.lowerBound...].prefix { $0 != "?" }) } ?? request.url
    self.status = status
    var body = body.prefix(Self.longestText)
    while let last = body.last, last == 0x0A || last == 0x0D || last == 0x20 { body.removeLast() }
    text = String(decoding: body, as: UTF8.self)
  }

  /// `Unexpected response code: 404 (job not found)`, as scripts know it, and what can be done about it.
  var description: String {
    let advice: String? =
      switch status {
      case .unauthorized: "the token lacks permission for this: pass another with -token or NOMAD_TOKEN"
      case .forbidden where text.hasPrefix("Permission denied: ACL token expired"):
        "log in again, or pass another token with -token or NOMAD_TOKEN"
      // The agent has said how to get a credential.
      case .forbidden where text.contains("in the group serai") || text.contains("NOMAD_TOKEN"): nil
      // Other things are forbidden to everybody.
      case .forbidden where text.hasPrefix("Permission denied"):
        "the token lacks permission for this: pass another with -token or NOMAD_TOKEN"
      case .methodNotAllowed: "this agent's version does not support \(method) \(path)"
      case .badGateway, .serviceUnavailable, .gatewayTimeout: "check the agent's log and try again"
      default: nil
      }
    return "Unexpected response code: \(status) (\(text.isEmpty ? "\(method) \(path)" : text))"
      + (advice.map { ": " + $0 } ?? "")
  }
}

extension HTTPHeaders {
  /// Where the next page of a list begins; nil for the last one.
  var nextToken: String? { self["X-Nomad-NextToken"].flatMap { $0.isEmpty ? nil : $0 } }
}

extension String {
  /// Fit for one segment of a URL's path.
  var pathEncoded: String { percentEncoded(self) }
}

extension String {
  /// Where `needle` first is.
  fileprivate func range(of needle: String) -> Range<String.Index>? {
    var start = startIndex
    while start < endIndex {
      if let end = index(start, offsetBy: needle.count, limitedBy: endIndex), self[start..<end] == needle {
        return start..<end
      }
      start = index(after: start)
    }
    return nil
  }
}
