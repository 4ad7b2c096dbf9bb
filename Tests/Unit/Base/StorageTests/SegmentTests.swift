import Codec
import Glibc
import TestKit
import Testing

@testable import Storage

/// The files that entries are in, cut off, damaged and left half written.
@Suite struct SegmentTests {
  private static func entries(_ folder: String) -> [String] {
    ((try? Files.names(in: folder + "/raft.db-entries")) ?? []).filter { $0.hasSuffix(".log") }
      .map { folder + "/raft.db-entries/" + $0 }
  }

  /// Three writes, each synced: entries 1–5, 6–10 and 11–15.
  private static func threeBatches(_ folder: String, preallocate: Int = 1 << 16) throws {
    var log = try LogStore(opening: folder + "/raft.db", preallocateBytes: preallocate)
    try log.append(records(1...5))
    try log.append(records(6...10))
    try log.append(records(11...15, term: 2))
  }

  /// The log as it is on disk, opened as a copy.
  private static func reopened(_ folder: String, _ file: [UInt8]) throws -> [LogRecord] {
    let copy = folder + "/copy"
    TemporaryFolder.remove(copy)
    mkdir(copy, 0o700)
    mkdir(copy + "/raft.db-entries", 0o700)
    writeFile(copy + "/raft.db", readFile(folder + "/raft.db"))
    writeFile(copy + "/raft.db-entries/0000000000000001.log", file)
    return try found(in: copy)
  }

  private static func found(in folder: String) throws -> [LogRecord] {
    var log = try LogStore(opening: folder + "/raft.db", preallocateBytes: 1 << 16)
    let first = log.firstIndex
    let found = try log.entries(from: first)
    // Whatever was left of the end, the log goes on behind it and is whole afterwards.
    let next = log.last.index + 1
    let more = records(next...next + 2, term: 999, size: 3)
    try log.append(more)
    let again = try LogStore(opening: folder + "/raft.db", preallocateBytes: 1 << 16)
    #expect(try again.entries(from: first) == found + more)
    return found
  }

  /// The files that entries are or were in, by their numbers: they keep these when their names change.
  private struct Disk {
    var files: [ino_t: (name: String, bytes: [UInt8])] = [:]

    init(_ folder: String) throws {
      for name in try Files.names(in: folder + "/raft.db-entries") {
        let path = folder + "/raft.db-entries/" + name
        files[SegmentTests.number(of: path)] = (name, readFile(path))
      }
    }

    /// What power loss leaves of a log that goes from one state to the next: of the names that change any may be on disk,
    /// and of what is written any sectors. Only headers were synced before their file got its name.
    static func crash(_ folder: String, from old: Disk, seed: UInt64) throws -> String {
      let copy = folder + "/copy"
      TemporaryFolder.remove(copy)
      mkdir(copy, 0o700)
      mkdir(copy + "/raft.db-entries", 0o700)
      for name in ["/raft.db", "/raft.db-wal"] { writeFile(copy + name, readFile(folder + name)) }
      var generator = SeededGenerator(seed: seed)
      for (number, new) in try Disk(folder).files.sorted(by: { $0.value.name < $1.value.name }) {
        var (name, bytes) = new
        if let old = old.files[number], old.bytes.count == bytes.count {
          if Bool.random(using: &generator) { name = old.name }
          for sector in stride(from: 0, to: bytes.count, by: 512) where Bool.random(using: &generator) {
            let range = max(sector, SegmentFormat.headerBytes)..<min(sector + 512, bytes.count)
            bytes.replaceSubrange(range, with: old.bytes[range])
          }
        }
        writeFile(copy + "/raft.db-entries/" + name, bytes)
      }
      return copy
    }
  }

  private static func number(of file: String) -> ino_t {
    var status = stat()
    return stat(file, &status) == 0 ? status.st_ino : 0
  }

