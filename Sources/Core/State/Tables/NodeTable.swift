import Codec
import Model

/// Nodes by id. `State.put` writes them, together with the scheduler's columns.
enum NodeTable: StateTable {
  typealias Row = Shared<Node>
  typealias Item = Node

  static let id: Table = .nodes
  static let name: String = "Nodes"
  static let snapshotTag: Int = 4
  static let eventTopic: StaticString? = "Node"
  static var rows: WritableKeyPath<StateTables, OrderedTable<Identifier, Row>> { \.nodes }

  static func key(of row: Row) -> Identifier { row.value.id }

  static func item(for row: Row, in snapshot: inout SnapshotWriter) -> Node { row.value }

  static func row(from item: Node, _ shared: SharedValues) throws(CodecError) -> Row { Shared(item) }

  static func index(_ row: Row, in state: inout State) {
    state.columns.set(row)
    if state.reader.hasIncomingVolumes { state.bookVolumes(on: row.value.id) }
    state.indexName(of: row.value.id, from: nil, to: row.value.name)
    state.indexCSIPlugins(of: row.value.id, from: nil, to: row)
  }

  static func withoutSecrets(_ row: Row) -> Row? {
    var node: Node = row.value
    node.secretID = .none
    return Shared(node)
  }

  static func printed(_ row: Row) -> any FieldValue { row.value }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) { keys.insert(.node(row.value.id)) }

  static func eventSubject(of row: Row) -> EventSubject? {
    EventSubject(key: row.value.id.description, unlistedKeys: [row.value.nodePool], record: row.value)
  }
}
