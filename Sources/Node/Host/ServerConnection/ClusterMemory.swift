internal import Async
internal import Codec
internal import Linux
package import Log
internal import Workload

/// Remembers which cluster this node belongs to, so that the servers of another one cannot make it give up its allocations.
///
/// The id is in a file of its own, which an operator deletes to let the node go to another cluster.
package actor ClusterMemory {
  nonisolated let path: String
  private let log: Logger
  /// What the file had when it was last read or written.
  private var stored: Identifier = .none
  private var hasMoved: Bool = false

  package init(stateDirectory: String, log: Logger) {
    path = stateDirectory + "/cluster-id"
    self.log = log
  }

  /// Returns the remembered id, or `none`. The file is read each time, so that deleting it needs no restart.
  func recall() async -> Identifier {
    stored = await BlockingPool.node.run { [path] in
      guard Files.exists(path) else { return .none }

      // A damaged file still says that the node has a cluster. A random id leaves it to the servers that know the node.
      let text = (try? Files.readText(path, limit: 4096)) ?? ""
      var generator = SystemRandomNumberGenerator()
      return Identifier(text.filter { !$0.isWhitespace }) ?? Identifier(using: &generator)
    }
    return stored
  }

  /// Stores the id of the servers that have accepted this node.
  func remember(_ id: Identifier) async {
    if id.isNone || id == stored { return }
    hasMoved = true

    do {
      try await BlockingPool.node.run { [path] in try Files.replace(path, with: Array("\(id)\n".utf8), durable: true) }
      stored = id
    } catch {
      log.warn("failed to store the cluster's id, retrying after the next heartbeat", ["error": "\(error)"])
    }
  }

  /// Returns whether the node has come to a cluster that it did not remember, since the last call.
  package func takeMove() -> Bool { exchange(&hasMoved, with: false) }
}
