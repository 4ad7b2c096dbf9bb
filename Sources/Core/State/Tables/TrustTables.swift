public import Codec
public import Model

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

extension Node {
  /// How long a node's pass admits it after its last registration. A purge and a collection are remembered for as long.
  public static let passLifetime: Nanoseconds = .hours(2 * 8760)
}

/// A join token that admits nobody any more, or the pass of a collected node, which a purge can still revoke.
struct Revocation: Record {
  /// The token's id. A pass has the id of its node.
  var id: Identifier = .none
  /// For a node, when its last pass expires. Nil for a token that an operator has revoked, which may never expire.
  var until: Timestamp?
  /// The name of a collected node. While it is set, the pass is valid.
  var collectedName: String?

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Until", &until)
    v.field(3, "CollectedName", &collectedName)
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
  public func isRevoked(_ id: Identifier) -> Bool {
    guard let row = revocations[id] else { return false }
    return row.value.collectedName == nil
  }

  /// Whether the node is no longer registered, but can return by its pass.
  public func isCollected(_ node: Identifier) -> Bool { revocations[node]?.value.collectedName != nil }

  /// The nodes that are no longer registered, but can return by their passes.
  public var collectedNodes: [(id: Identifier, name: String)] {
    revocations.compactMap { id, row in row.value.collectedName.map { (id, $0) } }
  }
}

extension State {
  mutating func apply(_ payload: TrustChange, _ changes: inout Changes) {
    if let ca = payload.ca { put(ca, in: ClusterCATable.self, &changes) }
    if let id = payload.revoked { put(Revocation(id: id), in: RevocationTable.self, &changes) }
  }

  /// Keeps purged nodes out, and drops the revocations whose passes have expired.
  mutating func revokePasses(of nodes: [Identifier], until end: Timestamp, _ changes: inout Changes) {
    dropExpiredPasses(&changes)
    for id in nodes where !reader.isRevoked(id) {
      put(Revocation(id: id, until: end), in: RevocationTable.self, &changes)
    }
  }

  /// Remembers nodes that leave the state without a purge, so that an operator can still find them and keep them out.
  mutating func notePasses(ofCollected nodes: [Shared<Node>], _ changes: inout Changes) {
    // Without a CA there are no passes.
    guard reader.clusterCA != nil, !nodes.isEmpty else { return }
    dropExpiredPasses(&changes)

    let end: Timestamp = reader.time + Node.passLifetime
    for node in nodes where !reader.isRevoked(node.value.id) {
      let row = Revocation(id: node.value.id, until: end, collectedName: "\(node.value.name)")
      put(row, in: RevocationTable.self, &changes)
    }
  }

  /// Tokens and passes are valid by their signatures, so they outlast a restore. What was known of them must outlast it too.
  mutating func keepRevocations(of replaced: StateReader, _ changes: inout Changes) {
    for (id, row) in replaced.revocations where !reader.isRevoked(id) {
      // A node that the snapshot lists is a member again.
      let isUndone: Bool = row.value.until != nil && reader.node(id) != nil
      if !isUndone { put(row.value, in: RevocationTable.self, &changes) }
    }
    notePasses(ofCollected: replaced.nodes.compactMap { id, node in reader.node(id) == nil ? node : nil }, &changes)
  }

  private mutating func dropExpiredPasses(_ changes: inout Changes) {
    for (id, row) in reader.revocations {
      if let until = row.value.until, until < reader.time { remove(id, from: RevocationTable.self, &changes) }
    }
  }

  /// A purged or collected node was admitted again.
  mutating func forgetRemoval(of node: Identifier, _ changes: inout Changes) {
    // A node chooses its own id, and must not bring back a revoked token by taking that token's.
    if reader.revocations[node]?.value.until != nil { remove(node, from: RevocationTable.self, &changes) }
  }
}
