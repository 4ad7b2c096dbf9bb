import Glibc
import TestKit
import Testing

@testable import Storage

@Suite struct SnapshotStoreTests {
  /// - Parameter isPlain: as a saved state is written, and as an earlier serai stored its snapshots.
  static func write(_ store: SnapshotStore, _ index: UInt64, _ chunks: [[UInt8]], isPlain: Bool = false) throws
    -> SnapshotDescription
  {
    let position = LogPosition(index: index, term: 3)
    let path = store.path(of: position)
    var writer = try isPlain ? SnapshotWriter(at: position, savingTo: path) : SnapshotWriter(at: position, in: store)
    for chunk in chunks { try writer.write(chunk) }
    let (written, found) = (try writer.finish(), try SnapshotSource(path).measure())
    #expect(written == found)
    return SnapshotDescription(position: position, path: path)
  }

  static func read(_ snapshot: SnapshotDescription) throws -> [[UInt8]] {
    var reader = try SnapshotReader(snapshot)
    var chunks: [[UInt8]] = []
    while let chunk = try reader.next() { chunks.append(chunk) }
    return chunks
  }

  @Test func chunksComeBackAndOnlyTheLastTwoAreKept() throws {
    let scratch = try TemporaryFolder()
    let store = try SnapshotStore(folder: scratch.path + "/snapshots")
    let chunks = [Array("one".utf8), [UInt8](repeating: 7, count: 300_000)]
    for index in [UInt64(5), 70, 900] { _ = try Self.write(store, index, chunks) }
    let listed = try store.list()
    #expect(listed.map(\.position.index) == [900, 70])
    #expect(try Self.read(listed[0]) == chunks)
    #expect(try SnapshotStore(folder: scratch.path + "/snapshots").list() == listed)
  }

  @Test func anUnfinishedSnapshotIsNeverSeen() throws {
    let scratch = try TemporaryFolder()
    let store = try SnapshotStore(folder: scratch.path)
    do {
      var writer = try SnapshotWriter(at: LogPosition(index: 1, term: 1), in: store)
      try writer.write([1, 2, 3])
      #expect(try store.list().isEmpty)
    }
    #expect(try Files.names(in: scratch.path).isEmpty)
    writeFile(scratch.path + "/snapshot-0000000000000001-0000000000000001.tmp", [1])
    #expect(try SnapshotStore(folder: scratch.path).list().isEmpty)
    #expect(try Files.names(in: scratch.path).isEmpty)
  }

  private static let chunks = [3, 70_000, 1, 20_000].map { size in (0..<size).map { UInt8($0 % 251) } }

  @Test func aSnapshotIsOneDatabaseThatOnlyItsOwnerReads() throws {
    let scratch = try TemporaryFolder()
    let snapshot = try Self.write(SnapshotStore(folder: scratch.path), 9, Self.chunks)
    let database = try SnapshotDatabase(reading: snapshot.path)
    let first = try database.bytes(from: 0)
    #expect(first.starts(with: "SERAISNP".utf8))
    #expect(try Files.names(in: scratch.path).count == 1)
    var status = stat()
    #expect(stat(snapshot.path, &status) == 0 && status.st_mode & 0o777 == 0o600)
  }

  /// Servers of two versions send them to each other.
  @Test func thePlainFilesOfAnEarlierVersionGiveTheSameBytesAndGoInTheirTurn() throws {
    let scratch = try TemporaryFolder()
    let (old, new) = (
      try SnapshotStore(folder: scratch.path + "/old"), try SnapshotStore(folder: scratch.path + "/new")
    )
    let plain = try Self.write(old, 9, Self.chunks, isPlain: true)
    _ = try Self.write(new, 9, Self.chunks)
    let bytes = readFile(plain.path)
    for offset in [0, 1, 50, 51, 52, 69_000, bytes.count - 1, bytes.count, bytes.count + 1] {
      for store in [old, new] {
        let piece = try store.piece(of: plain.position, offset: UInt64(offset), count: 5_000)
        #expect(piece == Array(bytes.dropFirst(offset).prefix(5_000)), "at \(offset) in \(store.folder)")
      }
    }
    #expect(try old.list().map(Self.read) == [Self.chunks])
    for index in [UInt64(10), 11] { _ = try Self.write(old, index, Self.chunks) }
    #expect(try old.piece(of: plain.position, offset: 0, count: 1) == nil)
  }

