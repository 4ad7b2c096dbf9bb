import Codec
import Model

/// Node pools by name.
enum NodePoolTable: RecordTable {
  typealias Row = Shared<NodePool>
  typealias Item = NodePool

  static let id: Table = .nodePools
  static let name: String = "NodePools"
  static let snapshotTag: Int = 3
  static let eventTopic: StaticString? = "NodePool"
  static var rows: WritableKeyPath<StateTables, OrderedTable<Name, Row>> { \.nodePools }

  static func key(of row: Row) -> Name { Name(row.value.name) }

  static func withoutSecrets(_ row: Row) -> Row? { row }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) { keys.insert(.nodePool(row.value.name)) }

  static func eventSubject(of row: Row) -> EventSubject? { EventSubject(key: row.value.name, record: row.value) }
}

extension WatchKey {
  /// One node pool.
  public static func nodePool(_ name: String) -> WatchKey { .row(.nodePools, namespace: "", name: name) }
}
