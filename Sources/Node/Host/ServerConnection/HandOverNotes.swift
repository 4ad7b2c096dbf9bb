package import Codec
package import Model
package import Storage

/// What a node remembers for servers that are restored from a snapshot: where it has sent data, and which disks it has set aside.
package struct HandOverNotes: Sendable {
  /// After the restore of an older snapshot, an operator has to choose the copy.
  private static let noteLifetime: Nanoseconds = .hours(90 * 24)

  private static let notes: Bucket = .init("hand-overs")
  private static let disks: Bucket = .init("rescued-disks")
  private static let restoredAtKey: String = "restored-at"

  private let store: ClientStore

  package init(in store: ClientStore) { self.store = store }

  /// The index of the servers' last restore, as far as this node has heard.
  package func restoredAt() async throws(StorageError) -> UInt64 {
    let bytes = try await store.value(.node, key: Self.restoredAtKey) ?? []
    return UInt64(String(decoding: bytes, as: UTF8.self)) ?? 0
  }

  package func setRestoredAt(_ index: UInt64) async throws(StorageError) {
    try await store.put(.node, key: Self.restoredAtKey, Array(String(index).utf8))
  }

  // MARK: Hand-overs

  /// Replaces any earlier note about the same source. It is durable when this returns.
  package func write(_ handOver: HandOver, at now: Timestamp) async throws(StorageError) {
    var note = handOver
    note.restoredAt = try await restoredAt()
    note.time = now
    try await store.put(Self.notes, key: note.source.description, Binary.encode(note))
  }

  package func note(about source: Identifier) async throws(StorageError) -> HandOver? {
    try await store.value(Self.notes, key: source.description).flatMap(Self.decoded)
  }

  package func removeExpiredNotes(at now: Timestamp) async throws(StorageError) {
    let all: [HandOver] = try await store.records(Self.notes).compactMap { Self.decoded($0.bytes) }
    let expired = all.filter { $0.time + Self.noteLifetime < now }
    if !expired.isEmpty { try await store.write(expired.map { .delete(Self.notes, key: $0.source.description) }) }
  }

  // MARK: Rescued disks

  package func add(_ rescued: RescuedDisk) async throws(StorageError) {
    try await store.put(Self.disks, key: rescued.disk.allocID.description, Binary.encode(rescued))
  }

  package func remove(_ rescued: RescuedDisk) async throws(StorageError) {
    try await store.delete(Self.disks, key: rescued.disk.allocID.description)
  }

  package func rescuedDisk(of allocation: Identifier) async throws(StorageError) -> RescuedDisk? {
    try await store.value(Self.disks, key: allocation.description).flatMap(Self.decoded)
  }

  package func rescuedDisks() async throws(StorageError) -> [RescuedDisk] {
    try await store.records(Self.disks).compactMap { Self.decoded($0.bytes) }
  }

  /// A damaged record counts as absent, so that it cannot keep the others from being read.
  private static func decoded<Value: Record>(_ bytes: [UInt8]) -> Value? { try? Binary.decode(Value.self, from: bytes) }
}

/// What an allocation had of its instance's disk when the servers forgot the allocation.
package struct RescuedDisk: Record {
  /// The instance and the allocation.
  package var disk: InstanceDisk = .init()
  /// Empty if the data had not arrived yet, so that the sender's copy still counts.
  package var path: String = ""
  /// The tasks whose `local` directories belong to the disk.
  package var tasks: [String] = []
  /// When the node deletes it; nil if only an operator may.
  package var expiry: Timestamp?

  package init() {}

  package var hasData: Bool { !path.isEmpty }

  package mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Disk", &disk)
    v.field(2, "Path", &path)
    v.field(3, "Tasks", &tasks)
    v.field(4, "Expiry", &expiry)
  }
}
