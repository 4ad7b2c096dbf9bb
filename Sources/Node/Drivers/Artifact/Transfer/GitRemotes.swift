internal import HTTP
internal import Net

/// Holds git, which connects by itself, to a `DialGuard`. Each remote is checked before git sees it, its name is tied to the
/// addresses that were checked, and its redirects are followed here.
struct GitRemotes {
  let dialGuard: DialGuard
  let sandbox: GitSandbox
  let context: FetchContext

  private static let ports: [String: UInt16] = ["http": 80, "https": 443, "ssh": 22, "git": 9418]
  private static let discovery: String = "/info/refs?service=git-upload-pack"

  /// - Returns: the URL for git.
  func admit(_ given: String) throws(ArtifactError) -> String {
    if given.hasPrefix("file://") || given.hasPrefix("/") { return given }
    let url: String = URLParts(given).isHTTP ? redirected(given) : given
    let place: HostPort = try place(of: url)
    if let refusal = dialGuard.refusal(of: place) { throw context.refusal(refusal) }
    if URLParts(url).isHTTP, ProxySettings.inherited.proxy(for: url) != nil { return url }
    let addresses: [IPAddress]
    do { addresses = try SocketAddress.resolve(place.host, port: place.port).compactMap(\.ip) } catch {
      throw ArtifactError(.temporary, "\(context.what): \(error)")
    }
    for address in addresses {
      if let refusal = dialGuard.refusal(of: place, at: address) { throw context.refusal(refusal) }
    }
    try sandbox.pin(place.host, to: addresses)
    return url
  }

  /// Where a repository has moved. git reports whatever else goes wrong.
  private func redirected(_ url: String) -> String {
    var request: HTTPClientRequest = HTTPClientRequest(
      url: url + Self.discovery, headers: ["Git-Protocol": "version=2"], timeout: .seconds(30))
    for _ in 0..<10 {
      guard let answer = try? HTTPDownload.run(request, context, into: { _ in }),
        (301...308).contains(answer.status.rawValue),
        let next = request.redirected(by: .movedPermanently, answer.headers), next.url.hasSuffix(Self.discovery)
      else { break }
      request = next
    }
    return String(request.url.dropLast(Self.discovery.count))
  }

  /// Refuses a URL in which git might find another host.
  private func place(of url: String) throws(ArtifactError) -> HostPort {
    // `user@host:path` is SSH.
    let isURL: Bool = URLParts(url).scheme?.contains(":") == false
    let parts: URLParts = URLParts(isURL ? url : "ssh://" + url.prefix { $0 != ":" })
    let isPlain: Bool =
      !url.utf8.contains { "#?\\".utf8.contains($0) || $0 <= 0x20 }
      && !(parts.isHTTP ? parts.hostAndPort : url).contains("%")
      && url.utf8.count { $0 == UInt8(ascii: "[") } == (parts.hostAndPort.hasPrefix("[") ? 1 : 0)
      && parts.hostAndPort.utf8.allSatisfy { $0 < 0x80 } && (isURL || !url.drop { $0 != ":" }.hasPrefix("::"))
      && (parts.scheme != "git" || parts.userInfo == nil) && (isURL || parts.path.isEmpty)
    guard isPlain, let port = Self.ports[parts.scheme ?? ""], let place = HostPort(parts.hostAndPort, defaultPort: port)
    else {
      throw context.refusal(
        "the host of the repository at \"\(parts.origin.prefix(200))\" cannot be checked: write a plain URL")
    }
    return place
  }
}
