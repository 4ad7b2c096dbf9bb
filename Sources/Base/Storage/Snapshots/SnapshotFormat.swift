/// A snapshot as a run of bytes: what servers store and send to each other, and what a saved state's file holds.
///
/// The header: "SERAISNP", format version, index, term (eight little-endian bytes each). Then chunks, each with its length,
/// its XXH64 and its bytes. Then an end chunk of length 0 whose checksum covers the header and the chunks' checksums, so a
/// snapshot that was cut between chunks is told from a whole one.
public enum SnapshotFormat {
  /// The version that is written, and the only one that is read.
  public static let version: UInt64 = 1
  /// The length of the header.
  public static let headerBytes = 32
  /// Upper bound for a chunk: a damaged length must not make the reader allocate what is not there.
  static let maximumChunkBytes = 64 << 20
  private static let magic: UInt64 = 0x504E_5349_4152_4553  // "SERAISNP" read as little-endian

  static func header(of position: LogPosition) -> [UInt8] {
    [magic, version, position.index, position.term].flatMap { littleEndian($0) }
  }

  /// The place that a snapshot's first bytes name; nil when they are no snapshot's.
  public static func position(inHeader bytes: [UInt8]) -> LogPosition? {
    guard bytes.count >= headerBytes, unsigned(bytes, at: 0) == magic else { return nil }
    return LogPosition(index: unsigned(bytes, at: 16), term: unsigned(bytes, at: 24))
  }
}
