// The catalog of services of provider `consul`. Like the registrations of provider `nomad` it is a view of the allocations.
// As in Consul, names are shared by all namespaces and compared without case.

public import Codec
public import Model

extension StoredAllocation {
  /// Its services in the catalog: none of an allocation that has ended or whose node is not heard of.
  public var catalogServices: [OfferedService] {
    liveServices.filter { $0.catalog != nil }
  }

  /// - Parameter name: in lower case.
  func catalogServices(named name: String) -> [OfferedService] {
    // By index and without making strings: this runs for each of an allocation's names.
    let all: [OfferedService] = liveServices
    return all.indices.filter { all[$0].name.isLowercased(name) && all[$0].catalog != nil }.map { all[$0] }
  }
}

extension String {
  /// `lowercased() == other`.
  fileprivate func isLowercased(_ other: String) -> Bool {
    for (own, wanted) in zip(utf8, other.utf8) where own != wanted {
      return (own >= 0x80 || own | 0x20 == wanted) && lowercased() == other
    }
    return utf8.count == other.utf8.count
  }
}

extension StateReader {
  /// The instances of a service in the catalog, by allocation.
  public func catalogInstances(of name: String) -> [CatalogInstance] {
    let name: String = name.lowercased()
    return catalog[Name(name)]?.allocations.flatMap { instances(of: $0.key) { $0.catalogServices(named: name) } } ?? []
  }

  /// The instances on a node, by name.
  public func catalogInstances(on node: Identifier) -> [CatalogInstance] {
    (allocationsByNode[node] ?? IdentifierSet()).flatMap { instances(of: $0.key, \.catalogServices) }
      .sorted { Name($0.service.name.lowercased()) < Name($1.service.name.lowercased()) }
  }

  /// Some of an allocation's services.
  func instances(of id: Identifier, _ choose: (StoredAllocation) -> [OfferedService]) -> [CatalogInstance] {
    guard let allocation = allocations[id]?.value else { return [] }
    let node: CatalogNode = node(allocation.nodeID).map { CatalogNode($0.value) } ?? CatalogNode()
    return choose(allocation).filter { !isClosed($0, to: allocation.jobKey.namespace) }.map { service in
      var instance: CatalogInstance = CatalogInstance()
      instance.id = service.id(allocation: id, group: allocation.groupName)
      (instance.namespace, instance.node, instance.service) = (allocation.jobKey.namespace, node, service)
      return instance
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
    let offered: Set<Name> = Set(after.map { Name($0.name.lowercased()) })
    for name in Set(after.differing(from: before).map { Name($0.name.lowercased()) }).sorted() {
      setCatalog(name.text, isOffered: offered.contains(name), by: allocation.id, at: reader.index)
      changes.catalogNames.append(name.text)
    }
    indexMeshEndpoints(of: allocation.id, from: before, to: after)
    changes.tables.insert(.catalog)
  }

  mutating func indexMeshEndpoints(of allocation: Identifier, from old: [OfferedService], to new: [OfferedService]) {
    let (before, after): ([String], [String]) = (old.flatMap(\.meshServices), new.flatMap(\.meshServices))
    if before == after { return }
    for name in before { Self.remove(allocation, &reader.meshEndpoints, Name(name)) }
    for name in after { Self.insert(allocation, &reader.meshEndpoints, Name(name)) }
  }

  mutating func indexName(of node: Identifier, from old: String?, to new: String?) {
    if old.map(Name.init) == new.map(Name.init) { return }
    if let old { Self.remove(node, &reader.nodesByName, Name(old.lowercased())) }
    if let new { Self.insert(node, &reader.nodesByName, Name(new.lowercased())) }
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

extension WatchKey {
  /// Any instance of a service in the catalog.
  public static func catalogService(_ name: String) -> WatchKey {
    .row(.catalog, namespace: "", name: name.lowercased())
  }
}
