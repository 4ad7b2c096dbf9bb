internal import ClientConfig
internal import Net

extension Settings {
  /// Every address on which an agent with this client listens, given the ports that it has got.
  func listeners(of client: ClientConfiguration, http: UInt16, rpc: UInt16, serf: UInt16?) -> [HostPort] {
    var all: [HostPort] = httpHosts.map { HostPort(host: $0, port: http) }
    if let serf { all += [HostPort(host: rpcHost, port: rpc), HostPort(host: serfHost, port: serf)] }
    all += consulAPIHosts.map { HostPort(host: $0, port: UInt16(clamping: configuration.ports.consulAPI)) }
    if !client.usesConsul {
      all.append(HostPort(host: client.dnsAddress, port: UInt16(clamping: client.dnsPort ?? 8600)))
    }
    return all.filter { $0.port != 0 }
  }

  /// Where the catalog's Consul API listens if it has a port.
  var consulAPIHosts: [String] {
    let given: [String] = configuration.addresses.consulAPI.split(separator: " ").map(String.init)
    return given.isEmpty ? ["127.0.0.1"] : given
  }
}
