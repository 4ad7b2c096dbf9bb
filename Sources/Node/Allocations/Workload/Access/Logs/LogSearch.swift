internal import Async
internal import Codec
public import Model
internal import Supervisor

/// Reads the lines of a task's log that a query wants, with their times. Pulled by the reader.
public struct LogSearch: Sendable {
  private let log: TimedLog
  private let limit: Int
  private var reader: LogReader
  private var filter: LineFilter
  /// What is still to be read of a log that nobody follows.
  private var unread: Int64
  private var sent: Int = 0
  private var hasEnded: Bool = false

  /// Where a search for the last lines looks first, and how much further each later look goes back.
  private static let firstTailBytes: Int64 = 64 << 10
  private static let tailGrowth: Int64 = 8

  package static func open(
    _ files: AllocationFiles, task: String, kind: LogKind, _ query: LogQuery,
    mayGrow: @escaping @Sendable () async -> Bool
  ) async throws -> LogSearch {
    let log: TimedLog = try await TimedLog(files, task: task, kind: kind)
    var start: TimedLog.Start = .init(position: 0)
    if let resumed = query.start {
      start.position = log.rotated.position(file: resumed.file, offset: resumed.offset)
    } else if let since = query.since {
      start = await log.start(since: since)
    }

    var skips: Int = 0
    if let count = query.tail {
      let found = try await lastLines(count, of: log, after: start, query)
      start = found.start
      skips = found.skips
    }
    return try await LogSearch(log, from: start, skipping: skips, query, mayGrow: mayGrow)
  }

  /// Where to begin, and how many matching lines to leave out from there, so that `count` remain.
  private static func lastLines(
    _ count: Int, of log: TimedLog, after earliest: TimedLog.Start, _ query: LogQuery
  ) async throws -> (start: TimedLog.Start, skips: Int) {
    var counting: LogQuery = query
    counting.waitsForLineEnd = query.waitsForLineEnd || query.follows
    counting.follows = false
    counting.limit = nil

    var window: Int64 = firstTailBytes
    while true {
      let isWhole: Bool = window >= log.rotated.size - earliest.position
      let start: TimedLog.Start = isWhole ? earliest : .init(position: log.rotated.size - window, isInLine: true)
      var search: LogSearch = try await LogSearch(log, from: start, skipping: .max, counting) { false }
      while try await search.next() != nil {}

      let found: Int = search.filter.matchCount
      if isWhole || found >= count { return (start, max(found - count, 0)) }
      window = window > log.rotated.size / tailGrowth ? log.rotated.size : window * tailGrowth
    }
  }

  private init(
    _ log: TimedLog, from start: TimedLog.Start, skipping: Int, _ query: LogQuery,
    mayGrow: @escaping @Sendable () async -> Bool
  ) async throws {
    let place: (file: Int, offset: Int64) = log.rotated.place(at: start.position) ?? (0, 0)
    self.log = log
    limit = query.limit ?? .max
    unread = query.follows ? .max : min(log.rotated.size - start.position, query.length ?? .max)
    filter = LineFilter(
      query, file: log.rotated.name(of: place.file), offset: place.offset, beginsInLine: start.isInLine,
      skipping: skipping)
    reader = try await LogReader.open(
      log.files, task: log.task, kind: log.kind, offset: place.offset, fromEnd: false, firstFile: place.file,
      follows: query.follows, mayGrow: mayGrow)
    if let resumed = query.start, log.hasDeleted(file: resumed.file) { reader.isAfterGap = true }
  }

  /// The next frames; waits for some when following. The last frame says where the search ended, and nil follows it.
  public mutating func next() async throws -> [LogLines]? {
    if hasEnded { return nil }

    while unread > 0, sent < limit, !filter.isOver {
      guard let piece = try await reader.next() else {
        unread = 0
        break
      }
      let frames: [LogLines] = await take(piece)
      if !frames.isEmpty { return frames }
    }
    return finish()
  }

  private mutating func take(_ whole: StreamFrame) async -> [LogLines] {
    var piece: StreamFrame = whole
    piece.data.bytes.removeLast(max(piece.data.bytes.count - Int(clamping: unread), 0))
    unread -= Int64(piece.data.bytes.count)

    // Reading the index blocks, and a regular expression takes its time.
    let result: (filter: LineFilter, frames: [LogLines]) = await BlockingPool.shared.run { [filter, log, piece] in
      var filter: LineFilter = filter
      let frames: [LogLines] = filter.take(piece, marks: log.marks(of: piece))
      return (filter, frames)
    }
    filter = result.filter
    sent += result.frames.reduce(0) { $0 + $1.data.bytes.count }
    return result.frames
  }

  private mutating func finish() -> [LogLines] {
    hasEnded = true
    let isComplete: Bool = unread == 0 || filter.isOver
    let frames: [LogLines] = isComplete ? filter.finish() : []

    var last: LogLines = .init()
    last.file = filter.lineEnd.file
    last.end = filter.lineEnd.offset
    last.time = .zeroValue
    last.remaining = isComplete ? 0 : unread + Int64(filter.partialLine.count)
    return frames + [last]
  }
}
