internal import Linux

/// The block `allowed_modes` of a `plugin` block: which of the host's namespaces tasks may share.
struct AllowedModes: Sendable {
  /// The block's keys. A task's option is the key with `_mode`.
  private static let modes: [(key: String, namespace: Namespaces)] = [
    ("pid", .pid), ("ipc", .ipc), ("userns", .user), ("uts", .uts),
  ]

  /// Those whose list matches `host`.
  private(set) var allowed: Namespaces = []
  /// Those whose list does not.
  private(set) var refused: Namespaces = []

  init() {}

  /// - Parameter known: the namespaces that the driver has a mode for.
  init(_ decoder: inout ConfigDecoder, of known: Namespaces) {
    decoder.eachBlock("allowed_modes") { block in
      for (key, namespace) in Self.modes where known.contains(namespace) {
        guard let patterns = block.strings(key) else { continue }
        let isAllowed: Bool = patterns.contains { RawExecDriver.matches("host", pattern: $0[...]) }
        allowed = isAllowed ? allowed.union(namespace) : allowed.subtracting(namespace)
        refused = isAllowed ? refused.subtracting(namespace) : refused.union(namespace)
      }
    }
  }

  /// The keys of these namespaces.
  static func keys(of namespaces: Namespaces) -> [String] {
    modes.filter { namespaces.contains($0.namespace) }.map(\.key)
  }

  /// Why a task cannot have the host's ids together with the namespace of that key, as the end of a sentence.
  static func refusalOfHostIDs(with key: String) -> String {
    "which this node does not give together with \(key)_mode = \"host\" (plugin option allowed_modes { \(key) = [\"host\"] })"
  }
}
