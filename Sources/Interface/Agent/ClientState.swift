internal import Linux
internal import Log
internal import Storage

/// Opens the client's database, and tells a first start from a database that has lost its contents. Taking the second for
/// the first would make this a new node, which ends the tasks that are running.
enum ClientState {
  /// What a client leaves beside its database, only after it has stored the node's identity.
  private static let traces: [String] = ["supervisor", "supervisor.log", marker]
  private static let marker: String = "initialized"

  /// - Parameters:
  ///   - path: the database file.
  ///   - folder: the directory that it is in.
  /// - Throws: `ConfigurationError` when the file is there but empty of what an earlier agent stored.
  static func open(_ path: String, in folder: String, logger: Logger) throws -> ClientStore {
    let hasRun: Bool = traces.contains { Files.exists("\(folder)/\($0)") }
    let size: UInt64? = try? FileStatus.of(path).size
    let lost = ConfigurationError(
      "the client's state is lost: \(path) is empty although a client has run here. Restore it and "
        + "\(path)-wal from a backup, or delete both to start as a new node, which stops the tasks that still "
        + "run here")
    // SQLite would delete the write-ahead log of an empty file.
    if hasRun, size == 0 { throw lost }
    var database = try ClientDatabase(opening: path)
    if hasRun, try database.value(.node, key: "id") == nil {
      guard size == nil else { throw lost }
      logger.warn(
        "the client's state is lost: its database is missing, so this is a new node and earlier tasks will "
          + "be stopped", ["path": path])
    }
    return try ClientStore(owning: database)
  }

  /// Records that the database in `folder` holds the node's identity.
  static func markInitialized(_ folder: String) {
    // Without the marker, on a full disk, the supervisor's files tell the same.
    if !Files.exists("\(folder)/\(marker)") { try? Files.replace("\(folder)/\(marker)", with: []) }
  }
}
