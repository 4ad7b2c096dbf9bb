internal import Net

/// Consecutive addresses of a subnet that `host-local` hands out.
struct AddressRange: Equatable, CustomStringConvertible {
  let subnet: IPNetwork
  let addresses: ClosedRange<IPAddress>
  let gateway: IPAddress

  var description: String { "\(addresses.lowerBound)-\(addresses.upperBound)" }

  init(_ value: ConfigValue) throws(CNIError) {
    let subnet = try value["subnet"].network()
    guard subnet == subnet.subnet else { throw value["subnet"].invalid("no host bits, as in \"\(subnet.subnet)\"") }
    guard subnet.hostMask >= 3 else { throw value["subnet"].invalid("a subnet with at least four addresses") }
    func member(_ key: String) throws(CNIError) -> IPAddress? {
      guard let address = try value[key].address() else { return nil }
      guard subnet.contains(address) else { throw value[key].invalid("an address in \(subnet)") }
      return address
    }
    let first = try member("rangeStart") ?? subnet.first.advanced(by: 1)
    let last =
      try member("rangeEnd") ?? IPAddress(subnet.family, value: subnet.last.value - (subnet.family == .ipv4 ? 1 : 0))
    guard first <= last else { throw value["rangeStart"].invalid("an address up to \(last)") }
    gateway = try value["gateway"].address() ?? subnet.first.advanced(by: 1)
    guard gateway.family == subnet.family else { throw value["gateway"].invalid("an address of the subnet's family") }
    self.subnet = subnet
    addresses = first...last
  }
}

/// Ranges of one family from which a container gets one address.
struct AddressPool: Equatable, CustomStringConvertible {
  let ranges: [AddressRange]

  var description: String { ranges.map(\.description).joined(separator: ", ") }

  /// The pools of a configuration: those from the runtime, the one given by `subnet`, then `ranges`.
  static func all(in config: ConfigValue) throws(CNIError) -> [AddressPool] {
    func pool(_ value: ConfigValue) throws(CNIError) -> AddressPool {
      let ranges = try value.map(AddressRange.init)
      guard Set(ranges.map(\.subnet.family)).count == 1 else { throw value.invalid("one or more ranges of one family") }
      return AddressPool(ranges: ranges)
    }
    let ipam = config["ipam"]
    var pools = try config["runtimeConfig"]["ipRanges"].map(pool)
    if ipam["subnet"].isPresent { pools.append(AddressPool(ranges: [try AddressRange(ipam)])) }
    pools += try ipam["ranges"].map(pool)
    guard !pools.isEmpty else { throw ipam["ranges"].invalid("at least one range") }
    let sorted = pools.flatMap(\.ranges).sorted { $0.addresses.lowerBound < $1.addresses.lowerBound }
    for (lower, upper) in zip(sorted, sorted.dropFirst()) where lower.addresses.overlaps(upper.addresses) {
      throw CNIError(.invalidConfiguration, "the ranges \(lower) and \(upper) overlap")
    }
    return pools
  }

  func range(of address: IPAddress) -> AddressRange? { ranges.first { $0.addresses.contains(address) } }

  /// The first free address after `previous`, going round. That way a released address is reused as late as possible.
  func nextFree(after previous: IPAddress?, isTaken: (IPAddress) -> Bool) -> IPAddress? {
    var spans: [ClosedRange<IPAddress>] = ranges.map(\.addresses)
    if let previous, let index = spans.firstIndex(where: { $0.contains(previous) }) {
      let span = spans[index]
      let rest: [ClosedRange<IPAddress>] =
        previous < span.upperBound ? [previous.advanced(by: 1)...span.upperBound] : []
      spans = rest + Array(spans[(index + 1)...]) + Array(spans[..<index]) + [span.lowerBound...previous]
    }
    for span in spans {
      for value in span.lowerBound.value...span.upperBound.value {
        let address = IPAddress(span.lowerBound.family, value: value)
        if !ranges.contains(where: { $0.gateway == address }), !isTaken(address) { return address }
      }
    }
    return nil
  }
}
