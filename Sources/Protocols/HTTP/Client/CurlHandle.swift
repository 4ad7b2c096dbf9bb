internal import CCurl
internal import Glibc
internal import Linux
internal import Net

/// One libcurl transfer, set up from a request. Owns the C handle and what it points to.
///
/// Noncopyable, and used by one thread at a time.
struct CurlHandle: ~Copyable {
  /// After this time a large body is sent without permission, because some proxies never give it.
  private static let permissionMilliseconds: Int = 10_000

  let pointer: UnsafeMutableRawPointer
  private var headerList: UnsafeMutablePointer<curl_slist>?
  private var connectTo: UnsafeMutablePointer<curl_slist>?
  private var dial: GuardedDial?
  private var silenceWatch: SilenceWatch?
  /// libcurl's own words for a failure go here.
  private let errorText: UnsafeMutablePointer<CChar>

  static func make(
    _ request: HTTPClientRequest, _ configuration: HTTPClientConfiguration
  ) throws(HTTPClientError) -> CurlHandle {
    try load()
    guard let pointer = serai_curl_easy_init() else {
      throw HTTPClientError(.other, "libcurl could not be initialised: is there memory left?")
    }
    var handle = CurlHandle(owning: pointer)
    try handle.setUp(request, configuration)
    return handle
  }

  private init(owning pointer: UnsafeMutableRawPointer) {
    self.pointer = pointer
    errorText = .allocate(capacity: Int(CURL_ERROR_SIZE))
    errorText[0] = 0
    _ = serai_curl_set_pointer(pointer, CURLOPT_ERRORBUFFER, errorText)
  }

  deinit {
    serai_curl_easy_cleanup(pointer)
    serai_curl_slist_free_all(headerList)
    serai_curl_slist_free_all(connectTo)
    errorText.deallocate()
  }

  /// Loads libcurl when the first request needs it.
  static func load() throws(HTTPClientError) {
    if let problem = serai_curl_load() {
      throw HTTPClientError(.other, "an HTTP client can't be made: \(String(cString: problem))")
    }
  }

  /// Nil for no limit.
  func setIdleTimeout(_ timeout: Duration?) {
    set(CURLOPT_LOW_SPEED_LIMIT, timeout == nil ? 0 : 1)
    set(CURLOPT_LOW_SPEED_TIME, timeout.map { max(1, milliseconds($0) / 1000) } ?? 0)
  }

  /// The error for a finished transfer, nil if it succeeded.
  func failure(_ code: CURLcode, _ request: HTTPClientRequest, _ configuration: HTTPClientConfiguration)
    -> HTTPClientError?
  {
    guard code != CURLE_OK else { return nil }
    if code == CURLE_COULDNT_CONNECT, let refusal = dial?.refusal { return HTTPClientError(.limit, refusal) }
    if code == CURLE_ABORTED_BY_CALLBACK, silenceWatch != nil {
      return HTTPClientError(tooSlow: request, configuration, reason: SilenceWatch.reason)
    }
    var (number, tunnelStatus): (Int, Int) = (0, 0)
    _ = serai_curl_get_long(pointer, CURLINFO_HTTP_CONNECTCODE, &tunnelStatus)
    if tunnelStatus >= 300 { return HTTPClientError(proxyAnswered: HTTPStatus(tunnelStatus), request, configuration) }
    _ = serai_curl_get_long(pointer, CURLINFO_OS_ERRNO, &number)
    return HTTPClientError(
      code, request: request, configuration: configuration, errno: number, detail: String(cString: errorText))
  }

