internal import ACL
internal import Codec
internal import HTTP
internal import Model

/// A request with what its route matched.
struct APIRequest: Sendable {
  var http: HTTPRequest
  /// Path parameters by name.
  let parameters: [String: String]
  /// See `Route.onlyReads`.
  var onlyReads = false
  /// Who made the request. It has no rights until the request is admitted.
  var caller: Caller = .unknown
  /// What the caller needs in a namespace to see it in a list; empty where the route's right is not about lists.
  var listedCapabilities: [Capability] = []
  /// The right that is still to be checked, with the token of a WebSocket's first message.
  var deferredRight: Right?
  /// False once a blocking query has done its waiting.
  var mayWait: Bool = true
  /// Is told what the body is read as. Tests find the routes' fields with it.
  var onBody: (@Sendable (any Record.Type) -> Void)?
  /// What later lines of the audit log about a stream or a WebSocket have in common with the first.
  var audited: (id: Identifier, subjects: [AuditSubject]?) = (.none, nil)
  /// The body, where checking the right or the audit log has read it.
  private var parsedBody: (any Sendable)?

  init(http: HTTPRequest, parameters: [String: String], onlyReads: Bool = false) {
    (self.http, self.parameters, self.onlyReads) = (http, parameters, onlyReads)
  }

  var query: HTTPQuery { http.query }

  /// Whether the request changes nothing.
  var isReading: Bool { onlyReads || http.method == .get || http.method == .head }

  func parameter(_ name: String) -> String { parameters[name] ?? "" }

  /// The namespace asked for, `default` when none is; "*" stands for all.
  var namespace: String {
    let given = query["namespace"] ?? http.headers["X-Nomad-Namespace"] ?? ""
    return given.isEmpty ? "default" : given
  }

  /// A boolean of the query; present without a value is true.
  func flag(_ name: String) throws(APIError) -> Bool {
    guard let text = query[name] else { return false }
    switch text.lowercased() {
    case "", "true", "1", "t": return true
    case "false", "0", "f": return false
    default: throw .badRequest("the query's \(name) is true or false, not \"\(text)\"")
    }
  }

  /// A whole number of the query; nil if it is absent or empty.
  /// - Parameter range: what the handler can compute with.
  func integer<Number: FixedWidthInteger>(_ name: String, in range: ClosedRange<Number>) throws(APIError) -> Number? {
    guard let text = query[name], !text.isEmpty else { return nil }
    guard let number = Number(text, in: range) else {
      throw .badRequest(
        "the query's \(name) must be a whole number from \(range.lowerBound) to \(range.upperBound), not \"\(text)\"")
    }
    return number
  }

  /// The same, where a number outside the range stands for the nearest one in it.
  func integer<Number: FixedWidthInteger>(_ name: String, clampedTo range: ClosedRange<Number>) throws(APIError)
    -> Number?
  {
    guard let text = query[name], !text.isEmpty else { return nil }
    guard let number = Int128(text, in: Int128(Int64.min)...Int128(UInt64.max)) else {
      throw .badRequest("the query's \(name) must be a whole number, not \"\(text)\"")
    }
    return min(max(Number(clamping: number), range.lowerBound), range.upperBound)
  }

  /// An id in the path.
  func identifier(_ name: String, _ kind: String) throws(APIError) -> Identifier {
    guard let id = Identifier(parameter(name)), !id.isNone else { throw .notFound("\(kind) not found") }
    return id
  }

  /// An allocation's id in the query.
  func queriedIdentifier(_ item: String) throws(APIError) -> Identifier {
    let text = query[item] ?? ""
    guard !text.isEmpty else { throw .badRequest("no allocation is named: the query's \(item)") }
    guard let id = Identifier(text), !id.isNone else { throw .badRequest("\"\(text)\" is no allocation's id") }
    return id
  }

  /// The body as JSON. An empty one is all defaults.
  func body<Body: Record>(_ type: Body.Type) throws(APIError) -> Body {
    onBody?(type)
    if http.body.isEmpty { return Body() }
    if let known = parsedBody as? Body { return known }
    return try APIError.wrapping("the body can't be read") { try JSON.decode(type, from: http.body, limits: .request) }
  }

  /// The same, kept so that the handler does not read it again.
  mutating func keptBody<Body: Record>(_ type: Body.Type) throws(APIError) -> Body {
    let read: Body = try body(type)
    parsedBody = read
    return read
  }

  /// The same, but there must be one.
  func requiredBody<Body: Record>(_ type: Body.Type) throws(APIError) -> Body {
    guard !http.body.isEmpty else { throw .badRequest("the request has no body") }
    return try body(type)
  }

  /// Since when and how long a blocking query waits; nil for an immediate answer.
  func blocking() throws(APIError) -> (index: UInt64, wait: Nanoseconds)? {
    guard mayWait, let text = query["index"], !text.isEmpty else { return nil }
    guard let index = UInt64(text, in: 0...UInt64.max) else {
      throw .badRequest("Invalid index: \"\(text)\" is no whole number")
    }
    var wait = Nanoseconds.minutes(5)
    if let text = query["wait"], !text.isEmpty {
      if let parsed = Nanoseconds(parsing: text) {
        wait = parsed
      } else {
        throw .badRequest("Invalid wait time: \"\(text)\" is no duration such as 30s or 5m")
      }
    }
    if index == 0 { return nil }
    // A sixteenth of jitter, so that many waiting clients don't all come back at once.
    let bounded = min(max(wait, .zero), .minutes(10))
    let jitter = bounded.count / 16
    return (index, bounded + Nanoseconds(jitter > 0 ? Int64.random(in: 0...jitter) : 0))
  }

  /// Answers JSON, with white space when `?pretty` asks for it.
  func json<T: FieldValue>(_ value: T, headers: HTTPHeaders = [:]) throws(APIError) -> HTTPResponse {
    try json(headers: headers) { value.write(to: &$0) }
  }

  /// The same for a list. What it shows of an element exists only while that is written.
  func list<Element: Sendable, Shown: FieldValue>(
    _ elements: [Element], index: UInt64, show: @escaping @Sendable (Element) -> Shown
  ) throws(APIError) -> HTTPResponse {
    try json(headers: indexHeaders(index)) { $0.writeList(of: elements, show: show) }
  }

  /// The same for a caller who writes the text.
  func json(headers: HTTPHeaders, write: @escaping JSONText.Write) throws(APIError) -> HTTPResponse {
    JSONText(isPretty: try flag("pretty"), write).response(headers: headers)
  }

  /// The headers that say which state an answer comes from.
  func indexHeaders(_ index: UInt64) -> HTTPHeaders {
    ["X-Nomad-Index": "\(index)", "X-Nomad-LastContact": "0", "X-Nomad-KnownLeader": "true"]
  }

  /// Answers that there is no such thing; whoever waits for it to come asks again from this index on.
  func missing(_ message: String, index: UInt64) -> HTTPResponse {
    .text(message, status: .notFound, headers: indexHeaders(index))
  }
}
