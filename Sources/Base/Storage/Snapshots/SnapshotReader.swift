import Codec

/// Reads a snapshot chunk by chunk. Calls block on the disk.
public struct SnapshotReader: ~Copyable, Sendable {
  /// The last log entry that the snapshot contains.
  public let position: LogPosition
  private var source: SnapshotSource
  private var summary: XXHash64
  private var ended = false

  /// Opens a snapshot and checks its header.
  public init(_ snapshot: SnapshotDescription) throws(StorageError) {
    var source = try SnapshotSource(snapshot.path)
    let header = try Self.bytes(SnapshotFormat.headerBytes, of: &source)
    guard let position = SnapshotFormat.position(inHeader: header) else {
      throw .corrupt("read snapshot", source.path, "no header")
    }
    let version = unsigned(header, at: 8)
    guard version == SnapshotFormat.version else {
      throw StorageError(
        .foreign, "read snapshot", source.path,
        detail: "format \(version), this serai knows \(SnapshotFormat.version)",
        advice: "start the version of serai that wrote it")
    }
    guard position == snapshot.position else {
      throw .corrupt("read snapshot", source.path, "name and contents disagree about the position")
    }
    var summary = XXHash64()
    summary.update(header)
    self.position = position
    self.source = source
    self.summary = summary
  }

  /// The next chunk; nil after the last, when the whole file has been verified. Until then the contents may still turn
  /// out to be cut off: don't put them into use before.
  public mutating func next() throws(StorageError) -> [UInt8]? {
    guard !ended else { return nil }
    let head = try Self.bytes(16, of: &source)
    let (length, checksum) = (unsigned(head, at: 0), unsigned(head, at: 8))
    if length == 0 {
      guard checksum == summary.value, try source.read(1).isEmpty else {
        throw .corrupt("read snapshot", source.path, "wrong checksum of the whole file")
      }
      ended = true
      return nil
    }
    guard length <= UInt64(SnapshotFormat.maximumChunkBytes) else {
      throw .corrupt("read snapshot", source.path, "a chunk of \(length) bytes")
    }
    let chunk = try Self.bytes(Int(length), of: &source)
    guard XXHash64.hash(chunk) == checksum else { throw .corrupt("read snapshot", source.path, "wrong checksum") }
    summary.update(checksum)
    return chunk
  }

  private static func bytes(_ count: Int, of source: inout SnapshotSource) throws(StorageError) -> [UInt8] {
    let bytes = try source.read(count)
    guard bytes.count == count else { throw .corrupt("read snapshot", source.path, "it is truncated") }
    return bytes
  }
}
