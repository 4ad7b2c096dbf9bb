internal import Linux
internal import Supervisor

/// Reads one stream of a task line by line across its rotated files, and notices what the rotation has deleted. Blocks.
struct StreamReader {
  let name: StreamName
  /// The size at which the files are rotated.
  let fileBytes: Int64
  private(set) var cursor: Cursor
  /// The files from the cursor's on, at the last look.
  private var log: RotatedLog
  /// The stream's length when it last grew, and the monotonic time of that.
  private var growth: (end: Int64, time: Int64) = (-1, 0)

  /// A line without a line end is sent when nothing was added for so many nanoseconds.
  static let partialLineDelay: Int64 = 3_000_000_000

  init(_ name: StreamName, fileBytes: Int64, cursor: Cursor) {
    (self.name, self.fileBytes, self.cursor) = (name, fileBytes, cursor)
    log = RotatedLog(prefix: name.prefix)
  }

  /// The bytes after the cursor, at the last look.
  var pendingBytes: Int64 { max(log.size - cursor.offset, 0) }
  /// When the stream was last seen to grow, on the monotonic clock.
  var lastGrowth: Int64 { growth.time }

  /// Looks at the files and moves the cursor past those that are gone.
  /// - Returns: the bytes that were skipped.
  mutating func look(in folder: borrowing FileDescriptor, now: Int64) throws(SystemError) -> Int64 {
    var skipped: Int64 = 0
    // Listing costs a call for every file of the allocation, and most looks find the same single file.
    if log.files.count == 1, let status = try? folder.status(of: log.name(of: cursor.file)),
      !folder.has(log.name(of: cursor.file + 1))
    {
      log.files[0].size = Int64(clamping: status.size)
    } else {
      log = try RotatedLog(prefix: name.prefix, in: folder)

      // The supervisor continues in the newest file that it finds. So if the cursor's file was deleted, by an operator or by
      // a crash of the host, new output gets lower numbers. Sending a file again is better than never seeing that output.
      if let oldest = log.files.first, log.files.allSatisfy({ $0.number < cursor.file }) {
        let position = LogFiles.position(of: log.name(of: oldest.number), in: folder) ?? 0
        cursor = Cursor(file: oldest.number, offset: 0, position: position, time: cursor.time)
      }

      log.dropFiles(before: cursor.file)
      if let oldest = log.files.first, oldest.number > cursor.file { skipped = skip(to: oldest.number, in: folder) }
    }
    // A crash of the host can take the end of a file with it. A deleted file comes back empty when its task restarts.
    let size = log.files.first?.size ?? 0
    if size < cursor.offset {
      cursor.position = max(cursor.position - (cursor.offset - size), 0)
      cursor.offset = size
    }
    advance(by: 0)
    let end: Int64 = cursor.position + pendingBytes
    if end != growth.end { growth = (end, now) }
    return skipped
  }

  /// Gives up what is pending.
  /// - Returns: its size.
  mutating func discard() -> Int64 {
    let count: Int64 = pendingBytes
    advance(by: count)
    return count
  }

  /// The next lines of what the last look found, with about `maxBytes` at most, and moves the cursor behind them.
  /// - Parameter hasEnded: the stream will not grow.
  mutating func read(
    in folder: borrowing FileDescriptor, _ splitter: LineSplitter, maxBytes: Int, maxLines: Int, hasEnded: Bool,
    now: Int64
  ) throws(SystemError) -> [Line] {
    let wanted: Int = Int(min(pendingBytes, Int64(max(maxBytes, splitter.maxLineBytes + 2))))
    var bytes: [UInt8] = []
    var written: Int64 = 0
    for (index, entry) in log.files.enumerated() where bytes.count < wanted {
      let offset: Int64 = index == 0 ? cursor.offset : 0
      let count: Int = Int(min(entry.size - offset, Int64(wanted - bytes.count)))
      let file = try folder.open(
        beneath: log.name(of: entry.number), [.readOnly, .nonBlocking, .noControllingTerminal])
      let piece: [UInt8] = try file.read(upTo: count, at: offset)
      bytes += piece
      written = try file.status().modifiedNanoseconds
      if piece.count < count { break }
    }
    let isQuiet: Bool = hasEnded || now - growth.time >= Self.partialLineDelay
    var lines: [Line] = splitter.lines(of: bytes, limit: maxLines, isComplete: isQuiet && bytes.count == pendingBytes)
    // Receivers sort by time and take equal lines of one time for duplicates, so times rise strictly.
    let clock: Int64 = Clock.realtimeNanoseconds
    // After the clock was set back, a line must not come from the future.
    if cursor.time > clock + 1_000_000_000 { cursor.time = 0 }
    for index in lines.indices {
      cursor.time = max(cursor.time + 1, min(written, clock))
      lines[index].time = cursor.time
    }
    advance(by: lines.reduce(0) { $0 + Int64($1.size) })
    return lines
  }

  private mutating func advance(by count: Int64) {
    cursor.position += count
    cursor.offset += count

    guard let place = log.place(at: cursor.offset) else { return }
    cursor.file = place.file
    cursor.offset = place.offset
    log.dropFiles(before: place.file)
  }

  /// Files without a recorded position count as full.
  private mutating func skip(to number: Int, in folder: borrowing FileDescriptor) -> Int64 {
    let estimate: Int64 = Int64(min(number - cursor.file, 1 << 20)) * min(max(fileBytes, 0), 1 << 36) - cursor.offset
    let recorded: Int64? = LogFiles.position(of: log.name(of: number), in: folder)
    let skipped: Int64 = max(recorded.map { $0 - cursor.position } ?? estimate, 0)
    cursor = Cursor(file: number, offset: 0, position: recorded ?? cursor.position + skipped, time: cursor.time)
    return skipped
  }
}
