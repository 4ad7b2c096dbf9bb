package import Model

/// Keeps a copy of all services, or of all nodes, of servers of release 0.2.
package typealias CatalogMirror = ServerMirror<CatalogContents>

/// Some of the catalog's services and nodes.
package struct CatalogContents: MirroredContents {
  /// The servers' log index of it.
  package var index: UInt64 = 0
  /// By name in lower case.
  package var services: [String: [CatalogInstance]] = [:]
  package var nodes: [CatalogNode] = []

  package init() {}

  package static func index(of response: NodeCatalogResponse) -> UInt64 { response.index }

  package mutating func apply(_ response: NodeCatalogResponse) {
    let changed = Dictionary(grouping: response.instances) { $0.service.name.lowercased() }
    services = Dictionary(response.names.map { ($0, changed[$0] ?? services[$0] ?? []) }) { first, _ in first }
    (index, nodes) = (response.index, response.nodes)
  }
}
