import Codec
public import Model

/// Auth methods by name.
enum AuthMethodTable: RecordTable {
  typealias Row = Shared<AuthMethod>
  typealias Item = AuthMethod

  static let id: Table = .authMethods
  static let name: String = "ACLAuthMethods"
  static let snapshotTag: Int = 27
  static let eventTopic: StaticString? = "ACLAuthMethod"
  static var rows: WritableKeyPath<StateTables, OrderedTable<Name, Row>> { \.authMethods }

  static func key(of row: Row) -> Name { Name(row.value.name) }

  static func withoutSecrets(_ row: Row) -> Row? { Shared(row.value.redacted) }

  /// The table is small: queries watch all of it.
  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {}

  static func eventSubject(of row: Row) -> EventSubject? {
    EventSubject(key: row.value.name, record: row.value.redacted)
  }
}

/// Binding rules by id.
enum BindingRuleTable: RecordTable {
  typealias Row = Shared<BindingRule>
  typealias Item = BindingRule

  static let id: Table = .bindingRules
  static let name: String = "ACLBindingRules"
  static let snapshotTag: Int = 28
  static let eventTopic: StaticString? = "ACLBindingRule"
  static var rows: WritableKeyPath<StateTables, OrderedTable<Identifier, Row>> { \.bindingRules }

  static func key(of row: Row) -> Identifier { row.value.id }

  static func withoutSecrets(_ row: Row) -> Row? { row }

  /// The table is small: queries watch all of it.
  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {}

  static func eventSubject(of row: Row) -> EventSubject? {
    EventSubject(key: row.value.id.description, filterKeys: [row.value.authMethod], record: row.value)
  }
}

extension StateReader {
  /// The auth method of that name, with its secrets.
  public func authMethod(_ name: String) -> AuthMethod? { authMethods[Name(name)]?.value }

  /// The binding rules of one auth method, by id.
  public func bindingRules(of method: String) -> [BindingRule] {
    bindingRules.map { $0.value.value }.filter { Name($0.authMethod) == Name(method) }
  }
}
