internal import Net

extension HTTPClientRequest {
  /// The request that follows a 301, 302 or 303 (RFC 9110 §15.4); nil for any other response.
  public func redirected(by status: HTTPStatus, _ responseHeaders: HTTPHeaders) -> HTTPClientRequest? {
    guard (301...303).contains(status.rawValue), let location = responseHeaders["Location"] else {
      return nil
    }
    var next = self
    next.url = resolved(location)
    next.method = method == .head ? .head : .get
    next.body = nil
    let target: URLParts = URLParts(next.url, anySlashes: true)
    if target.scheme == nil || target.hostAndPort != authority(of: url) {
      for name in ["Authorization", "Cookie", "Host"] { next.headers[name] = nil }
      next.signature = nil
    }
    return next
  }

  /// A reference as an absolute URL. libcurl removes the dot segments.
  private func resolved(_ reference: String) -> String {
    if reference.prefix(while: { !"/?#".contains($0) }).contains(":") { return reference }
    let base: URLParts = URLParts(url, anySlashes: true)
    if reference.hasPrefix("//") { return "\(base.scheme ?? "http"):\(reference)" }
    if reference.hasPrefix("/") { return base.origin + reference }
    if reference.hasPrefix("?") { return base.origin + base.path + reference }
    return base.origin + (base.path.lastIndex(of: "/").map { String(base.path[...$0]) } ?? "/") + reference
  }
}
