internal import ClientConfig
internal import ConsulAPI
internal import Server

/// The defaults that are stricter than Nomad's and than those of release 0.5, as `config validate` names them.
extension Settings {
  /// One note for each such default that affects this configuration, with what to do about it.
  var safeDefaultNotes: [String] {
    [accessNote, clientAccessNote, joiningNote, routingNote, mappedPortsNote, grpcNote, reopeningNote].compactMap { $0 }
  }

  private var accessNote: String? {
    guard configuration.server.enabled, configuration.acl.enabled == nil else { return nil }
    return """
      Note: without an acl block, only root and the group serai on a server use the API without a token. Others need one:
        users, also behind a reverse proxy: `serai acl token create` on a server, then NOMAD_TOKEN or the UI's sign-in
        Traefik as a job: identity { env = true } and --providers.nomad.endpoint.token=${NOMAD_TOKEN}
        Prometheus: authorization: { credentials_file: <a file with a token that has read-job> }
      """
  }

  /// Every client refuses callers without a token, but only some files show that it has any.
  private var clientAccessNote: String? {
    guard !configuration.server.enabled, configuration.acl.enabled == nil else { return nil }
    guard configuration.ports.consulAPI > 0 || !httpHosts.allSatisfy(Self.isLoopback) else { return nil }
    return """
      Note: without an acl block, a client's API needs a token too, from `serai acl token create` on a server.
        Prometheus: authorization: { credentials_file: <a file with a token that has read-job> }
      """
  }

  private var joiningNote: String? {
    if configuration.tls.enableRPC || joinsOpenly { return nil }
    // Agents on the server's own machine need no token.
    if configuration.server.enabled, Self.isLoopback(rpcHost) { return nil }
    return """
      Note: without tls { rpc = true }, a new machine joins only with a token. Those that have joined stay.
        a new cluster: `serai setup found` on its first server
        a further machine: `serai setup token` on a server, and the line that it prints
        to let anybody join: client_introduction { enforcement = "none" } on all servers
      """
  }

  /// Routing to a bridge needs a subnet that no other node has, so a file with the default subnet is not affected.
  private var routingNote: String? {
    let networks: NetworkConfiguration = configuration.client.networks
    let hasOwnSubnet: Bool =
      !["", NetworkConfiguration().subnet].contains(networks.subnet) || !networks.subnetIPv6.isEmpty
    guard configuration.client.enabled, hasOwnSubnet, !networks.allowsRouting else { return nil }
    return """
      Note: other machines reach only the mapped ports of the bridge's allocations, also of those that run.
        if you route to the bridge's subnet: bridge_network_allow_routing = true
      """
  }

  private var mappedPortsNote: String? {
    let client = configuration.client
    guard client.enabled, !client.networkInterface.isEmpty, client.networks.mapsEveryAddress == nil else { return nil }
    return """
      Note: with network_interface, a mapped port answers only on its assigned address and on loopback, also one that is in use.
        a public port: give it a host_network, or set bind_wildcard_default_host_network = true
        callers that come through the default route's interface, also for other machines of that network: bridge_network_allow_routing = true
      """
  }

  private var grpcNote: String? {
    let isAffected: Bool = configuration.consuls.contains { consul in
      (consul.usesTLS || consul.address.hasPrefix("https://")) && consul.grpcCAFile.isEmpty
        && consul.grpcAddress.isEmpty
    }
    guard configuration.client.enabled, isAffected else { return nil }
    return "Note: proxies use Consul's plain gRPC port, if it has one, unless you set consul.grpc_ca_file"
  }

  private var reopeningNote: String? {
    guard configuration.client.enabled, configuration.client.drain != nil else { return nil }
    return "Note: after drain_on_shutdown the node reopens when its agent returns, unless you make it ineligible"
  }
}