  private mutating func setUp(_ request: HTTPClientRequest, _ configuration: HTTPClientConfiguration)
    throws(HTTPClientError)
  {
    var url = request.url
    let parts: URLParts = URLParts(url, anySlashes: true)
    let place: (host: String, port: String?)? = HostPort.split(parts.hostAndPort)
    if let name = configuration.tls.serverName, url.hasPrefix("https://"), let place, !place.host.isEmpty {
      // libcurl takes the name for SNI and verification from the URL: so the URL gets the name, the connection the host.
      let port: String = place.port.flatMap { $0.isEmpty ? nil : $0 } ?? "443"
      url = "https://\(name):\(port)" + parts.tail
      connectTo = serai_curl_slist_append(nil, "\(name):\(port):\(hostPort(place.host, port))")
      set(CURLOPT_CONNECT_TO, connectTo)
      if let user = parts.userInfo { try set(CURLOPT_USERPWD, user) }
    }
    try set(CURLOPT_URL, url)
    if let dialGuard = request.dialGuard ?? configuration.dialGuard { dial = try GuardedDial(dialGuard, to: parts) }
    // A proxy is the operator's, and looks the host up itself.
    if let dial, configuration.proxy(for: request) == nil {
      try dial.install(in: pointer)
      connectTo = serai_curl_slist_append(connectTo, "::\(dial.place)")
      set(CURLOPT_CONNECT_TO, connectTo)
    }
    guard serai_curl_allow_only_http(pointer) == CURLE_OK else {
      throw HTTPClientError(.other, "libcurl cannot be restricted to http and https: install version 7.74 or later")
    }
    set(CURLOPT_NOSIGNAL, 1)
    set(CURLOPT_TCP_NODELAY, 1)
    set(CURLOPT_HTTP_VERSION, Int(CURL_HTTP_VERSION_1_1))
    set(CURLOPT_CONNECTTIMEOUT_MS, milliseconds(configuration.connectTimeout))
    if let timeout = request.timeout { set(CURLOPT_TIMEOUT_MS, milliseconds(timeout)) }
    setIdleTimeout(configuration.firstByteTimeout ?? configuration.idleTimeout)
    silenceWatch = request.isServerAlive.map(SilenceWatch.init)
    silenceWatch?.install(in: pointer)
    if request.acceptsCompression { try set(CURLOPT_ACCEPT_ENCODING, "gzip") }
    if let name = configuration.unixSocketPath?.abstractSocketName {
      try set(CURLOPT_ABSTRACT_UNIX_SOCKET, name)
    } else if let path = configuration.unixSocketPath {
      try set(CURLOPT_UNIX_SOCKET_PATH, path)
    }
    // Empty texts keep libcurl from reading the environment itself.
    try set(CURLOPT_PROXY, configuration.proxy(for: request) ?? "")
    try set(CURLOPT_NOPROXY, "")
    // Otherwise the proxy's "200 Connection established" arrives as if it were the server's response.
    set(CURLOPT_SUPPRESS_CONNECT_HEADERS, 1)
    if !configuration.keepsConnections {
      set(CURLOPT_FRESH_CONNECT, 1)
      set(CURLOPT_FORBID_REUSE, 1)
    }
    if request.connectsOnly { connectOnly() }
    if url.hasPrefix("http://") {
      try setUp(configuration.tls)
    } else {
      try setUp(configuration.tls.addingAuthorities { getenv($0).map { String(cString: $0) } }.forLoadedLibrary())
    }
    try setUp(method: request.method, body: request.body)
    // An object's key may hold "..", and the path must be sent as it was signed. So may a name that is given to a command,
    // which would otherwise act on another object.
    if request.signature != nil || configuration.isForAgent { set(CURLOPT_PATH_AS_IS, 1) }
    let headers: HTTPHeaders = try request.signature?.headers(for: request) ?? request.headers
    try setUp(headers, configuration.userAgent, bodyBytes: request.body?.count)
  }

  /// Ends the transfer when there is a connection to the server; through a proxy that is a tunnel.
  func connectOnly() {
    set(CURLOPT_CONNECT_ONLY, 1)
    set(CURLOPT_HTTPPROXYTUNNEL, 1)
  }

