import Glibc

/// The entries of the log: files of records, in one folder, each named by the index of its first entry.
///
/// Nothing but appending is done often, and it writes one piece and syncs once. What is removed from the end is overwritten
/// with zeros, so that nothing old can stand behind something new; what is removed from the beginning goes by whole files,
/// which are used again.
/// Where the log begins, and that something is being removed, its owner knows: see `LogStore`.
struct SegmentLog: ~Copyable, Sendable {
  private struct Segment: Sendable {
    let file: SegmentFile
    let salt: UInt64
    let first: UInt64
    /// Where each record begins.
    var offsets: [UInt32]
    /// Behind the last record.
    var end: Int
    /// Behind what was ever written, which a failed write leaves behind.
    var written: Int
    /// Up to here the file is made of zeros or records; 0 for a file that grows.
    let capacity: Int
    /// The last entry, or the one before the file.
    var last: LogPosition

    var next: UInt64 { first + UInt64(offsets.count) }
  }

  let folder: String
  /// The folder, kept open: what was renamed or removed in it must be synced, also when no more files can be opened.
  private let directory: Files.Descriptor
  private let spare: SpareSegment
  private let segmentBytes: Int
  private var segments: [Segment] = []
  /// Writes to the last of them; nil until it is needed, after anything else has written there, and where there is none.
  private var tail: SegmentTail?
  private var hasTails = true
  /// The last entry; the one before the first where there are none.
  private(set) var last: LogPosition

  /// Files that grow as they are written are closed at this size.
  private static let grownBytes = 8 << 20

  /// Opens what is there.
  /// - Parameters:
  ///   - compacted: what is before the log; entries up to here that are still in a file don't count.
  ///   - end: everything behind this place is being removed.
  ///   - segmentBytes: the size to which files are made in advance; 0 for files that grow.
  ///   - isCleared: the log is to begin anew, whatever is there.
  /// - Throws: `.corrupt` when something is missing or damaged that was once acknowledged.
  init(
    folder: String, after compacted: LogPosition, endingAt end: LogPosition?, segmentBytes: Int, isCleared: Bool
  ) throws(StorageError) {
    self.folder = folder
    self.segmentBytes = segmentBytes
    last = compacted
    spare = SpareSegment(folder: folder, bytes: segmentBytes)
    try Files.makeDirectory(folder)
    let directory = try Files.Descriptor(opening: folder, flags: O_RDONLY | O_DIRECTORY)
    for name in try Files.names(in: folder) where name.hasPrefix(SpareSegment.prefix) {
      try Files.remove(folder + "/" + name)
    }
    var names = try Files.names(in: folder).filter { $0.hasSuffix(".log") }
    while let end, let name = names.last, name >= Self.name(of: end.index + 1) {
      try Files.remove(folder + "/" + name)
      names.removeLast()
      // Before its owner forgets that anything was to be removed.
      try directory.sync()
    }
    if isCleared {
      for name in names { try Files.remove(folder + "/" + name) }
      try directory.sync()
      names = []
    }
    // A snapshot has all that is in files before the one with the next entry. A crash while they were taken out of the log
    // may have left any of them.
    while names.count > 1, names[1] <= Self.name(of: compacted.index + 1) {
      try Files.remove(folder + "/" + names.removeFirst())
    }
    var before: LogPosition?
    for name in names {
      let segment = try Self.open(folder + "/" + name, isLast: name == names.last, after: before, endingAt: end)
      if before == nil, segment.first > compacted.index + 1 {
        throw .corrupt(
          "open the log", folder, "it begins at entry \(segment.first), expected \(compacted.index + 1)")
      }
      before = segment.last
      segments.append(segment)
    }
    if let before, before.index > compacted.index {
      last = before
    } else if before?.index != compacted.index {
      // What goes on behind a snapshot begins with a new file.
      for segment in segments { try Files.remove(segment.file.path) }
      segments = []
    }
    self.directory = directory
    spare.prepare()
  }

