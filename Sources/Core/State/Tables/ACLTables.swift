import Codec
import Model

/// ACL policies by name.
enum ACLPolicyTable: RecordTable {
  typealias Row = Shared<ACLPolicy>
  typealias Item = ACLPolicy

  static let id: Table = .aclPolicies
  static let name: String = "ACLPolicies"
  static let snapshotTag: Int = 20
  static let eventTopic: StaticString? = "ACLPolicy"
  static var rows: WritableKeyPath<StateTables, OrderedTable<Name, Row>> { \.aclPolicies }

  static func key(of row: Row) -> Name { Name(row.value.name) }
  static func withoutSecrets(_ row: Row) -> Row? { row }
  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {}
  static func eventSubject(of row: Row) -> EventSubject? { EventSubject(key: row.value.name, record: row.value) }
}

/// ACL roles by id.
enum ACLRoleTable: RecordTable {
  typealias Row = Shared<ACLRole>
  typealias Item = ACLRole

  static let id: Table = .aclRoles
  static let name: String = "ACLRoles"
  static let snapshotTag: Int = 21
  static let eventTopic: StaticString? = "ACLRole"
  static var rows: WritableKeyPath<StateTables, OrderedTable<Identifier, Row>> { \.aclRoles }

  static func key(of row: Row) -> Identifier { row.value.id }
  static func withoutSecrets(_ row: Row) -> Row? { row }
  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {}

  static func eventSubject(of row: Row) -> EventSubject? {
    EventSubject(key: row.value.id.description, filterKeys: [row.value.name], record: row.value)
  }
}

/// ACL tokens by accessor.
enum ACLTokenTable: RecordTable {
  typealias Row = Shared<ACLToken>
  typealias Item = ACLToken

  static let id: Table = .aclTokens
  static let name: String = "ACLTokens"
  static let snapshotTag: Int = 22
  static let eventTopic: StaticString? = "ACLToken"
  static var rows: WritableKeyPath<StateTables, OrderedTable<Identifier, Row>> { \.aclTokens }

  static func key(of row: Row) -> Identifier { row.value.accessorID }
  static func withoutSecrets(_ row: Row) -> Row? { Shared(redacted(row)) }
  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) { keys.insert(.aclToken(key(of: row))) }

  static func index(_ row: Row, in state: inout State) {
    state.reader.aclTokensByCreation.set(CreationKey(row.value.createIndex, key(of: row)), StateReader.Nothing())
    state.reader.aclTokensBySecret.set(SecretKey(row.value.secretID, key(of: row)), row)
  }

  static func unindex(_ row: Row, in state: inout State) {
    state.reader.aclTokensByCreation.remove(CreationKey(row.value.createIndex, key(of: row)))
    state.reader.aclTokensBySecret.remove(SecretKey(row.value.secretID, key(of: row)))
  }

  static func eventSubject(of row: Row) -> EventSubject? {
    EventSubject(key: row.value.accessorID.description, record: redacted(row))
  }

  private static func redacted(_ row: Row) -> ACLToken {
    var token: ACLToken = row.value
    token.secretID = .none
    return token
  }
}

/// One-time tokens by the accessor of their token, which has at most one.
enum OneTimeTokenTable: RecordTable {
  typealias Row = Shared<OneTimeToken>
  typealias Item = OneTimeToken

  static let id: Table = .oneTimeTokens
  static let name: String = "OneTimeTokens"
  static let snapshotTag: Int = 23
  static var rows: WritableKeyPath<StateTables, OrderedTable<Identifier, Row>> { \.oneTimeTokens }

  static func key(of row: Row) -> Identifier { row.value.accessorID }
  static func withoutSecrets(_ row: Row) -> Row? { nil }
  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {}
}

/// Orders tokens by a keyed hash of their secrets, so that the time of a lookup tells nothing about any secret. The key differs
/// between processes; only lookups depend on the order.
struct SecretKey: Comparable, Sendable {
  let hash: Int
  let accessor: Identifier

  init(_ secret: Identifier, _ accessor: Identifier) { (hash, self.accessor) = (secret.hashValue, accessor) }

  static func < (left: SecretKey, right: SecretKey) -> Bool {
    (left.hash, left.accessor) < (right.hash, right.accessor)
  }
}
