internal import Codec
internal import Model
internal import Supervisor

/// Cuts the pieces of a log into lines, and keeps those that a query wants. Pure.
///
/// A line has the time of its first byte. One without a recorded time passes `since` and `until`.
struct LineFilter: Sendable {
  /// A longer line is searched in parts.
  static let longestLine: Int = 256 << 10
  private static let newline: UInt8 = .init(ascii: "\n")

  private let query: LogQuery
  /// Reading has begun in a line, whose rest is left out.
  private var isSkippingLine: Bool
  /// So many more matching lines are left out.
  private var skips: Int

  /// The beginning of a line whose end has not been read.
  private(set) var partialLine: [UInt8] = []
  private var lineTime: Int64 = 0
  /// Part of an overlong line has been dealt with.
  private var isInLongLine: Bool = false

  /// The end of what has been read, and of the last line.
  private var readEnd: (file: String, offset: Int64)
  private(set) var lineEnd: (file: String, offset: Int64)
  private(set) var matchCount: Int = 0
  /// A line at or after `until` has been seen.
  private(set) var isOver: Bool = false

  init(_ query: LogQuery, file: String, offset: Int64, beginsInLine: Bool = false, skipping: Int = 0) {
    self.query = query
    isSkippingLine = beginsInLine
    skips = skipping
    readEnd = (file, offset)
    lineEnd = (file, offset)
  }

  /// The wanted lines that a piece completes.
  /// - Parameter marks: those that cover the piece.
  mutating func take(_ piece: StreamFrame, marks: [LogTimeIndex.Mark]) -> [LogLines] {
    var frames: [LogLines] = piece.fileEvent == LogReader.gapEvent ? [skip(to: piece)] : []
    var rest: ArraySlice<UInt8> = piece.data.bytes[...]
    var laterMarks: ArraySlice<LogTimeIndex.Mark> = marks[...]
    var time: Int64 = 0

    while !rest.isEmpty, !isOver {
      let offset: Int64 = piece.offset + Int64(rest.startIndex)
      while let mark = laterMarks.first, mark.offset <= offset {
        time = mark.time
        laterMarks.removeFirst()
      }
      if partialLine.isEmpty, !isInLongLine { lineTime = time }

      let end: Int? = rest.position(of: Self.newline).map { $0 + 1 }
      let part: ArraySlice<UInt8> = rest[..<(end ?? rest.endIndex)]
      rest = rest[part.endIndex...]
      readEnd = (piece.file, offset + Int64(part.count))

      if isSkippingLine {
        isSkippingLine = end == nil
        lineEnd = readEnd
      } else if end != nil, partialLine.isEmpty {
        judge(part, into: &frames)
      } else {
        partialLine += part
        if end != nil || partialLine.count >= Self.longestLine { judgePartialLine(into: &frames) }
      }
    }
    return frames
  }

  /// Drops the line whose end was deleted. The frame that tells of a gap has neither data nor `remaining`.
  private mutating func skip(to piece: StreamFrame) -> LogLines {
    partialLine = []
    isInLongLine = false
    isSkippingLine = false
    lineEnd = (piece.file, piece.offset)

    var gap: LogLines = .init()
    gap.file = piece.file
    gap.end = piece.offset
    return gap
  }

  /// The last line, if it has no line end and is wanted.
  mutating func finish() -> [LogLines] {
    var frames: [LogLines] = []
    if !partialLine.isEmpty, !query.waitsForLineEnd { judgePartialLine(into: &frames) }
    return frames
  }

  private mutating func judgePartialLine(into frames: inout [LogLines]) {
    judge(exchange(&partialLine, with: [])[...], into: &frames)
  }

  private mutating func judge(_ line: ArraySlice<UInt8>, into frames: inout [LogLines]) {
    let isKnown: Bool = lineTime != 0
    if isKnown, let until = query.until, lineTime >= until.nanoseconds { return isOver = true }

    // A matching part of an overlong line stands alone, since its neighbours may not match.
    let isWhole: Bool = line.last == Self.newline
    let continuesLine: Bool = isInLongLine && query.pattern == nil
    isInLongLine = !isWhole
    lineEnd = readEnd

    if isKnown, let since = query.since, lineTime < since.nanoseconds { return }
    guard query.pattern?.matches(line) ?? true else { return }
    if !continuesLine { matchCount += 1 }
    guard matchCount > skips else { return }

    let time: Timestamp = .init(nanoseconds: lineTime)
    if frames.last?.time != time {
      frames.append(LogLines())
      frames[frames.count - 1].time = time
      stamp = query.showsTimes ? Self.stamp(time) : []
    }
    let last: Int = frames.count - 1
    if !continuesLine { frames[last].data.bytes += stamp }
    frames[last].data.bytes += line
    if !isWhole, query.pattern != nil { frames[last].data.bytes.append(Self.newline) }
    frames[last].file = lineEnd.file
    frames[last].end = lineEnd.offset
  }

  /// What the lines of the newest frame begin with.
  private var stamp: [UInt8] = []

  /// `2026-07-23T04:22:08.120Z `, always of the same width.
  private static func stamp(_ time: Timestamp) -> [UInt8] {
    guard time.nanoseconds > 0 else { return Array("(time not recorded)      ".utf8) }
    let seconds: Substring = time.description.prefix("2026-07-23T04:22:08".count)
    let milliseconds: Substring = String(1000 + time.nanoseconds / 1_000_000 % 1000).dropFirst()
    return Array("\(seconds).\(milliseconds)Z ".utf8)
  }
}
