internal import Async
internal import Codec
internal import Linux
public import Model

/// Reads a file from an offset to the end that it had at the beginning, or on and on what is appended. Pulled by the reader:
/// nothing is read ahead.
public struct FileFollower: Sendable {
  package let files: AllocationFiles
  package let path: String
  private(set) var offset: Int64
  /// Nil when following. The file stays open, because it may be replaced or deleted meanwhile; and a task may write faster than it is read.
  private let whole: (file: OpenFile, end: Int64)?

  /// Bytes in one piece.
  package static let pieceBytes = 64 << 10
  private var growth: GrowthWatch

  init(files: AllocationFiles, path: String, offset: Int64, whole: (file: OpenFile, end: Int64)?) {
    self.files = files
    self.path = path
    self.offset = offset
    self.whole = whole
    growth = GrowthWatch(path)
  }

  /// The next piece; waits for one when following. Nil at the end. Cancel the task to stop waiting.
  public mutating func next() async throws -> StreamFrame? {
    while !Task.isCancelled {
      let bytes: [UInt8] = try await piece()
      if !bytes.isEmpty { return take(bytes) }
      guard whole == nil else { return nil }
      try await growth.next(in: files)
      // A file that was cut off begins anew; one that was deleted ends the reading with an error.
      let size = try await files.status(path).size
      if size < offset { return restart() }
    }
    throw CancellationError()
  }

  @inline(never)
  private func piece() async throws -> [UInt8] {
    guard let (file, end) = whole else { return try await files.read(path, offset: offset, limit: Self.pieceBytes) }
    let count: Int = min(Int(clamping: max(end - offset, 0)), Self.pieceBytes)
    return try await BlockingPool.node.run { [offset] in try file.descriptor.read(upTo: count, at: offset) }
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
