internal import CGnuTLS
internal import CNet
internal import Glibc
internal import Linux
internal import Net
internal import TLS

/// One request to a numeric address, `localhost` or a Unix socket: what nearly every command is, and all that libcurl and the
/// libraries it brings would be loaded for. No name to look up, no proxy, no redirection is left to follow.
struct DirectExchange: ~Copyable {
  private static let bufferBytes: Int = 64 << 10

  private let request: HTTPClientRequest
  private let configuration: HTTPClientConfiguration
  private let socket: FileDescriptor
  private let deadline: UInt64?
  /// Nil for plain HTTP.
  private let session: TLSSession?
  private var buffer: [UInt8] = [UInt8](repeating: 0, count: bufferBytes)
  private var body = ResponseBodyReader()

  /// Whether a request is one of these; if not, it is libcurl's.
  static func canDo(_ request: HTTPClientRequest, _ configuration: HTTPClientConfiguration) -> Bool {
    let hasSimpleTLS: Bool = request.url.hasPrefix("https://") && configuration.isForAgent && configuration.tls.isSimple
    guard request.url.hasPrefix("http://") || hasSimpleTLS, request.maxRedirects == 0, !request.acceptsCompression,
      request.dialGuard ?? configuration.dialGuard == nil, request.signature == nil,
      configuration.idleTimeout == nil, configuration.firstByteTimeout == nil, URLParts(request.url).userInfo == nil
    else { return false }
    // What libcurl would refuse or change in a URL is left to it.
    guard request.url.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F && $0 != UInt8(ascii: "#") }) else { return false }
    if configuration.unixSocketPath != nil { return true }

    guard !addresses(of: request.url, configuration).isEmpty, configuration.proxy(for: request) == nil else {
      return false
    }
    // Another host's server may rely on libcurl's ways, such as dropping ".." from paths. An agent does not.
    return configuration.isForAgent || isLoopback(authority(of: request.url))
  }

  /// Makes the exchange.
  /// - Parameters:
  ///   - head: called once, before the first chunk.
  ///   - chunk: called with bytes as they come. What it throws ends the request and is thrown.
  /// - Returns: nil if TLS could not be set up. Nothing was asked then, and libcurl is to try: it reads more kinds of files, and has
  ///   the last word on a certificate.
  static func perform(
    _ request: HTTPClientRequest, _ configuration: HTTPClientConfiguration,
    head: (HTTPClientResponseHead) throws(HTTPClientError) -> Void,
    chunk: ([UInt8]) throws(HTTPClientError) -> Void
  ) throws(HTTPClientError) -> HTTPClientResponseHead? {
    let isSecure: Bool = request.url.hasPrefix("https://")
    let session: TLSSession? = isSecure ? try? configuration.tls.session(for: place(of: request.url)?.host) : nil
    if isSecure, session == nil { return nil }

    var exchange = try DirectExchange(request, configuration, session)
    do throws(HTTPClientError) {
      try exchange.shakeHands()
    } catch {
      if error.kind == .timedOut { throw error }
      return nil
    }
    try exchange.send(try requestHead(request, configuration) + (request.body ?? []))
    return try exchange.receive(head, chunk)
  }

  private init(_ request: HTTPClientRequest, _ configuration: HTTPClientConfiguration, _ session: TLSSession?)
    throws(HTTPClientError)
  {
    self.session = session
    self.request = request
    self.configuration = configuration
    deadline = request.timeout.map { UInt64(Clock.monotonicNanoseconds) &+ $0.nanoseconds }
    socket = try Self.connect(request, configuration)
  }

  /// A socket that does not block, for a request that it `canDo`.
  static func connect(_ request: HTTPClientRequest, _ configuration: HTTPClientConfiguration)
    throws(HTTPClientError) -> FileDescriptor
  {
    let timeout: Duration = min(configuration.connectTimeout, request.timeout ?? configuration.connectTimeout)
    do throws(SystemError) {
      if let number = configuration.takeConnection?() { return FileDescriptor(adopting: number) }
      if let path = configuration.unixSocketPath { return try SocketAddress(unixSocket: path).dial(timeout: timeout) }
      var firstFailure: SystemError?
      for address in addresses(of: request.url, configuration) {
        do throws(SystemError) {
          let socket: FileDescriptor = try address.dial(timeout: timeout)
          _ = serai_net_no_delay(socket.number)
          return socket
        } catch {
          if error.errno == .timedOut { throw error }
          firstFailure = firstFailure ?? error
        }
      }
      throw firstFailure ?? SystemError("connect", "", .invalidArgument)
    } catch {
      if error.errno == .timedOut { throw HTTPClientError(tooSlow: request, configuration) }
      throw HTTPClientError(connecting: request, configuration, errno: error.errno.rawValue)
    }
  }

  // MARK: The URL

  private static func place(of url: String) -> HostPort? {
    HostPort(URLParts(url).hostAndPort, defaultPort: url.hasPrefix("https://") ? 443 : 80)
  }

  /// Where to connect, in order; empty for a name that has to be looked up. An agent's `localhost` need not be (RFC 6761 §6.3).
  private static func addresses(of url: String, _ configuration: HTTPClientConfiguration) -> [SocketAddress] {
    guard let place = place(of: url) else { return [] }
    let hosts: [String] = configuration.isForAgent && place.host == "localhost" ? ["127.0.0.1", "::1"] : [place.host]
    return hosts.compactMap { SocketAddress(host: $0, port: place.port) }
  }

  private static func requestHead(_ request: HTTPClientRequest, _ configuration: HTTPClientConfiguration)
    throws(HTTPClientError) -> [UInt8]
  {
    let url: URLParts = URLParts(request.url)
    var lines = ["\(request.method) \(url.requestTarget) HTTP/1.1", "Connection: close"]
    // A proxy before the agent may expect the name that TLS has asked for.
    let name: String? = request.url.hasPrefix("https://") ? configuration.tls.serverName : nil
    let host: String = name.map { hostPort($0, "\(place(of: request.url)?.port ?? 443)") } ?? url.hostAndPort
    if request.headers["Host"] == nil { lines.append("Host: \(host)") }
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

  // MARK: The exchange

  private mutating func shakeHands() throws(HTTPClientError) {
    guard let session else { return }
    let limit: UInt64 = min(
      deadline ?? .max, UInt64(Clock.monotonicNanoseconds) &+ configuration.connectTimeout.nanoseconds)

    do { try session.start() } catch { throw broken("\(error)") }
    while true {
      guard try write(session.takeOutput(), until: limit) else { throw broken("it was closed in the TLS handshake") }
      if session.isEstablished { return }
      guard try read(until: limit) != nil else { throw broken("it was closed in the TLS handshake") }
    }
  }

  private func send(_ bytes: [UInt8]) throws(HTTPClientError) {
    guard let session else {
      _ = try write(bytes, until: deadline)
      return
    }

    for start in stride(from: 0, to: bytes.count, by: Self.bufferBytes) {
      do { try session.send(Array(bytes[start...].prefix(Self.bufferBytes))) } catch { throw broken("\(error)") }
      guard try write(session.takeOutput(), until: deadline) else { return }
    }
  }

  private mutating func receive(
    _ head: (HTTPClientResponseHead) throws(HTTPClientError) -> Void,
    _ chunk: ([UInt8]) throws(HTTPClientError) -> Void
  ) throws(HTTPClientError) -> HTTPClientResponseHead {
    while true {
      let bytes: ArraySlice<UInt8>? = try read(until: deadline)
      if bytes?.isEmpty == true { continue }

      let part: ResponseBodyReader.Part
      do throws(ResponseBodyReader.Malformed) {
        if let bytes { part = try body.add(bytes, isHead: request.method == .head) } else { part = try body.end() }
      } catch {
        throw broken(error.reason)
      }
      if let ready = part.head { try head(ready) }
      if !part.bytes.isEmpty { try chunk(part.bytes) }
      if part.isLast { return body.head }
    }
  }

  // MARK: The socket

  /// - Returns: false if the server has closed its side. It may have answered before the body's end, and that answer counts.
  private func write(_ bytes: [UInt8], until deadline: UInt64?) throws(HTTPClientError) -> Bool {
    var rest = bytes[...]
    while !rest.isEmpty {
      let sent = rest.withUnsafeBytes { bytes in
        bytes.baseAddress.map { serai_net_send(socket.number, $0, bytes.count) } ?? 0
      }
      switch -sent {
      case Int(EAGAIN): try wait(.writable, until: deadline)
      case Int(EINTR): continue
      case Int(EPIPE), Int(ECONNRESET): return false
      case 1...: throw broken(Errno(rawValue: Int32(-sent)).name)
      default: rest = rest.dropFirst(sent)
      }
    }
    return true
  }

  /// What comes next, decrypted; nil at the end. It is empty where TLS has received no whole record of data.
  private mutating func read(until deadline: UInt64?) throws(HTTPClientError) -> ArraySlice<UInt8>? {
    if session?.hasEnded == true { return nil }

    let descriptor: Int32 = socket.number
    while true {
      let count = buffer.withUnsafeMutableBytes { bytes in
        bytes.baseAddress.map { serai_net_receive(descriptor, $0, bytes.count) } ?? 0
      }
      switch -count {
      case 0: return nil
      case Int(EAGAIN): try wait(.readable, until: deadline)
      case Int(EINTR): continue
      case 1...: throw broken(Errno(rawValue: Int32(-count)).name)
      default: return try decrypted(buffer[..<count])
      }
    }
  }

  private func decrypted(_ bytes: ArraySlice<UInt8>) throws(HTTPClientError) -> ArraySlice<UInt8> {
    guard let session else { return bytes }

    var plaintext: [UInt8] = []
    do {
      try bytes.withUnsafeBufferPointer { try session.receive(Span(_unsafeElements: $0), into: &plaintext) }
    } catch {
      throw broken("\(error)")
    }
    return plaintext[...]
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

extension HTTPClientConfiguration.TLS {
  /// Whether the server is verified by one file alone. Directories and the system's authorities are libcurl's.
  fileprivate var isSimple: Bool { caFile != nil && caPath == nil && !skipVerify }

  /// A session that verifies the server by `caFile` and by its name; nil if that cannot be had.
  fileprivate func session(for host: String?) throws -> TLSSession? {
    guard let caFile, let name = serverName ?? host, !name.isEmpty, serai_gnutls_try_load() == nil else { return nil }

    let credentials = try TLSCredentials(
      authority: try Files.read(caFile), certificate: try certificateFile.map { try Files.read($0) },
      key: try (keyFile ?? certificateFile).map { try Files.read($0) })
    return try TLSSession(
      .client(serverName: name, verifies: true), credentials: credentials, showsAnyCertificate: true)
  }
}
