import Linux

/// Names and order of a stream's files: `<task>.<stream>.<n>`, n counting up. Pure, so that it can be tested.
struct LogRotation: Equatable {
  var prefix: String
  var maxFiles: Int
  var maxFileBytes: Int64
  /// Number of the file that is written, and how far.
  private(set) var current: Int
  private(set) var offset: Int64

  /// Continues after what is there: in the newest file while it has room.
  ///
  /// - Parameters:
  ///   - existing: names in the directory.
  ///   - size: the size of one of them.
  init(prefix: String, maxFiles: Int, maxFileBytes: Int64, existing: [String], size: (String) -> Int64) {
    self.prefix = prefix
    self.maxFiles = max(maxFiles, 1)
    self.maxFileBytes = max(maxFileBytes, 1)
    let newest = existing.compactMap { Self.number(of: $0, prefix: prefix) }.max()
    current = newest ?? 0
    offset = newest.map { size("\(prefix).\($0)") } ?? 0
    if offset >= self.maxFileBytes { advance() }
  }

  var fileName: String { "\(prefix).\(current)" }
  /// How many bytes the current file still takes.
  var room: Int64 { maxFileBytes - offset }

  /// A file ends at the first line end within this many bytes of its limit, or at the limit if there is none.
  private var lineWindow: Int64 { min(maxFileBytes / 16, 64 << 10) }
  /// Whether the current file ends with the next line end.
  var awaitsLineEnd: Bool { room <= lineWindow }
  /// How many bytes the next write may have.
  var nextCount: Int64 { awaitsLineEnd ? room : room - lineWindow }

  /// Counts written bytes; true when the file is complete and the next one begins.
  ///
  /// - Parameter isAtLineEnd: the write was to stop at a line end, and did.
  mutating func wrote(_ count: Int64, isAtLineEnd: Bool = false) -> Bool {
    assert(count <= room, "a write never takes a file beyond its limit")
    offset += count
    if offset < maxFileBytes && !isAtLineEnd { return false }
    advance()
    return true
  }

  private mutating func advance() {
    current += 1
    offset = 0
  }

  /// Which of the existing files are one too many.
  func expired(_ existing: [String]) -> [String] {
    existing.filter { name in
      guard let number = Self.number(of: name, prefix: prefix) else { return false }
      return number <= current - maxFiles
    }
  }

  private static func number(of name: String, prefix: String) -> Int? {
    guard name.hasPrefix(prefix + ".") else { return nil }
    let digits = name.dropFirst(prefix.count + 1)
    // A job can have a template or an artifact put here under any name. No log of ours gets to a number of 19 digits, which
    // may have no successor.
    guard (1...18).contains(digits.utf8.count), digits.utf8.allSatisfy({ $0 >= 48 && $0 <= 57 }) else { return nil }
    return Int(digits)
  }
}

/// One output stream of a task: a FIFO that the event loop watches, and the file its bytes go to.
///
/// The reading end is ours; the task holds its end open for reading and writing, so its writes never fail for want of a
/// reader: while no supervisor runs they wait in the pipe.
final class LogStream {
  /// Bytes moved per turn at most, by a task that writes without a pause while no other does.
  static let bytesPerTurn = 32 << 20
  /// How long output waits for space before it is dropped. The agent makes space for new logs on an enforced disk every two seconds.
  private static let longestWaitNanoseconds: Int64 = 4_000_000_000
  private static let retryNanoseconds: Int64 = 50_000_000

  let pipe: FileDescriptor
  /// Opened when a file is begun: a thousand tasks need not hold two thousand directories open.
  private let directory: String
  private var rotation: LogRotation
  /// Empty if no times are kept.
  private let timesDirectory: String
  private var marks: LogMarkBudget = .init()
  private var file: Int32 = -1
  /// The stream's files that have not expired. The directory is not listed again: tasks can fill it.
  private var files: [String: FileStatus]
  /// What its pipe is called in the event queue.
  var token: UInt64 = 0
  /// Nobody waits for its end any more.
  var isAbandoned = false
  /// A job of this stream is with the writer thread.
  var isBusy = false
  /// The pipe has no writer left and is empty.
  var isFinished = false
  /// After a write error bytes are thrown away until this time (CLOCK_MONOTONIC), then the file is tried again.
  private var discardUntil: Int64 = 0
  /// The job that is with the writer thread throws its bytes away.
  private var isDiscarding = false
  /// Since when no write has succeeded.
  private var failingSince: Int64?
  /// When a failed write is repeated.
  private(set) var retryAt: Int64 = 0

