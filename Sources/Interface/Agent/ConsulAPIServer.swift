internal import API
internal import HTTP

extension Settings {
  /// The server of the catalog's Consul API, not yet started; nil unless `ports.consul_api` is set.
  func consulAPIServer(serving api: API, security: HTTPServerSecurity?) throws -> HTTPServer? {
    guard configuration.ports.consulAPI > 0 else { return nil }
    let port = UInt16(clamping: configuration.ports.consulAPI)
    var server = HTTPServerConfiguration(
      addresses: consulAPIHosts.map { .tcp(host: $0, port: port) })
    server.security = security
    // Monitoring systems hold a blocking query for each service, so `http_max_conns_per_client` does not apply.
    server.maxConnectionsPerClient = 0
    server.makePeer = OperatorCheck.overTCP
    server.screen = { _, _ in .decided(.drop) }
    return try HTTPServer(configuration: server) { api.consulHandling(of: $0) }
  }
}
