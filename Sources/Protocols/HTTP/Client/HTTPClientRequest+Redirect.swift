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
    if authority(of: next.url) != authority(of: url) {
      for name in ["Authorization", "Cookie", "Host"] { next.headers[name] = nil }
      next.signature = nil
    }
    return next
  }

  /// A reference as an absolute URL. libcurl removes the dot segments.
  private func resolved(_ reference: String) -> String {
    if reference.prefix(while: { !"/?#".contains($0) }).contains(":") { return reference }
    let scheme = url.prefix { $0 != ":" }
    if reference.hasPrefix("//") { return "\(scheme):\(reference)" }
    let origin = "\(scheme)://\(authority(of: url))"
    if reference.hasPrefix("/") { return origin + reference }
    let path = withoutUserInfo(url).dropFirst(origin.count).prefix { $0 != "?" && $0 != "#" }
    if reference.hasPrefix("?") { return origin + path + reference }
    return origin + (path.lastIndex(of: "/").map { String(path[...$0]) } ?? "/") + reference
  }
}
