internal import Codec
public import Model
internal import State

/// Requests about namespaces and node pools.
public struct NamespaceEndpoints: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  let regions: Regions

  /// Makes or replaces a namespace.
  public func upsertNamespace(_ namespace: Namespace) async throws(ServerError) -> UInt64 {
    guard isName(namespace.name) else {
      throw ServerError(.invalid, "invalid name \"\(namespace.name)\". Must be 1 to 128 letters, digits and hyphens")
    }
    if namespace.description.utf8.count > 256 { throw ServerError(.invalid, "description longer than 256 bytes") }
    guard namespace.quota.isEmpty else {
      throw ServerError(.invalid, "Quota: this version has no quotas: leave it out")
    }
    if let pools = namespace.nodePoolConfiguration, pools != NamespaceNodePoolConfiguration() {
      throw ServerError(
        .invalid, "NodePoolConfiguration: this version does not tie namespaces to node pools: leave it out")
    }
    return try await core.propose(.namespaceUpsert(NamespaceUpsert.with { $0.namespaces = [namespace] })).index
  }

  /// Removes a namespace without jobs.
  public func deleteNamespace(_ name: String) async throws(ServerError) -> UInt64 {
    try await regions.requireUnusedElsewhere(DeletionQuery(namespace: name))
    return try await core.propose(.namespaceDeletion(NamespaceDeletion.with { $0.names = [name] })).index
  }

  /// Makes or replaces a node pool.
  public func upsertNodePool(_ pool: NodePool) async throws(ServerError) -> UInt64 {
    guard isName(pool.name) else {
      throw ServerError(
        .invalid, "invalid name \"\(pool.name)\". Must be 1 to 128 letters, digits, hyphens and underscores")
    }
    if pool.name == "default" || pool.name == "all" {
      throw ServerError(.invalid, "node pool \"\(pool.name)\" is built in and can't be changed: make one of your own")
    }
    guard pool.nodeIdentityTTL >= .zero else {
      throw ServerError(.invalid, "NodeIdentityTTL is \(pool.nodeIdentityTTL); it must not be negative")
    }
    if let algorithm = pool.schedulerConfiguration?.schedulerAlgorithm, !algorithm.isEmpty {
      try checkAlgorithm(algorithm)
    }
    return try await core.propose(.nodePoolUpsert(NodePoolUpsert.with { $0.pools = [pool] })).index
  }

  /// Removes a node pool that nothing uses.
  public func deleteNodePool(_ name: String) async throws(ServerError) -> UInt64 {
    try await regions.requireUnusedElsewhere(DeletionQuery(nodePool: name))
    return try await core.propose(.nodePoolDeletion(NodePoolDeletion.with { $0.names = [name] })).index
  }

}

private func isName(_ name: String) -> Bool {
  (1...128).contains(name.utf8.count)
    && name.utf8.allSatisfy {
      ($0 >= 0x30 && $0 <= 0x39) || ($0 >= 0x41 && $0 <= 0x5A) || ($0 >= 0x61 && $0 <= 0x7A) || $0 == 0x2D || $0 == 0x5F
    }
}
