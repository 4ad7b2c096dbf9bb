internal import Codec
internal import Glibc
internal import Linux
internal import Locks
internal import Supervisor

/// Where the logs of one allocation are, and what is stored about forwarding them. All sinks share it. Blocks.
///
///     <state>/<sink>.cursors     how far each sink has got
///     <state>/source             the `LogSource`, once the allocation is deleted
///     <state>/logs/              from then on, the log files that a sink still needs: hard links, or copies from an enforced disk
final class SourceFiles: Sendable {
  private struct State {
    var releasedAt: Int64
    /// The sinks that have not finished with it.
    var readers: Set<String>
  }

  private static let copyChunkBytes: Int = 1 << 20

  let source: LogSource
  /// An earlier agent ran the allocation.
  let isRestored: Bool
  private let path: String
  /// The `max_backlog` of each sink.
  private let backlogLimits: [String: Int64]
  private let state: Mutex<State>

  init(_ source: LogSource, below root: String, backlogLimits: [String: Int64], isRestored: Bool) {
    (self.source, self.isRestored) = (source, isRestored)
    path = "\(root)/\(source.allocation)"
    self.backlogLimits = backlogLimits
    state = Mutex(State(releasedAt: source.releasedAt, readers: Set(backlogLimits.keys)))
  }

  /// The deleted allocation that an earlier agent left in a state directory.
  static func backlog(of allocation: String, below root: String) -> LogSource? {
    let source = try? Binary.decode(LogSource.self, from: Files.read("\(root)/\(allocation)/source"))
    return source?.allocation == allocation ? source : nil
  }

  /// Calls `body` with the directory of the log files, unless there is none. The files do not move meanwhile.
  /// - Returns: when the allocation was deleted; 0 while it exists.
  @discardableResult
  func withFolder(_ body: (borrowing FileDescriptor, _ isReleased: Bool) throws(SystemError) -> Void)
    throws(SystemError) -> Int64
  {
    try state.withLock { state throws(SystemError) in
      let isReleased: Bool = state.releasedAt > 0
      if let folder = try openFolder(isReleased: isReleased) { try body(folder.descriptor, isReleased) }
      return state.releasedAt
    }
  }

  private func openFolder(isReleased: Bool) throws(SystemError) -> OpenFile? {
    do throws(SystemError) {
      let root = try FileDescriptor.open(isReleased ? path : source.directory, [.path, .directory, .noFollow])
      return OpenFile(try root.open(beneath: isReleased ? "logs" : "alloc/logs", [.readOnly, .directory]))
    } catch {
      // The allocation has not begun, or a task has put something else there.
      if [.noSuchFile, .notDirectory, .tooManyLinks].contains(error.errno) { return nil }
      throw error
    }
  }

  /// Nil when the sink has stored none.
  func cursors(of sink: String) -> [Cursor]? {
    (try? Files.read("\(path)/\(sink).cursors")).flatMap { Cursor.decode($0, count: source.tasks.count * 2) }
  }

  /// Not synced: what a crash of the host takes back is sent again.
  func store(_ cursors: [Cursor], of sink: String) throws(SystemError) {
    if !Files.exists(path) { try Files.makeDirectories(path, permissions: 0o700) }
    let file = try FileDescriptor.open("\(path)/\(sink).cursors", [.writeOnly, .create], permissions: 0o600)
    try file.writeAll(Cursor.encode(cursors), at: 0)
  }

  /// The allocation's directory is about to be deleted: keeps the files that a sink has not finished.
  func release() throws(SystemError) {
    try state.withLock { state throws(SystemError) in
      guard state.releasedAt == 0 else { return }
      var released: LogSource = source
      released.releasedAt = max(Clock.realtimeNanoseconds, 1)
      state.releasedAt = released.releasedAt
      guard let folder = try openFolder(isReleased: false) else { return }

      // All files are kept or none. Only a missing directory makes the sinks count their unsent output as dropped.
      do throws(SystemError) {
        guard try keepFiles(in: folder.descriptor, for: state.readers) else {
          return try Files.removeTree(path + "/logs")
        }
      } catch {
        // The first error is the one to report, and the next agent removes what is left.
        try? Files.removeTree(path + "/logs")
        throw error
      }
      try Files.replace(path + "/source", with: Binary.encode(released))
    }
  }

  /// Links the unfinished files into the state directory, or copies them if they are on another file system or quota project.
  /// - Returns: false if they would have to be copied, and no sink would send any of them.
  private func keepFiles(in folder: borrowing FileDescriptor, for sinks: Set<String>) throws(SystemError) -> Bool {
    try Files.removeTree(path + "/logs")
    try Files.makeDirectories(path + "/logs", permissions: 0o700)
    let kept = try FileDescriptor.open(path + "/logs", [.readOnly, .directory])

    var names: Set<String> = []
    var isWorthCopying = false
    for sink in sinks {
      let unsent = try unsentOutput(of: sink, in: folder)
      names.formUnion(unsent.names)
      if unsent.bytes > 0, unsent.bytes <= backlogLimits[sink] ?? 0 { isWorthCopying = true }
    }

    for name in names {
      let file = try folder.open(beneath: name, [.readOnly, .nonBlocking])
      do throws(SystemError) {
        try kept.link(file, as: name)
      } catch {
        guard error.errno == .crossDevice else { throw error }
        guard isWorthCopying else { return false }
        try Self.copy(file, into: kept, as: name)
      }
    }
    return true
  }

  /// The files from a sink's stored cursors on, and how much of them it has not sent.
  private func unsentOutput(of sink: String, in folder: borrowing FileDescriptor) throws(SystemError)
    -> (names: [String], bytes: Int64)
  {
    let stored = cursors(of: sink)
    var names: [String] = []
    var bytes: Int64 = 0

    for (index, stream) in source.streams.enumerated() {
      let cursor = stored?[index] ?? Cursor()
      var log = try RotatedLog(prefix: stream.prefix, in: folder)
      log.dropFiles(before: cursor.file)
      names += log.files.map { log.name(of: $0.number) }
      bytes += log.size - log.position(file: cursor.file, offset: cursor.offset)
    }
    return (names, bytes)
  }

  /// The copy has the owner of its directory, by which `LogFiles` recognizes it as a log.
  private static func copy(_ file: borrowing FileDescriptor, into folder: borrowing FileDescriptor, as name: String)
    throws(SystemError)
  {
    let status = try file.status()
    let target = try folder.open(beneath: name, [.writeOnly, .create, .exclusive])
    for offset in stride(from: 0, to: Int64(clamping: status.size), by: copyChunkBytes) {
      try target.writeAll(try file.read(upTo: copyChunkBytes, at: offset), at: offset)
    }

    // Lines get the time of their file. If it cannot be set, they only seem later than they were.
    let (seconds, nanoseconds) = status.modifiedNanoseconds.quotientAndRemainder(dividingBy: 1_000_000_000)
    let modified = timespec(tv_sec: Int(seconds), tv_nsec: Int(nanoseconds))
    futimens(target.number, [modified, modified])
  }

  /// A sink needs nothing more of a deleted allocation.
  /// - Returns: whether it was the last one, and all is removed.
  func finish(for sink: String) throws(SystemError) -> Bool {
    let isLast: Bool = state.withLock { $0.readers.remove(sink) != nil && $0.readers.isEmpty }
    guard isLast else { return false }
    // First, so that an interrupted removal leaves no logs without their cursors.
    if Files.exists(path + "/source") { try Files.remove(path + "/source") }
    try Files.removeTree(path)
    return true
  }
}
