internal import Linux
internal import Net

extension ConsulClient {
  /// The key in the metadata of a server's services that names its region.
  public static let regionKey: String = "serai-region"

  /// The servers of a region that have advertised themselves, from the nearest datacenter that has any.
  /// - Parameter tag: `rpc` or `serf`.
  /// - Returns: hosts and ports, also of those whose checks fail: a server without a leader is to be found as well.
  public func servers(of region: String, tag: String) async throws(ConsulError) -> [ConsulAddress] {
    // Consul sorts them by distance.
    for (place, datacenter) in try await read(ConsulQuery(.datacenters)).datacenters.enumerated() {
      var query = ConsulQuery(.service(configuration.serverServiceName))
      query.datacenter = datacenter
      let instances = place == 0 ? try await read(query).instances : (try? await read(query).instances) ?? []
      let found = instances.filter { $0.service.tags.contains(tag) && $0.service.meta[Self.regionKey] == region }
      if found.isEmpty { continue }
      return found.map {
        ConsulAddress($0.service.address.isEmpty ? $0.node.address : $0.service.address, $0.service.port)
      }
    }
    return []
  }
}

extension ConsulAddress {
  /// A host and a port.
  public init(_ address: String, _ port: Int) {
    self.init()
    (self.address, self.port) = (address, port)
  }

  /// `host:port`, with brackets around an IPv6 address.
  public var authority: String { hostPort(address, port) }

  /// Reads `host`, `host:port`, `[host]:port` or a bare IPv6 address.
  public init(parsing text: String, defaultPort: Int) {
    // An empty host and port 0 are the caller's to judge.
    guard let (host, digits) = HostPort.split(text),
      let port = digits == nil ? defaultPort : digits.flatMap({ UInt16($0) }).map(Int.init)
    else {
      self.init(text, defaultPort)
      return
    }
    self.init(host, port)
  }
}
