internal import Codec
internal import Linux
internal import Net

/// `host-local`: hands out addresses from ranges and remembers them in files.
struct HostLocalPlugin: Plugin {
  let call: Invocation

  init(_ call: Invocation) { self.call = call }

  private var ipam: ConfigValue { call.config["ipam"] }

  private func store() throws -> LeaseStore {
    LeaseStore(directory: "\(try ipam["dataDir"].string() ?? "/var/lib/cni/networks")/\(call.network)")
  }

  func add() throws -> JSONValue {
    let pools = try AddressPool.all(in: call.config)
    let requested = try requestedAddresses(from: pools)
    var result = CNIResult()
    result.routes = try ipam["routes"].map(CNIResult.route)
    if let path = try ipam["resolvConf"].string() {
      result.dns = DNSSettings(resolverConfiguration: try Files.readText(path))
    }
    let store = try store()
    let chosen: [IPAddress] = try store.locked {
      let leases = try store.leases()
      let chosen: [IPAddress] = try pools.enumerated().map { index, pool in
        try choose(from: pool, requested: requested[index], after: store.lastReserved(pool: index), leases: leases)
      }
      do {
        for (index, address) in chosen.enumerated() {
          try store.reserve(address, for: call.key)
          if requested[index] == nil { try store.setLastReserved(address, pool: index) }
        }
      } catch {
        for address in chosen { try? store.release(address) }
        throw error
      }
      return chosen
    }
    result.addresses = zip(pools, chosen).compactMap { pool, address in
      pool.range(of: address).map {
        CNIResult.Address(address: IPNetwork(address, prefixLength: $0.subnet.prefixLength), gateway: $0.gateway)
      }
    }
    return result.json(version: call.version)
  }

  private func choose(
    from pool: AddressPool, requested: IPAddress?, after last: IPAddress?, leases: [IPAddress: AttachmentKey]
  )
    throws(CNIError) -> IPAddress
  {
    if let held = leases.first(where: { $0.value == call.key && pool.range(of: $0.key) != nil })?.key {
      throw CNIError(.other, "\(held) is already allocated to \(call.key.containerID): call DEL before a second ADD")
    }
    if let requested {
      guard leases[requested] == nil else { throw CNIError(.other, "the requested address \(requested) is in use") }
      return requested
    }
    guard let free = pool.nextFree(after: last, isTaken: { leases[$0] != nil }) else { throw exhausted(pool, .other) }
    return free
  }

  private func exhausted(_ pool: AddressPool, _ code: CNIError.Code) -> CNIError {
    CNIError(code, "no IP addresses available in \(pool) of network \"\(call.network)\": use a larger range")
  }

  /// The addresses that the runtime asks for, by the index of their pool.
  private func requestedAddresses(from pools: [AddressPool]) throws -> [Int: IPAddress] {
    let texts: [String] =
      try call.config["runtimeConfig"]["ips"].strings() + call.config["args"]["cni"]["ips"].strings()
      + call.arguments["IP", default: ""].split(separator: ",").map(String.init)
    var requested: [Int: IPAddress] = [:]
    for text in texts {
      guard let address = IPAddress(text) ?? IPNetwork(text)?.address,
        let index = pools.firstIndex(where: { $0.range(of: address) != nil })
      else { throw CNIError(.invalidConfiguration, "the requested address \(quoted(text)) is in none of the ranges") }
      guard pools[index].range(of: address)?.gateway != address else {
        throw CNIError(.invalidConfiguration, "the requested address \(address) is the gateway's")
      }
      guard requested.updateValue(address, forKey: index) ?? address == address else {
        throw CNIError(.invalidConfiguration, "more than one address is requested from \(pools[index])")
      }
    }
    return requested
  }

  func delete() throws {
    guard let store = try? store() else { return }
    try release(from: store) { $0.belongs(to: call.key) }
  }

  func collectGarbage() throws {
    let valid = try call.validAttachments()
    try release(from: store()) { lease in !valid.contains(lease) && !valid.contains(where: lease.belongs) }
  }

  private func release(from store: LeaseStore, where isReleased: (AttachmentKey) -> Bool) throws {
    guard store.exists else { return }
    try store.locked {
      for (address, lease) in try store.leases() where isReleased(lease) { try store.release(address) }
    }
  }

  func check() throws {
    let store = try store()
    let held = try store.locked(store.leases).filter { $0.value.belongs(to: call.key) }.keys
    for pool in try AddressPool.all(in: call.config) where !held.contains(where: { pool.range(of: $0) != nil }) {
      throw CNIError(.unknownContainer, "\(call.key.containerID) has no address from \(pool)")
    }
  }

  func status() throws {
    let store = try store()
    let leases = try store.exists ? store.locked(store.leases) : [:]
    // Ranges that only the runtime gives are not known here.
    guard ipam["subnet"].isPresent || ipam["ranges"].isPresent else { return }
    for pool in try AddressPool.all(in: call.config)
    where pool.nextFree(after: nil, isTaken: { leases[$0] != nil }) == nil {
      throw exhausted(pool, .unavailable)
    }
  }
}