  @Test func aWriteThatPowerLossCutOffAnywhereEndsTheLogBeforeIt() throws {
    let scratch = try TemporaryFolder()
    try Self.threeBatches(scratch.path)
    let whole = readFile(Self.entries(scratch.path)[0])
    let all = records(1...10) + records(11...15, term: 2)
    let begin = SegmentFormat.headerBytes + 10 * SegmentFormat.footprint(20)
    let end = begin + 5 * SegmentFormat.footprint(20)
    // The last four bytes only fill the record up.
    for cut in stride(from: begin, to: end - 4, by: 3) {
      var torn = whole
      for place in cut..<end { torn[place] = 0 }
      let found = try Self.reopened(scratch.path, torn)
      #expect(found == Array(all[..<found.count]) && found.count >= 10 && found.count < 15)
    }
    // The sectors of one write reach the disk in any order: its end may be there without its beginning.
    for missing in stride(from: begin, to: end - 64, by: 40) {
      var torn = whole
      for place in missing..<missing + 64 { torn[place] = 0 }
      let found = try Self.reopened(scratch.path, torn)
      #expect(found == Array(all[..<found.count]) && found.count >= 10 && found.count < 15)
    }
  }

  @Test func damageToWhatWasAcknowledgedBeforeIsReportedWhereverItIs() throws {
    let scratch = try TemporaryFolder()
    try Self.threeBatches(scratch.path)
    let whole = readFile(Self.entries(scratch.path)[0])
    let acknowledged = SegmentFormat.headerBytes..<SegmentFormat.headerBytes + 10 * SegmentFormat.footprint(20)
    for place in stride(from: acknowledged.lowerBound, to: acknowledged.upperBound, by: 5) {
      // The zeros that fill a record up mean nothing.
      let inRecord = (place - SegmentFormat.headerBytes) % SegmentFormat.footprint(20)
      guard inRecord < SegmentFormat.recordBytes + 20 else { continue }
      var damaged = whole
      damaged[place] ^= 0x10
      let error = #expect(throws: StorageError.self, "byte \(place)") {
        _ = try Self.reopened(scratch.path, damaged)
      }
      #expect(error?.reason == .corrupt && error?.description.contains("is damaged") == true)
    }
    for place in 0..<40 {
      var damaged = whole
      damaged[place] ^= 0x10
      let error = #expect(throws: StorageError.self) { _ = try Self.reopened(scratch.path, damaged) }
      #expect(error?.reason == .corrupt || error?.reason == .foreign)
    }
  }

  /// As by a copy that found no room.
  @Test func aFileThatIsCutOffIsReportedWhereverThatIs() throws {
    let scratch = try TemporaryFolder()
    try Self.threeBatches(scratch.path)
    let whole = readFile(Self.entries(scratch.path)[0])
    for size in stride(from: SegmentFormat.headerBytes, to: whole.count, by: 1_000) {
      let error = #expect(throws: StorageError.self, "\(size) bytes") {
        _ = try Self.reopened(scratch.path, Array(whole[..<size]))
      }
      #expect(error?.reason == .corrupt && error?.detail.contains("truncated") == true)
    }
  }

  @Test func theLastFileIsMissedWhenItVanishesAfterTheLogWasClosed() async throws {
    let scratch = try TemporaryFolder()
    let path = scratch.path + "/raft.db"
    let writer = try LogWriter(owning: try LogStore(opening: path, preallocateBytes: 1 << 12))
    for first in stride(from: UInt64(1), to: 60, by: 10) {
      try await writer.append(records(first...first + 9, size: 150))
    }
    await writer.close()
    let newest = try #require(Self.entries(scratch.path).last)
    unlink(newest)
    let error = #expect(throws: StorageError.self) { _ = try LogStore(opening: path) }
    #expect(error?.reason == .corrupt && error?.detail.contains("60 had been synced") == true)
  }

  @Test func aFileThatIsMissingOrDamagedAmongOthersIsReported() throws {
    let scratch = try TemporaryFolder()
    let path = scratch.path + "/raft.db"
    do {
      var log = try LogStore(opening: path, preallocateBytes: 1 << 12)
      for first in stride(from: UInt64(1), to: 60, by: 10) { try log.append(records(first...first + 9, size: 150)) }
    }
    let files = Self.entries(scratch.path)
    try #require(files.count >= 3)
    #expect(try LogStore(opening: path).entries(from: 1) == records(1...60, size: 150))
    for (number, file) in files.dropLast().enumerated() {
      let bytes = readFile(file)
      unlink(file)
      let missing = #expect(throws: StorageError.self) { _ = try LogStore(opening: path) }
      #expect(missing?.reason == .corrupt && missing?.path.contains("raft.db-entries") == true, "file \(number)")
      var damaged = bytes
      damaged[SegmentFormat.headerBytes + 40] ^= 1
      writeFile(file, damaged)
      let wrong = #expect(throws: StorageError.self) { _ = try LogStore(opening: path) }
      #expect(wrong?.reason == .corrupt, "file \(number)")
      writeFile(file, bytes)
    }
    #expect(try LogStore(opening: path).entries(from: 1) == records(1...60, size: 150))
  }

  @Test func whatWasOverruledNeverComesBackBehindWhatTookItsPlace() throws {
    let scratch = try TemporaryFolder()
    let path = scratch.path + "/raft.db"
    do {
      var log = try LogStore(opening: path, preallocateBytes: 1 << 16)
      try log.append(records(1...3))
      // A newer term first, then an older one in its place: entry 5 of term 4 would fit behind entry 4 of term 2.
      try log.append(records(4...8, term: 4))
      try log.write(truncateFrom: 4, records(4...4, term: 2), HardState(term: 5, votedFor: nil))
    }
    let log = try LogStore(opening: path)
    #expect(log.last == LogPosition(index: 4, term: 2))
    #expect(try log.entries(from: 1) == records(1...3) + records(4...4, term: 2))
  }

  /// SQLite knows that entries are being removed; the files are as power loss left them.
  @Test func aRemovalThatWasInterruptedIsFinished() throws {
    let scratch = try TemporaryFolder()
    let path = scratch.path + "/raft.db"
    do {
      var log = try LogStore(opening: path, preallocateBytes: 1 << 12)
      for first in stride(from: UInt64(1), to: 60, by: 10) { try log.append(records(first...first + 9, size: 150)) }
    }
    let removed = LogPosition(index: 14, term: 1)
    try Self.setState("truncating", littleEndian(removed.index) + littleEndian(removed.term), in: path)
    // Some of what is to go is overwritten already, as the disk pleased.
    let file = Self.entries(scratch.path)[0]
    var bytes = readFile(file)
    for place in SegmentFormat.headerBytes + 16 * SegmentFormat.footprint(150)..<bytes.count - 400 { bytes[place] = 0 }
    writeFile(file, bytes)
    var log = try LogStore(opening: path, preallocateBytes: 1 << 12)
    #expect(log.last == removed)
    #expect(try log.entries(from: 1) == records(1...14, size: 150))
    try log.append(records(15...20, term: 3))
    #expect(try LogStore(opening: path).last == LogPosition(index: 20, term: 3), "it is finished once")
  }

  private static func setState(_ name: String, _ bytes: [UInt8], in path: String) throws {
    let connection = try Connection.open(path, mode: .readWriteCreate, identity: .log)
    var statement = try connection.prepare("INSERT OR REPLACE INTO state(name, checksum, bytes) VALUES(?1, ?2, ?3)")
    statement.bind(1, name)
    statement.bind(2, XXHash64.hash(bytes))
    statement.bind(3, bytes)
    try statement.run()
  }

  @Test func compactionRemovesFilesAndWhatIsLeftIsFoundAgain() throws {
    let scratch = try TemporaryFolder()
    let path = scratch.path + "/raft.db"
    do {
      var log = try LogStore(opening: path, preallocateBytes: 1 << 12)
      for first in stride(from: UInt64(1), to: 200, by: 10) { try log.append(records(first...first + 9, size: 150)) }
      let before = Self.entries(scratch.path).count
      try log.compact(through: 123)
      #expect(Self.entries(scratch.path).count < before / 2 + 1)
      #expect(try log.entries(from: 124) == records(124...200, size: 150))
    }
    var log = try LogStore(opening: path, preallocateBytes: 1 << 12)
    #expect(log.firstIndex == 124 && log.last.index == 200)
    #expect(try log.entries(from: 124) == records(124...200, size: 150))
    try log.append(records(201...230, size: 900))
    #expect(try log.entries(from: 199, maximumCount: 3).map(\.index) == [199, 200, 201])
    #expect(try log.entries(from: 199, maximumBytes: 310).map(\.index) == [199, 200])
  }

  @Test func filesThatTheLogHasDoneWithAreUsedAgainAndNothingOldIsFoundInThem() throws {
    let scratch = try TemporaryFolder()
    let path = scratch.path + "/raft.db"
    var used: Set<ino_t> = []
    do {
      var log = try LogStore(opening: path, preallocateBytes: 1 << 14)
      for first in stride(from: UInt64(1), to: 400, by: 10) { try log.append(records(first...first + 9, size: 150)) }
      used = Set(Self.entries(scratch.path).map(Self.number))
      try log.compact(through: 399)
      // More than is left of the present file.
      try log.append(records(401...480, size: 150))
      for first in stride(from: UInt64(481), to: 510, by: 10) { try log.append(records(first...first + 9, size: 20)) }
    }
    let newest = try #require(Self.entries(scratch.path).last)
    #expect(used.contains(Self.number(of: newest)), "the file is a new one")
    let whole = readFile(newest)
    // The old entries are still there.
    #expect(!SegmentFormat.isClear(whole, from: whole.count / 2))
    do {
      let log = try LogStore(opening: path, preallocateBytes: 1 << 14)
      #expect(try log.entries(from: 481) == records(481...510, size: 20) && log.last.index == 510)
    }
    // The last write cut off by power loss, and an acknowledged one damaged.
    let header = try SegmentFormat.Header(decoding: whole, path: newest)
    let begin = SegmentFormat.headerBytes + Int(501 - header.first) * SegmentFormat.footprint(20)
    var torn = whole
    torn[begin + 5 * SegmentFormat.footprint(20)] ^= 1
    writeFile(newest, torn)
    do {
      var log = try LogStore(opening: path, preallocateBytes: 1 << 14)
      #expect(log.last.index == 505)
      try log.append(records(506...507, size: 20))
    }
    do {
      #expect(try LogStore(opening: path).entries(from: 481) == records(481...507, size: 20))
    }
    var damaged = whole
    damaged[begin - SegmentFormat.footprint(20)] ^= 1
    writeFile(newest, damaged)
    let error = #expect(throws: StorageError.self) { _ = try LogStore(opening: path) }
    #expect(error?.reason == .corrupt)
  }

  /// Files are small, so that most were another part of the log before.
  @Test(arguments: 1...8) func aCrashAtAnyMomentLosesNothingThatWasAcknowledged(seed: UInt64) throws {
    let scratch = try TemporaryFolder()
    var generator = SeededGenerator(seed: seed)
    var log = try LogStore(opening: scratch.path + "/raft.db", preallocateBytes: 1 << 13)
    var model: [LogRecord] = []
    var term: UInt64 = 1
    for _ in 0..<100 {
      let before = try Disk(scratch.path)
      let (first, next) = (log.firstIndex, log.last.index + 1)
      var more: [LogRecord] = []
      switch Int.random(in: 0..<12, using: &generator) {
      case 0 where first < next:
        let index = UInt64.random(in: max(first, next - min(next, 8))..<next, using: &generator)
        try log.truncateSuffix(from: index)
        model.removeAll { $0.index >= index }
        term += 1
        // What SQLite says in between is in `aRemovalThatWasInterruptedIsFinished`.
        continue
      case 1...2 where first < next:
        let index = UInt64.random(in: first..<next, using: &generator)
        try log.compact(through: index)
        model.removeAll { $0.index <= index }
      default:
        more = records(
          next...next + UInt64.random(in: 0...5, using: &generator), term: term,
          size: Int.random(in: 0...700, using: &generator))
        try log.append(more)
      }
      let crashSeed = generator.next()
      if crashSeed % 3 == 0 {
        let found = try Self.found(in: Disk.crash(scratch.path, from: before, seed: crashSeed))
        try #require(found.count >= model.count && found == Array((model + more).prefix(found.count)), "seed \(seed)")
      }
      model += more
    }
  }

  @Test func aLogWithoutEntriesEndsWithTheTermOfItsSnapshot() throws {
    let scratch = try TemporaryFolder()
    let path = scratch.path + "/raft.db"
    do {
      var log = try LogStore(opening: path, preallocateBytes: 1 << 12)
      try log.install(LogPosition(index: 50, term: 3))
      try log.append(records(51...51, term: 3))
    }
    // Power loss left nothing of the first write behind the snapshot.
    let file = Self.entries(scratch.path)[0]
    var bytes = readFile(file)
    for place in SegmentFormat.headerBytes..<bytes.count { bytes[place] = 0 }
    writeFile(file, bytes)
    #expect(try LogStore(opening: path).last == LogPosition(index: 50, term: 3))
  }

  @Test func onlySoManyFilesAreKeptToBeUsedAgain() throws {
    let scratch = try TemporaryFolder()
    let spare = SpareSegment(folder: scratch.path, bytes: 1 << 12)
    // One more than asked for: it was being made when the others came out of the log.
    spare.add(try (0...spare.room).map { _ in try SegmentFile(spare.newPath, creating: true) })
    #expect(spare.room == 0)
    #expect(SpareSegment(folder: scratch.path, bytes: 0).room == 0, "files that grow are not used again")
  }

  @Test func aBatchLargerThanAFileGetsOneOfItsOwn() throws {
    let scratch = try TemporaryFolder()
    let path = scratch.path + "/raft.db"
    do {
      var log = try LogStore(opening: path, preallocateBytes: 1 << 12)
      try log.append(records(1...3))
      try log.append(records(4...103, size: 1_000))
      try log.append(records(104...104))
    }
    let log = try LogStore(opening: path, preallocateBytes: 1 << 12)
    #expect(try log.entries(from: 1) == records(1...3) + records(4...103, size: 1_000) + records(104...104))
  }

  /// Every operation in every order that a generator thinks of, against a plain array.
  @Test(arguments: 1...20) func randomHistoriesEndAsTheModelSays(seed: UInt64) throws {
    let scratch = try TemporaryFolder()
    let path = scratch.path + "/raft.db"
    var generator = SeededGenerator(seed: seed)
    var model: [LogRecord] = []
    var compacted = LogPosition.zero
    var term: UInt64 = 1
    // Files that grow, of one block, of several, and of a size that only the page cache takes.
    let fileBytes = [0, 1 << 12, 1 << 16, 5_000][Int(seed % 4)]
    var log: LogStore? = try LogStore(opening: path, preallocateBytes: fileBytes)
    for _ in 0..<120 {
      let last = model.last.map { LogPosition(index: $0.index, term: $0.term) } ?? compacted
      switch Int.random(in: 0..<10, using: &generator) {
      case 0...5:
        term = max(term, last.term)
        let more = records(
          last.index + 1...last.index + UInt64.random(in: 1...6, using: &generator), term: term,
          size: Int.random(in: 0...700, using: &generator))
        try log?.append(more)
        model += more
      case 6:
        term += 1
        guard !model.isEmpty else { continue }
        let index = UInt64.random(in: compacted.index + 1...last.index, using: &generator)
        let more = records(index...index + 1, term: term, size: 5)
        try log?.write(truncateFrom: index, more, HardState(term: term, votedFor: nil))
        model = model.filter { $0.index < index } + more
      case 7:
        guard !model.isEmpty else { continue }
        let index = UInt64.random(in: compacted.index + 1...last.index, using: &generator)
        try log?.compact(through: index)
        compacted = LogPosition(index: index, term: model.first { $0.index == index }?.term ?? 0)
        model.removeAll { $0.index <= index }
      case 8 where Int.random(in: 0..<4, using: &generator) == 0:
        compacted = LogPosition(index: last.index + 50, term: max(term, last.term))
        try log?.install(compacted)
        model = []
      default:
        log = nil
        log = try LogStore(opening: path, preallocateBytes: fileBytes)
      }
      let found = try log?.entries(from: compacted.index + 1) ?? []
      try #require(found == model, "seed \(seed)")
      try #require(log?.compacted == compacted)
    }
  }
}
