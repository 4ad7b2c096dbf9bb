internal import Async
internal import Codec
internal import Model
internal import Net
internal import State

/// The agents as services of the catalog.
extension NodeQueries {
  /// Gossip and not the log says which servers are alive, so the answer waits until their digest is another one.
  func catalogServers(_ request: NodeCatalogRequest) async throws -> NodeCatalogResponse {
    _ = try NodeAuthentication.node(request.nodeID, request.secretID, in: reader)
    let end: ContinuousClock.Instant = .now + .nanoseconds(min(max(request.wait, .zero), .minutes(5)).count)
    var known: [ServerMember] = aliveServers
    var response: NodeCatalogResponse = NodeCatalogResponse(servers: known)
    while response.index == request.index, ContinuousClock.now < end, await sleep(for: .seconds(2)) {
      let current: [ServerMember] = aliveServers
      if current != known { (known, response) = (current, NodeCatalogResponse(servers: current)) }
    }
    return response
  }

  func catalogClients(_ request: NodeCatalogRequest) async throws -> NodeCatalogResponse {
    var (state, response) = try await news(in: .nodes, for: request, watching: [.table(.nodes)])
    response.names = [AgentService.clients.rawValue]
    for (_, stored) in state.nodes where stored.value.status == .ready {
      response.instances += AgentService.clients.instances(
        on: CatalogNode(stored.value), at: stored.value.httpAddr, tags: ["http"])
    }
    return response
  }

  /// Those of this region, with this one, by name.
  private var aliveServers: [ServerMember] {
    var own: ServerMember = ServerMember(
      id: id, name: configuration.name, region: configuration.region, datacenter: configuration.datacenter,
      rpcAddress: configuration.advertisedRPCAddress, expect: 0, version: "", status: .alive)
    own.listeners = configuration.listeners
    return ([own] + poolMembers.filter { $0.status == .alive && $0.region == own.region }).sorted { $0.name < $1.name }
  }
}

extension NodeCatalogResponse {
  /// `consul` stands for the servers that serve Consul's API, or for all if none does.
  init(servers: [ServerMember]) {
    self.init()
    names = [AgentService.servers.rawValue, AgentService.consul.rawValue]
    let servesConsulAPI: Bool = servers.contains { !$0.listeners.consulAPI.isEmpty }
    for server in servers {
      var node: CatalogNode = CatalogNode()
      (node.id, node.datacenter, node.address) = (server.id, server.datacenter, HostPort(server.rpcAddress)?.host ?? "")
      node.name =
        server.name.hasSuffix("." + server.region) ? "\(server.name.dropLast(server.region.count + 1))" : server.name
      for (tag, address) in [
        ("http", server.listeners.http), ("rpc", server.rpcAddress), ("serf", server.listeners.serf),
      ] {
        instances += AgentService.servers.instances(on: node, at: address, tags: [tag])
      }
      instances += AgentService.consul.instances(
        on: node, at: servesConsulAPI ? server.listeners.consulAPI : server.rpcAddress, tags: [])
    }
    // Small, because readers add indexes up; never 0, which stands for no answer.
    index = XXHash64.hash(Binary.encode(self)) >> 16 + 1
  }
}

extension AgentService {
  /// None unless `address` is `host:port`.
  fileprivate func instances(on node: CatalogNode, at address: String, tags: [String]) -> [CatalogInstance] {
    HostPort(address).map { [instance(on: node, address: $0.host, port: Int($0.port), tags: tags)] } ?? []
  }
}
