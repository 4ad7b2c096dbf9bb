internal import Async
package import Codec
internal import Linux
package import Log
internal import Workload

/// The allocations that a client has no record of.
package struct Orphans: Sendable {
  /// Those that still have a directory on this client.
  package var directories: Set<Identifier>
  /// The client's directory of allocations. It tells the client's tokens from those of other agents on the host.
  package var owner: String
  /// Those that it has a record of, or may get one of.
  package var known: Set<Identifier>

  package init(directories: Set<Identifier>, owner: String, known: Set<Identifier>) {
    (self.directories, self.owner, self.known) = (directories, owner, known)
  }

  /// Revokes their Vault tokens, and deletes all that is kept in memory for them.
  /// - Parameter logOut: deletes the Consul token of a key, and says whether that has succeeded.
  /// - Returns: the allocations of which something is left for another attempt.
  package func removeSecrets(
    vaults: VaultClusters, log: Logger, logOut: @Sendable (MemoryStore.Key) async -> Bool
  ) async -> Set<Identifier> {
    let memory: MemoryStore = MemoryStore(log: log)
    var left: Set<Identifier> = []
    for key in await BlockingPool.node.run({ memory.keys }) {
      guard let allocation = key.allocation, !known.contains(allocation) else { continue }
      let token: VaultSession.State? = key.purpose == VaultHook.name ? memory.load(VaultSession.State.self, key) : nil
      guard directories.contains(allocation) || token?.owner == owner else { continue }
      var isDone: Bool = await logOut(key)
      if let token { isDone = await vaults.revoke(orphan: token) }
      if isDone { memory.remove(key) } else { left.insert(allocation) }
    }
    for allocation in directories {
      do throws(SystemError) {
        try await BlockingPool.node.run { () throws(SystemError) in try LinkedSecrets.removeAll(of: "\(allocation)") }
      } catch {
        log.warn("failed to delete secrets", ["alloc_id": allocation.description, "error": "\(error)"])
        left.insert(allocation)
      }
    }
    return left
  }
}