  /// Reads a file and checks every record of it.
  private static func open(
    _ path: String, isLast: Bool, after before: LogPosition?, endingAt end: LogPosition?
  ) throws(StorageError) -> Segment {
    let file = try SegmentFile(path)
    let bytes = try file.read(try file.size(), at: 0)
    let header = try SegmentFormat.Header(decoding: bytes, path: path)
    // What was behind the cut may have been acknowledged.
    guard UInt64(bytes.count) >= header.capacity else {
      throw .corrupt(
        "open the log", path, "it is truncated: only \(bytes.count) of \(header.capacity) bytes are present")
    }
    if let before, before.index + 1 != header.first {
      throw .corrupt("open the log", path, "entry \(before.index + 1) is missing: the file begins at \(header.first)")
    }
    var (offset, offsets, expected) = (SegmentFormat.headerBytes, [UInt32](), header.first)
    var term = before?.term ?? 0
    while let found = SegmentFormat.record(at: offset, of: bytes, salt: header.salt), found.record.index == expected,
      found.record.term >= term, end.map({ expected <= $0.index }) ?? true
    {
      offsets.append(UInt32(offset))
      (offset, expected, term) = (found.next, expected + 1, found.record.term)
    }
    if !SegmentFormat.isClear(bytes, from: offset) {
      let later = SegmentFormat.recordOfLaterBatch(than: expected, behind: offset, of: bytes, salt: header.salt)
      let isRemoved = end.map { expected > $0.index } ?? false
      guard later == nil || isLast && isRemoved else {
        throw .corrupt("open the log", path, "entry \(expected) is damaged, although later entries are intact")
      }
      if isLast {
        // Nobody was told that it is there; it must not stand behind what comes in its place.
        try file.clear(offset..<bytes.count)
        try file.sync()
      }
    }
    return Segment(
      file: file, salt: header.salt, first: header.first, offsets: offsets, end: offset, written: offset,
      capacity: bytes.count, last: LogPosition(index: expected - 1, term: term))
  }

  // MARK: writing

  /// Adds entries, which continue the log, and waits until they are on disk. All of them or none.
  mutating func append(_ records: [LogRecord]) throws(StorageError) {
    guard let end = records.last else { return }
    assert(records[0].index == last.index + 1, "the owner checks that a batch continues the log")
    var size = 0
    for record in records { size += SegmentFormat.footprint(record.bytes.count) }
    try makeRoom(for: size)
    let place = segments.count - 1
    try clean(place)
    // Not the whole segment: while a second reference to its offsets lives, adding one copies all of them.
    let (file, salt, start) = (segments[place].file, segments[place].salt, segments[place].end)
    assert(segments[place].written == start, "what a failed write has left is cleared before the next")
    assert(segments[place].capacity == 0 || start + size <= segments[place].capacity, "a batch lies in one file")
    var bytes: [UInt8] = []
    bytes.reserveCapacity(size)
    var offsets: [UInt32] = []
    offsets.reserveCapacity(records.count)
    for (distance, record) in records.enumerated() {
      offsets.append(UInt32(start + bytes.count))
      SegmentFormat.append(record, distance: distance, salt: salt, to: &bytes)
    }
    assert(bytes.count == size, "the room for a batch is made by its footprint")
    segments[place].written = max(segments[place].written, start + size)
    if try !appendToTail(bytes, of: segments[place]) {
      try file.write(bytes, at: start)
      try file.sync()
    }
    last = LogPosition(index: end.index, term: end.term)
    segments[place].offsets += offsets
    segments[place].end += size
    segments[place].written = segments[place].end
    segments[place].last = last
    assert(segments[place].next == last.index + 1, "each entry of a file has one offset")
    if segments[place].capacity > 0, start + size > segments[place].capacity / 2 { spare.prepare() }
  }

  /// False where only the page cache takes what is written.
  private mutating func appendToTail(_ bytes: [UInt8], of segment: Segment) throws(StorageError) -> Bool {
    guard hasTails, segment.capacity > 0, segment.capacity % SegmentTail.blockBytes == 0 else { return false }
    // After a failure nobody knows what is there: the next write begins with a look.
    var writer = tail.take()
    if writer == nil { writer = try SegmentTail(of: segment.file, at: segment.end) }
    assert(writer == nil || writer?.end == segment.end, "whatever else writes to the last file drops its tail")
    guard try writer?.append(bytes) == true else {
      hasTails = false
      return false
    }
    tail = writer
    return true
  }

