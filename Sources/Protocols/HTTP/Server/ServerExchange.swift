internal import CMicrohttpd
internal import Linux
internal import Locks

/// One request and its response: the object behind the library's per-request pointer.
///
/// Only the I/O thread that has the connection knows it, from the request line to the end of the response. What answers the
/// request is a task, with which it deals through `HandlerTask`.
///
///     head → screening → body → handling → responding
final class ServerExchange {
  private enum Phase {
    case head
    case screening(HTTPTarget, HandlerTask)
    case body(HTTPTarget)
    case handling(HandlerTask)
    case responding
  }

  /// So much of a body that is not held is read all the same. To close on unread bytes resets the connection, and a client
  /// that is still sending would lose the answer.
  static let droppedBytes: Int = 16 << 20

  private let server: ServerCore
  private let connection: ServerConnection
  private let rawTarget: String?
  private var phase = Phase.head
  private var method = HTTPMethod.get
  private var headers = HTTPHeaders()
  private var body: [UInt8] = []
  /// What the head says of the body; nil if it is chunked.
  private var length: Int?
  private var verdict: HTTPBodyVerdict = .hold
  /// When the body began to be read, on the monotonic clock.
  private var bodyStart: UInt64 = 0
  /// Bytes of the body that were read and not held.
  private var dropped = 0
  /// What the body has taken from a budget.
  private var charge: (budget: HTTPBodyBudget, bytes: Int)?
  /// Set from when the request is in the server's table.
  private var task: HandlerTask?
  /// The upgrade of the queued response, which the library may call until the exchange has completed.
  var upgrade: UpgradeContext?

  init(server: ServerCore, connection: ServerConnection, rawTarget: String?) {
    self.server = server
    self.connection = connection
    self.rawTarget = rawTarget
  }

  /// What the I/O thread shall do next.
  enum Step {
    /// Come back with the next part, or when the connection is resumed.
    case goOn
    /// Queue this response.
    case respond(PreparedResponse)
    /// Cut the connection.
    case cut
  }

  /// The library calls with the head, then with each part of the body, then with none; and again after each resume.
  func advance(_ native: OpaquePointer, method: UnsafePointer<CChar>?, upload: UnsafeRawBufferPointer) -> Step {
    switch phase {
    case .head: return acceptHead(native, method)
    case .screening(let target, let task): return awaitVerdict(of: task, target)
    case .body(let target): return upload.isEmpty ? handle(native, target) : acceptBody(upload, target)
    case .handling(let task): return proceed(task, native)
    case .responding: return .cut
    }
  }

  private func acceptHead(_ native: OpaquePointer, _ method: UnsafePointer<CChar>?) -> Step {
    headers = readHeaders(of: native)
    let limit: Int = server.configuration.maxHeaderBytes
    let fieldBytes: Int = headers.fields.reduce(0) { $0 + $1.name.utf8.count + $1.value.utf8.count }
    guard (rawTarget?.utf8.count ?? 0) + fieldBytes <= limit else {
      return refuse(.text("the request line and headers are larger than \(limit) bytes", status: .headersTooLarge))
    }
    let target: HTTPTarget
    do throws(HTTPTargetError) {
      guard let rawTarget else { throw HTTPTargetError(message: "the request target is not UTF-8: percent-encode it") }
      target = try HTTPTarget(parsing: rawTarget)
    } catch {
      return refuse(.text(error.message, status: .badRequest))
    }
    self.method = HTTPMethod(rawValue: method.map { String(cString: $0) } ?? "")
    // The library has refused a length that is no number, and ignores it beside an encoding.
    length =
      headers["Transfer-Encoding"] != nil
      ? nil : headers["Content-Length"].map { Int($0, in: 0...Int.max) ?? .max } ?? 0
    guard fits(length ?? 0, target) else { return refuse(tooLarge(target)) }
    guard length != 0, let screen = server.configuration.screen else { return beginBody(.hold, target) }
    var head = HTTPRequest(
      method: self.method, target: target, headers: headers, remoteAddress: connection.remoteAddress)
    head.peer = connection.peer
    switch screen(head, length) {
    case .decided(let verdict): return beginBody(verdict, target)
    case .pending(let decide):
      guard let task = beginTask(native) else { return refuse(.shuttingDown) }
      task.start(deciding: decide)
      phase = .screening(target, task)
      return awaitVerdict(of: task, target)
    }
  }

  private func awaitVerdict(of task: HandlerTask, _ target: HTTPTarget) -> Step {
    switch task.proceed() {
    case nil: return .goOn
    case .upgrade: return .cut
    case .response(let response):
      phase = .responding
      return .respond(response)
    case .verdict(let verdict):
      endTask()
      return beginBody(verdict, target)
    }
  }

  private func beginBody(_ given: HTTPBodyVerdict, _ target: HTTPTarget) -> Step {
    verdict = given
    let announced: Int = length ?? 0
    bodyStart = UInt64(Clock.monotonicNanoseconds)
    chargeBudget(announced)
    switch verdict {
    case .hold, .holdIn: body.reserveCapacity(min(announced, 1 << 20))
    case .holdWithin: body.reserveCapacity(announced)
    case .drop:
      if announced > Self.droppedBytes { return refuse(.text("this request takes no body", status: .contentTooLarge)) }
    case .refuse(let response):
      if announced > Self.droppedBytes || headers["Expect"] != nil { return refuse(response) }
    }
    setBodyDeadline()
    phase = .body(target)
    return .goOn
  }

