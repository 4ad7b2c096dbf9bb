internal import Glibc

/// A line of output without its line end.
struct Line: Equatable, Sendable {
  var text: ArraySlice<UInt8>
  /// The bytes that it has in the log file.
  var size: Int
  /// Nanoseconds since 1970.
  var time: Int64 = 0
}

/// Cuts output into lines. Pure.
struct LineSplitter {
  /// A longer line becomes several, cut between UTF-8 characters.
  var maxLineBytes: Int

  /// The first `limit` lines of `bytes`.
  /// - Parameter isComplete: nothing follows, so a last line needs no line end.
  func lines(of bytes: [UInt8], limit: Int, isComplete: Bool) -> [Line] {
    var lines: [Line] = []
    var start: Int = 0
    while start < bytes.count, lines.count < limit, let line = line(of: bytes, at: start, isComplete) {
      lines.append(line)
      start += line.size
    }
    return lines
  }

  private func line(of bytes: [UInt8], at start: Int, _ isComplete: Bool) -> Line? {
    let rest: Int = bytes.count - start
    // A line of the greatest length is followed by up to two bytes: CR and LF.
    let window: Int = min(rest, maxLineBytes + 2)
    if let feed = Self.lineFeed(in: bytes, from: start, count: window) {
      let end: Int = feed > start && bytes[feed - 1] == 0x0D ? feed - 1 : feed
      if end - start <= maxLineBytes { return Line(text: bytes[start..<end], size: feed + 1 - start) }
    } else if window < maxLineBytes + 2 {
      guard isComplete else { return nil }
      if rest <= maxLineBytes { return Line(text: bytes[start...], size: rest) }
    }
    let limit: Int = start + maxLineBytes
    let end: Int = (max(limit - 3, start + 1)...limit).last { !UTF8.isContinuation(bytes[$0]) } ?? limit
    return Line(text: bytes[start..<end], size: end - start)
  }

  private static func lineFeed(in bytes: [UInt8], from start: Int, count: Int) -> Int? {
    bytes.withUnsafeBytes { buffer in
      guard let base = buffer.baseAddress, let found = memchr(base + start, 0x0A, count) else { return nil }
      return UnsafeRawPointer(found) - base
    }
  }
}
