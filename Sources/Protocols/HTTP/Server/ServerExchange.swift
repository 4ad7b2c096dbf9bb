internal import CMicrohttpd
internal import Linux
internal import Synchronization

/// One request and its response: the object behind the library's per-request pointer.
///
/// Only the I/O thread that has the connection knows it, from the request line to the end of the response. What answers the
/// request is a task, with which it deals through `HandlerTask`.
///
///     head → body → handling → responding
final class ServerExchange {
  private enum Phase {
    case head
    case body(HTTPTarget)
    case handling(HandlerTask)
    case responding
  }

  private let server: ServerCore
  private let connection: ServerConnection
  private let rawTarget: String?
  private var phase = Phase.head
  private var method = HTTPMethod.get
  private var headers = HTTPHeaders()
  private var body: [UInt8] = []
  /// Bytes of the body that were dropped because it is over the limit.
  private var dropped = 0
  /// Set from when the request is in the server's table.
  private var task: HandlerTask?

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
    case .body(let target): return upload.isEmpty ? handle(native, target) : acceptBody(upload, target)
    case .handling(let task): return proceed(task)
    case .responding: return .cut
    }
  }

  private func acceptHead(_ native: OpaquePointer, _ method: UnsafePointer<CChar>?) -> Step {
    headers = readHeaders(of: native)
    let target: HTTPTarget
    do throws(HTTPTargetError) {
      guard let rawTarget else { throw HTTPTargetError(message: "the request target is not UTF-8: percent-encode it") }
      target = try HTTPTarget(parsing: rawTarget)
    } catch {
      return refuse(.text(error.message, status: .badRequest))
    }
    let length = headers["Content-Length"].flatMap { UInt64($0) } ?? 0
    guard fits(Int(clamping: length), target) else { return refuse(tooLarge(target)) }
    let extra = (length >> 16) * 1_000_000_000
    connection.deadline.store(
      UInt64(Clock.monotonicNanoseconds) &+ server.configuration.bodyTimeout.nanoseconds &+ extra, ordering: .relaxed)
    self.method = HTTPMethod(rawValue: method.map { String(cString: $0) } ?? "")
    body.reserveCapacity(min(Int(length), 1 << 20))
    phase = .body(target)
    return .goOn
  }

  private func acceptBody(_ upload: UnsafeRawBufferPointer, _ target: HTTPTarget) -> Step {
    if dropped > 0 || !fits(body.count + upload.count, target) {
      // The library takes no answer in the middle of a body: what is too much is dropped until its end, within reason.
      body = []
      dropped += upload.count
      return dropped <= 16 << 20 ? .goOn : .cut
    }
    body.append(contentsOf: upload)
    return .goOn
  }

  private func handle(_ native: OpaquePointer, _ target: HTTPTarget) -> Step {
    connection.deadline.store(0, ordering: .relaxed)
    guard dropped == 0 else { return refuse(tooLarge(target)) }
    let task = HandlerTask(server: server, connection: MHDConnection(pointer: native))
    guard server.exchanges.began(task) else { return refuse(.shuttingDown) }
    self.task = task
    if !connection.begin(task) { task.cancel() }
    task.start(
      HTTPRequest(method: method, target: target, headers: headers, body: body, remoteAddress: connection.remoteAddress)
    )
    (headers, body) = ([:], [])
    phase = .handling(task)
    return proceed(task)
  }

  private func proceed(_ task: HandlerTask) -> Step {
    guard let response = task.proceed() else { return .goOn }
    phase = .responding
    return .respond(response)
  }

  /// The library is done with the request, well or not.
  func completed() {
    connection.deadline.store(
      UInt64(Clock.monotonicNanoseconds) &+ server.configuration.idleTimeout.nanoseconds, ordering: .relaxed)
    guard let task else { return }
    task.completed()
    connection.end()
    server.exchanges.ended(task)
  }

  /// Answers without running the handler; the rest of the request is not read and the connection closes.
  private func refuse(_ response: HTTPResponse) -> Step {
    phase = .responding
    return .respond(PreparedResponse(response))
  }

  private func fits(_ bytes: Int, _ target: HTTPTarget) -> Bool {
    // Few are so large that it matters what is asked for.
    bytes <= server.configuration.maxBodyBytes || bytes <= bodyLimit(of: target)
  }

  private func bodyLimit(of target: HTTPTarget) -> Int {
    server.configuration.largeBodies[target.path] ?? server.configuration.maxBodyBytes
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
