package import Model
package import ServerConnection

/// Keeps a copy of one part of the catalog. DNS is answered from it without waiting, also while no server can be reached.
package typealias CatalogMirror = ServerMirror<CatalogContents>

/// A client's copy of the catalog's services or nodes.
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
