import Glibc

/// Stored snapshots on their way from one server to another, in pieces. Calls block on the disk.
extension SnapshotStore {
  /// Bytes of a snapshot; nil when there is none of that place (any more).
  public func piece(of position: LogPosition, offset: UInt64, count: Int) throws(StorageError) -> [UInt8]? {
    let path = path(of: position)
    guard Files.exists(path) else { return nil }
    var source = try SnapshotSource(path, from: offset)
    return try source.read(count)
  }

  private var incomingPath: String { folder + "/incoming.tmp" }

  /// Stores a piece of a snapshot that another server sends, durably. At offset 0 an unfinished one before it goes.
  ///
  /// After `.full` the piece may be stored again. After any other failure nobody knows what the disk has of the pieces before
  /// it: they go, `adopt` misses them, and the snapshot has to be sent anew.
  public func store(_ bytes: [UInt8], at offset: UInt64) throws(StorageError) {
    do throws(StorageError) {
      if offset == 0 || !Files.exists(incomingPath) { _ = try Files.create(anew: incomingPath) }
      let database = try SnapshotDatabase(writing: incomingPath)
      try database.put(bytes, at: offset)
      try database.commit()
    } catch {
      if error.reason != .full { unlink(incomingPath) }
      throw error
    }
  }

  /// Makes a snapshot of what `store` has stored, if its checksum is right and it reads from end to end.
  public func adopt(at position: LogPosition, checksum: UInt64) throws(StorageError) -> SnapshotDescription {
    guard try SnapshotSource(incomingPath).measure().checksum == checksum else {
      throw .corrupt("receive a snapshot from another server", incomingPath, "wrong checksum")
    }
    var reader = try SnapshotReader(SnapshotDescription(position: position, path: incomingPath))
    while try reader.next() != nil {}
    let path = path(of: position)
    try Files.rename(incomingPath, to: path)
    try removeOld()
    return SnapshotDescription(position: position, path: path)
  }
}
