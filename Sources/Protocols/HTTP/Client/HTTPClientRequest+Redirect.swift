internal import BaseEncoding
internal import Net

extension HTTPClientRequest {
  /// The request that follows a 301, 302 or 303 (RFC 9110 §15.4); nil for any other response.
  public func redirected(by status: HTTPStatus, _ responseHeaders: HTTPHeaders) -> HTTPClientRequest? {
    guard (301...303).contains(status.rawValue), let location = responseHeaders["Location"] else {
      return nil
    }
    var next = self
    next.url = resolved(Self.escaped(location))
    next.method = method == .head ? .head : .get
    next.body = nil
    let base: URLParts = URLParts(url, anySlashes: true)
    var target: URLParts = URLParts(next.url, anySlashes: true)
    if target.scheme == nil || Self.server(target) != Self.server(base) || leavesTLS(for: next) {
      for name in ["Authorization", "Cookie", "Host"] { next.headers[name] = nil }
      next.signature = nil
    } else if target.userInfo == nil, base.userInfo != nil {
      target.userInfo = base.userInfo
      next.url = target.description
    }
    return next
  }

  /// Whether this request is encrypted and the next one is not.
  func leavesTLS(for next: HTTPClientRequest) -> Bool {
    [url, next.url].map { URLParts($0, anySlashes: true).scheme?.lowercased() == "https" } == [true, false]
  }

  /// The host in lower case, with its port unless that is the scheme's own.
  static func server(_ url: URLParts) -> String {
    let (text, usual): (String, String) = (url.hostAndPort, url.scheme?.lowercased() == "https" ? ":443" : ":80")
    return text.dropLast(text.hasSuffix(usual) ? usual.count : 0).lowercased()
  }

  /// Servers put spaces and UTF-8 into `Location`, which a request line cannot hold.
  private static func escaped(_ location: String) -> String {
    location.utf8.map { $0 > 0x20 && $0 < 0x7F ? String(Unicode.Scalar($0)) : "%" + Base16.text([$0]).uppercased() }
      .joined()
  }

  /// A reference as an absolute URL. libcurl removes the dot segments.
  public func resolved(_ reference: String) -> String {
    if reference.prefix(while: { !"/?#".contains($0) }).contains(":") { return reference }
    let base: URLParts = URLParts(url, anySlashes: true)
    if reference.hasPrefix("//") { return "\(base.scheme ?? "http"):\(reference)" }
    if reference.hasPrefix("/") { return base.origin + reference }
    if reference.hasPrefix("?") { return base.origin + base.path + reference }
    return base.origin + (base.path.lastIndex(of: "/").map { String(base.path[...$0]) } ?? "/") + reference
  }
}

/// The way of a request through its redirections. Each step is an exchange of its own, so each gets the proxy that is right
/// for its host.
struct RequestRoute {
  /// What is to be sent next.
  private(set) var request: HTTPClientRequest
  private let first: HTTPClientRequest
  private let configuration: HTTPClientConfiguration
  private let start: ContinuousClock.Instant = .now
  private var redirects: Int = 0

  init(_ request: HTTPClientRequest, _ configuration: HTTPClientConfiguration) {
    (self.request, first, self.configuration) = (request, request, configuration)
  }

  /// Whether a response is the caller's. If not, `request` has become the one that follows it.
  mutating func ends(with head: HTTPClientResponseHead) throws(HTTPClientError) -> Bool {
    if head.status.rawValue == 407, configuration.proxy(for: request) != nil {
      throw HTTPClientError(proxyAnswered: head.status, request, configuration)
    }
    let repeats: Bool = [307, 308].contains(head.status.rawValue)
    guard first.maxRedirects > 0,
      var next = request.redirected(by: repeats ? HTTPStatus(302) : head.status, head.headers)
    else { return true }
    let what: String = HTTPClientError.what(first)
    guard redirects < first.maxRedirects else {
      throw HTTPClientError(.limit, "\(what) failed: redirected more than \(first.maxRedirects) times")
    }
    guard first.followsToPlainHTTP || !request.leavesTLS(for: next) else {
      throw HTTPClientError(
        .limit,
        "\(what) failed: it is redirected to \(authority(of: next.url)) without TLS; give a URL that stays on https")
    }
    if repeats { (next.method, next.body) = (request.method, request.body) }
    next.timeout = first.timeout.map { max($0 - start.duration(to: .now), .milliseconds(1)) }
    // The query of a redirection to object storage grants access, and messages become task events.
    next.shownURL = first.url
    (request, redirects) = (next, redirects + 1)
    return false
  }
}
