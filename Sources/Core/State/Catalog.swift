// The catalog of services of provider `consul`. Like the registrations of provider `nomad` it is a view of the allocations.
// As in Consul, names are shared by all namespaces and compared without case.

import Codec
public import Model

extension StoredAllocation {
  /// Its services in the catalog: none of an allocation that has ended or whose node is not heard of.
  public var catalogServices: [OfferedService] {
    guard let services = rare?.value.services, !services.isEmpty, !isClientTerminal, clientStatus != .unknown else {
      return []
    }
    return services.filter { $0.catalog != nil }
  }
}

extension StateReader {
  /// The instances of a service in the catalog, by allocation.
  public func catalogInstances(of name: String) -> [CatalogInstance] {
    let name = name.lowercased()
    guard let offers = catalog[Name(name)] else { return [] }
    return offers.allocations.flatMap { id, _ -> [CatalogInstance] in
      guard let allocation = allocations[id]?.value else { return [] }
      let node = node(allocation.nodeID).map { CatalogNode($0.value) } ?? CatalogNode()
      return allocation.catalogServices.filter { $0.name.lowercased() == name }.map { service in
        var instance = CatalogInstance()
        instance.id = service.id(allocation: id, group: allocation.groupName)
        (instance.namespace, instance.node, instance.service) = (allocation.jobKey.namespace, node, service)
        return instance
      }
    }
  }

  /// The instances of all services, by name.
  public var catalogInstances: [CatalogInstance] { catalog.flatMap { catalogInstances(of: $0.key.text) } }

  /// The nodes that are up, by name.
  public var catalogNodes: [CatalogNode] {
    nodes.filter { $0.value.value.status == .ready }.map { CatalogNode($0.value.value) }
      .sorted { Name($0.name) < Name($1.name) }
  }

  /// The index of the last change of a service in the catalog.
  public func index(ofCatalogService name: String) -> UInt64 {
    catalog[Name(name.lowercased())]?.modifyIndex ?? index(of: .catalog)
  }
}

extension State {
  /// Keeps the catalog in step with an allocation's change.
  mutating func updateCatalog(_ old: StoredAllocation?, _ new: StoredAllocation?, _ changes: inout Changes) {
    let (before, after) = (old?.catalogServices ?? [], new?.catalogServices ?? [])
    guard before != after, let allocation = new ?? old else { return }
    let changed = before.filter { !after.contains($0) } + after.filter { !before.contains($0) }
    for name in changed.map({ $0.name.lowercased() }) {
      setCatalog(name, isOffered: after.contains { $0.name.lowercased() == name }, by: allocation.id, at: reader.index)
    }
    changes.tables.insert(.catalog)
  }

  mutating func setCatalog(_ name: String, isOffered: Bool, by allocation: Identifier, at index: UInt64) {
    reader.catalog.modify(Name(name.lowercased()), initial: ServiceOffers()) { offers in
      if isOffered {
        offers.allocations.set(allocation, StateReader.Nothing())
      } else {
        offers.allocations.remove(allocation)
      }
      offers.modifyIndex = index
      return !offers.allocations.isEmpty
    }
  }
}
