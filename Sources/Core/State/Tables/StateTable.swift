import Codec

/// The description of one table of the state. Snapshots and their tools, blocking queries and the event stream all work
/// from it.
///
/// To add a table, write its description (usually a `RecordTable`), give `StateReader` a property for its rows, and list it in
/// `Table`. The log entries that write to it need a new log format (`LogEntry.newestFormat`).
protocol StateTable: Sendable {
  associatedtype Key: Comparable & Sendable
  /// A row in memory.
  associatedtype Row: Sendable
  /// A row in a snapshot.
  associatedtype Item: Record

  static var id: Table { get }
  /// What `operator snapshot inspect` calls it.
  static var name: String { get }
  /// The tag of its items in a snapshot. Never reused; see also `SnapshotTag`.
  static var snapshotTag: Int { get }
  /// The topic of its events. Nil, the default, if it has no events.
  static var eventTopic: StaticString? { get }
  static var rows: WritableKeyPath<StateTables, OrderedTable<Key, Row>> { get }

  static func key(of row: Row) -> Key
  /// Encodes a row. Values that rows share are written to `snapshot` first, and referred to by number.
  static func item(for row: Row, in snapshot: inout SnapshotWriter) -> Item
  static func row(from item: Item, _ shared: SharedValues) throws(CodecError) -> Row
  /// Adds a row to the secondary indexes and counts, of which there are none by default.
  static func index(_ row: Row, in state: inout State)
  /// Adds the keys of the blocking queries that a change of `row` wakes, besides that of the whole table.
  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>)
  /// What the event stream says about a changed row. Required if the table has an `eventTopic`.
  static func eventSubject(of row: Row) -> EventSubject?

  /// The row as it may be shown to others, or nil if all of it is secret. There is no default, so every table must decide.
  static func withoutSecrets(_ row: Row) -> Row?
  /// What `operator snapshot state` prints for a row that `withoutSecrets` returned.
  static func printed(_ row: Row) -> any FieldValue
  /// What it prints in place of a secret row. By default nothing.
  static func printed(secretAt key: Key) -> String?

  // No table implements these. As requirements, their defaults are compiled for each table's own types.
  static func section(of reader: StateReader) -> any SnapshotSection
  static func restore(_ bytes: [UInt8], _ range: Range<Int>, _ shared: inout SharedValues, into state: inout State)
    throws(CodecError)
}

extension StateTable {
  static var eventTopic: StaticString? { nil }
  static func index(_ row: Row, in state: inout State) {}
  static func eventSubject(of row: Row) -> EventSubject? { nil }
  static func printed(secretAt key: Key) -> String? { nil }

  static func count(in reader: StateReader) -> Int { reader.tables[keyPath: rows].count }

  static func event(for row: Row) -> ChangeEvent? {
    guard let eventTopic, let subject = eventSubject(of: row) else { return nil }
    return ChangeEvent(topic: eventTopic, subject: subject)
  }
}

/// A table whose rows are stored as they are, and written with `State.put(_:in:_:)` and `State.remove(_:from:_:)`.
protocol RecordTable: StateTable where Row == Shared<Item> {
  /// Undoes `index`.
  static func unindex(_ row: Row, in state: inout State)
  /// How a write appears in `Changes`: as `.row` by default.
  static func change(of row: Row, isRemoval: Bool) -> Changes.Change
}

extension RecordTable {
  static func item(for row: Row, in snapshot: inout SnapshotWriter) -> Item { row.value }
  static func row(from item: Item, _ shared: SharedValues) throws(CodecError) -> Row { Shared(item) }
  static func unindex(_ row: Row, in state: inout State) {}
  static func printed(_ row: Row) -> any FieldValue { row.value }
  static func change(of row: Row, isRemoval: Bool) -> Changes.Change {
    .row(ChangedRow(row, of: Self.self, isRemoval: isRemoval))
  }
}

extension State {
  /// Inserts or replaces a row, updates the table's indexes and records the change.
  mutating func put<T: RecordTable>(_ item: T.Item, in table: T.Type, _ changes: inout Changes) {
    let row = Shared(item)
    if let old = reader.tables[keyPath: T.rows].set(T.key(of: row), row) { T.unindex(old, in: &self) }
    T.index(row, in: &self)
    changes.records.append(T.change(of: row, isRemoval: false))
    changes.tables.insert(T.id)
  }

  /// Removes a row, if there is one, updates the table's indexes and records the change.
  mutating func remove<T: RecordTable>(_ key: T.Key, from table: T.Type, _ changes: inout Changes) {
    guard let old = reader.tables[keyPath: T.rows].remove(key) else { return }
    T.unindex(old, in: &self)
    changes.records.append(T.change(of: old, isRemoval: true))
    changes.tables.insert(T.id)
  }
}
