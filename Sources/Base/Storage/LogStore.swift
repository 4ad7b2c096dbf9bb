import Codec
import Glibc

/// The Raft log, the term and the vote.
///
/// Entries are in files of their own (`SegmentLog`), as an SQLite transaction costs several times what a small write and
/// its sync do; term, vote, where the log begins and what else is small are in one SQLite file. Each entry carries a
/// checksum that every read verifies. An entry that was acknowledged and is damaged is reported when the log is opened;
/// what power loss has left of a write that nobody was told of ends the log. SQLite also knows an entry up to which the files
/// once were on disk (`reached`), so that files that were deleted don't look like a log that ended there.
///
/// Every mutating call is on the disk when it returns, unless `begin` opened a transaction around it: then `commit` writes
/// everything since, entries in one piece with one sync. Calls block on the disk: run them on a thread made for that
/// (`LogWriter`).
public struct LogStore: ~Copyable, Sendable {
  private let connection: Connection
  private var saveState: Statement
  private var segments: SegmentLog
  private var isInTransaction = false
  /// SQLite says that something is to be removed which is removed, or stays because the transaction has failed.
  private var isRemovalNoted = false

  private var known: Known
  private var waiting = Waiting()

  /// What the disk says, and what this transaction has changed.
  private struct Known {
    var hardState = HardState()
    var compacted = LogPosition.zero
    var last = LogPosition.zero
  }

  /// What the transaction is still to do.
  private struct Waiting {
    /// SQLite has a transaction open.
    var isStateChanged = false
    var reset: LogPosition?
    /// The first entry on disk that goes, and the last that stays.
    var truncation: (from: UInt64, keeping: LogPosition)?
    var records: [LogRecord] = []
    var dropThrough: UInt64?
  }

  /// The position that the last compaction or installed snapshot reached: entries up to here are gone from the log.
  public var compacted: LogPosition { known.compacted }
  /// The last position; equals `compacted` when the log holds nothing else.
  public var last: LogPosition { known.last }
  /// Term and vote.
  public var hardState: HardState { known.hardState }

  /// The index of the first entry that can be read; `last.index + 1` when there is none.
  public var firstIndex: UInt64 { compacted.index + 1 }
  /// The database file.
  public var path: String { connection.path }

  /// Opens or creates the log.
  /// - Parameters:
  ///   - path: the database file; its directory must exist. The entries are in the folder `path` + "-entries".
  ///   - preallocateBytes: the size to which files of entries are filled with zeros before they are used, so that commits
  ///     overwrite a file instead of growing it (that nearly halves an fdatasync). 0 for none.
  /// - Throws: `.corrupt`, `.foreign`, `.inUse`, `.inaccessible`, `.full`.
  public init(opening path: String, preallocateBytes: Int = 4 << 20) throws(StorageError) {
    let connection = try Connection.open(path, mode: .readWriteCreate, identity: .log)
    let saveState = try connection.prepare("INSERT OR REPLACE INTO state(name, checksum, bytes) VALUES(?1, ?2, ?3)")
    var known = try Self.load(connection)
    let truncation = try Self.position("truncating", connection)
    let isCleared = try Self.state("clearing", connection) != nil
    let segments = try SegmentLog(
      folder: path + "-entries", after: known.compacted, endingAt: truncation, segmentBytes: preallocateBytes,
      isCleared: isCleared)
    if isCleared || truncation != nil { try connection.execute(forgetRemoval) }
    if let reached = try Self.position("reached", connection), segments.last.index < reached.index {
      throw .corrupt(
        "open the log", path + "-entries",
        "it ends at entry \(segments.last.index), but entry \(reached.index) had been synced")
    }
    known.last = segments.last
    self.connection = connection
    self.saveState = saveState
    self.segments = segments
    self.known = known
  }

  private static func load(_ connection: borrowing Connection) throws(StorageError) -> Known {
    var known = Known()
    if let bytes = try state("hard state", connection) {
      guard let decoded = HardState(decoding: bytes) else {
        throw .corrupt("read term and vote", connection.path, "malformed")
      }
      known.hardState = decoded
    }
    known.compacted = try position("compacted", connection) ?? .zero
    return known
  }

  private static func position(
    _ name: String, _ connection: borrowing Connection
  ) throws(StorageError) -> LogPosition? {
    guard let bytes = try state(name, connection) else { return nil }
    guard bytes.count == 16 else { throw .corrupt("read \(name)", connection.path, "malformed") }
    return LogPosition(index: unsigned(bytes, at: 0), term: unsigned(bytes, at: 8))
  }

  private static func state(_ name: String, _ connection: borrowing Connection) throws(StorageError) -> [UInt8]? {
    var statement = try connection.prepare("SELECT checksum, bytes FROM state WHERE name = ?1")
    statement.bind(1, name)
    guard try statement.step() else { return nil }
    let (checksum, bytes) = (statement.unsigned(0), statement.bytes(1))
    guard XXHash64.hash(bytes) == checksum else {
      throw .corrupt("read \(name)", connection.path, "wrong checksum")
    }
    return bytes
  }

