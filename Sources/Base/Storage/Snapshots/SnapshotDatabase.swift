/// One snapshot in a SQLite database: its bytes (`SnapshotFormat`) in rows, by where they start. Calls block on the disk.
struct SnapshotDatabase: ~Copyable, Sendable {
  /// How every such file begins (sqlite.org/fileformat.html, 1.3.1).
  static let magic = Array("SQLite format 3\0".utf8)

  private let connection: Connection

  /// Opens a database, made if it isn't there. What is put into it counts from `commit` on.
  init(writing path: String) throws(StorageError) {
    let connection = try Connection.open(path, mode: .draft, identity: .snapshot)
    try connection.execute("BEGIN IMMEDIATE")
    self.connection = connection
  }

  init(reading path: String) throws(StorageError) {
    connection = try Connection.open(path, mode: .readOnly, identity: .snapshot)
  }

  func put(_ bytes: [UInt8], at start: UInt64) throws(StorageError) {
    var insert = try connection.prepare("INSERT OR REPLACE INTO pieces(start, bytes) VALUES(?, ?)")
    insert.bind(1, start)
    insert.bind(2, bytes)
    try insert.run()
  }

  /// All is on the disk when this returns.
  func commit() throws(StorageError) { try connection.execute("COMMIT") }

  /// From `offset` to the end of the row that has it; empty when none has.
  func bytes(from offset: UInt64) throws(StorageError) -> ArraySlice<UInt8> {
    var select = try connection.prepare("SELECT start, bytes FROM pieces WHERE start <= ? ORDER BY start DESC LIMIT 1")
    select.bind(1, offset)
    guard try select.step(), select.unsigned(0) <= offset else { return [] }
    return select.bytes(1).dropFirst(Int(clamping: offset - select.unsigned(0)))
  }
}

extension Identity {
  fileprivate static let snapshot = Identity(
    applicationID: 0x5352_534E,  // "SRSN"
    schemaVersion: 1,
    schema: "CREATE TABLE pieces(start INTEGER PRIMARY KEY, bytes BLOB NOT NULL);")
}
