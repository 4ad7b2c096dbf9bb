internal import Codec
public import Model

/// Which of a task's outputs.
public enum LogKind: String, Sendable, CaseIterable {
  case stdout, stderr
}

/// Reads a task's log over all its rotated files, `<task>.stdout.0`, `.1`, …, as one text; with `follow` also what is
/// written later, until the task has ended for good. Pulled by the reader.
///
/// A file that is deleted by the rotation while it waits its turn is skipped: the next piece has `gapEvent`.
public struct LogReader: Sendable {
  static let gapEvent: String = "file deleted"

  private let files: AllocationFiles
  private let prefix: String
  private let follows: Bool
  private let mayGrow: @Sendable () async -> Bool
  private var index: Int
  private var offset: Int64
  /// What is still to be read of a log that nobody follows: a task may write faster than it is read.
  private var left = Int64.max
  private var growth = GrowthWatch("alloc/logs")
  /// The last read did not find its file.
  private var isFileGone: Bool = false
  /// The rotation has deleted what came before the next piece.
  var isAfterGap: Bool = false

  /// Finds the file and the place in it for `offset` bytes from the start, or back from the end, of all files together.
  /// - Parameter firstFile: the number of the file that counts as the start. If it is gone, reading begins with the next one.
  package static func open(
    _ files: AllocationFiles, task: String, kind: LogKind, offset: Int64, fromEnd: Bool, firstFile: Int? = nil,
    follows: Bool,
    mayGrow: @escaping @Sendable () async -> Bool
  ) async throws(ClientError) -> LogReader {
    guard offset >= 0 else { throw ClientError(.invalid, "offset must not be negative") }
    let prefix = "\(task).\(kind.rawValue)."
    let all = try await sizes(files, prefix).filter { $0.index >= firstFile ?? 0 }
    var reader = LogReader(
      files: files, prefix: prefix, follows: follows, mayGrow: mayGrow, index: all.first?.index ?? firstFile ?? 0,
      offset: 0)
    let total = all.reduce(0) { $0 + $1.size }
    var rest = fromEnd ? max(total - offset, 0) : offset
    if let firstFile, !fromEnd, reader.index != firstFile {
      rest = 0
      reader.isAfterGap = true
    }
    if !follows { reader.left = max(total - rest, 0) }
    for (position, file) in all.enumerated() {
      reader.index = file.index
      reader.offset = min(rest, file.size)
      // Exactly at a border the next file is meant, unless there is none.
      if rest < file.size || position == all.count - 1 { break }
      rest -= file.size
    }
    return reader
  }

  private init(
    files: AllocationFiles, prefix: String, follows: Bool, mayGrow: @escaping @Sendable () async -> Bool, index: Int,
    offset: Int64
  ) {
    self.files = files
    self.prefix = prefix
    self.follows = follows
    self.mayGrow = mayGrow
    self.index = index
    self.offset = offset
  }

  /// The log's files by number, ascending.
  static func sizes(
    _ files: AllocationFiles, _ prefix: String
  ) async throws(ClientError) -> [(index: Int, size: Int64)] {
    let sizes: [String: Int64]
    do throws(ClientError) {
      sizes = try await files.logSizes(prefix: prefix)
    } catch {
      // The allocation has not begun yet: it has no log so far.
      if error.code == .notFound { return [] }
      throw error
    }
    return sizes.compactMap { name, size in
      Int(String(decoding: name.utf8.dropFirst(prefix.utf8.count), as: UTF8.self)).map { (index: $0, size: size) }
    }.sorted { $0.index < $1.index }
  }

  /// The next piece; waits for one when following. Nil at the end. Cancel the task to stop waiting.
  public mutating func next() async throws -> StreamFrame? {
    while left > 0 {
      try Task.checkCancellation()
      // Asked before reading: what is written until the task ends is read in any case.
      let mayGrow = follows ? await mayGrow() : false
      if let frame = try await piece() { return frame }
      if let newer = try await Self.sizes(files, prefix).first(where: { $0.index > index }) {
        // The rotation has moved on; the older file may have got its last bytes between the two looks.
        if let frame = try await piece() { return frame }
        if isFileGone { isAfterGap = true }
        index = newer.index
        offset = 0
        continue
      }
      guard mayGrow else { return nil }
      try await growth.next(in: files)
    }
    return nil
  }

  private mutating func piece() async throws -> StreamFrame? {
    let name = prefix + String(index)
    let bytes: [UInt8]
    do throws(ClientError) {
      bytes = try await files.read(
        "alloc/logs/" + name, offset: offset, limit: Int(min(left, Int64(FileFollower.pieceBytes))))
    } catch {
      guard error.code == .notFound else { throw error }
      isFileGone = true
      return nil
    }
    isFileGone = false

    guard !bytes.isEmpty else { return nil }
    var frame = StreamFrame()
    frame.offset = offset
    frame.file = name
    frame.data = Blob(bytes)
    if exchange(&isAfterGap, with: false) { frame.fileEvent = Self.gapEvent }
    offset += Int64(bytes.count)
    left -= Int64(bytes.count)
    return frame
  }
}