  @Test func piecesBecomeASnapshotOnlyWhenAllAreThere() throws {
    let scratch = try TemporaryFolder()
    let (from, to) = (
      try SnapshotStore(folder: scratch.path + "/from"), try SnapshotStore(folder: scratch.path + "/to")
    )
    let snapshot = try Self.write(from, 9, Self.chunks)
    let checksum = try SnapshotSource(snapshot.path).measure().checksum
    func send(_ numbers: UInt64...) throws {
      for offset in numbers.map({ $0 * 40_000 }) {
        try to.store(#require(try from.piece(of: snapshot.position, offset: offset, count: 40_000)), at: offset)
      }
    }
    try send(0, 1, 0, 2)
    #expect(throws: StorageError.self) { try to.adopt(at: snapshot.position, checksum: checksum) }
    // A database that is damaged on the way does not hold up the transfer for ever.
    writeFile(to.folder + "/incoming.tmp", [UInt8](repeating: 1, count: 4096))
    #expect(throws: StorageError.self) { try send(1) }
    try send(1, 2)
    #expect(throws: StorageError.self) { try to.adopt(at: snapshot.position, checksum: checksum) }
    #expect(try to.list().isEmpty)
    try send(0, 1, 1, 2)
    #expect(try Self.read(to.adopt(at: snapshot.position, checksum: checksum)) == Self.chunks)
  }

  @Test func aDamagedDatabaseNeverGivesOtherChunks() throws {
    let scratch = try TemporaryFolder()
    let chunks = [Array("first chunk".utf8), Array("second".utf8)]
    let snapshot = try Self.write(SnapshotStore(folder: scratch.path), 9, chunks)
    let intact = readFile(snapshot.path)
    var refused = 0
    // Most of a page is zeros that mean nothing.
    for at in intact.indices where intact[at] != 0 {
      var bytes = intact
      bytes[at] ^= 0x10
      writeFile(snapshot.path, bytes)
      if let found = try? Self.read(snapshot) { #expect(found == chunks, "byte \(at)") } else { refused += 1 }
    }
    #expect(refused > 50)
    for length in [16, 100, intact.count / 2, intact.count - 1] {
      writeFile(snapshot.path, Array(intact[..<length]))
      #expect(throws: StorageError.self, "cut to \(length)") { try Self.read(snapshot) }
    }
  }

  @Test func damageAnywhereInASavedStateIsFound() throws {
    let scratch = try TemporaryFolder()
    let store = try SnapshotStore(folder: scratch.path)
    let snapshot = try Self.write(store, 9, [Array("first chunk".utf8), Array("second".utf8)], isPlain: true)
    let intact = readFile(snapshot.path)
    for at in intact.indices {
      var bytes = intact
      bytes[at] ^= 0x10
      writeFile(snapshot.path, bytes)
      let error = #expect(throws: StorageError.self) { try Self.read(snapshot) }
      #expect(error?.reason == .corrupt || error?.reason == .foreign, "byte \(at)")
    }
    for length in 0..<intact.count {
      writeFile(snapshot.path, Array(intact[..<length]))
      let error = #expect(throws: StorageError.self) { try Self.read(snapshot) }
      #expect(error?.reason == .corrupt, "cut to \(length)")
    }
    // Both chunks' places, lengths and checksums are right, but one is missing.
    writeFile(snapshot.path, Array(intact[..<32] + intact[(32 + 16 + 11)...]))
    #expect(throws: StorageError.self) { try Self.read(snapshot) }
    writeFile(snapshot.path, intact)
    #expect(try Self.read(snapshot).count == 2)
  }
}
