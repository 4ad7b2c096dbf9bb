/// A written or removed row of any table.
public struct ChangedRow: Sendable {
  /// The row's table.
  public let table: Table
  /// Whether the row was removed.
  public let isRemoval: Bool
  /// Whether the table has a topic in the event stream.
  public let hasEvents: Bool
  private let content: any AnyRow

  init<T: StateTable>(_ row: T.Row, of table: T.Type, isRemoval: Bool) {
    self.table = T.id
    self.isRemoval = isRemoval
    hasEvents = T.eventTopic != nil
    content = TypedRow<T>(row: row)
  }

  /// The row, if it belongs to `table`.
  func row<T: StateTable>(of table: T.Type) -> T.Row? { (content as? TypedRow<T>)?.row }

  var event: ChangeEvent? { content.event }

  func addWatchKeys(to keys: inout Set<WatchKey>) { content.addWatchKeys(to: &keys) }
}

private protocol AnyRow: Sendable {
  var event: ChangeEvent? { get }
  func addWatchKeys(to keys: inout Set<WatchKey>)
}

private struct TypedRow<T: StateTable>: AnyRow {
  let row: T.Row

  var event: ChangeEvent? { T.event(for: row) }
  func addWatchKeys(to keys: inout Set<WatchKey>) { T.addWatchKeys(of: row, to: &keys) }
}
