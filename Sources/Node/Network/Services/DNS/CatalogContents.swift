package import Model

/// Some of the catalog's services and nodes.
package struct CatalogContents: Sendable {
  /// By name in lower case.
  package var services: [String: [CatalogInstance]] = [:]
  package var nodes: [CatalogNode] = []

  package init() {}
}
