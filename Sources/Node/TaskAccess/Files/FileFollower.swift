internal import Codec
public import Model

/// Reads a file from an offset to the end that it had at the beginning, or on and on what is appended. Pulled by the reader:
/// nothing is read ahead.
public struct FileFollower: Sendable {
  package let files: AllocationFiles
  package let path: String
  private(set) var offset: Int64
  /// Where to stop: a task may write faster than it is read. nil: nowhere.
  private let end: Int64?

  /// Bytes in one piece.
  package static let pieceBytes = 64 << 10
  private var growth: GrowthWatch

  init(files: AllocationFiles, path: String, offset: Int64, end: Int64?) {
    self.files = files
    self.path = path
    self.offset = offset
    self.end = end
    growth = GrowthWatch(path)
  }

  /// The next piece; waits for one when following. Nil at the end. Cancel the task to stop waiting.
  public mutating func next() async throws -> StreamFrame? {
    while !Task.isCancelled {
      let left = end.map { Int(clamping: max($0 - offset, 0)) } ?? .max
      let bytes = try await files.read(path, offset: offset, limit: min(left, Self.pieceBytes))
      if !bytes.isEmpty { return take(bytes) }
      guard end == nil else { return nil }
      try await growth.next(in: files)
      // A file that was cut off begins anew; one that was deleted ends the reading with an error.
      let size = try await files.status(path).size
      if size < offset { return restart() }
    }
    throw CancellationError()
  }

  // Neither this nor `restart` may be inlined: Swift 6.3's optimiser ends with signal 11 where `next` holds their code.
  @inline(never)
  private mutating func take(_ bytes: [UInt8]) -> StreamFrame {
    var frame = StreamFrame()
    frame.offset = offset
    frame.file = path
    frame.data = Blob(bytes)
    offset += Int64(bytes.count)
    return frame
  }

  @inline(never)
  private mutating func restart() -> StreamFrame {
    offset = 0
    var frame = StreamFrame()
    frame.file = path
    frame.fileEvent = "file truncated"
    return frame
  }
}
