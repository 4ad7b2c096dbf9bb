import Codec
import Model

/// Encrypted variables by namespace and path. Their events have only the metadata.
enum VariableTable: RecordTable {
  typealias Row = Shared<StoredVariable>
  typealias Item = StoredVariable

  static let id: Table = .variables
  static let name: String = "Variables"
  static let snapshotTag: Int = 12
  static let eventTopic: StaticString? = "Variable"
  static var rows: WritableKeyPath<StateTables, OrderedTable<VariableKey, Row>> { \.variables }

  static func key(of row: Row) -> VariableKey { VariableKey(row.value.namespace, row.value.path) }

  static func index(_ row: Row, in state: inout State) { state.meter(row.value, 1) }

  static func unindex(_ row: Row, in state: inout State) { state.meter(row.value, -1) }

  static func withoutSecrets(_ row: Row) -> Row? { nil }

  static func printed(secretAt key: VariableKey) -> String? { "\(key.namespace)/\(key.path)" }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {
    var folder: String = ""
    for segment in row.value.path.split(atASCII: "/", omittingEmptySubsequences: false).dropLast() {
      folder += segment + "/"
      keys.insert(.variables(withPrefix: VariableKey(row.value.namespace, folder)))
    }
    keys.insert(.variable(key(of: row)))
  }

  static func eventSubject(of row: Row) -> EventSubject? {
    EventSubject(key: row.value.path, namespace: row.value.namespace, record: row.value.metadata)
  }
}

extension WatchKey {
  /// Any variable whose path begins so, and others of the same folder. The namespace may be `*`.
  public static func variables(withPrefix prefix: VariableKey) -> WatchKey {
    guard prefix.namespace != "*", let slash = prefix.path.utf8.lastIndex(of: UInt8(ascii: "/")) else {
      return .table(.variables)
    }
    return .row(
      .variables, namespace: prefix.namespace, name: String(decoding: prefix.path.utf8[...slash], as: UTF8.self))
  }

  /// One variable.
  public static func variable(_ key: VariableKey) -> WatchKey {
    .row(.variables, namespace: key.namespace, name: key.path)
  }
}
