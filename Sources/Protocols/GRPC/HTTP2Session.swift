internal import CNghttp2

/// The client side of an HTTP/2 connection over memory, by libnghttp2. It belongs to one thread.
final class HTTP2Session {
  enum Event {
    case header(stream: Int32, name: String, value: [UInt8])
    case data(stream: Int32, [UInt8])
    /// `reset` names the error that closed the stream.
    case closed(stream: Int32, reset: String?)
  }

  private var session: OpaquePointer?
  private var events: [Event] = []
  /// What is left to send of each request's body.
  private var bodies: [Int32: ArraySlice<UInt8>] = [:]
  /// The requests to whose bodies more may be added.
  private var unfinished: Set<Int32> = []

  init() throws(GRPCStatus) {
    if let problem = serai_nghttp2_try_load() {
      throw GRPCStatus(code: .unavailable, message: String(cString: problem))
    }
    var callbacks: OpaquePointer?
    try Self.check(nghttp2_session_callbacks_new(&callbacks))
    defer { nghttp2_session_callbacks_del(callbacks) }
    nghttp2_session_callbacks_set_on_header_callback(callbacks) { _, frame, name, nameCount, value, count, _, context in
      guard let frame else { return 0 }
      let text: String = String(decoding: UnsafeBufferPointer(start: name, count: nameCount), as: UTF8.self)
      // Other headers are not kept, so that a server cannot fill memory with them.
      guard [":status", "grpc-status", "grpc-message"].contains(text) else { return 0 }
      let bytes: [UInt8] = Array(UnsafeBufferPointer(start: value, count: min(count, 4096)))
      HTTP2Session.from(context)?.events.append(.header(stream: frame.pointee.hd.stream_id, name: text, value: bytes))
      return 0
    }
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks) { _, _, stream, data, count, context in
      let bytes: [UInt8] = Array(UnsafeBufferPointer(start: data, count: count))
      HTTP2Session.from(context)?.events.append(.data(stream: stream, bytes))
      return 0
    }
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks) { _, stream, code, context in
      let reset: String? = code == 0 ? nil : String(cString: nghttp2_http2_strerror(code))
      HTTP2Session.from(context)?.bodies[stream] = nil
      HTTP2Session.from(context)?.unfinished.remove(stream)
      HTTP2Session.from(context)?.events.append(.closed(stream: stream, reset: reset))
      return 0
    }
    try Self.check(nghttp2_session_client_new(&session, callbacks, Unmanaged.passUnretained(self).toOpaque()))
    let noPush: nghttp2_settings_entry = .init(settings_id: Int32(NGHTTP2_SETTINGS_ENABLE_PUSH.rawValue), value: 0)
    try Self.check(nghttp2_submit_settings(session, 0, [noPush], 1))
  }

  deinit { if let session { nghttp2_session_del(session) } }

  /// False after GOAWAY, or when the stream numbers are used up.
  var acceptsRequests: Bool { nghttp2_session_check_request_allowed(session) != 0 }

  /// Nothing more will be read or written.
  var hasEnded: Bool { nghttp2_session_want_read(session) == 0 && nghttp2_session_want_write(session) == 0 }

  /// Queues a request and returns its stream.
  /// - Parameter isComplete: false if `append` will add to the body.
  func request(headers: [(name: String, value: String)], body: [UInt8], isComplete: Bool = true) throws(GRPCStatus)
    -> Int32
  {
    var source: nghttp2_data_provider = nghttp2_data_provider()
    source.read_callback = { _, stream, target, room, flags, _, context in
      guard let owner = HTTP2Session.from(context), let rest = owner.bodies[stream] else {
        return Int(NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE.rawValue)
      }
      let isComplete: Bool = !owner.unfinished.contains(stream)
      if rest.isEmpty, !isComplete { return Int(NGHTTP2_ERR_DEFERRED.rawValue) }
      let count: Int = min(room, rest.count)
      UnsafeMutableRawBufferPointer(start: target, count: count).copyBytes(from: rest.prefix(count))
      owner.bodies[stream] = rest.dropFirst(count)
      if count == rest.count, isComplete { flags?.pointee |= NGHTTP2_DATA_FLAG_EOF.rawValue }
      return count
    }
    var text: [UInt8] = headers.flatMap { Array($0.name.utf8) + $0.value.utf8 }
    let stream: Int32 = text.withUnsafeMutableBufferPointer { buffer in
      var next: UnsafeMutablePointer<UInt8>? = buffer.baseAddress
      let pairs: [nghttp2_nv] = headers.map { name, value in
        defer { next = next?.advanced(by: name.utf8.count + value.utf8.count) }
        return nghttp2_nv(
          name: next, value: next?.advanced(by: name.utf8.count), namelen: name.utf8.count, valuelen: value.utf8.count,
          flags: 0)
      }
      return nghttp2_submit_request(session, nil, pairs, pairs.count, &source, nil)
    }
    try Self.check(stream)
    bodies[stream] = body[...]
    if !isComplete { unfinished.insert(stream) }
    return stream
  }

  /// Adds to the body of a request that is not complete.
  func append(_ bytes: [UInt8], to stream: Int32) {
    guard let rest = bodies[stream] else { return }
    bodies[stream] = (Array(rest) + bytes)[...]
    // It fails when the stream was not waiting for data, which is as good.
    _ = nghttp2_session_resume_data(session, stream)
  }

  /// Whether flow control still holds back a part of the request's body.
  func hasUnsent(_ stream: Int32) -> Bool { bodies[stream]?.isEmpty == false }

  /// Tells the server that a request is no longer wanted.
  func cancel(_ stream: Int32) { _ = nghttp2_submit_rst_stream(session, 0, stream, NGHTTP2_CANCEL.rawValue) }

  /// Takes bytes from the server.
  func receive(_ bytes: [UInt8]) throws(GRPCStatus) {
    try Self.check(Int32(clamping: nghttp2_session_mem_recv(session, bytes, bytes.count)))
  }

  /// The bytes to send; each is taken once.
  func takeOutput() throws(GRPCStatus) -> [UInt8] {
    var output: [UInt8] = []
    while true {
      var start: UnsafePointer<UInt8>?
      let count: Int = nghttp2_session_mem_send(session, &start)
      try Self.check(Int32(clamping: count))
      if count == 0 { return output }
      output += UnsafeBufferPointer(start: start, count: count)
    }
  }

  /// What `receive` and `takeOutput` have brought about; each is taken once.
  func takeEvents() -> [Event] {
    defer { events = [] }
    return events
  }

  private static func from(_ context: UnsafeMutableRawPointer?) -> HTTP2Session? {
    context.map { Unmanaged<HTTP2Session>.fromOpaque($0).takeUnretainedValue() }
  }

  private static func check(_ result: Int32) throws(GRPCStatus) {
    guard result < 0 else { return }
    throw GRPCStatus(code: .unavailable, message: "HTTP/2 failed: \(String(cString: nghttp2_strerror(result)))")
  }
}
