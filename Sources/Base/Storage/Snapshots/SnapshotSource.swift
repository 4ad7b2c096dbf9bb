import Codec
import Glibc

/// The bytes of a snapshot (`SnapshotFormat`), from a server's database or from a plain file. Calls block on the disk.
///
/// Plain files are saved states.
public struct SnapshotSource: ~Copyable, Sendable {
  private enum Medium: ~Copyable {
    case database(SnapshotDatabase)
    case file(Files.Descriptor)
  }

  private static let stepBytes = 1 << 20

  let path: String
  private let medium: Medium
  /// Fetched, and not asked for yet.
  private var ahead: ArraySlice<UInt8> = []
  /// Behind what was fetched.
  private var offset: UInt64

  /// Opens a file of either kind, to read from byte `offset` of the snapshot on.
  public init(_ path: String, from offset: UInt64 = 0) throws(StorageError) {
    medium = try Self.open(path, offset)
    self.path = path
    self.offset = offset
  }

  private static func open(_ path: String, _ offset: UInt64) throws(StorageError) -> Medium {
    let file = try Files.Descriptor(opening: path, flags: O_RDONLY)
    if try file.read(SnapshotDatabase.magic.count) == SnapshotDatabase.magic {
      return .database(try SnapshotDatabase(reading: path))
    }
    guard lseek(file.number, off_t(clamping: offset), SEEK_SET) >= 0 else { throw .errno(errno, "seek", path) }
    return .file(file)
  }

  /// The next `count` bytes; fewer only at the end.
  public mutating func read(_ count: Int) throws(StorageError) -> [UInt8] {
    var bytes: [UInt8] = []
    while bytes.count < count, try fetch() {
      let taken = ahead.prefix(count - bytes.count)
      bytes += taken
      ahead = ahead[taken.endIndex...]
    }
    return bytes
  }

  /// Length and XXH64 of all that is left.
  public consuming func measure() throws(StorageError) -> (size: UInt64, checksum: UInt64) {
    var hash = XXHash64()
    var size: UInt64 = 0
    while case let bytes = try read(Self.stepBytes), !bytes.isEmpty {
      hash.update(bytes)
      size += UInt64(bytes.count)
    }
    return (size, hash.value)
  }

  /// Sees to it that something is `ahead`; false at the end.
  private mutating func fetch() throws(StorageError) -> Bool {
    guard ahead.isEmpty else { return true }
    switch medium {
    case .database(let database): ahead = try database.bytes(from: offset)
    case .file(let file): ahead = try file.read(Self.stepBytes)[...]
    }
    offset += UInt64(ahead.count)
    return !ahead.isEmpty
  }
}
