import Codec
import Glibc

/// Writes one snapshot; nothing of it is visible before `finish`. Dropped before that, it leaves nothing behind.
/// Calls block on the disk.
public struct SnapshotWriter: ~Copyable, Sendable {
  private enum Medium: ~Copyable {
    case database(SnapshotDatabase)
    case file(Files.Descriptor)
  }

  private let path: String
  private let draft: String
  private let store: SnapshotStore?
  private let medium: Medium
  /// Of the header and the chunks' checksums.
  private var summary = XXHash64()
  /// Of every byte.
  private var whole = XXHash64()
  private var size: UInt64 = 0
  /// Goes out with the next chunk.
  private var header: [UInt8]

  /// Begins a server's snapshot of the log up to `position`.
  public init(at position: LogPosition, in store: SnapshotStore) throws(StorageError) {
    try self.init(position, store.path(of: position), store)
  }

  /// Begins a saved state: a plain file, which takes the place of what is at `path`.
  public init(at position: LogPosition, savingTo path: String) throws(StorageError) {
    try self.init(position, path, nil)
  }

  private init(_ position: LogPosition, _ path: String, _ store: SnapshotStore?) throws(StorageError) {
    let draft = path + ".draft.tmp"
    medium = try Self.create(draft, isDatabase: store != nil)
    self.draft = draft
    self.path = path
    self.store = store
    header = SnapshotFormat.header(of: position)
    summary.update(header)
  }

  private static func create(_ path: String, isDatabase: Bool) throws(StorageError) -> Medium {
    let file = try Files.create(anew: path)
    guard isDatabase else { return .file(file) }
    do throws(StorageError) {
      return .database(try SnapshotDatabase(writing: path))
    } catch {
      unlink(path)
      throw error
    }
  }

  deinit { unlink(draft) }

  /// Adds a chunk; chunks come back as they were written. An empty one is left out, as it would mean the end.
  public mutating func write(_ chunk: [UInt8]) throws(StorageError) {
    guard !chunk.isEmpty else { return }
    guard chunk.count <= SnapshotFormat.maximumChunkBytes else {
      throw StorageError(
        .misuse, "write snapshot", path, detail: "a chunk of \(chunk.count) bytes",
        advice: "report this as a bug of serai")
    }
    let checksum = XXHash64.hash(chunk)
    summary.update(checksum)
    try append(chunk, checksum: checksum)
  }

  /// Makes the snapshot durable and visible. In a store, those older than the last two go.
  /// - Returns: what `SnapshotSource.measure` would.
  public consuming func finish() throws(StorageError) -> (size: UInt64, checksum: UInt64) {
    try append([], checksum: summary.value)
    try sync()
    try Files.rename(draft, to: path)
    try store?.removeOld()
    return (size, whole.value)
  }

  private mutating func append(_ chunk: [UInt8], checksum: UInt64) throws(StorageError) {
    let bytes = header + littleEndian(UInt64(chunk.count)) + littleEndian(checksum) + chunk
    header = []
    switch medium {
    case .database(let database): try database.put(bytes, at: size)
    case .file(let file): try file.write(bytes)
    }
    whole.update(bytes)
    size += UInt64(bytes.count)
  }

  private func sync() throws(StorageError) {
    switch medium {
    case .database(let database): try database.commit()
    case .file(let file): try file.sync()
    }
  }
}
