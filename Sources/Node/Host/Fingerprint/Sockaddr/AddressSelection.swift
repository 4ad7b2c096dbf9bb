internal import Codec
internal import Net
internal import RegularExpression
internal import TemplateEngine

/// The steps of an address template's pipeline.
extension [HostAddress] {
  /// The addresses that a selector matches. Those of several networks come in the order of the networks.
  func including(_ selector: String, _ parameter: String) throws(FunctionFailure) -> [HostAddress] {
    var result: [HostAddress] = []
    for matches in try Self.alternatives(selector.lowercased(), parameter) {
      result += filter { matches($0) && !result.contains($0) }
    }
    return result
  }

  private typealias Predicate = (HostAddress) -> Bool

  private static func alternatives(_ selector: String, _ parameter: String) throws(FunctionFailure) -> [Predicate] {
    let words = parameter.lowercased().split(separator: "|").map { trimmed($0) }
    var found: [Predicate] = []
    switch selector {
    case "name", "address", "port":
      let pattern: Pattern
      do throws(PatternError) { pattern = try Pattern(parameter) } catch {
        throw FunctionFailure("\"\(parameter)\" is not a regular expression: \(error)")
      }
      return [{ pattern.matches((try? $0.attribute(selector)) ?? "") }]
    case "flag", "flags": return [try flags(words)]
    case "network":
      for word in words {
        guard let network = IPNetwork(addressOrCIDR: word) else {
          throw FunctionFailure("\"\(word)\" is not a network")
        }
        found.append { network.contains($0.prefix) }
      }
      return found
    case "rfc":
      for word in words {
        guard let ranges = Int(word).flatMap({ AddressRanges.byRFC[$0] }) else {
          throw FunctionFailure("RFC \"\(word)\" reserves no addresses that this version knows; select by network")
        }
        found.append { ranges.covers($0.prefix) }
      }
      return found
    case "size":
      for word in words {
        guard let length = Int(word) else { throw FunctionFailure("\"\(word)\" is not a prefix length") }
        found.append { $0.prefix.prefixLength == length }
      }
      return found
    case "type":
      if let other = words.first(where: { !["ip", "ipv4", "ipv6", "unix"].contains($0) }) {
        throw FunctionFailure("\"\(other)\" is not a type of address; use IP, IPv4 or IPv6")
      }
      return [{ words.contains("ip") || words.contains($0.prefix.isIPv4 ? "ipv4" : "ipv6") }]
    default:
      throw FunctionFailure("\"\(selector)\" is not a selector; use address, flags, name, network, rfc, size or type")
    }
  }

  /// An address matches if its interface has all the interface flags among `words`, or if it is of any kind of address among
  /// them. `loopback` and `multicast` are both.
  private static func flags(_ words: [String]) throws(FunctionFailure) -> Predicate {
    var ofInterface: [Predicate] = []
    var ofAddress: [Predicate] = []
    for word in words {
      let name = word == "point-to-point" ? "pointtopoint" : word
      let isInterfaceFlag = HostAddress.flagBits.contains { $0.name == name }
      if isInterfaceFlag { ofInterface.append { $0.flags.contains(name) } }
      switch name {
      case "down": ofInterface.append { !$0.flags.contains("up") }
      case "forwardable": ofAddress.append { AddressRanges.isForwardable($0.prefix) }
      case "global unicast": ofAddress.append { AddressRanges.isGlobalUnicast($0.prefix) }
      default:
        if let ranges = AddressRanges.byKind[name] {
          ofAddress.append { ranges.covers($0.prefix) }
        } else if !isInterfaceFlag {
          throw FunctionFailure("\"\(word)\" is not a flag; use one such as up, loopback or forwardable")
        }
      }
    }
    return { [ofInterface, ofAddress] address in
      !ofInterface.isEmpty && ofInterface.allSatisfy { $0(address) } || ofAddress.contains { $0(address) }
    }
  }

