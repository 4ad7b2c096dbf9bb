internal import Codec
internal import Model

extension APIClient {
  /// A node's allocations with an outline of their jobs. Whole jobs would be repeated for each allocation, and no command shows them.
  func allocations(onNode node: Identifier, namespace: String? = nil) throws -> [Allocation] {
    try get("/v1/node/\(node)/allocations", ["outline": "true"], namespace: namespace)
  }
}
