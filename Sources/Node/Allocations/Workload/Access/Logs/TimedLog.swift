internal import Async
internal import Codec
internal import Drivers
internal import Model
internal import Supervisor

/// The files of one log as they were at one moment, and their time indexes. A position counts bytes through all of them.
struct TimedLog: Sendable {
  /// Where a search begins.
  struct Start: Sendable {
    var position: Int64
    /// Whether everything up to and including the next line end belongs to an earlier line.
    var isInLine: Bool = false
  }

  let files: AllocationFiles
  let task: String
  let kind: LogKind
  let rotated: RotatedLog

  init(_ files: AllocationFiles, task: String, kind: LogKind) async throws(ClientError) {
    self.files = files
    self.task = task
    self.kind = kind
    rotated = try await files.log(of: task, kind)
  }

  func hasDeleted(file: Int) -> Bool { file < rotated.files.first?.number ?? 0 }

  /// Before the first line of this time or later. Only indexes are read, from the newest back.
  func start(since time: Timestamp) async -> Start {
    for file in rotated.files.reversed() {
      guard let offset = await endOfOlderBytes(in: file, than: time) else { continue }
      // The byte before tells whether a line begins here.
      let end: Int64 = rotated.position(file: file.number, offset: offset)
      return end > 0 ? Start(position: end - 1, isInLine: true) : Start(position: 0)
    }
    return Start(position: 0)
  }

  /// Blocks.
  func marks(of piece: StreamFrame) -> [LogTimeIndex.Mark] {
    index(of: piece.file)?.marks(covering: piece.offset..<piece.offset + Int64(piece.data.bytes.count)) ?? []
  }

  /// Nil if none of the file is known to be older.
  private func endOfOlderBytes(in file: RotatedLog.File, than time: Timestamp) async -> Int64? {
    let name: String = rotated.name(of: file.number)
    let marks: (first: LogTimeIndex.Mark?, since: LogTimeIndex.Mark?) = await BlockingPool.node.run {
      let index: LogTimeIndex? = index(of: name)
      return (index?.first, index?.firstMark(since: time.nanoseconds))
    }
    if let first = marks.first {
      return first.time < time.nanoseconds ? max(marks.since?.offset ?? file.size, 0) : nil
    }

    guard let modified = try? await files.status("alloc/logs/\(name)").modTime else { return nil }
    return modified < time ? file.size : nil
  }

  private func index(of name: String) -> LogTimeIndex? {
    LogTimeIndex(path: TaskDirectories(allocation: files.directory, task: task).logTimes + "/" + name)
  }
}
