/// One entry of a network policy: a service, a network or a host name, with a port or for all.
public struct EgressRule: Hashable, Sendable, CustomStringConvertible {
  /// What it leads to.
  public enum Target: Hashable, Sendable {
    /// `name.service.consul`.
    case service(String)
    case network(IPNetwork)
    /// In lower case. `*.example.org` is every name below that domain, and `*` every name.
    case host(String)
  }

  /// What it leads to.
  public let target: Target
  /// Of TCP and UDP; nil for every port and protocol.
  public let port: UInt16?

  private static let serviceDomain: String = ".service.consul"

  /// An entry from its parts.
  public init(_ target: Target, port: UInt16?) { (self.target, self.port) = (target, port) }

  /// Reads `target` or `target:port`. An IPv6 address with a port is in brackets.
  public init?(_ text: String) {
    var (place, number): (String, UInt16?) = (text, nil)
    if IPNetwork(addressOrCIDR: text) == nil, !text.hasSuffix("]"), let colon = text.lastIndex(of: ":") {
      let digits: Substring = text[colon...].dropFirst()
      guard digits.first != "+", let value = UInt16(digits), value > 0 else { return nil }
      (place, number) = (String(text[..<colon]), value)
    }
    let isBracketed: Bool = place.hasPrefix("[") && place.hasSuffix("]")
    if let network = IPNetwork(addressOrCIDR: isBracketed ? String(place.dropFirst().dropLast()) : place) {
      // No packet has an IPv4-mapped address.
      guard network.address == network.address.unmapped else { return nil }
      self.init(.network(network.subnet), port: number)
    } else if let target = Self.target(named: Self.folded(place)) {
      self.init(target, port: number)
    } else {
      return nil
    }
  }

  private static func target(named name: String) -> Target? {
    if name == "*" { return .host(name) }
    guard isName(name.hasPrefix("*.") ? name.dropFirst(2) : name[...]) else { return nil }
    guard name.hasSuffix(".consul") else { return .host(name) }
    return name.hasSuffix(serviceDomain) && name.first != "*" && name.count(where: { $0 == "." }) == 2
      ? .service(String(name.dropLast(serviceDomain.count))) : nil
  }

  private static func folded(_ name: String) -> String {
    (name.hasSuffix(".") ? name.dropLast() : name[...]).lowercased()
  }

  /// The last label is no number, so that a mistyped address is no name.
  private static func isName(_ name: Substring) -> Bool {
    let labels: [Substring] = name.split(separator: ".", omittingEmptySubsequences: false)
    return name.utf8.count <= 253 && labels.last?.allSatisfy(\.isNumber) == false
      && labels.allSatisfy { label in
        (1...63).contains(label.utf8.count)
          && label.utf8.allSatisfy { (97...122).contains($0) || (48...57).contains($0) || $0 == 45 || $0 == 95 }
      }
  }

  /// Whether it is about a DNS name.
  public func matches(name text: String) -> Bool {
    if case .network = target { return false }
    let name: String = Self.folded(text)
    let isMatch: Bool =
      switch target {
      case .network: false
      case .service(let service): ("." + name).hasSuffix("." + service + Self.serviceDomain)
      case .host(let host):
        host.first == "*" ? name.hasSuffix(host.dropFirst()) && !name.hasSuffix(".consul") : name == host
      }
    return isMatch && Self.isName(name[...])
  }

  /// Whether it is certain to allow what was observed. A host name without a port stands for looking it up. A wide network is
  /// not counted, because it leaves the node and link-local addresses closed.
  public func covers(_ other: EgressRule) -> Bool {
    if other.port == nil, case .host(let name) = other.target { return matches(name: name) }
    guard port == nil || port == other.port else { return false }
    return switch (target, other.target) {
    case (.network(let own), .network(let theirs)):
      own == theirs || port != nil && own.prefixLength > 0 && own.contains(theirs)
    case (_, .host(let name)): matches(name: name)
    default: target == other.target
    }
  }

  /// As `init(_:)` reads it.
  public var description: String {
    let suffix: String = port.map { ":\($0)" } ?? ""
    switch target {
    case .service(let name): return name + Self.serviceDomain + suffix
    case .host(let name): return name + suffix
    case .network(let network):
      let text: String = network.hostMask == 0 ? "\(network.address)" : "\(network)"
      return (network.family == .ipv6 && port != nil ? "[\(text)]" : text) + suffix
    }
  }
}