  /// Begins a new file unless the present one can take a batch.
  private mutating func makeRoom(for size: Int) throws(StorageError) {
    if let segment = segments.last {
      let limit = segment.capacity > 0 ? segment.capacity : Self.grownBytes
      if segment.end + size <= limit { return }
      // The rest of a file that is left must be of zeros.
      try clean(segments.count - 1)
    }
    tail = nil
    var random = SystemRandomNumberGenerator()
    let (file, capacity) = try spare.take(atLeast: SegmentFormat.headerBytes + size)
    let header = SegmentFormat.Header(salt: random.next(), first: last.index + 1, capacity: UInt64(capacity))
    try file.write(header.encoded, at: 0)
    try file.sync()
    try file.rename(to: path(of: header.first))
    try directory.sync()
    // One without entries had the same name.
    if segments.last?.first == header.first { segments.removeLast() }
    segments.append(
      Segment(
        file: file, salt: header.salt, first: header.first, offsets: [], end: SegmentFormat.headerBytes,
        written: SegmentFormat.headerBytes, capacity: capacity, last: last))
  }

  /// What a failed write has left behind must not stand behind what is written next.
  private mutating func clean(_ place: Int) throws(StorageError) {
    let segment = segments[place]
    guard segment.written > segment.end else { return }
    tail = nil
    if segment.capacity == 0 {
      try segment.file.truncate(to: segment.end)
    } else {
      try segment.file.clear(segment.end..<segment.written)
    }
    try segment.file.sync()
    segments[place].written = segment.end
  }

  /// Removes the entries from `index` on; `kept` is the last that stays.
  mutating func truncate(from index: UInt64, keeping kept: LogPosition) throws(StorageError) {
    assert(kept.index + 1 == index, "the entry that stays last is the one before the cut")
    tail = nil
    while let segment = segments.last, segment.first >= index {
      try Files.remove(segment.file.path)
      segments.removeLast()
      try directory.sync()
    }
    if let segment = segments.last, segment.next > index {
      let count = Int(index - segment.first)
      let end = Int(segment.offsets[count])
      try segment.file.clear(end..<max(segment.end, segment.written))
      try segment.file.sync()
      let place = segments.count - 1
      segments[place].offsets.removeSubrange(count...)
      (segments[place].end, segments[place].written, segments[place].last) = (end, end, kept)
    }
    last = kept
  }

  /// Takes files out of the log of which every entry is at or before `index`.
  mutating func drop(through index: UInt64) throws(StorageError) {
    let room = spare.room
    var kept: [SegmentFile] = []
    while segments.count > 1, let segment = segments.first, segment.next <= index + 1 {
      if segment.capacity == segmentBytes, kept.count < room {
        try segment.file.rename(to: spare.newPath)
        kept.append(segment.file)
      } else {
        try Files.remove(segment.file.path)
      }
      segments.removeFirst()
    }
    if kept.isEmpty { return }
    // Under its old name a file with new contents would be a damaged part of the log.
    try directory.sync()
    spare.add(kept)
  }

  /// Removes all entries; the next is the one behind `position`.
  mutating func reset(to position: LogPosition) throws(StorageError) {
    tail = nil
    for segment in segments { try Files.remove(segment.file.path) }
    segments = []
    last = position
    try directory.sync()
  }

  private func path(of index: UInt64) -> String {
    "\(folder)/\(Self.name(of: index))"
  }

  private static func name(of index: UInt64) -> String {
    let digits = String(index, radix: 16)
    return "\(String(repeating: "0", count: 16 - digits.count))\(digits).log"
  }

  // MARK: reading

  /// Entries from `index` on, in order, within the budgets, but always one if there is one.
  func entries(from index: UInt64, maximumCount: Int, maximumBytes: Int) throws(StorageError) -> [LogRecord] {
    var records: [LogRecord] = []
    var (next, left) = (index, maximumBytes)
    for segment in segments where segment.next > next && segment.first <= next {
      let start = Int(next - segment.first)
      var stop = start
      while stop < segment.offsets.count, records.count + stop - start < maximumCount {
        let length =
          (stop + 1 < segment.offsets.count ? Int(segment.offsets[stop + 1]) : segment.end)
          - Int(segment.offsets[stop])
        left -= length - SegmentFormat.recordBytes
        if left < 0, !records.isEmpty || stop > start { break }
        stop += 1
      }
      guard stop > start else { break }
      let begin = Int(segment.offsets[start])
      let end = stop < segment.offsets.count ? Int(segment.offsets[stop]) : segment.end
      let bytes = try segment.file.read(end - begin, at: begin)
      var offset = 0
      while offset < bytes.count {
        guard let found = SegmentFormat.record(at: offset, of: bytes, salt: segment.salt), found.record.index == next
        else { throw .corrupt("read log entries", segment.file.path, "entry \(next) has the wrong checksum") }
        records.append(found.record)
        (offset, next) = (found.next, next + 1)
      }
      if left < 0 { break }
    }
    return records
  }
}
