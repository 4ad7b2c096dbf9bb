internal import Storage
internal import Workload

/// A node's metadata: what the configuration says, and what was set while the node ran, which stands above it and is
/// kept in the client's database.
struct NodeMetadataStore: Sendable {
  /// What the configuration says.
  var fixed: [String: String]
  /// What was set while the node ran; nil for a configured key that was taken away.
  private(set) var dynamic: [String: String?] = [:]
  private let store: ClientStore

  /// Reads what was set before.
  /// - Throws: `.system` when the database cannot be read.
  init(fixed: [String: String], store: ClientStore) async throws(ClientError) {
    self.fixed = fixed
    self.store = store
    try await ClientError.wrapping("read this node's metadata") {
      for record in try await store.records(.nodeMetadata) {
        // An empty record stands for a key that was taken away, one with a leading byte for a value.
        dynamic[record.key] =
          record.bytes.isEmpty ? .some(nil) : String(decoding: record.bytes.dropFirst(), as: UTF8.self)
      }
    }
  }

  /// What constraints see.
  var merged: [String: String] {
    var all = fixed
    for (key, value) in dynamic { all[key] = value }
    return all
  }

  /// Servers store the metadata with the node.
  private static let mostDynamicBytes: Int = 1 << 20

  private var dynamicBytes: Int { dynamic.reduce(0) { $0 + $1.key.utf8.count + ($1.value?.utf8.count ?? 0) } }

  /// Puts changes on disk; nil takes a key away. They show once `apply` was called with them.
  /// - Throws: `.invalid` for a key that no constraint could name.
  func write(_ changes: [String: String?]) async throws(ClientError) {
    for (key, value) in changes {
      guard !key.isEmpty, key.utf8.count <= 256, key.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F }) else {
        throw ClientError(.invalid, "\"\(key)\" is no metadata key: 1 to 256 visible ASCII characters")
      }
      guard (value ?? "").utf8.count <= 64 << 10 else {
        throw ClientError(.invalid, "the value of \"\(key)\" has more than 64 KiB")
      }
    }
    var changed: NodeMetadataStore = self
    changed.apply(changes)
    guard changed.dynamicBytes <= max(Self.mostDynamicBytes, dynamicBytes) else {
      throw ClientError(
        .invalid,
        "the metadata that is set on this node would have more than \(Self.mostDynamicBytes) bytes: unset some")
    }
    try await ClientError.wrapping("keep this node's metadata") {
      try await store.write(
        changes.map { key, value -> ClientChange in
          guard needsRecord(key, value) else { return .delete(.nodeMetadata, key: key) }
          return .put(.nodeMetadata, key: key, value.map { [1] + Array($0.utf8) } ?? [])
        })
    }
  }

  /// Takes in changes that are on disk.
  mutating func apply(_ changes: [String: String?]) {
    for (key, value) in changes {
      if needsRecord(key, value) {
        dynamic[key] = .some(value)
      } else {
        dynamic.removeValue(forKey: key)
      }
    }
  }

  /// A removal is remembered only if it hides a key of the configuration.
  private func needsRecord(_ key: String, _ value: String?) -> Bool { value != nil || fixed[key] != nil }
}
