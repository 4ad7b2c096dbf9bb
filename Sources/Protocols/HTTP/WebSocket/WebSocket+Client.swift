internal import Async
internal import BaseEncoding
internal import CCurl
internal import Glibc
internal import Linux
internal import Net

extension WebSocket {
  /// Opens a WebSocket to a server. libcurl connects where that takes TLS, a proxy or a name lookup; the rest is ours.
  ///
  /// - Parameters:
  ///   - request: a GET with an http, https, ws or wss URL; its headers are sent with the handshake.
  ///   - maxMessageBytes: larger messages end the connection with code 1009.
  /// - Throws: `HTTPClientError`; `WebSocketRefusal` when the server answers something else.
  public static func connect(
    _ request: HTTPClientRequest, configuration: HTTPClientConfiguration = HTTPClientConfiguration(),
    maxMessageBytes: Int = 16 << 20
  ) async throws -> WebSocket {
    var request = request
    if request.url.hasPrefix("ws://") || request.url.hasPrefix("wss://") {
      request.url = "http" + request.url.dropFirst(2)
    }
    let key = Base64.text((0..<16).map { _ in UInt8.random(in: .min ... .max) })
    guard let loop = SocketLoop.shared else {
      throw HTTPClientError(
        .other,
        "\(request.method) \(withoutSecrets(request.url)) failed: no descriptor or thread left; raise the limits (ulimit -n, -u)"
      )
    }
    let isDirect: Bool = request.url.hasPrefix("http://") && DirectExchange.canDo(request, configuration)
    let socket: HTTPUpgradedSocket = try await BlockingPool.shared.run { [request] () throws(HTTPClientError) in
      try dial(request, configuration, isDirect: isDirect, loop)
    }
    do {
      try await socket.write(handshake(request, key, configuration))
      // The hash of the key exposes a proxy that replays an old answer. On the direct way to an agent there is none, and a command
      // would load GnuTLS for this alone, which takes a fifth of its processor time.
      let early = try await readAnswer(socket, request, checking: isDirect && configuration.isForAgent ? nil : key)
      socket.unread(early)
      return WebSocket(socket: socket, side: .client, maxMessageBytes: maxMessageBytes)
    } catch {
      socket.close()
      throw error
    }
  }

  private static func dial(
    _ request: HTTPClientRequest, _ configuration: HTTPClientConfiguration, isDirect: Bool, _ loop: SocketLoop
  ) throws(HTTPClientError) -> HTTPUpgradedSocket {
    if isDirect {
      let descriptor: Int32 = try DirectExchange.connect(request, configuration).release()
      return HTTPUpgradedSocket(descriptor: descriptor, early: [], loop: loop) { Glibc.close(descriptor) }
    }

    let connection = try CurlConnection(request, configuration)
    return HTTPUpgradedSocket(descriptor: connection.descriptor, early: [], loop: loop, io: connection, release: {})
  }

  private static func handshake(_ request: HTTPClientRequest, _ key: String, _ configuration: HTTPClientConfiguration)
    -> [UInt8]
  {
    let url: URLParts = URLParts(request.url, anySlashes: true)
    var lines = [
      "GET \(url.requestTarget) HTTP/1.1", "Host: \(url.hostAndPort)", "Connection: Upgrade", "Upgrade: websocket",
    ]
    lines += ["Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: \(key)"]
    if request.headers["User-Agent"] == nil { lines.append("User-Agent: \(configuration.userAgent)") }
    return request.headers.head(after: lines)
  }

