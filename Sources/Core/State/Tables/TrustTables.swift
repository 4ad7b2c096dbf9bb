public import Codec

/// The key of the CA that protects RPC. Servers keep it in a file too; this copy reaches new members and snapshots.
public struct StoredClusterCA: Record {
  /// The key of the key ring that encrypts `sealed`.
  public var rootKeyID: Identifier = .none
  /// The private key.
  public var sealed: Blob = Blob()

  /// All fields zero.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "RootKeyID", &rootKeyID)
    v.field(2, "Sealed", &sealed)
  }
}

/// A join token that admits nobody any more.
struct Revocation: Record {
  /// The token's id. A pass has the id of its node.
  var id: Identifier = .none
  /// For a purged node, when its last pass expires. Nil for a token that an operator has revoked, which may never expire.
  var until: Timestamp?

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Until", &until)
  }
}

/// The log entry that stores the cluster's CA or revokes a join token.
public struct TrustChange: Record {
  /// Replaces the stored CA.
  public var ca: StoredClusterCA?
  /// The id of a token that is revoked for good.
  public var revoked: Identifier?

  /// Every field absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "CA", &ca)
    v.field(2, "Revoked", &revoked)
  }
}

/// The cluster's CA, under the key `none`.
enum ClusterCATable: RecordTable {
  typealias Row = Shared<StoredClusterCA>
  typealias Item = StoredClusterCA

  static let id: Table = .clusterCAs
  static let name: String = "ClusterCA"
  static let snapshotTag: Int = 165
  static var rows: WritableKeyPath<StateTables, OrderedTable<Identifier, Row>> { \.clusterCAs }

  static func key(of row: Row) -> Identifier { .none }

  static func withoutSecrets(_ row: Row) -> Row? { nil }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {}
}

/// Revocations by id.
enum RevocationTable: RecordTable {
  typealias Row = Shared<Revocation>
  typealias Item = Revocation

  static let id: Table = .revocations
  static let name: String = "Revocations"
  static let snapshotTag: Int = 166
  static var rows: WritableKeyPath<StateTables, OrderedTable<Identifier, Row>> { \.revocations }

  static func key(of row: Row) -> Identifier { row.value.id }

  static func withoutSecrets(_ row: Row) -> Row? { row }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {}
}

extension StateReader {
  /// Nil in a cluster that is open or has a `tls` block.
  public var clusterCA: StoredClusterCA? { clusterCAs[.none]?.value }

  /// Whether the join token with this id was revoked, or the node with this id was purged.
  public func isRevoked(_ id: Identifier) -> Bool { revocations[id] != nil }
}

extension State {
  mutating func apply(_ payload: TrustChange, _ changes: inout Changes) {
    if let ca = payload.ca { put(ca, in: ClusterCATable.self, &changes) }
    if let id = payload.revoked { put(Revocation(id: id), in: RevocationTable.self, &changes) }
  }

  /// Keeps purged nodes out, and drops the revocations whose passes have expired.
  mutating func revokePasses(of nodes: [Identifier], until end: Timestamp, _ changes: inout Changes) {
    for (id, row) in reader.revocations {
      if let until = row.value.until, until < reader.time { remove(id, from: RevocationTable.self, &changes) }
    }
    for id in nodes where !reader.isRevoked(id) {
      put(Revocation(id: id, until: end), in: RevocationTable.self, &changes)
    }
  }

  /// A purged node was admitted again, so its pass is valid again.
  mutating func forgetPurge(of node: Identifier, _ changes: inout Changes) {
    // A node chooses its own id, and must not bring back a revoked token by taking that token's.
    if reader.revocations[node]?.value.until != nil { remove(node, from: RevocationTable.self, &changes) }
  }
}
