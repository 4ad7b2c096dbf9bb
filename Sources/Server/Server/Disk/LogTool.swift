public import Codec
internal import Linux
public import Model
internal import Raft
internal import State
internal import Storage

/// Looks into the log of a server that does not run.
public enum LogTool {
  /// - Parameter dataDirectory: the server's `data_dir`.
  /// - Throws: `ServerError` naming what can't be read.
  public static func summary(ofServer dataDirectory: String) throws(ServerError) -> LogSummary {
    try read(dataDirectory) { store, _ in
      LogSummary(
        path: store.path, count: store.last.index + 1 - store.firstIndex, firstIndex: store.firstIndex,
        lastIndex: store.last.index)
    }
  }

  /// Every entry as JSON, in order. Variables are encrypted in it, and what nodes prove themselves by is in no JSON.
  /// - Throws: `ServerError` naming what can't be read.
  public static func entries(ofServer dataDirectory: String, _ take: (JSONValue) -> Void) throws(ServerError) {
    try read(dataDirectory) { store, _ in
      try forEach(in: store, from: store.firstIndex) { take(try json(of: $0)) }
    }
  }

  /// The state that the newest snapshot and the log behind it give, as `SnapshotTool.state` shows one. The last entries may
  /// not have been acknowledged by a majority.
  /// - Parameter last: the last entry to apply; counted back from the end when it is zero or less.
  /// - Throws: `ServerError` naming what can't be read.
  public static func state(ofServer dataDirectory: String, through last: Int64 = 0) throws(ServerError) -> JSONValue {
    try read(dataDirectory) { store, snapshots in
      let end = last > 0 ? UInt64(last) : UInt64(clamping: Int64(clamping: store.last.index) + last)
      let usable = try snapshots.list().filter { $0.position.index <= end }
      var state = State()
      var reached: UInt64 = 0
      if let newest = usable.first {
        state = try SnapshotFile.read(newest).state
        reached = newest.position.index
      }
      guard store.compacted.index <= reached else {
        throw ServerError(
          .notFound,
          "the log begins after entry \(store.compacted.index), and no snapshot ends between that and \(end): ask for a later state"
        )
      }
      try forEach(in: store, from: reached + 1) { if $0.index <= end { try state.replay($0) } }
      return .object(try state.reader.printed())
    }
  }

  private static func forEach(
    in store: borrowing LogStore, from first: UInt64, _ body: (Entry) throws -> Void
  ) throws {
    var next = first
    while next <= store.last.index {
      let records = try store.entries(from: next, maximumBytes: 8 << 20)
      guard let end = records.last else { return }
      for record in records { try body(Entry(record)) }
      next = end.index + 1
    }
  }

  private static func json(of entry: Entry) throws -> JSONValue {
    var value = JSONObject()
    value["Index"] = .int(Int64(clamping: entry.index))
    value["Term"] = .int(Int64(clamping: entry.term))
    if entry.kind == Entry.membershipKind {
      value["Type"] = "membership"
      let members = Membership(decoding: entry.bytes)?.members ?? []
      value["Payload"] = .array(members.map { .string(MemberAddress($0.address).address) })
    } else if entry.kind >= Entry.firstReservedKind {
      value["Type"] = "consensus"
    } else {
      let (decoded, time) = try LogEntry.decode(kind: entry.kind, bytes: entry.bytes)
      value["Time"] = .string(time.description)
      // The case's name and its payload; a case without one is its own name.
      let payload = Mirror(reflecting: decoded).children.first
      value["Type"] = .string(payload?.label ?? "\(decoded)")
      if let record = payload?.value as? any Record { value["Payload"] = try json(of: record) }
    }
    return .object(value)
  }

  private static func json(of record: some Record) throws -> JSONValue {
    try JSON.decode(JSONValue.self, from: JSON.encode(record))
  }

  private static func read<Value>(
    _ dataDirectory: String, _ body: (borrowing LogStore, SnapshotStore) throws -> Value
  ) throws(ServerError) -> Value {
    do {
      guard Files.exists("\(dataDirectory)/server/raft.db") else {
        throw ServerError(.notFound, "\(dataDirectory) contains no server data: pass the server's data_dir")
      }
      // Held while it is read: an agent that starts now is told so.
      let directory = try DataDirectory(owning: dataDirectory)
      return try body(try LogStore(opening: directory.logPath), SnapshotStore(reading: directory.snapshotsPath))
    } catch let error as ServerError {
      throw error
    } catch {
      throw ServerError(.unavailable, "\(error)")
    }
  }
}
