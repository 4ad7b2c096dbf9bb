/// The services that Nomad's and Consul's agents and Vault register for themselves in a real Consul. No job offers them.
public enum AgentService: String, Sendable, CaseIterable {
  case servers = "nomad"
  case clients = "nomad-client"
  case consul
  case vault

  /// One instance of it, which has no checks.
  public func instance(on node: CatalogNode, address: String, port: Int, tags: [String]) -> CatalogInstance {
    var instance: CatalogInstance = CatalogInstance()
    instance.id = (["_\(rawValue)", node.name] + tags.prefix(1)).joined(separator: "-")
    (instance.node, instance.node.meta) = (node, [:])
    (instance.service.name, instance.service.tags, instance.service.catalog) = (rawValue, tags, CatalogDetails())
    (instance.service.address, instance.service.port) = (address, port)
    return instance
  }
}

/// Where a server is reached besides RPC, each as `host:port`; empty where it does not listen or does not tell.
public struct ServerListeners: Sendable, Equatable {
  /// The HTTP API.
  public var http: String
  /// Gossip.
  public var serf: String
  /// The catalog's Consul API.
  public var consulAPI: String

  /// A server's addresses.
  public init(http: String = "", serf: String = "", consulAPI: String = "") {
    (self.http, self.serf, self.consulAPI) = (http, serf, consulAPI)
  }
}
