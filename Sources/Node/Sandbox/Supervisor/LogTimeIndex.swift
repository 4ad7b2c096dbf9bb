internal import Linux

/// When the bytes of one log file were written. Calls block.
///
/// The index is a file of the log file's name, in a directory that no task sees, so that log shippers find only logs. It is a
/// list of marks, which the writer thread appends before the bytes that they stand for (serai_writer.c).
public struct LogTimeIndex: Sendable {
  /// The bytes from `offset` up to the next mark left the task at `time`.
  public struct Mark: Equatable, Sendable {
    /// In the log file.
    public var offset: Int64
    /// Nanoseconds since 1970.
    public var time: Int64

    /// A mark.
    public init(offset: Int64, time: Int64) {
      self.offset = offset
      self.time = time
    }
  }

  /// Two 64-bit numbers in the host's byte order.
  static let markBytes: Int = 16

  private let file: OpenFile
  private let count: Int

  /// Nil if the log file has no index: it is empty, or was written without times.
  public init?(path: String) {
    guard let file = try? OpenFile(FileDescriptor.open(path, [.readOnly, .noFollow])),
      let size = try? file.descriptor.status().size
    else { return nil }
    self.file = file
    count = Int(clamping: size) / Self.markBytes
  }

  /// The oldest mark.
  public var first: Mark? { marks(0..<1).first }

  /// The oldest mark of this time or later.
  public func firstMark(since time: Int64) -> Mark? {
    let position: Int = firstPosition { $0.time >= time }
    return marks(position..<position + 1).first
  }

  /// The marks that tell the times of a part of the log file.
  public func marks(covering bytes: Range<Int64>) -> [Mark] {
    let start: Int = max(firstPosition { $0.offset > bytes.lowerBound } - 1, 0)
    let end: Int = firstPosition { $0.offset >= bytes.upperBound }
    return marks(start..<max(start, end))
  }

  /// A binary search.
  private func firstPosition(where isReached: (Mark) -> Bool) -> Int {
    var range: Range<Int> = 0..<count
    while !range.isEmpty {
      let middle: Int = range.lowerBound + range.count / 2
      let isInFirstHalf: Bool = marks(middle..<middle + 1).first.map(isReached) ?? true
      range = isInFirstHalf ? range.lowerBound..<middle : middle + 1..<range.upperBound
    }
    return range.lowerBound
  }

  private func marks(_ positions: Range<Int>) -> [Mark] {
    let start: Int64 = Int64(positions.lowerBound * Self.markBytes)
    let bytes: [UInt8] = (try? file.descriptor.read(upTo: positions.count * Self.markBytes, at: start)) ?? []
    return bytes.withUnsafeBytes { raw in
      (0..<raw.count / Self.markBytes).map { position in
        let place: Int = position * Self.markBytes
        return Mark(
          offset: raw.loadUnaligned(fromByteOffset: place, as: Int64.self),
          time: raw.loadUnaligned(fromByteOffset: place + 8, as: Int64.self))
      }
    }
  }
}

/// Decides which writes to a log file get a mark. Pure.
///
/// Times are exact to a millisecond while the index is small beside its log. A task that keeps writing a few bytes at a time gets
/// coarser ones, so that it cannot fill the disk with marks.
struct LogMarkBudget {
  private static let millisecond: Int64 = 1_000_000
  private static let second: Int64 = 1000 * millisecond
  private static let minute: Int64 = 60 * second
  /// What any index may have, however short its log.
  private static let freeBytes: Int64 = 64 << 10

  private var indexBytes: Int64
  /// On the monotonic clock.
  private var lastMark: Int64?

  init(indexBytes: Int64 = 0) { self.indexBytes = indexBytes }

  /// Whether a write at `offset` gets a mark, which is then counted.
  mutating func takeMark(offset: Int64, maxFileBytes: Int64, now: Int64) -> Bool {
    let gap: Int64 =
      if indexBytes <= Self.freeBytes + offset / 8 {
        Self.millisecond
      } else if indexBytes <= Self.freeBytes + maxFileBytes / 4 {
        Self.second
      } else {
        Self.minute
      }
    if let lastMark, offset > 0, now - lastMark < gap { return false }

    lastMark = now
    indexBytes += Int64(LogTimeIndex.markBytes)
    return true
  }
}
