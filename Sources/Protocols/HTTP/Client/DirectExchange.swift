internal import CNet
internal import Glibc
internal import Linux
internal import Net

/// One request to a numeric address or a Unix socket, over plain HTTP: what nearly every command is, and all that libcurl and the
/// libraries it brings would be loaded for. No name to look up, no proxy, no TLS, no redirection is left to follow.
struct DirectExchange: ~Copyable {
  private let request: HTTPClientRequest
  private let configuration: HTTPClientConfiguration
  private let socket: FileDescriptor
  private let deadline: UInt64?
  private var body = ResponseBodyReader()

  /// Whether a request is one of these; if not, it is libcurl's.
  static func canDo(_ request: HTTPClientRequest, _ configuration: HTTPClientConfiguration) -> Bool {
    guard request.url.hasPrefix("http://"), request.maxRedirects == 0, !request.acceptsCompression,
      request.dialGuard ?? configuration.dialGuard == nil, request.signature == nil,
      configuration.idleTimeout == nil, configuration.firstByteTimeout == nil, URLParts(request.url).userInfo == nil
    else { return false }
    // What libcurl would refuse or change in a URL is left to it.
    guard request.url.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F && $0 != UInt8(ascii: "#") }) else { return false }
    if configuration.unixSocketPath != nil { return true }

    guard address(of: request.url) != nil, configuration.proxy(for: request) == nil else { return false }
    // Another host's server may rely on libcurl's ways, such as dropping ".." from paths. An agent does not.
    return configuration.isForAgent || isLoopback(authority(of: request.url))
  }

  /// Makes the exchange.
  /// - Parameters:
  ///   - head: called once, before the first chunk.
  ///   - chunk: called with bytes as they come. What it throws ends the request and is thrown.
  static func perform(
    _ request: HTTPClientRequest, _ configuration: HTTPClientConfiguration,
    head: (HTTPClientResponseHead) throws(HTTPClientError) -> Void,
    chunk: ([UInt8]) throws(HTTPClientError) -> Void
  ) throws(HTTPClientError) -> HTTPClientResponseHead {
    var exchange = try DirectExchange(request, configuration)
    try exchange.send(try requestHead(request, configuration) + (request.body ?? []))
    return try exchange.receive(head, chunk)
  }

  private init(_ request: HTTPClientRequest, _ configuration: HTTPClientConfiguration) throws(HTTPClientError) {
    self.request = request
    self.configuration = configuration
    deadline = request.timeout.map { UInt64(Clock.monotonicNanoseconds) &+ $0.nanoseconds }
    socket = try Self.connect(request, configuration)
  }

  private static func connect(_ request: HTTPClientRequest, _ configuration: HTTPClientConfiguration)
    throws(HTTPClientError) -> FileDescriptor
  {
    let timeout: Duration = min(configuration.connectTimeout, request.timeout ?? configuration.connectTimeout)
    do throws(SystemError) {
      if let number = configuration.takeConnection?() { return FileDescriptor(adopting: number) }
      if let path = configuration.unixSocketPath { return try SocketAddress(unixSocket: path).dial(timeout: timeout) }
      guard let address = address(of: request.url) else { throw SystemError("connect", "", .invalidArgument) }
      let socket: FileDescriptor = try address.dial(timeout: timeout)
      _ = serai_net_no_delay(socket.number)
      return socket
    } catch {
      if error.errno == .timedOut { throw HTTPClientError(tooSlow: request, configuration) }
      throw HTTPClientError(connecting: request, configuration, errno: error.errno.rawValue)
    }
  }

  // MARK: The URL

  /// The numeric address and port of a URL; nil for a name. Even `localhost` is left to libcurl, for
  /// /etc/hosts may give it another meaning.
  private static func address(of url: String) -> SocketAddress? {
    guard let place = HostPort(URLParts(url).hostAndPort, defaultPort: 80) else { return nil }
    return SocketAddress(host: place.host, port: place.port)
  }

  private static func requestHead(_ request: HTTPClientRequest, _ configuration: HTTPClientConfiguration)
    throws(HTTPClientError) -> [UInt8]
  {
    let url: URLParts = URLParts(request.url)
    var lines = ["\(request.method) \(url.requestTarget) HTTP/1.1", "Connection: close"]
    if request.headers["Host"] == nil { lines.append("Host: \(url.hostAndPort)") }
    if request.headers["User-Agent"] == nil { lines.append("User-Agent: \(configuration.userAgent)") }
    if request.headers["Accept"] == nil { lines.append("Accept: */*") }
    if let body = request.body, request.headers["Content-Length"] == nil {
      lines.append("Content-Length: \(body.count)")
    }
    for field in request.headers {
      try field.checkForRequest()
      lines.append("\(field.name): \(field.value)")
    }
    return Array((lines.joined(separator: "\r\n") + "\r\n\r\n").utf8)
  }

  // MARK: Bytes

  private func send(_ bytes: [UInt8]) throws(HTTPClientError) {
    var rest = bytes[...]
    while !rest.isEmpty {
      let sent = rest.withUnsafeBytes { bytes in
        bytes.baseAddress.map { serai_net_send(socket.number, $0, bytes.count) } ?? 0
      }
      switch -sent {
      case Int(EAGAIN): try wait(.writable, until: deadline)
      case Int(EINTR): continue
      case 1...:
        // A server that has answered before the body's end closes its side: the answer counts.
        if sent == -Int(EPIPE) || sent == -Int(ECONNRESET) { return }
        throw broken(Errno(rawValue: Int32(-sent)).name)
      default: rest = rest.dropFirst(sent)
      }
    }
  }

  private mutating func receive(
    _ head: (HTTPClientResponseHead) throws(HTTPClientError) -> Void,
    _ chunk: ([UInt8]) throws(HTTPClientError) -> Void
  ) throws(HTTPClientError) -> HTTPClientResponseHead {
    var buffer = [UInt8](repeating: 0, count: 64 << 10)
    while true {
      let count = buffer.withUnsafeMutableBytes { bytes in
        bytes.baseAddress.map { serai_net_receive(socket.number, $0, bytes.count) } ?? 0
      }
      switch -count {
      case Int(EAGAIN):
        try wait(.readable, until: deadline)
        continue
      case Int(EINTR): continue
      case 1...: throw broken(Errno(rawValue: Int32(-count)).name)
      default: break
      }
      let part: ResponseBodyReader.Part
      do throws(ResponseBodyReader.Malformed) {
        part = try count == 0 ? body.end() : body.add(buffer[..<count], isHead: request.method == .head)
      } catch {
        throw broken(error.reason)
      }
      if let ready = part.head { try head(ready) }
      if !part.bytes.isEmpty { try chunk(part.bytes) }
      if part.isLast { return body.head }
    }
  }

  private func wait(_ interest: EventQueue.Interest, until deadline: UInt64?) throws(HTTPClientError) {
    let now = UInt64(Clock.monotonicNanoseconds)
    if let deadline, deadline <= now { throw HTTPClientError(tooSlow: request, configuration) }
    var milliseconds = deadline.map { Int32(clamping: ($0 - now + 999_999) / 1_000_000) } ?? .max
    if request.isServerAlive != nil { milliseconds = min(milliseconds, SilenceWatch.intervalMilliseconds) }
    do {
      if try !poll(socket, interest, timeoutMilliseconds: milliseconds).isEmpty { return }
    } catch {
      if error.errno != .interrupted { throw broken("\(error)") }
    }

    if request.isServerAlive?() == false {
      throw HTTPClientError(tooSlow: request, configuration, reason: SilenceWatch.reason)
    }
  }

  private func broken(_ reason: String) -> HTTPClientError {
    HTTPClientError(broken: request, configuration, reason: reason)
  }
}
