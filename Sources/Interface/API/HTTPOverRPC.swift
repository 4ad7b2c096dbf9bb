public import Codec
internal import HTTP
internal import Locks
internal import Model
internal import Server
public import Transport

/// Requests of the API handed from one agent to another over a stream of the RPC transport.
///
/// The stream is opened with the request; the answer is a frame with status and headers, then the body's bytes as they
/// come, so that a followed log flows through any number of agents with the transport's own back-pressure.
public enum HTTPOverRPC {
  /// The method of the stream.
  public static let method = "HTTP.Request"

  /// Paths whose requests may have more than 64 MB, with their limits in bytes: a saved state is as large as it is.
  public static let largeBodies = ["/v1/operator/snapshot": 2 << 30]

  /// Bytes that the body of a request for a path may have at most.
  static func bodyLimit(of path: String) -> Int { largeBodies[path] ?? 64 << 20 }

  /// Longest head of an answer.
  private static let maximumHeadBytes = 1 << 20

  private struct Request: Record {
    var method = ""
    var target = ""
    var headers: [Header] = []
    var remoteAddress = ""
    var node: NodeCredential = NodeCredential()
    /// The number of a `Vouch`; 0 from an agent that knows none.
    var vouch: Int = 0

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Method", &method)
      v.field(2, "Target", &target)
      v.field(3, "Headers", &headers)
      v.field(4, "RemoteAddress", &remoteAddress)
      v.field(5, "NodeID", &node.id)
      v.field(6, "SecretID", &node.secret)
      v.field(7, "Vouch", &vouch)
    }
  }

  private struct Head: Record {
    var status = 0
    var headers: [Header] = []

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Status", &status)
      v.field(2, "Headers", &headers)
    }
  }

  private struct Header: Record {
    var name = ""
    var value = ""

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Name", &name)
      v.field(2, "Value", &value)
    }
  }

  /// Asks a server for its version, in the name of a registered node. This tells 0.5 from the releases before it.
  public static func version(ofServer connection: RPCConnection, node: Identifier, secret: Identifier) async throws
    -> String
  {
    let request = HTTPRequest(method: .get, target: try HTTPTarget(parsing: "/v1/agent/health"), remoteAddress: "")
    let response = try await forward(request, over: connection, as: NodeCredential(id: node, secret: secret))
    return response.headers["X-Serai-Version"] ?? ""
  }

  /// Hands a request on and answers with what comes back.
  /// - Parameter node: the identity of an agent that is only a client.
  static func forward(
    _ request: HTTPRequest, over connection: RPCConnection, as node: NodeCredential = NodeCredential()
  ) async throws -> HTTPResponse {
    var message = Request()
    message.node = node
    message.vouch = request.vouch.rawValue
    message.method = request.method.rawValue
    message.target = request.target.raw
    message.headers = request.headers.map { field in
      var header = Header()
      header.name = field.name
      header.value = field.value
      return header
    }
    message.remoteAddress = request.remoteAddress
    let stream = try await connection.openStream(method: method, body: Binary.encode(message))
    do {
      try await stream.write(length(request.body.count) + request.body)
      var buffer: [UInt8] = []
      while buffer.count < 4 || buffer.count - 4 < size(buffer) {
        guard let more = try await stream.read() else {
          throw APIError(.badGateway, "the agent that was asked ended its answer before it began")
        }
        buffer += more
        if buffer.count >= 4, size(buffer) > maximumHeadBytes {
          throw APIError(.badGateway, "the agent that was asked sent a head of \(size(buffer)) bytes")
        }
      }
      let end = 4 + size(buffer)
      let head = try Binary.decode(Head.self, fromPeer: buffer, range: 4..<end)
      return response(head, rest: Array(buffer[end...]), stream)
    } catch {
      stream.cancel()
      throw error
    }
  }

  private static func response(_ head: Head, rest: [UInt8], _ stream: RPCStream) -> HTTPResponse {
    var headers = HTTPHeaders()
    for header in head.headers { headers.append(header.name, header.value) }

    let pending = PendingBody(stream)
    if head.status == HTTPStatus.switchingProtocols.rawValue {
      return HTTPResponse(
        status: .switchingProtocols, headers: headers,
        body: .upgrade { socket in
          let stream = pending.take()
          await join(socket, stream, first: rest)
          // After a reset connection the other agent would otherwise wait for ever to send more.
          stream.cancel()
        })
    }
    return HTTPResponse(
      status: HTTPStatus(head.status), headers: headers,
      body: .stream { writer in
        let stream = pending.take()
        do {
          if !rest.isEmpty { try await writer.write(rest) }
          while let more = try await stream.read() { try await writer.write(more) }
        } catch {
          stream.cancel()
          throw error
        }
      })
  }

  /// Serves a stream of another agent; false for a stream that is none of these.
  /// - Throws: `RPCError` with `permissionDenied` for a caller that `ForwardingAccess` does not admit.
  public static func serve(_ request: RPCRequest, _ stream: RPCStream, _ api: API) async throws -> Bool {
    guard request.method == method else { return false }
    let message = try Binary.decode(Request.self, fromPeer: request.body)
    let target: HTTPTarget
    do throws(HTTPTargetError) {
      target = try HTTPTarget(parsing: message.target)
    } catch {
      throw RPCError(.invalid, error.message)
    }
    let verb: HTTPMethod = HTTPMethod(rawValue: message.method)
    do throws(RPCError) {
      try ForwardingAccess.check(request.connection, node: message.node, method: verb, path: target.path, api.context)
    } catch {
      // What such a peer says of the first sender is not believed.
      let refused = HTTPRequest(method: verb, target: target, remoteAddress: request.connection.remoteAddress)
      await api.context.audit?.recordRefusal(of: refused, .text(error.message, status: .forbidden))
      throw error
    }
    try api.context.server?.regions.requireMembership(toAnswer: request.connection)
    var headers = HTTPHeaders()
    for header in message.headers { headers.append(header.name, header.value) }
    var head = HTTPRequest(method: verb, target: target, headers: headers, remoteAddress: message.remoteAddress)
    head.vouch = await ForwardingAccess.vouch(message.vouch, of: request.connection.peer, api.context)
    let answer: HTTPResponse = try await respond(to: head, stream, api)
    try await write(answer, to: stream, hasBody: message.method != HTTPMethod.head.rawValue)
    return true
  }

  /// Screens and reads the body, as the HTTP server does, and has the request answered.
  private static func respond(to head: HTTPRequest, _ stream: RPCStream, _ api: API) async throws -> HTTPResponse {
    func read() async throws -> [UInt8] {
      guard let more = try await stream.read() else { throw RPCError(.invalid, "the request's body ended early") }
      return more
    }
    var first: [UInt8] = []
    while first.count < 4 { first += try await read() }
    let length: Int = size(first)
    guard length <= bodyLimit(of: head.target.path) else {
      throw RPCError(.resourceExhausted, "a body of \(length) bytes")
    }
    var verdict: HTTPBodyVerdict = length == 0 ? .hold : await api.screen(head, length: length).verdict
    if case .holdWithin(let budget) = verdict, let refusal = budget.take(length) { verdict = .refuse(refusal) }
    defer {
      if case .holdWithin(let budget) = verdict { budget.giveBack(length) }
      withExtendedLifetime(verdict) {}
    }
    let isHeld: Bool =
      switch verdict {
      case .hold, .holdWithin, .holdIn: true
      case .drop, .refuse: false
      }
    // The other agent reads no answer before it has sent everything.
    var request: HTTPRequest = head
    var (part, missing): (ArraySlice<UInt8>, Int) = (first.dropFirst(4), length)
    while true {
      if isHeld { request.body += part.prefix(missing) }
      missing -= part.count
      if missing <= 0 { break }
      part = try await read()[...]
    }
    if case .refuse(let refusal) = verdict { return refusal }
    return await api.respond(to: request)
  }

  /// - Parameter hasBody: false where only the head was asked for: a body that nobody reads may have no end.
  private static func write(_ answer: HTTPResponse, to stream: RPCStream, hasBody: Bool) async throws {
    var head = Head()
    head.status = answer.status.rawValue
    head.headers = answer.headers.map { field in
      var header = Header()
      header.name = field.name
      header.value = field.value
      return header
    }
    let bytes = Binary.encode(head)
    try await stream.write(length(bytes.count) + bytes)
    guard hasBody else { return }
    switch answer.body {
    case .bytes(let bytes): try await stream.write(bytes)
    case .stream(let produce): try await produce(HTTPBodyWriter(forwardingTo: { try await stream.write($0) }))
    case .upgrade(let serve):
      let (near, far) = try HTTPUpgradedSocket.pair()
      async let joined: Void = join(far, stream, first: [])
      await serve(near)
      near.close()
      await joined
    }
  }

  /// Moves bytes both ways between a connection that has left HTTP and the stream that carries it to another agent,
  /// until either side has ended.
  private static func join(_ socket: HTTPUpgradedSocket, _ stream: RPCStream, first: [UInt8]) async {
    await withTaskGroup(of: Void.self) { group in
      group.addTask {
        // The end of the one is the end of the other, whichever way it came.
        do {
          if !first.isEmpty { try await socket.write(first) }
          while let bytes = try await stream.read() { try await socket.write(bytes) }
        } catch {}
      }
      group.addTask {
        do {
          while true {
            let bytes = try await socket.read()
            if bytes.isEmpty { break }
            try await stream.write(bytes)
          }
          stream.finish()
        } catch {}
      }
      await group.next()
      group.cancelAll()
      socket.close()
    }
  }

  static func length(_ count: Int) -> [UInt8] {
    [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: count >> $0) }
  }

  private static func size(_ bytes: [UInt8]) -> Int { bytes[..<4].reduce(0) { $0 << 8 | Int($1) } }
}

extension HTTPResponse {
  /// Reads a forwarded answer to its end.
  /// - Returns: as much of it as an error's text can be.
  func shortBody() async throws -> [UInt8] {
    guard case .stream(let produce) = body else { return [] }
    let kept = Mutex<[UInt8]>([])
    try await produce(
      HTTPBodyWriter(forwardingTo: { bytes in kept.withLock { $0 += bytes.prefix((64 << 10) - $0.count) } }))
    return kept.withLock { $0 }
  }
}

/// The stream of a forwarded response, until its body is sent.
///
/// If the caller hangs up before that, the response is dropped and its body never runs. The stream is then cancelled, or the
/// other agent would keep its command running or its log open.
private final class PendingBody: Sendable {
  private let stream: RPCStream
  private let isTaken: Mutex<Bool> = .init(false)

  init(_ stream: RPCStream) { self.stream = stream }

  /// Hands the stream to the body, which must end it.
  func take() -> RPCStream {
    isTaken.withLock { $0 = true }
    return stream
  }

  deinit {
    if isTaken.withLock({ $0 }) { return }

    // A response may be dropped under a lock, where nothing may be cancelled.
    Task.detached { [stream] in stream.cancel() }
  }
}
