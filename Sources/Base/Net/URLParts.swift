/// `scheme://userInfo@hostAndPort/path?query#fragment`, split at its delimiters (RFC 3986 §3).
///
/// Any text can be split. Nothing is decoded, lowercased or checked: callers decide which schemes and hosts they accept.
/// Delimiters are found among the bytes, so a combining character cannot hide one.
public struct URLParts: Hashable, Sendable, CustomStringConvertible {
  /// Nil for text without `://` before its path; such text begins with its authority, as `host:4646/v1` does.
  public var scheme: String?
  /// What precedes the authority's last `@`.
  public var userInfo: String?
  /// As written, with brackets; `HostPort` reads it.
  public var hostAndPort: String
  /// Empty, or beginning with a slash.
  public var path: String
  /// Without the `?`.
  public var query: String?
  /// Without the `#`.
  public var fragment: String?

  /// - Parameter anySlashes: one or more slashes may follow the scheme, as libcurl allows: `http:/host`, `http:///host`.
  ///   Otherwise the third slash begins the path, as in `unix:///run/x`.
  public init(_ text: String, anySlashes: Bool = false) {
    let slash: UInt8 = UInt8(ascii: "/")
    var rest: Substring.UTF8View = text[...].utf8
    fragment = rest.removeSuffix(from: "#")
    query = rest.removeSuffix(from: "?")
    let head: Substring.UTF8View = rest.prefix { $0 != slash }
    let slashes: Int = rest[head.endIndex...].prefix { $0 == slash }.count
    if head.last == UInt8(ascii: ":"), slashes >= (anySlashes ? 1 : 2) {
      scheme = head.dropLast().text
      rest = rest[head.endIndex...].dropFirst(anySlashes ? slashes : 2)
    }
    let authority: Substring.UTF8View = rest.prefix { $0 != slash }
    let at: String.Index? = authority.lastIndex(of: UInt8(ascii: "@"))
    userInfo = at.map { authority[..<$0].text }
    hostAndPort = (at.map { authority[$0...].dropFirst() } ?? authority).text
    path = rest[authority.endIndex...].text
  }

  /// Whether the scheme is `http` or `https`, in lower case.
  public var isHTTP: Bool { scheme == "http" || scheme == "https" }
  /// `userInfo@hostAndPort`.
  public var authority: String { (userInfo.map { $0 + "@" } ?? "") + hostAndPort }
  /// `scheme://hostAndPort`.
  public var origin: String { schemePrefix + hostAndPort }
  /// All that follows the authority: path, query and fragment.
  public var tail: String { path + (query.map { "?" + $0 } ?? "") + (fragment.map { "#" + $0 } ?? "") }
  /// Path and query as an HTTP request line has them: an empty path is `/`.
  public var requestTarget: String { (path.isEmpty ? "/" : path) + (query.map { "?" + $0 } ?? "") }
  /// The parts joined again, user information included.
  public var description: String { schemePrefix + authority + tail }

  private var schemePrefix: String { scheme.map { $0 + "://" } ?? "" }
}
