internal import Codec
public import ConsulAPI
public import Model
internal import Transport

// The catalog in the shapes of Consul's API, which templates and the API's routes share.

extension ConsulNode {
  /// A node of Serai's catalog.
  public init(_ node: CatalogNode) {
    self.init()
    (id, name, address) = (node.id.description, node.name, node.address)
    (datacenter, meta) = (node.datacenter, node.meta)
    for label in ["lan", "wan"] {
      taggedAddresses[label] = address
      taggedAddresses[label + addressFamilySuffix(address)] = address
    }
  }
}

extension ConsulCheck {
  /// The check by which Consul says that a node is alive. The catalog has only nodes that are.
  public init(ofNode node: CatalogNode) {
    self.init()
    (self.node, checkID, name) = (node.name, "serfHealth", "Serf Health Status")
    (status, output) = (CheckStatus.passing.rawValue, "The node sends heartbeats")
  }
}

extension ConsulInstance {
  /// An instance of Serai's catalog, with its node's check before its own.
  public init(_ instance: CatalogInstance) {
    self.init()
    let (offered, details) = (instance.service, instance.details)
    node = ConsulNode(instance.node)
    (service.id, service.name, service.tags) = (instance.id, offered.name, offered.tags)
    (service.address, service.port) = (offered.address, offered.port)
    service.meta = offered.meta.merging(["external-source": "nomad"]) { own, _ in own }
    (service.weights.passing, service.weights.warning) = (details.passingWeight, details.warningWeight)
    service.enableTagOverride = details.enableTagOverride
    service.taggedAddresses = details.taggedAddresses.mapValues { ConsulAddress($0, port: offered.port) }
    for label in ["lan", "wan"].map({ $0 + addressFamilySuffix(offered.address) })
    where service.taggedAddresses[label] == nil {
      service.taggedAddresses[label] = ConsulAddress(offered.address, port: offered.port)
    }
    checks = [ConsulCheck(ofNode: instance.node)]
    for own in details.checks {
      var check = ConsulCheck()
      (check.node, check.checkID, check.name, check.type) = (node.name, own.id, own.name, own.type)
      (check.status, check.notes, check.output) = (own.status, own.notes, own.output)
      (check.serviceID, check.serviceName, check.serviceTags) = (service.id, service.name, service.tags)
      checks.append(check)
    }
  }
}

extension ConsulAddress {
  /// Reads `host` or `host:port`.
  fileprivate init(_ text: String, port: Int) {
    self.init()
    let parts = try? Resolver.split(text, defaultPort: UInt16(clamping: port))
    (address, self.port) = parts.map { ($0.host, Int($0.port)) } ?? (text, port)
  }
}

extension ConsulPair {
  /// A key that a variable holds.
  public init(_ entry: CatalogEntry) {
    self.init()
    (key, value) = (entry.key, Blob(Array(entry.value.utf8)))
    (createIndex, modifyIndex) = (entry.createIndex, entry.modifyIndex)
  }
}

extension [CatalogInstance] {
  /// The same with their nodes' metadata, from the topic `hosts`.
  package func placed(on hosts: [CatalogNode]) -> [CatalogInstance] {
    let byID: [Identifier: [CatalogNode]] = Dictionary(grouping: hosts, by: \.id)
    return map { instance in
      var instance: CatalogInstance = instance
      instance.node = byID[instance.node.id]?.first ?? instance.node
      return instance
    }
  }

  /// The sorted tags of all instances, by the service's name.
  public var tagsByService: [String: [String]] {
    Dictionary(grouping: self, by: \.service.name).mapValues { Set($0.flatMap(\.service.tags)).sorted() }
  }
}

private func addressFamilySuffix(_ address: String) -> String { address.contains(":") ? "_ipv6" : "_ipv4" }
