internal import Codec
internal import HTTP
internal import Model
internal import Net

/// Decides which requests the proxy of `serai ui` lets through. Pure.
///
/// Every local user can connect to a loopback port, and a browser sends a cookie to all ports of its host. So the cookie opens
/// only the UI's own files. The API needs a key that the page keeps in its local storage, which no other port can read.
struct UIGate: Sendable {
  /// The secrets that one link hands to a browser.
  struct Pass: Sendable {
    let link: Identifier
    let cookie: Identifier
    /// Also what the page holds in the place of the CLI's token.
    let key: Identifier
    /// For a link on a browser's command line, which other users can read.
    let isForOneBrowser: Bool
    fileprivate var isTaken: Bool = false

    init(isForOneBrowser: Bool, using random: inout some RandomNumberGenerator) {
      (link, cookie, key) = (Identifier(using: &random), Identifier(using: &random), Identifier(using: &random))
      self.isForOneBrowser = isForOneBrowser
    }
  }

  enum Verdict: Sendable {
    case refuse(String)
    /// A second browser has come with a link for one. Either may be a stranger's, so the pass has ended.
    case revoke
    /// The browser has come with a link, and is to get the rest of the pass.
    case welcome(Pass)
    case page
    case api(key: Identifier)
  }

  static let linkParameter: String = "pass"
  static let keyHeader: String = "X-Serai-Proxy-Key"
  /// A page cannot give a WebSocket a header.
  static let keyParameter: String = "proxy_key"

  /// With a port in it, so that several proxies can be used at once.
  var cookieName: String
  var passes: [Pass] = []

  mutating func judge(_ request: HTTPRequest) -> Verdict {
    if let reason = Self.foreignness(of: request) { return .refuse(reason) }
    guard Self.isPage(request) else {
      return key(of: request).map { .api(key: $0) } ?? .refuse(Self.needsLink)
    }
    let cookies: [String] = request.headers.all("Cookie").flatMap { $0.split { $0 == ";" || $0 == " " } }
      .filter { $0.hasPrefix(cookieName + "=") }.map { String($0.dropFirst(cookieName.count + 1)) }
    let known: Int? = place(of: \.cookie, among: cookies)
    guard let linked = place(of: \.link, among: request.query.all(Self.linkParameter)) else {
      return known == nil ? .refuse(Self.needsLink) : .page
    }
    guard passes[linked].isTaken else {
      passes[linked].isTaken = passes[linked].isForOneBrowser
      return .welcome(passes[linked])
    }
    // The cookie must not be a way to the key.
    if known == linked { return .page }
    passes.remove(at: linked)
    return .revoke
  }

  /// The key that admits a request to the API.
  func key(of request: HTTPRequest) -> Identifier? {
    let shown: [String?] = [request.headers[Self.keyHeader], request.query[Self.keyParameter]]
    return place(of: \.key, among: shown.compactMap { $0 }).map { passes[$0].key }
  }

  private static let needsLink: String = "Open the link that `serai ui` has printed. It works while that command runs."

  private func place(of secret: KeyPath<Pass, Identifier>, among texts: [String]) -> Int? {
    let shown: [Identifier] = texts.compactMap { Identifier($0) }
    return passes.firstIndex { pass in shown.contains { $0.isSameSecret(as: pass[keyPath: secret]) } }
  }

  /// Whether it asks for one of the UI's files, and cannot be read as a path that leads out of them.
  private static func isPage(_ request: HTTPRequest) -> Bool {
    let segments: [String] = request.target.segments
    return [.get, .head].contains(request.method) && (segments.first == "ui" || segments == [""])
      && !request.target.path.split(atASCII: "/").contains("..")
  }

  /// Why a request is not of this proxy's own pages. Any port counts: an SSH forward may have another.
  private static func foreignness(of request: HTTPRequest) -> String? {
    let host: String = request.headers["Host"]?.lowercased() ?? ""
    guard let (name, _) = HostPort.split(host), ["127.0.0.1", "localhost", "::1"].contains(name) else {
      return "This proxy answers only as 127.0.0.1 or localhost."
    }
    // An OIDC provider sends the browser back to a page.
    let isVisit: Bool = isPage(request) && request.headers["Sec-Fetch-Dest"] == "document"
    let isOwn: Bool = isVisit || ["same-origin", "none", nil].contains(request.headers["Sec-Fetch-Site"])
    guard isOwn, request.headers.all("Origin").allSatisfy({ $0.lowercased() == "http://" + host }) else {
      return "This proxy does not answer pages of other origins."
    }
    return nil
  }
}
