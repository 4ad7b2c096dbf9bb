internal import BaseEncoding

/// A stored snapshot of the replicated state.
public struct SnapshotDescription: Hashable, Sendable {
  /// The last log entry that it contains.
  public let position: LogPosition
  /// The file.
  public let path: String

  /// A file that holds the state up to `position`.
  public init(position: LogPosition, path: String) {
    self.position = position
    self.path = path
  }
}

/// A server's snapshots: a folder with one SQLite database for each.
///
/// Not tables beside the vote: a vote would wait for the commit of gigabytes, the room of old snapshots would never come back,
/// and one damaged file would take all with it. A database gets its name when it is complete and synced, and never changes
/// then, so it needs no write-ahead log. The newest two are kept: one that turns out to be damaged has a predecessor.
public struct SnapshotStore: Sendable {
  static let kept = 2

  /// The folder.
  public let folder: String

  /// Opens a folder, made if it isn't there, and removes what an interrupted writer left.
  public init(folder: String) throws(StorageError) {
    try Files.makeDirectory(folder)
    self.folder = folder
    for name in try Files.names(in: folder) where name.hasSuffix(".tmp") { try Files.remove(folder + "/" + name) }
  }

  /// Opens a folder that is only read from.
  public init(reading folder: String) { self.folder = folder }

  /// The stored snapshots, newest first. The newest that reads without an error is the one to start from.
  ///
  /// By term first, as logs are compared: after an outage a longer log may have given way to one of a newer term.
  public func list() throws(StorageError) -> [SnapshotDescription] {
    try Files.names(in: folder).compactMap { name in
      guard name.hasPrefix("snapshot-"), !name.hasSuffix(".tmp") else { return nil }
      let parts = name.dropFirst(9).split(separator: "-")
      guard parts.count == 2, let index = UInt64(parts[0], radix: 16), let term = UInt64(parts[1], radix: 16) else {
        return nil
      }
      return SnapshotDescription(position: LogPosition(index: index, term: term), path: folder + "/" + name)
    }.sorted { ($0.position.term, $0.position.index) > ($1.position.term, $1.position.index) }
  }

  func path(of position: LogPosition) -> String {
    return
      "\(folder)/snapshot-\(zeroPadded(position.index, to: 16, radix: 16))-\(zeroPadded(position.term, to: 16, radix: 16))"
  }

  func removeOld() throws(StorageError) {
    for old in try list().dropFirst(Self.kept) { try Files.remove(old.path) }
  }
}