  /// Both streams of a task, which write to no file yet.
  ///
  /// - Throws: when the directory or a FIFO cannot be opened.
  static func open(_ spec: LogSpec, in task: TaskDirectory) throws(SystemError) -> (output: LogStream, error: LogStream)
  {
    let folder = try open(spec.directory)
    let files = try LogFiles.adopt(in: folder)
    return (
      try LogStream(fifo: task.outputPath, spec, "stdout", files),
      try LogStream(fifo: task.errorPath, spec, "stderr", files)
    )
  }

  private init(
    fifo: String, _ spec: LogSpec, _ stream: String, _ all: [String: FileStatus]
  ) throws(SystemError) {
    pipe = try FileDescriptor.open(fifo, [.readOnly, .nonBlocking, .noFollow])
    directory = spec.directory
    timesDirectory = spec.timesDirectory
    let prefix = "\(spec.task).\(stream)"
    files = all.filter { $0.key.utf8.starts(with: prefix.utf8) }
    rotation = LogRotation(
      prefix: prefix, maxFiles: Int(spec.maxFiles), maxFileBytes: Int64(clamping: spec.maxFileBytes),
      existing: Array(all.keys)
    ) { name in Int64(clamping: all[name]?.size ?? 0) }
  }

  /// Makes the file, if there is none: whoever follows the log of a task that runs need not wait for the first byte.
  func begin() {
    if file < 0 { openFile(now: Clock.monotonicNanoseconds) }
  }

  deinit { closeFile() }

  private static func open(_ directory: String) throws(SystemError) -> FileDescriptor {
    try FileDescriptor.open(
      directory, [.readOnly, .directory, .noFollow], advice: "the log directory must exist and be no link")
  }

  private func closeFile() {
    if file >= 0 { _ = FileDescriptor(adopting: file) }
    file = -1
  }

  private func openFile(now: Int64) {
    do {
      let directory = try Self.open(directory)
      let name = rotation.fileName
      let opened: OpenFile
      if let listed = files[name], let existing = LogFiles.reopen(name, listed, in: directory) {
        opened = existing
        let indexBytes: UInt64? = timeIndex(of: name).flatMap { try? FileStatus.of($0).size }
        marks = LogMarkBudget(indexBytes: Int64(clamping: indexBytes ?? 0))
      } else {
        opened = try LogFiles.create(name, in: directory)
        files[name] = try opened.descriptor.status()
        marks = LogMarkBudget()
        if rotation.current > 0 {
          LogFiles.recordPosition(
            of: opened.descriptor, after: "\(rotation.prefix).\(rotation.current - 1)", in: directory)
        }
      }
      file = try FileDescriptor.duplicate(of: opened.descriptor.number).release()
      for name in rotation.expired(Array(files.keys)) {
        try? directory.remove(name)
        if !timesDirectory.isEmpty { try? Self.open(timesDirectory).remove(name) }
        files[name] = nil
      }
    } catch {
      // A full disk, or a name that a task keeps taking: the output is lost, the task is not.
      discardUntil = now + 1_000_000_000
    }
  }

  private func timeIndex(of name: String) -> String? { timesDirectory.isEmpty ? nil : "\(timesDirectory)/\(name)" }

  /// The next job for the writer thread: file (nil: throw away), offset, count, whether to stop at a line end, and the index
  /// that gets a mark.
  func nextJob(now: Int64) -> (file: Int32?, offset: Int64, count: Int, untilLineEnd: Bool, timeIndex: String?) {
    assert(!isBusy, "two jobs of one stream would write at the same offset")
    if file < 0 && now >= discardUntil { openFile(now: now) }
    isDiscarding = file < 0 || now < discardUntil
    if isDiscarding { return (nil, 0, Self.bytesPerTurn, false, nil) }

    let count: Int = Int(min(rotation.nextCount, Int64(Self.bytesPerTurn)))
    assert(count > 0, "a job that moves nothing means the end of the stream")
    let isMarked: Bool = marks.takeMark(offset: rotation.offset, maxFileBytes: rotation.maxFileBytes, now: now)
    return (file, rotation.offset, count, rotation.awaitsLineEnd, isMarked ? timeIndex(of: rotation.fileName) : nil)
  }

  private func noteFailure(now: Int64) {
    let since: Int64 = failingSince ?? now
    failingSince = since

    if now - since < Self.longestWaitNanoseconds {
      retryAt = now + Self.retryNanoseconds
    } else {
      discardUntil = now + 1_000_000_000
    }
  }

  /// Takes the result of the job that was made last.
  func finished(moved: Int, isAtLineEnd: Bool, errno: Errno?, now: Int64) {
    assert(isBusy, "each job has one result")
    isBusy = false
    if let errno {
      if errno != .wouldBlock { noteFailure(now: now) }
      return
    }
    if moved == 0 {
      isFinished = true
      return
    }
    if isDiscarding { return }
    failingSince = nil
    if rotation.wrote(Int64(moved), isAtLineEnd: isAtLineEnd) {
      closeFile()
      openFile(now: now)
    }
  }
}
