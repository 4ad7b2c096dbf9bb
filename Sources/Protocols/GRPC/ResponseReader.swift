internal import BaseEncoding

/// Turns the headers and data of one HTTP/2 response into gRPC messages and a status.
struct ResponseReader {
  /// The limit that gRPC libraries have by default.
  static let maximumMessageBytes: Int = 4 << 20
  /// A flag for compression and four bytes of length.
  private static let prefixBytes: Int = 5

  private var buffer: [UInt8] = []
  private var httpStatus: Int?
  private var code: GRPCStatus.Code?
  private var message: String = ""

  /// A message with its prefix, as a request's body.
  static func framed(_ message: [UInt8]) -> [UInt8] {
    withUnsafeBytes(of: UInt32(clamping: message.count).bigEndian) { [0] + $0 + message }
  }

  /// Takes a header or trailer.
  mutating func header(_ name: String, _ value: [UInt8]) {
    let number: Int? = Int(String(decoding: value, as: UTF8.self))
    switch name {
    case ":status": httpStatus = number
    case "grpc-status": code = number.flatMap(GRPCStatus.Code.init) ?? .unknown
    case "grpc-message": message = PercentEscapes.decodeLeniently(value)
    default: break
    }
  }

  /// Takes data and returns the messages that it completes.
  mutating func data(_ bytes: [UInt8]) throws(GRPCStatus) -> [[UInt8]] {
    // The body of an error page is not gRPC.
    guard httpStatus == 200 else { return [] }
    buffer += bytes
    var messages: [[UInt8]] = []
    var start: Int = 0
    while buffer.count - start >= Self.prefixBytes {
      guard buffer[start] == 0 else {
        throw GRPCStatus(code: .internal, message: "the response is compressed, or is not gRPC")
      }
      let body: Int = start + Self.prefixBytes
      let length: Int = buffer[(start + 1)..<body].reduce(0) { $0 << 8 | Int($1) }
      guard length <= Self.maximumMessageBytes else {
        throw GRPCStatus(
          code: .resourceExhausted, message: "a response has \(length) bytes; the limit is \(Self.maximumMessageBytes)")
      }
      guard buffer.count - body >= length else { break }
      messages.append(Array(buffer[body..<(body + length)]))
      start = body + length
    }
    buffer.removeFirst(start)
    return messages
  }

  /// The status once the stream has closed.
  /// - Parameter reset: the HTTP/2 error, if the stream was closed with one.
  func status(reset: String?) -> GRPCStatus {
    if code == .ok, !buffer.isEmpty {
      return GRPCStatus(code: .internal, message: "the response ends inside a message")
    }
    if let code { return GRPCStatus(code: code, message: message) }
    if let reset { return GRPCStatus(code: .unavailable, message: "the server reset the call: \(reset)") }
    let code: GRPCStatus.Code =
      switch httpStatus {
      case 400: .internal
      case 401: .unauthenticated
      case 403: .permissionDenied
      case 404: .unimplemented
      case 429, 502, 503, 504: .unavailable
      default: .unknown
      }
    return GRPCStatus(code: code, message: "the response has HTTP status \(httpStatus ?? 0) and no gRPC status")
  }
}