  private func setUp(_ tls: HTTPClientConfiguration.TLS) throws(HTTPClientError) {
    if tls.caFile != nil || tls.caPath != nil {
      // libcurl has a built-in CA file and a built-in CA directory: setting one would leave the other trusted.
      for option in [CURLOPT_CAINFO, CURLOPT_CAPATH] { _ = serai_curl_set_string(pointer, option, nil) }
    }
    for (option, path) in [
      (CURLOPT_CAINFO, tls.caFile), (CURLOPT_CAPATH, tls.caPath), (CURLOPT_SSLCERT, tls.certificateFile),
      (CURLOPT_SSLKEY, tls.keyFile),
    ] {
      if let path { try set(option, path) }
    }
    if tls.skipVerify {
      set(CURLOPT_SSL_VERIFYPEER, 0)
      set(CURLOPT_SSL_VERIFYHOST, 0)
    }
  }

  private func setUp(method: HTTPMethod, body: [UInt8]?) throws(HTTPClientError) {
    if let body {
      let code = body.withUnsafeBytes { serai_curl_set_body(pointer, $0.baseAddress, curl_off_t($0.count)) }
      guard code == CURLE_OK else {
        throw HTTPClientError(.other, "no memory for a request body of \(body.count) bytes")
      }
      if method != .post { try set(CURLOPT_CUSTOMREQUEST, method.rawValue) }
    } else if method == .head {
      set(CURLOPT_NOBODY, 1)
    } else if method != .get {
      try set(CURLOPT_CUSTOMREQUEST, method.rawValue)
    }
  }

  private mutating func setUp(_ headers: HTTPHeaders, _ userAgent: String, bodyBytes: Int?) throws(HTTPClientError) {
    // A name without a value keeps libcurl from adding that header. Its own content type would be wrong.
    var lines: [String] = []
    if let bodyBytes {
      if headers["Content-Type"] == nil { lines.append("Content-Type:") }

      // A server that refuses a large body resets the connection, and libcurl loses the answer if it is still sending.
      // So such a body waits for permission, while a smaller body saves the round trip.
      lines.append(bodyBytes > ServerExchange.droppedBytes ? "Expect: 100-continue" : "Expect:")
      set(CURLOPT_EXPECT_100_TIMEOUT_MS, Self.permissionMilliseconds)
    }

    for field in headers {
      try field.checkForRequest()
      // "Name;" is libcurl's way to say: present and empty.
      lines.append(field.value.isEmpty ? "\(field.name);" : "\(field.name): \(field.value)")
    }
    if headers["User-Agent"] == nil { try set(CURLOPT_USERAGENT, userAgent) }
    for line in lines { headerList = serai_curl_slist_append(headerList, line) ?? headerList }
    set(CURLOPT_HTTPHEADER, headerList)
  }

  private func set(_ option: CURLoption, _ value: Int) { _ = serai_curl_set_long(pointer, option, value) }

  private func set(_ option: CURLoption, _ list: UnsafeMutablePointer<curl_slist>?) {
    _ = serai_curl_set_pointer(pointer, option, list)
  }

  private func set(_ option: CURLoption, _ value: String) throws(HTTPClientError) {
    let code = serai_curl_set_string(pointer, option, value)
    guard code == CURLE_OK else {
      throw HTTPClientError(
        .other, "libcurl does not take \"\(value)\": \(String(cString: serai_curl_easy_strerror(code)))")
    }
  }
}

extension HTTPHeaders.Field {
  /// A line break in a header would let it forge others.
  func checkForRequest() throws(HTTPClientError) {
    guard !name.isEmpty, !(name + value).utf8.contains(where: { $0 == 13 || $0 == 10 || $0 == 0 }) else {
      throw HTTPClientError(.other, "the request header \"\(name)\" is empty or holds a line break")
    }
  }
}

/// At least one: 0 would mean no limit.
private func milliseconds(_ duration: Duration) -> Int {
  max(1, Int(clamping: duration.nanoseconds / 1_000_000))
}

/// 127.0.0.0/8, ::1, localhost; with or without a port.
func isLoopback(_ authority: String) -> Bool {
  guard let host = HostPort.split(authority)?.host else { return false }
  return equalsIgnoringASCIICase(host, "localhost") || IPAddress(host)?.unmapped.isLoopback == true
}