  /// Sorted by a list of keys such as `default,-size`; a minus sign reverses a key.
  ///
  /// `address` and `size` do not order an IPv4 address against an IPv6 one, which the standard library's sort does not allow.
  /// Each address moves forward for as long as it precedes its neighbour.
  func sorted(keys: String) throws(FunctionFailure) -> [HostAddress] {
    var orders: [(HostAddress, HostAddress) -> Bool] = []
    for key in keys.lowercased().split(separator: ",").map({ trimmed($0) }) {
      let precedes = try Self.order(String(key.drop { $0 == "+" || $0 == "-" }))
      if key.hasPrefix("-") { orders.append { precedes($1, $0) } } else { orders.append(precedes) }
    }
    var result: [HostAddress] = []
    for address in self {
      let staysAhead = result.lastIndex { other in
        !(orders.first { $0(address, other) || $0(other, address) }?(address, other) ?? false)
      }
      result.insert(address, at: staysAhead.map { $0 + 1 } ?? 0)
    }
    return result
  }

  private static func order(_ key: String) throws(FunctionFailure) -> (HostAddress, HostAddress) -> Bool {
    func family(_ address: HostAddress) -> Int { address.prefix.family.bitCount }
    switch key {
    case "address": return { family($0) == family($1) && $0.prefix.address.value < $1.prefix.address.value }
    case "size": return { family($0) == family($1) && $0.prefix.prefixLength < $1.prefix.prefixLength }
    case "type": return { family($0) < family($1) }
    case "name": return { $0.interface < $1.interface }
    case "default": return { $0.isDefault && !$1.isDefault }
    case "private":
      func rank(_ address: HostAddress) -> Int {
        !AddressRanges.isPrivate(address.prefix) ? 2 : address.prefix.isIPv4 ? 1 : 0
      }
      return { rank($0) < rank($1) }
    // Addresses of interfaces have no ports.
    case "port": return { _, _ in false }
    default: throw FunctionFailure("\"\(key)\" is not a sort key; use address, default, name, private, size or type")
    }
  }

  /// Without the addresses whose attribute equals that of the one before.
  func unique(_ attribute: String) throws(FunctionFailure) -> [HostAddress] {
    var result: [HostAddress] = []
    var previous: String?
    for address in self {
      let value = try address.attribute(attribute)
      if value != previous { result.append(address) }
      previous = value
    }
    return result
  }

  /// Each address moved (`address`), replaced by one of its network (`network`), or masked (`mask`).
  func applying(_ operation: String, _ operand: String) throws(FunctionFailure) -> [HostAddress] {
    guard let number = Int64(operand) else { throw FunctionFailure("\"\(operand)\" is not a whole number") }
    let offset = UInt128(truncatingIfNeeded: number)
    var result = self
    for index in indices {
      let prefix: IPNetwork = self[index].prefix
      var (address, length): (IPAddress, Int) = (prefix.address, prefix.prefixLength)
      switch operation.lowercased() {
      case "address": address = address.advanced(by: offset)
      // Negative numbers count from the network's end; both directions wrap around within it.
      case "network": address = prefix.first.advanced(by: offset & prefix.hostMask)
      case "mask":
        guard (0...Int64(prefix.family.bitCount)).contains(number) else {
          throw FunctionFailure("the mask for \(address) must be from 0 to \(prefix.family.bitCount) bits")
        }
        (address, length) = (IPNetwork(address, prefixLength: Int(number)).first, Swift.min(length, Int(number)))
      default: throw FunctionFailure("\"\(operation)\" is not an operation; use address, network or mask")
      }
      result[index].prefix = IPNetwork(address, prefixLength: length)
    }
    return result
  }

  /// The addresses of interfaces that are up which routers forward: the default route's first, then IPv4 before IPv6, then
  /// larger networks before smaller ones.
  func routable(private isPrivate: Bool) throws(FunctionFailure) -> [HostAddress] {
    try forwardable(private: isPrivate).filter { $0.flags.contains("up") }.sorted(keys: "default,type,size")
  }

  /// The private or the public addresses that routers forward.
  func forwardable(private isPrivate: Bool) -> [HostAddress] {
    filter { AddressRanges.isForwardable($0.prefix) && AddressRanges.isPrivate($0.prefix) == isPrivate }
  }
}
