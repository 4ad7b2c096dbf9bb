public import Codec

/// A key that signs workload identities. There is at most one for each root key, whose id it has.
public struct StoredSigningKey: Record {
  /// The `kid` of its tokens.
  public var id: Identifier = .none
  /// The public half, as a JWK.
  public var publicKey: JSONObject = JSONObject()
  /// The private half, encrypted with the root key.
  public var sealed: Blob = Blob()
  /// Log index at which it was created.
  public internal(set) var createIndex: UInt64 = 0

  /// All fields zero.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "KeyID", &id)
    v.field(2, "PublicKey", &publicKey)
    v.field(3, "Sealed", &sealed)
    v.field(4, "CreateIndex", &createIndex)
  }
}

/// The log entry that adds and removes signing keys.
public struct SigningKeyChange: Record {
  /// Removed first.
  public var removed: [Identifier] = []
  /// Ignored if there is a key with its id, which may have signed tokens already.
  public var added: StoredSigningKey?

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Removed", &removed)
    v.field(2, "Added", &added)
  }
}

/// Signing keys by id.
enum SigningKeyTable: RecordTable {
  typealias Row = Shared<StoredSigningKey>
  typealias Item = StoredSigningKey

  static let id: Table = .signingKeys
  static let name: String = "SigningKeys"
  static let snapshotTag: Int = 32
  static var rows: WritableKeyPath<StateTables, OrderedTable<Identifier, Row>> { \.signingKeys }

  static func key(of row: Row) -> Identifier { row.value.id }

  static func withoutSecrets(_ row: Row) -> Row? { nil }

  static func printed(secretAt key: Identifier) -> String? { "\(key)" }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {}
}

extension State {
  mutating func apply(_ payload: SigningKeyChange, _ changes: inout Changes) {
    for id in payload.removed { remove(id, from: SigningKeyTable.self, &changes) }
    guard var key = payload.added, reader.signingKeys[key.id] == nil else { return }
    key.createIndex = reader.index
    put(key, in: SigningKeyTable.self, &changes)
  }
}
