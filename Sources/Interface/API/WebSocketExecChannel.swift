internal import Async
internal import Codec
internal import HTTP
internal import Model
internal import Workload

/// A session's channel over a WebSocket: one JSON object in each text message.
struct WebSocketExecChannel: ExecChannel {
  let socket: WebSocket
  /// How long a caller has for its first message.
  var handshakeTimeout: Duration = .seconds(10)

  func receive() async throws -> ExecInput? { try await next(ExecInput.self) }

  func send(_ message: ExecOutput) async throws {
    try await socket.send(.text(String(decoding: JSON.encode(message), as: UTF8.self)))
  }

  /// The first message when `ws_handshake` was asked for.
  /// - Returns: the token in it.
  func receiveHandshake() async throws -> String {
    // Its sender is nobody yet.
    let first: ExecHandshake?? = try await withTimeout(handshakeTimeout) {
      try await next(ExecHandshake.self, within: 64 << 10)
    }
    guard let first else {
      throw APIError.badRequest("the message with the token did not come within \(handshakeTimeout)")
    }
    guard let handshake = first, handshake.version == 1 else {
      throw APIError.badRequest("the first message must be {\"version\":1,\"auth_token\":\"…\"}")
    }
    return handshake.authToken
  }

  private func next<Message: Record>(_ type: Message.Type, within limit: Int = .max) async throws -> Message? {
    switch try await socket.receive(within: limit) {
    case .text(let text): try JSON.decode(type, from: Array(text.utf8), limits: .request)
    case .binary(let bytes): try JSON.decode(type, from: bytes, limits: .request)
    default: nil
    }
  }
}
