internal import Codec
public import Model
internal import Supervisor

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
  private let task: String
  private let kind: LogKind
  /// The last listing.
  private var log: RotatedLog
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
    var log: RotatedLog = try await files.log(of: task, kind)
    log.dropFiles(before: firstFile ?? 0)

    var start: Int64 = fromEnd ? max(log.size - offset, 0) : min(offset, log.size)
    var isAfterGap = false
    if let firstFile, !fromEnd, let oldest = log.files.first, oldest.number != firstFile {
      start = 0
      isAfterGap = true
    }

    let place = log.place(at: start) ?? (file: firstFile ?? 0, offset: 0)
    var reader = LogReader(files, task: task, kind: kind, log: log, at: place, follows: follows, mayGrow: mayGrow)
    reader.isAfterGap = isAfterGap
    if !follows { reader.left = log.size - start }
    return reader
  }

  private init(
    _ files: AllocationFiles, task: String, kind: LogKind, log: RotatedLog, at place: (file: Int, offset: Int64),
    follows: Bool, mayGrow: @escaping @Sendable () async -> Bool
  ) {
    self.files = files
    self.task = task
    self.kind = kind
    self.log = log
    self.follows = follows
    self.mayGrow = mayGrow
    index = place.file
    offset = place.offset
  }

  /// The next piece; waits for one when following. Nil at the end. Cancel the task to stop waiting.
  public mutating func next() async throws -> StreamFrame? {
    while left > 0 {
      try Task.checkCancellation()
      // Asked before reading: what is written until the task ends is read in any case.
      let mayGrow = follows ? await mayGrow() : false
      if let frame = try await piece() { return frame }
      log = try await files.log(of: task, kind)
      if let newer = log.files.first(where: { $0.number > index }) {
        // The rotation has moved on; the older file may have got its last bytes between the two looks.
        if let frame = try await piece() { return frame }
        if isFileGone { isAfterGap = true }
        index = newer.number
        offset = 0
        continue
      }
      guard mayGrow else { return nil }
      try await growth.next(in: files)
    }
    return nil
  }

  private mutating func piece() async throws -> StreamFrame? {
    let name = log.name(of: index)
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
