internal import Codec
package import Log
package import Model
package import Storage

/// Remembers the machine from which the servers last admitted this node, so that a copy of the data directory knows that it may be
/// one before any server answers.
package enum LastMachine {
  private static let key: String = "last-machine"

  /// Whether servers would take this node for a copy while the original is ready. False if that cannot be known.
  package static func differs(from node: Node, in store: ClientStore) async -> Bool {
    // A database that cannot be read has no allocations to restore either.
    guard let bytes = try? await store.value(.node, key: key), let last = try? JSON.decode(Node.self, from: bytes)
    else { return false }
    return node.isOnAnotherMachine(than: last)
  }

  /// A full disk must not keep the agent from its tasks, so a failure is only logged.
  package static func remember(_ node: Node, in store: ClientStore, log: Logger) async {
    var machine = Node()
    machine.httpAddr = node.httpAddr
    machine.attributes = node.attributes
    do { try await store.write([.put(.node, key: key, JSON.encode(machine))]) } catch {
      log.warn("failed to record this node's addresses, continuing", ["error": "\(error)"])
    }
  }
}
