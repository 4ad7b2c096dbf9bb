internal import CNIPlugins
internal import Glibc
internal import Linux
package import Net
internal import Netlink

/// Keeps mapped ports from taking the traffic of programs that listen on the host. A rule acts before any socket is asked.
package enum HostListeners {
  /// Whether a socket of the host has the port on that address; for a wildcard, on any.
  ///
  /// Only EADDRINUSE counts. No socket can have an address that cannot be bound.
  package static func hold(_ port: UInt16, on address: IPAddress, _ kind: SocketKind) -> Bool {
    do throws(SystemError) { _ = try SocketAddress(address, port: port).bind(kind) } catch {
      return error.errno.rawValue == EADDRINUSE
    }
    return false
  }

  /// The request's mappings without the addresses on which a port is taken.
  /// - Parameters:
  ///   - families: those that a mapping for every address covers.
  ///   - gateways: addresses of the host that may not exist yet, because the first attachment makes the bridge.
  ///   - others: the mappings of other attachments.
  /// - Throws: if a port is taken on one of `request.ownAddresses`.
  static func free(
    of request: AttachmentRequest, families: [IPAddress.Family], gateways: [IPAddress], besides others: [PortMapping]
  ) throws -> [PortMapping] {
    // The scheduler answers for the own addresses and loopback, where a predecessor may not have been detached yet.
    let claimed: [PortMapping] = others.filter { other in
      other.specificAddress.map { !$0.isLoopback && !request.ownAddresses.contains($0) } ?? false
    }
    return try request.ports.flatMap { mapping -> [PortMapping] in
      guard mapping.transport != .sctp else { return [mapping] }
      func isTaken(on address: IPAddress) -> Bool {
        hold(mapping.hostPort, on: address, mapping.transport == .tcp ? .stream : .datagram)
          || claimed.contains { other in
            (other.hostPort, other.transport) == (mapping.hostPort, mapping.transport)
              && mapping.specificAddress == nil && (address.isUnspecified || other.hostAddress == address)
          }
      }
      var addresses: [IPAddress] = mapping.hostAddress.map { [$0] } ?? families.map { IPAddress($0, value: 0) }
      guard addresses.contains(where: isTaken) else { return [mapping] }
      if mapping.specificAddress == nil {
        addresses = try addresses.flatMap { try hostAddresses($0.family, including: gateways) }
      }
      return try addresses.compactMap { address in
        guard isTaken(on: address) else {
          var narrowed: PortMapping = mapping
          narrowed.hostAddress = address
          return narrowed
        }
        guard request.ownAddresses.contains(address) else { return nil }
        throw CNIError(
          .other,
          "\(mapping.transport.rawValue.uppercased()) port \(mapping.hostPort) on \(address) is taken by another program "
            + "of this node: stop it, reserve the port in the client's configuration, or use another one")
      }
    }
  }

  /// Without ::1 and IPv6's link-local ones, which no rule serves.
  private static func hostAddresses(_ family: IPAddress.Family, including gateways: [IPAddress]) throws -> [IPAddress] {
    Set(try RouteSocket().addresses(family).map(\.address.address))
      .union(gateways.filter { $0.family == family })
      .filter { !$0.isIPv6 || !$0.isLoopback && $0.value >> 118 != 0x3fa }.sorted()
  }
}
