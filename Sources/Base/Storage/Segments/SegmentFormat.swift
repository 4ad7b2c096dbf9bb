import Codec
import Glibc

/// How a segment of the log looks on disk; all numbers little-endian.
///
///     header (64 bytes)   magic "SERAILOG", version, salt, first index, checksum of these; size of the file, and that with
///                         all bits turned over; zeros
///     record (32 bytes)   index, term, length (4), kind (1), distance (3), checksum
///                         then the entry's bytes, then zeros up to a multiple of eight
///     rest                zeros, or what the file had when it was another part of the log
///
/// Records that were written with one sync are a batch; `distance` is how many of the batch stand before the record. A batch
/// is never spread over two files, and the next is begun only when the last is on disk. So a record that can't be read with a
/// record of a later batch behind it was damaged after it was acknowledged; without one, power was lost while it was
/// written, and nobody was told that it is there. The salt is drawn anew whenever a file is begun: bytes of another log, or of
/// another life of the file or the disk block, are never taken for a record.
enum SegmentFormat {
  static let headerBytes = 64
  static let recordBytes = 32
  private static let magic = Array("SERAILOG".utf8)
  /// Files of version 1 were not used again: zeros are behind their records.
  private static let version: UInt64 = 2

  /// What a file says of itself.
  struct Header: Hashable {
    var salt: UInt64
    var first: UInt64
    /// The size that the file was made with; 0 for one that grows.
    var capacity: UInt64 = 0

    var encoded: [UInt8] {
      var bytes = magic + littleEndian(version) + littleEndian(salt) + littleEndian(first)
      bytes += littleEndian(XXHash64.hash(bytes))
      bytes += littleEndian(capacity) + littleEndian(~capacity)
      return bytes + [UInt8](repeating: 0, count: headerBytes - bytes.count)
    }

    /// Throws `.corrupt` for anything else than a header.
    init(decoding bytes: [UInt8], path: String) throws(StorageError) {
      guard bytes.count >= headerBytes, Array(bytes[..<8]) == magic else {
        throw .corrupt("open the log", path, "the file has no header")
      }
      guard unsigned(bytes, at: 32) == XXHash64.hash(Array(bytes[..<32])) else {
        throw .corrupt("open the log", path, "the header has the wrong checksum")
      }
      guard (1...version).contains(unsigned(bytes, at: 8)) else {
        throw StorageError(
          .foreign, "open the log", path,
          detail: "format \(unsigned(bytes, at: 8)), this serai knows \(version)",
          advice: "start the version of serai that wrote it, or point data_dir at an empty directory")
      }
      (salt, first) = (unsigned(bytes, at: 16), unsigned(bytes, at: 24))
      let size = unsigned(bytes, at: 40)
      if unsigned(bytes, at: 48) == ~size { capacity = size }
    }

    init(salt: UInt64, first: UInt64, capacity: UInt64) {
      self.salt = salt
      self.first = first
      self.capacity = capacity
    }
  }

  /// What a record takes of the file.
  static func footprint(_ length: Int) -> Int { recordBytes + (length + 7) & ~7 }

  /// Adds a record to a batch.
  static func append(_ record: LogRecord, distance: Int, salt: UInt64, to bytes: inout [UInt8]) {
    append(record.index, to: &bytes)
    append(record.term, to: &bytes)
    append(UInt64(record.bytes.count) | UInt64(record.kind) << 32 | UInt64(distance) << 40, to: &bytes)
    append(checksum(record, UInt64(distance), salt), to: &bytes)
    bytes.append(contentsOf: record.bytes)
    for _ in 0..<(-record.bytes.count & 7) { bytes.append(0) }
  }

  private static func checksum(_ record: LogRecord, _ distance: UInt64, _ salt: UInt64) -> UInt64 {
    record.checksum ^ salt ^ distance &* 0xFF51_AFD7_ED55_8CCD
  }

  private static func append(_ number: UInt64, to bytes: inout [UInt8]) {
    withUnsafeBytes(of: number.littleEndian) { bytes.append(contentsOf: $0) }
  }

  /// A record that was read.
  struct Found {
    var record: LogRecord
    var distance: UInt64
    var next: Int
  }

  /// The record at an offset of `bytes`; nil when what stands there is none, or is damaged.
  static func record(at offset: Int, of bytes: [UInt8], salt: UInt64) -> Found? {
    guard offset + recordBytes <= bytes.count else { return nil }
    let described = word(bytes, offset + 16)
    let length = Int(described & 0xFFFF_FFFF)
    let end = offset + recordBytes + length
    guard end <= bytes.count else { return nil }
    let record = LogRecord(
      index: word(bytes, offset), term: word(bytes, offset + 8), kind: UInt8(truncatingIfNeeded: described >> 32),
      bytes: Array(bytes[offset + recordBytes..<end]))
    let distance = described >> 40
    guard record.index > 0, checksum(record, distance, salt) == word(bytes, offset + 24) else { return nil }
    return Found(record: record, distance: distance, next: offset + footprint(length))
  }

  /// A record somewhere behind `offset` whose batch begins behind `index`: a proof that what should stand at `offset` was
  /// on disk once.
  static func recordOfLaterBatch(
    than index: UInt64, behind offset: Int, of bytes: [UInt8], salt: UInt64
  ) -> LogRecord? {
    var place = (offset + 7) & ~7
    while place + recordBytes <= bytes.count {
      let found = word(bytes, place)
      // Nothing but an index that can come next is worth a checksum.
      if found > index, found - index <= UInt64(bytes.count), let candidate = record(at: place, of: bytes, salt: salt) {
        if candidate.record.index - candidate.distance > index { return candidate.record }
        place = candidate.next
      } else {
        place += 8
      }
    }
    return nil
  }

  /// Whether nothing but zeros is behind `offset`.
  static func isClear(_ bytes: [UInt8], from offset: Int) -> Bool {
    guard offset < bytes.count else { return true }
    return bytes.withUnsafeBytes { raw in
      guard raw[offset] == 0, let base = raw.baseAddress else { return false }
      // Every byte equals the one before it.
      return memcmp(base + offset, base + offset + 1, raw.count - offset - 1) == 0
    }
  }

  private static func word(_ bytes: [UInt8], _ offset: Int) -> UInt64 {
    bytes.withUnsafeBytes { UInt64(littleEndian: $0.loadUnaligned(fromByteOffset: offset, as: UInt64.self)) }
  }
}
