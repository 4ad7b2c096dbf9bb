internal import Linux

/// One request and where its answers go.
struct Call: Sendable {
  let id: UInt64
  let channel: UInt64
  let target: GRPCChannel.Target
  let tls: GRPCTLS?
  let method: String
  let request: [UInt8]
  /// In `Clock.monotonicNanoseconds`; nil for a stream.
  let deadline: Int64?
  /// Gets each message. An error cancels the call and becomes its status.
  let receive: @Sendable ([UInt8]) throws(GRPCStatus) -> Void
  /// Called once, last.
  let finish: @Sendable (GRPCStatus) -> Void
  /// Whether more messages follow `request`.
  var streamsRequests: Bool = false
}

/// The calls on one HTTP/2 connection. It belongs to the thread of `GRPCLoop`.
final class Connection {
  private struct Stream {
    let call: Call
    var reader: ResponseReader = ResponseReader()
  }

  let channel: UInt64
  let socket: ClientSocket
  private let target: GRPCChannel.Target
  private let session: HTTP2Session
  private var streams: [Int32: Stream] = [:]
  /// Who waits for messages to leave.
  private var senders: [(stream: Int32, done: @Sendable () -> Void)] = []
  /// A call has timed out, so the server may be gone without a word. New calls get a new connection.
  private var isSuspect: Bool = false

  init(for call: Call) throws(GRPCStatus) {
    channel = call.channel
    target = call.target
    session = try HTTP2Session()
    socket = try ClientSocket(call.target, tls: call.tls)
  }

  var acceptsCalls: Bool { !isSuspect && session.acceptsRequests }

  /// It has no calls and will get none.
  var isSpent: Bool { streams.isEmpty && !acceptsCalls }

  var nextDeadline: Int64? { streams.values.lazy.compactMap(\.call.deadline).min() }

  func start(_ call: Call) throws(GRPCStatus) {
    var headers: [(name: String, value: String)] = [
      (":method", "POST"), (":scheme", call.tls == nil ? "http" : "https"), (":path", call.method),
      (":authority", call.tls?.serverName ?? target.authority), ("te", "trailers"),
      ("content-type", "application/grpc"), ("user-agent", "serai"),
    ]
    if let deadline = call.deadline {
      // The header takes eight digits. Rounding up lets our own deadline pass first.
      let milliseconds: Int64 = max(0, deadline - Clock.monotonicNanoseconds) / 1_000_000 + 1
      let timeout: String = milliseconds < 100_000_000 ? "\(milliseconds)m" : "\(milliseconds / 60000 + 1)M"
      headers.append(("grpc-timeout", timeout))
    }
    let body: [UInt8] = ResponseReader.framed(call.request)
    streams[try session.request(headers: headers, body: body, isComplete: !call.streamsRequests)] = Stream(call: call)
  }

  /// Sends a further message of a call. `done` is called when it has left or the call has ended.
  /// - Returns: false if the call is not on this connection.
  func send(_ message: [UInt8], call id: UInt64, done: @escaping @Sendable () -> Void) -> Bool {
    guard let stream = streams.first(where: { $0.value.call.id == id })?.key else { return false }
    session.append(ResponseReader.framed(message), to: stream)
    senders.append((stream, done))
    return true
  }

  func cancel(call id: UInt64) {
    guard let stream = streams.first(where: { $0.value.call.id == id })?.key else { return }
    abandon(stream, GRPCStatus(code: .cancelled, message: "the call was cancelled"))
  }

  func expire(now: Int64) {
    for (number, stream) in streams where stream.call.deadline.map({ $0 <= now }) == true {
      isSuspect = true
      abandon(
        number, GRPCStatus(code: .deadlineExceeded, message: "\(target) did not answer \(stream.call.method) in time"))
    }
  }

  /// Reads and writes what the socket allows. After an error the connection is over.
  func transfer() throws(GRPCStatus) {
    try session.receive(socket.receive())
    deliver()
    try socket.flush()
    if socket.isReady { try socket.queue(session.takeOutput()) }
    try socket.flush()
    deliver()
    releaseSenders()
    if session.hasEnded { throw target.unavailable("the server has gone away, or does not speak HTTP/2") }
  }

  /// Ends every call.
  func fail(_ status: GRPCStatus) {
    for stream in streams.values { stream.call.finish(status) }
    streams = [:]
    releaseSenders()
  }

  private func releaseSenders() {
    senders.removeAll { stream, done in
      if streams[stream] != nil, session.hasUnsent(stream) { return false }
      done()
      return true
    }
  }

  private func deliver() {
    for event in session.takeEvents() {
      switch event {
      case .header(let stream, let name, let value): streams[stream]?.reader.header(name, value)
      case .data(let stream, let bytes):
        do throws(GRPCStatus) {
          for message in try streams[stream]?.reader.data(bytes) ?? [] { try streams[stream]?.call.receive(message) }
        } catch {
          abandon(stream, error)
        }
      case .closed(let number, let reset):
        if let stream = streams.removeValue(forKey: number) { stream.call.finish(stream.reader.status(reset: reset)) }
      }
    }
  }

  private func abandon(_ stream: Int32, _ status: GRPCStatus) {
    session.cancel(stream)
    streams.removeValue(forKey: stream)?.call.finish(status)
  }
}