  /// Reads the server's half of the handshake. Returns what came behind it.
  /// - Parameter key: whose hash the server must show; nil to take any.
  private static func readAnswer(_ socket: HTTPUpgradedSocket, _ request: HTTPClientRequest, checking key: String?)
    async throws -> [UInt8]
  {
    let what = "\(request.method) \(withoutSecrets(request.url)) failed"
    var input: [UInt8] = []
    while true {
      let bytes = try await socket.read()
      guard !bytes.isEmpty, input.count < 65536 else {
        throw HTTPClientError(.broken, "\(what): the server ended the WebSocket handshake without an answer")
      }
      input += bytes
      guard let (head, end) = finalHead(in: input) else { continue }
      guard head.status == .switchingProtocols else {
        throw WebSocketRefusal(status: head.status, body: try await refusalText(socket, input))
      }
      let expected: String? = try key.map { try WebSocketHandshake.accept(key: $0) }
      guard let hash = head.headers["Sec-WebSocket-Accept"], expected == nil || hash == expected else {
        throw HTTPClientError(.broken, "\(what): the server's Sec-WebSocket-Accept is wrong; is a proxy in between?")
      }
      return Array(input[end...])
    }
  }

  /// What the server says instead, without the framing of its body: as much as comes of it, and fits.
  private static func refusalText(_ socket: HTTPUpgradedSocket, _ begun: [UInt8]) async throws -> [UInt8] {
    var reader = ResponseBodyReader()
    var part = try? reader.add(begun[...], isHead: false)
    var text = part?.bytes ?? []
    // Without its length a body lasts until the server hangs up, which it may never do unless it says so.
    let headers: HTTPHeaders = reader.head.headers
    let hasEnd: Bool =
      headers["Content-Length"] != nil || headers["Transfer-Encoding"] != nil
      || headers.contains("Connection", token: "close")
    while hasEnd, part?.isLast == false, text.count < 32 << 10 {
      let more = try await socket.read()
      if more.isEmpty { break }
      part = try? reader.add(more[...], isHead: false)
      text += part?.bytes ?? []
    }
    return text
  }

  /// The head that follows any interim ones, and where it ends.
  private static func finalHead(in bytes: [UInt8]) -> (head: HTTPClientResponseHead, end: Int)? {
    var parser: ResponseHeadParser = ResponseHeadParser()
    for line in bytes.split(separator: 10, omittingEmptySubsequences: false).dropLast() {
      if let head = parser.add(String(decoding: line, as: UTF8.self)) { return (head, line.endIndex + 1) }
    }
    return nil
  }
}

/// A server's answer to a request for a WebSocket that is not one.
public struct WebSocketRefusal: Error, Sendable, CustomStringConvertible {
  /// What it answered.
  public let status: HTTPStatus
  /// Its words, at most 32 KiB of them.
  public let body: [UInt8]

  /// `the server answered 404 instead of opening a WebSocket: alloc not found`.
  public var description: String {
    "the server answered \(status) instead of opening a WebSocket: \(String(decoding: body.prefix(500), as: UTF8.self))"
  }
}

/// A connection that libcurl made and whose bytes are ours, through its TLS if there is any.
///
/// `@unchecked Sendable`: the handle is used by the connecting thread first, then only by `HTTPUpgradedSocket` under its
/// lock; it is freed when the last reference goes.
private final class CurlConnection: SocketIO, @unchecked Sendable {
  private let handle: CurlHandle
  let descriptor: Int32

  init(_ request: HTTPClientRequest, _ configuration: HTTPClientConfiguration) throws(HTTPClientError) {
    var bare = request
    // The headers are sent by us.
    bare.headers = [:]
    let handle = try CurlHandle.make(bare, configuration)
    handle.connectOnly()
    let code = serai_curl_easy_perform(handle.pointer)
    if let error = handle.failure(code, request, configuration) { throw error }
    descriptor = serai_curl_active_socket(handle.pointer)
    self.handle = handle
  }

  func receive(_ target: UnsafeMutableRawPointer, _ count: Int) -> Int {
    var received = 0
    return result(serai_curl_easy_recv(handle.pointer, target, count, &received), received)
  }

  func send(_ source: UnsafeRawPointer, _ count: Int) -> Int {
    var sent = 0
    return result(serai_curl_easy_send(handle.pointer, source, count, &sent), sent)
  }

  private func result(_ code: CURLcode, _ count: Int) -> Int {
    switch code {
    case CURLE_OK: count
    case CURLE_AGAIN: -Int(EAGAIN)
    default: -Int(EPIPE)
    }
  }
}