  /// A large body gets more time for what it has announced, or if it is chunked for what has arrived.
  private func setBodyDeadline() {
    var deadline: UInt64 = bodyStart &+ server.configuration.bodyTimeout.nanoseconds
    switch verdict {
    case .hold, .holdIn: deadline &+= UInt64((length ?? body.count) >> 16) &* 1_000_000_000
    case .holdWithin, .drop, .refuse: break
    }
    connection.deadline.store(deadline, ordering: .relaxed)
  }

  private func acceptBody(_ upload: UnsafeRawBufferPointer, _ target: HTTPTarget) -> Step {
    if length == nil { chargeBudget(upload.count) }
    switch verdict {
    case .hold, .holdWithin, .holdIn:
      if fits(body.count + upload.count, target) {
        body.append(contentsOf: upload)
        if length == nil { setBodyDeadline() }
        return .goOn
      }
      verdict = .refuse(tooLarge(target))
    case .drop, .refuse: break
    }
    // The library takes no answer in the middle of a body.
    releaseBody()
    dropped += upload.count
    return dropped <= Self.droppedBytes ? .goOn : .cut
  }

  /// Turns the verdict into a refusal if its budget has no room.
  private func chargeBudget(_ bytes: Int) {
    guard case .holdWithin(let budget) = verdict else { return }
    if let refusal = budget.take(bytes) { return verdict = .refuse(refusal) }
    charge = (budget, (charge?.bytes ?? 0) + bytes)
  }

  private func releaseBody() {
    body = []
    if case .holdIn = verdict { verdict = .drop }
    if let (budget, bytes) = charge.take() { budget.giveBack(bytes) }
  }

  /// Nil if the server is stopping.
  private func beginTask(_ native: OpaquePointer) -> HandlerTask? {
    connection.deadline.store(0, ordering: .relaxed)
    let task = HandlerTask(server: server, connection: MHDConnection(pointer: native))
    guard server.exchanges.began(task) else { return nil }
    self.task = task
    if !connection.begin(task) { task.cancel() }
    return task
  }

  private func handle(_ native: OpaquePointer, _ target: HTTPTarget) -> Step {
    if case .refuse(let response) = verdict { return refuse(response) }
    if case .holdIn(let room) = verdict { room.shrink(to: body.count) }
    guard let task = beginTask(native) else { return refuse(.shuttingDown) }
    var request: HTTPRequest = HTTPRequest(
      method: method, target: target, headers: headers, body: body, remoteAddress: connection.remoteAddress)
    if connection.security != nil { request.clientCertificate = connection.clientCertificate.withLock { $0 } }
    request.peer = connection.peer
    task.start(request)
    (headers, body) = ([:], [])
    phase = .handling(task)
    return proceed(task, native)
  }

  private func proceed(_ task: HandlerTask, _ native: OpaquePointer) -> Step {
    switch task.proceed() {
    case nil, .verdict: return .goOn
    case .response(let response):
      phase = .responding
      return .respond(response)
    case .upgrade(let upgrade):
      phase = .responding
      return upgrade.begin(on: native, server: server) ? .goOn : .cut
    }
  }

  /// The library is done with the request, well or not.
  func completed() {
    connection.deadline.store(
      UInt64(Clock.monotonicNanoseconds) &+ server.configuration.idleTimeout.nanoseconds, ordering: .relaxed)
    releaseBody()
    endTask()
  }

  private func endTask() {
    guard let task = task.take() else { return }
    task.completed()
    connection.end()
    server.exchanges.ended(task)
  }

  /// Answers without running the handler; the rest of the request is not read and the connection closes.
  private func refuse(_ response: HTTPResponse) -> Step {
    if [413, 429].contains(response.status.rawValue), let target = try? HTTPTarget(parsing: rawTarget ?? "") {
      server.configuration.onRefusedBody?(
        HTTPRequest(method: method, target: target, headers: headers, remoteAddress: connection.remoteAddress), response
      )
    }
    var response: HTTPResponse = response
    for (name, value) in server.configuration.responseHeaders { response.headers[name] = value }
    phase = .responding
    return .respond(PreparedResponse(response))
  }

  private func fits(_ bytes: Int, _ target: HTTPTarget) -> Bool {
    if case .holdIn(let room) = verdict, bytes > room.limit { return false }
    // Few are so large that it matters what is asked for.
    return bytes <= server.configuration.maxBodyBytes || bytes <= bodyLimit(of: target)
  }

  private func bodyLimit(of target: HTTPTarget) -> Int {
    let limit: Int = server.configuration.largeBodies[target.path] ?? server.configuration.maxBodyBytes
    return if case .holdIn(let room) = verdict { min(limit, room.limit) } else { limit }
  }

  private func tooLarge(_ target: HTTPTarget) -> HTTPResponse {
    .text("the request body is larger than \(bodyLimit(of: target)) bytes", status: .contentTooLarge)
  }

  private func readHeaders(of native: OpaquePointer) -> HTTPHeaders {
    var headers = HTTPHeaders()
    withUnsafeMutablePointer(to: &headers) { pointer in
      _ = serai_mhd_headers(
        native,
        { context, _, name, nameSize, value, valueSize in
          guard let context, let name else { return SERAI_MHD_YES }
          let headers = context.assumingMemoryBound(to: HTTPHeaders.self)
          headers.pointee.append(text(name, nameSize), value.map { text($0, valueSize) } ?? "")
          return SERAI_MHD_YES
        }, pointer)
    }
    return headers
  }
}

private func text(_ bytes: UnsafePointer<CChar>, _ count: Int) -> String {
  String(decoding: UnsafeRawBufferPointer(start: bytes, count: count), as: UTF8.self)
}
