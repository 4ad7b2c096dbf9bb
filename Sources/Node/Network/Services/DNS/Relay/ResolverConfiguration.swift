internal import Linux
package import Model
internal import Net

/// The contents of a `resolv.conf` (resolv.conf(5)).
package struct ResolverConfiguration: Sendable, Equatable {
  package var servers: [String] = []
  package var searches: [String] = []
  package var options: [String] = []

  /// Resolvers use no more name servers than this.
  private static let maximumServers: Int = 3

  package init() {}

  /// Unknown lines and servers that are no addresses are skipped, as resolvers skip them.
  package init(parsing text: String) {
    for line in text.split(whereSeparator: \.isNewline) {
      let words = line.split(whereSeparator: \.isWhitespace).prefix { !$0.hasPrefix("#") && !$0.hasPrefix(";") }
      let values = words.dropFirst().map(String.init)
      switch words.first {
      case "nameserver": servers += values.prefix(1).filter(Self.isAddress)
      case "search", "domain": searches = values
      case "options": options += values
      default: continue
      }
    }
  }

  /// The host's, as it is now. Blocks.
  package static var ofHost: ResolverConfiguration {
    ResolverConfiguration(parsing: (try? Files.readText("/etc/resolv.conf")) ?? "")
  }

  /// How long resolvers wait for one server, with glibc's default and bounds.
  package var timeoutSeconds: Int {
    let prefix: String = "timeout:"
    let seconds: Int? = options.last { $0.hasPrefix(prefix) }.flatMap { Int($0.dropFirst(prefix.count)) }
    return min(max(seconds ?? 5, 1), 30)
  }

  package var text: String {
    var lines = servers.map { "nameserver \($0)" }
    if !searches.isEmpty { lines.append("search " + searches.joined(separator: " ")) }
    if !options.isEmpty { lines.append("options " + options.joined(separator: " ")) }
    return lines.map { $0 + "\n" }.joined()
  }

  /// The name servers that resolvers ask. Without any they ask 127.0.0.1.
  package var effectiveServers: [String] {
    servers.isEmpty ? ["127.0.0.1"] : Array(servers.prefix(Self.maximumServers))
  }

  /// Whether it has a name server that only the host's network namespace reaches.
  package var hasLoopbackServer: Bool { effectiveServers.contains { Self.isLoopback($0) } }

  /// Each list that `dns` has replaces this one's.
  package func overridden(by dns: DNSConfig?) -> ResolverConfiguration {
    guard let dns else { return self }
    var result = self
    let (servers, searches, options) = (
      dns.servers.filter { !$0.isEmpty }, dns.searches.filter { !$0.isEmpty }, dns.options.filter { !$0.isEmpty }
    )
    if !servers.isEmpty { result.servers = servers }
    // "." stands for no domains.
    if !searches.isEmpty { result.searches = searches.filter { $0 != "." } }
    if !options.isEmpty { result.options = options }
    return result
  }

  /// The same for another network namespace.
  /// - Parameters:
  ///   - relay: the address there that stands in for all servers, and comes first; nil for none.
  ///   - upstream: the servers behind the host's local resolver, which answer while the relay does not.
  package func outsideOfHost(relay: String?, upstream: [String]) -> ResolverConfiguration {
    var seen: Set<String> = []
    // A zone names an interface of the host.
    let usable = ([relay].compactMap { $0 } + (servers + upstream).filter { !Self.isLoopback($0) }).filter {
      !$0.contains("%") && seen.insert($0).inserted
    }
    var result = self
    result.servers = Array(usable.prefix(Self.maximumServers))
    // Every other server denies that the catalog's names exist.
    if relay != nil { result.options.removeAll { $0 == "rotate" } }
    return result
  }

  /// Whatever interface its zone names.
  private static func isAddress(_ server: String) -> Bool {
    (try? DNSSocket.address(String(server.prefix { $0 != "%" }), port: 53)) != nil
  }

  private static func isLoopback(_ server: String) -> Bool {
    server == "0.0.0.0" || IPAddress(server)?.isLoopback == true
  }
}
