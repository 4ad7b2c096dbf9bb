internal import Glibc
internal import Net

/// Which proxy a request goes through, as `http_proxy`, `https_proxy`, `all_proxy` and `no_proxy` say.
///
/// libcurl is not left to choose: it ignores `HTTP_PROXY`, ports and wildcards, and before 7.86 networks.
public struct ProxySettings: Sendable {
  /// Those of this process' environment.
  public static let inherited: ProxySettings = ProxySettings { name in getenv(name).map { String(cString: $0) } }

  private let http: String?
  private let https: String?
  private let exceptions: [String]

  /// Reads the variables. A name in lower case comes before the same in upper case, and an empty value is none.
  public init(_ environment: (String) -> String?) {
    func value(_ name: String) -> String? {
      [name, name.uppercased()].compactMap(environment).map { trimmedBlanks($0) }.first { !$0.isEmpty }
    }
    http = (value("http_proxy") ?? value("all_proxy")).map(Self.escapingCredentials)
    https = (value("https_proxy") ?? value("all_proxy")).map(Self.escapingCredentials)
    exceptions = (value("no_proxy") ?? "").lowercased().split { $0 == "," || $0.isWhitespace }.map(String.init)
  }

  /// The proxy for a URL, with its credentials; nil for a direct connection, which this host always gets.
  public func proxy(for url: String) -> String? {
    let parts: URLParts = URLParts(url, anySlashes: true)
    let isSecure: Bool = parts.scheme?.lowercased() == "https"
    guard let proxy = isSecure ? https : http, !isLoopback(parts.hostAndPort) else { return nil }
    guard let place = HostPort(parts.hostAndPort.lowercased(), defaultPort: isSecure ? 443 : 80) else { return proxy }
    return exceptions.contains { Self.matches($0, place) } ? nil : proxy
  }

  /// The variables with which a program that leaves the choice to libcurl, such as git, makes the same one for a URL.
  public func variables(for url: String) -> [String: String] {
    guard http != nil || https != nil else { return [:] }
    var direct: [String] = exceptions + ["127.0.0.1", "::1"]
    if URLParts(url).isHTTP, proxy(for: url) == nil, let host = HostPort.split(authority(of: url))?.host {
      direct.append(host)
    }
    var variables: [String: String] = ["no_proxy": direct.contains("*") ? "*" : direct.joined(separator: ",")]
    (variables["http_proxy"], variables["https_proxy"]) = (http, https)
    return variables
  }

  /// A user's name or password may have an `@`. Go ends the credentials at the last one, and libcurl at the first.
  private static func escapingCredentials(_ proxy: String) -> String {
    let parts: [Substring] = proxy.split(separator: "@", omittingEmptySubsequences: false)
    guard parts.count > 2, let server = parts.last else { return proxy }
    return parts.dropLast().joined(separator: "%40") + "@" + server
  }

  /// Whether an entry of `no_proxy` covers a server: `*`, a network, or an address or domain with an optional port.
  private static func matches(_ entry: String, _ place: HostPort) -> Bool {
    if entry == "*" { return true }
    let address: IPAddress? = IPAddress(place.host)?.unmapped
    if let network = IPNetwork(entry) { return address.map { network.contains($0) } ?? false }
    guard let listed = HostPort(entry, defaultPort: place.port), listed.port == place.port else { return false }
    if let address { return IPAddress(listed.host)?.unmapped == address }
    let domain: [Substring] = Array(listed.host.split(separator: ".").drop { $0 == "*" })
    return !domain.isEmpty && place.host.split(separator: ".").suffix(domain.count).elementsEqual(domain)
  }
}

extension HTTPClientConfiguration {
  /// The proxy for a request; nil for a direct connection.
  func proxy(for request: HTTPClientRequest) -> String? {
    usesProxy && unixSocketPath == nil ? proxies.proxy(for: request.url) : nil
  }
}
