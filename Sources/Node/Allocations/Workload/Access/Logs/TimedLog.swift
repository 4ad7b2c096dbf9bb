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
  let size: Int64
  /// The oldest first.
  private let sizes: [(index: Int, size: Int64)]

  init(_ files: AllocationFiles, task: String, kind: LogKind) async throws(ClientError) {
    self.files = files
    self.task = task
    self.kind = kind
    sizes = try await LogReader.sizes(files, "\(task).\(kind.rawValue).")
    size = sizes.reduce(0) { $0 + $1.size }
  }

  func name(of file: Int) -> String { "\(task).\(kind.rawValue).\(file)" }

  func hasDeleted(file: Int) -> Bool { file < sizes.first?.index ?? 0 }

  /// A file that the rotation has deleted stands for the beginning.
  func position(file: Int, offset: Int64) -> Int64 {
    let before: Int64 = sizes.filter { $0.index < file }.reduce(0) { $0 + $1.size }
    return before + min(offset, sizes.first { $0.index == file }?.size ?? 0)
  }

  func place(at position: Int64) -> (file: Int, offset: Int64) {
    var rest: Int64 = position
    for file in sizes.dropLast() {
      if rest < file.size { return (file.index, rest) }
      rest -= file.size
    }
    return (sizes.last?.index ?? 0, rest)
  }

  /// Before the first line of this time or later. Only indexes are read, from the newest back.
  func start(since time: Timestamp) async -> Start {
    for file in sizes.reversed() {
      guard let offset = await endOfOlderBytes(in: file, than: time) else { continue }
      // The byte before tells whether a line begins here.
      let end: Int64 = position(file: file.index, offset: offset)
      return end > 0 ? Start(position: end - 1, isInLine: true) : Start(position: 0)
    }
    return Start(position: 0)
  }

  /// Blocks.
  func marks(of piece: StreamFrame) -> [LogTimeIndex.Mark] {
    index(of: piece.file)?.marks(covering: piece.offset..<piece.offset + Int64(piece.data.bytes.count)) ?? []
  }

  /// Nil if none of the file is known to be older.
  private func endOfOlderBytes(in file: (index: Int, size: Int64), than time: Timestamp) async -> Int64? {
    let name: String = name(of: file.index)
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