  private mutating func saveRow(_ name: String, _ bytes: [UInt8]) throws(StorageError) {
    assert(isInTransaction, "only `commit` ends the SQLite transaction that this begins")
    if !waiting.isStateChanged {
      try connection.execute("BEGIN IMMEDIATE")
      waiting.isStateChanged = true
      try saveRow("reached", onDisk)
    }
    saveState.bind(1, name)
    saveState.bind(2, XXHash64.hash(bytes))
    saveState.bind(3, bytes)
    try saveState.run()
  }

  /// The last entry on disk that this transaction leaves there.
  private var onDisk: LogPosition { waiting.reset ?? waiting.truncation?.keeping ?? segments.last }

  private mutating func saveRow(_ name: String, _ position: LogPosition) throws(StorageError) {
    try saveRow(name, littleEndian(position.index) + littleEndian(position.term))
  }

  /// A small value that belongs to the log, such as who the server is; nil when it was never saved.
  /// - Throws: `.corrupt` when its checksum is wrong.
  public func value(named name: String) throws(StorageError) -> [UInt8]? {
    try Self.state("value " + name, connection)
  }

  // MARK: Writing

  /// Saves a value for `value(named:)`.
  public mutating func save(_ bytes: [UInt8], named name: String) throws(StorageError) {
    try transaction("save \(name)") { store throws(StorageError) in try store.saveRow("value " + name, bytes) }
  }

  /// One change of the log in one transaction: entries that a new leader overrules go, new ones come, term and vote change.
  public mutating func write(
    truncateFrom: UInt64?, _ records: [LogRecord], _ hardState: HardState?
  ) throws(StorageError) {
    try transaction("write the log") { store throws(StorageError) in
      if let truncateFrom { try store.truncateSuffix(from: truncateFrom) }
      try store.append(records)
      if let hardState { try store.save(hardState) }
    }
  }

  /// Adds entries at the end; all of them or none.
  ///
  /// Throws `.conflict`, without touching the disk, when they don't continue the log without a gap or go back in term.
  public mutating func append(_ records: [LogRecord]) throws(StorageError) {
    guard !records.isEmpty else { return }
    try checkContinuation(records)
    try transaction("append log entries") { store throws(StorageError) in
      store.waiting.records += records
      if let end = records.last { store.known.last = LogPosition(index: end.index, term: end.term) }
    }
  }

  private func checkContinuation(_ records: [LogRecord]) throws(StorageError) {
    var previous = last
    for record in records {
      guard record.index == previous.index + 1, record.term >= previous.term, record.index <= UInt64(Int64.max) else {
        throw StorageError(
          .conflict, "append log entries", path,
          detail: "entry \(record.index) of term \(record.term) after \(previous.index) of term \(previous.term)",
          advice: "report this as a bug of serai")
      }
      previous = LogPosition(index: record.index, term: record.term)
    }
  }

  /// Remembers term and vote. Must have returned before a vote or anything of that term is sent.
  public mutating func save(_ state: HardState) throws(StorageError) {
    try transaction("save term and vote") { store throws(StorageError) in
      try store.saveRow("hard state", state.encoded)
      store.known.hardState = state
    }
  }

  /// Removes the entries from `index` on: those that a new leader overrules.
  public mutating func truncateSuffix(from index: UInt64) throws(StorageError) {
    guard index <= last.index else { return }
    guard index >= firstIndex else {
      throw StorageError(
        .conflict, "truncate the log", path, detail: "\(index) is at or before the compacted \(compacted.index)",
        advice: "report this as a bug of serai")
    }
    let kept = index == firstIndex ? compacted : try position(at: index - 1)
    try transaction("truncate the log") { store throws(StorageError) in
      if index > store.onDisk.index {
        store.waiting.records.removeAll { $0.index >= index }
      } else {
        store.waiting.records = []
        store.waiting.truncation = (index, kept)
        try store.saveRow("truncating", kept)
        try store.saveRow("reached", kept)
      }
      store.known.last = kept
    }
  }

  /// Removes the entries up to and including `index`, which a stored snapshot has made unnecessary. An index beyond
  /// the end is a conflict: that is what `install` is for.
  public mutating func compact(through index: UInt64) throws(StorageError) {
    guard index > compacted.index else { return }
    let position = try position(at: index)
    try transaction("compact the log") { store throws(StorageError) in
      try store.saveRow("compacted", position)
      store.waiting.dropThrough = index
      store.known.compacted = position
    }
  }

