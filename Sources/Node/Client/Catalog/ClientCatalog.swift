internal import Linux
internal import Log
internal import Model

/// The client's part in Serai's own catalog.
extension Client {
  /// Where a Consul agent answers DNS.
  private static let usualDNSPort: Int = 8600

  /// Begins to answer DNS queries. Returns nil on a client that uses a real Consul.
  /// - Throws: when a port or address that the configuration names cannot be used.
  func startCatalog(_ servers: ServerLink) throws(ClientError) -> BuiltInCatalog? {
    if configuration.usesConsul { return nil }
    let catalog = BuiltInCatalog(
      servers: servers, node: identity.id, secretID: identity.secretID, region: configuration.region)
    networks.dns.answer(from: catalog)
    let port = configuration.dnsPort ?? Self.usualDNSPort
    guard port != 0 else { return catalog }
    do throws(SystemError) {
      try networks.dns.serveHost(address: configuration.dnsAddress, port: port)
      log.info("answering DNS for the catalog", (key: "address", value: hostPort(configuration.dnsAddress, port)))
    } catch {
      guard configuration.dnsPort == nil else {
        throw ClientError(.system, "answer DNS for the catalog: \(error): change ports.dns or addresses.dns")
      }
      // Usually another agent of this host has the port.
      log.info("only tasks are answered DNS for the catalog: set ports.dns", (key: "reason", value: "\(error)"))
    }
    return catalog
  }

  /// Adds the attributes by which jobs name their node and datacenter to Consul.
  func describeCatalog(_ node: inout Node) {
    if configuration.usesConsul { return }
    node.attributes["consul.datacenter"] = node.datacenter
    node.attributes["unique.consul.name"] = node.name
  }

  func stopCatalog() {
    networks.dns.stopServing(DNSServer.host)
    context?.builtInCatalog?.stop()
    context?.builtInMesh?.stop()
  }
}
