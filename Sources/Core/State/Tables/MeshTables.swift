public import Codec
public import Model

/// A certificate authority of the mesh. The newest one signs.
public struct MeshAuthority: Record {
  /// Random.
  public var id: Identifier = .none
  /// Passed on from each authority to the next.
  public var trustDomain: String = ""
  /// Self-signed, as PEM.
  public var certificate: String = ""
  /// Its key and name signed by the authority before it, for peers that trust only that one yet. Empty for the first.
  public var crossCertificate: String = ""
  /// The key of the key ring that encrypts `sealed`.
  public var rootKeyID: Identifier = .none
  /// The private key.
  public var sealed: Blob = Blob()
  /// When it began to sign, by the leader's clock.
  public var createTime: Timestamp = .zeroValue
  /// Log index at which it was created.
  public internal(set) var createIndex: UInt64 = 0

  /// All fields zero.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "TrustDomain", &trustDomain)
    v.field(3, "Certificate", &certificate)
    v.field(4, "CrossCertificate", &crossCertificate)
    v.field(5, "RootKeyID", &rootKeyID)
    v.field(6, "Sealed", &sealed)
    v.field(7, "CreateTime", &createTime)
    v.field(8, "CreateIndex", &createIndex)
  }
}

/// The log entry that adds and removes certificate authorities.
public struct MeshAuthorityChange: Record {
  /// They are no longer trusted.
  public var removed: [Identifier] = []
  /// Ignored unless the newest authority is `predecessor`, so that of two made at once only one counts.
  public var added: MeshAuthority?
  /// `none` for the first.
  public var predecessor: Identifier = .none

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Removed", &removed)
    v.field(2, "Added", &added)
    v.field(3, "Predecessor", &predecessor)
  }
}

/// The log entry that writes or deletes an intention.
public struct IntentionChange: Record {
  /// Of a deletion, only the source and the destination count.
  public var intention: Intention = Intention()
  /// Whether it is deleted.
  public var isDeletion: Bool = false
  /// If set, the entry is refused unless the stored intention has this `modifyIndex`; 0 stands for none.
  public var expectedIndex: UInt64?

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Intention", &intention)
    v.field(2, "IsDeletion", &isDeletion)
    v.field(3, "ExpectedIndex", &expectedIndex)
  }
}

/// Certificate authorities by id.
enum MeshAuthorityTable: RecordTable {
  typealias Row = Shared<MeshAuthority>
  typealias Item = MeshAuthority

  static let id: Table = .meshAuthorities
  static let name: String = "MeshAuthorities"
  static let snapshotTag: Int = 48
  static var rows: WritableKeyPath<StateTables, OrderedTable<Identifier, Row>> { \.meshAuthorities }

  static func key(of row: Row) -> Identifier { row.value.id }

  static func withoutSecrets(_ row: Row) -> Row? { nil }

  static func printed(secretAt key: Identifier) -> String? { "\(key)" }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {}
}

/// Intentions by destination and source.
enum IntentionTable: RecordTable {
  typealias Row = Shared<Intention>
  typealias Item = Intention

  static let id: Table = .intentions
  static let name: String = "Intentions"
  static let snapshotTag: Int = 49
  static var rows: WritableKeyPath<StateTables, OrderedTable<Name, Row>> { \.intentions }

  static func key(of row: Row) -> Name { key(row.value.source, row.value.destination) }

  /// No service's name has a slash.
  static func key(_ source: String, _ destination: String) -> Name { Name(destination + "/" + source) }

  static func withoutSecrets(_ row: Row) -> Row? { row }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {}
}

extension StateReader {
  /// The intention with exactly these ends.
  public func intention(from source: String, to destination: String) -> Intention? {
    intentions[IntentionTable.key(source, destination)]?.value
  }

  /// The certificate authorities, the one that signs first.
  public var meshAuthoritiesByAge: [MeshAuthority] {
    meshAuthorities.map(\.1.value).sorted { $0.createIndex > $1.createIndex }
  }

  /// Their public halves.
  public var meshRoots: MeshRootList {
    var list = MeshRootList()
    for (place, authority) in meshAuthoritiesByAge.enumerated() {
      var root = MeshRoot()
      (root.id, root.certificate) = (authority.id.description, authority.certificate)
      (root.isActive, root.rootKeyID) = (place == 0, authority.rootKeyID)
      if root.isActive { (list.activeRootID, list.trustDomain) = (root.id, authority.trustDomain) }
      list.roots.append(root)
    }
    return list
  }
}

extension State {
  mutating func apply(_ payload: MeshAuthorityChange, _ changes: inout Changes) {
    if var added = payload.added, reader.meshAuthoritiesByAge.first?.id ?? .none == payload.predecessor {
      added.createIndex = reader.index
      put(added, in: MeshAuthorityTable.self, &changes)
    }
    for id in payload.removed { remove(id, from: MeshAuthorityTable.self, &changes) }
  }

  mutating func apply(_ payload: IntentionChange, _ changes: inout Changes) throws(StateError) {
    var intention = payload.intention
    let old = reader.intention(from: intention.source, to: intention.destination)
    if let expected = payload.expectedIndex, expected != old?.modifyIndex ?? 0 {
      throw .indexMismatch(expected: expected, found: old?.modifyIndex ?? 0)
    }
    if payload.isDeletion {
      return remove(IntentionTable.key(intention.source, intention.destination), from: IntentionTable.self, &changes)
    }
    (intention.createIndex, intention.modifyIndex) = (old?.createIndex ?? reader.index, reader.index)
    put(intention, in: IntentionTable.self, &changes)
  }
}