  /// Replaces the whole log by a snapshot that was received: the log is then empty and goes on after `position`.
  public mutating func install(_ position: LogPosition) throws(StorageError) {
    try transaction("replace the log by a snapshot") { store throws(StorageError) in
      // A term is on disk before anything of it, however late whoever heard of it writes that down.
      if store.hardState.term < position.term { try store.save(HardState(term: position.term, votedFor: nil)) }
      try store.saveRow("compacted", position)
      try store.saveRow("clearing", position)
      try store.saveRow("reached", position)
      store.waiting.reset = position
      store.waiting.truncation = nil
      store.waiting.dropThrough = nil
      store.waiting.records = []
      store.known.compacted = position
      store.known.last = position
    }
  }

  // MARK: Reading

  /// Entries from `index` on, in order: at most `maximumCount`, and no more than fit in `maximumBytes` of payload (each
  /// counted up to a multiple of eight), but
  /// always one if there is one. Throws `.conflict` for an index that was compacted, `.corrupt` for what is damaged.
  public func entries(
    from index: UInt64, maximumCount: Int = .max, maximumBytes: Int = .max
  ) throws(StorageError) -> [LogRecord] {
    guard index >= firstIndex else {
      throw StorageError(
        .conflict, "read log entries", path, detail: "\(index) was compacted, the first is \(firstIndex)",
        advice: "send a snapshot instead")
    }
    // Within a transaction what waits to be written is not read; nobody asks for it before it is told to be there.
    return try segments.entries(from: index, maximumCount: maximumCount, maximumBytes: maximumBytes)
  }

  /// The position of an entry that is in the log, or of the compacted end.
  public func position(at index: UInt64) throws(StorageError) -> LogPosition {
    if index == compacted.index { return compacted }
    if index == last.index { return last }
    if let first = waiting.records.first, index >= first.index, index <= last.index {
      let record = waiting.records[Int(index - first.index)]
      assert(record.index == index, "waiting entries have no gaps")
      return LogPosition(index: index, term: record.term)
    }
    guard index <= last.index, let record = try entries(from: index, maximumCount: 1).first, record.index == index
    else {
      throw StorageError(
        .conflict, "read log entries", path, detail: "no entry \(index), the last is \(last.index)",
        advice: "report this as a bug of serai")
    }
    return LogPosition(index: record.index, term: record.term)
  }

  // MARK: Transactions

  /// Opens a transaction around the following calls, until `commit` or `rollback`.
  public mutating func begin() throws(StorageError) {
    assert(!isInTransaction, "transactions do not nest")
    if isRemovalNoted { try forgetRemovals() }
    isInTransaction = true
  }

  private mutating func forgetRemovals() throws(StorageError) {
    try connection.execute(forgetRemoval)
    isRemovalNoted = false
  }

  /// Makes everything since `begin` durable. When it throws, no entry of it is kept and `rollback` must be called; term
  /// and vote may be kept, which is no promise to anybody.
  public mutating func commit() throws(StorageError) {
    assert(compacted.index <= last.index, "the log cannot end before it begins")
    assert(
      waiting.records.isEmpty || waiting.records.last?.index == last.index, "waiting entries are the end of the log")
    if waiting.isStateChanged {
      try connection.execute("COMMIT")
      waiting.isStateChanged = false
      isRemovalNoted = waiting.reset != nil || waiting.truncation != nil
    }
    if let position = waiting.reset { try segments.reset(to: position) }
    if let (index, kept) = waiting.truncation { try segments.truncate(from: index, keeping: kept) }
    // Not before the entries are gone, and before others can stand in their place.
    if isRemovalNoted { try forgetRemovals() }
    try segments.append(waiting.records)
    // A file that can't be removed does no harm, and is tried again by the next compaction.
    if let index = waiting.dropThrough { try? segments.drop(through: index) }
    waiting = Waiting()
    isInTransaction = false
  }

  /// Drops everything since `begin`.
  public mutating func rollback() throws(StorageError) {
    isInTransaction = false
    // SQLite has rolled back by itself after some errors (full disk, I/O); then there is nothing left to do.
    if waiting.isStateChanged { try? connection.execute("ROLLBACK") }
    waiting = Waiting()
    known = try Self.load(connection)
    known.last = max(segments.last, known.compacted)
  }

  private mutating func transaction(
    _ operation: String, _ body: (inout LogStore) throws(StorageError) -> Void
  ) throws(StorageError) {
    if isInTransaction {
      do throws(StorageError) { try body(&self) } catch { throw error.during(operation) }
      return
    }
    try begin()
    do {
      try body(&self)
      try commit()
    } catch {
      try rollback()
      throw error.during(operation)
    }
  }

  /// Pages of the write-ahead log that wait to be copied into the database.
  var pendingPages: Int { connection.walPages }

  /// Copies the write-ahead log into the database. `LogWriter` does it when it is idle.
  public mutating func checkpoint() throws(StorageError) { try connection.checkpoint() }
}

/// What was to be removed is removed.
private let forgetRemoval = "DELETE FROM state WHERE name IN ('truncating', 'clearing')"
