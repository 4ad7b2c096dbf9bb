public import Linux
internal import Locks
public import Log

/// Forwards the output of a node's tasks to its sinks.
///
/// It only reads the log files that the supervisor writes, so no receiver can hold a task up, and the files are the buffer
/// while a receiver or the agent is away. Each sink has a thread and cursors of its own.
public final class LogForwarder: Sendable {
  private let root: String
  private let sinks: [(configuration: LogSinkConfiguration, link: SinkLink)]
  private let log: Logger
  private let sources: Mutex<[String: SourceFiles]> = Mutex([:])
  private let threads: Mutex<[JoinableThread]> = Mutex([])

  /// Blocks: it takes over the backlog that an earlier agent left.
  /// - Parameter directory: for cursors and the backlog; on the file system of the allocations' directories.
  public init(sinks: [LogSinkConfiguration], directory: String, log: Logger) {
    root = directory
    self.sinks = sinks.map { ($0, SinkLink()) }
    self.log = log
    for name in storedAllocations {
      if let source = SourceFiles.backlog(of: name, below: root) { add(source, isRestored: false) }
    }
  }

  /// By the sink's name.
  public var statistics: [String: LogSinkStatistics] {
    Dictionary(sinks.map { ($0.configuration.name, $0.link.statistics) }) { first, _ in first }
  }

  /// Forwards an allocation's logs from now on. Does not block.
  /// - Parameter isRestored: an earlier agent ran it.
  public func add(_ source: LogSource, isRestored: Bool) {
    let limits = Dictionary(sinks.map { ($0.configuration.name, $0.configuration.maxBacklogBytes) }) { max($0, $1) }
    let files = SourceFiles(source, below: root, backlogLimits: limits, isRestored: isRestored)
    let isNew: Bool = sources.withLock { sources in
      guard sources[source.allocation] == nil else { return false }
      sources[source.allocation] = files
      return true
    }
    if isNew { for sink in sinks { sink.link.add(files) } }
  }

  /// Begins to send, and removes what is stored of allocations that were not added. Blocks.
  public func start() throws(SystemError) {
    for name in storedAllocations where sources.withLock({ $0[name] == nil }) {
      try Files.removeTree("\(root)/\(name)")
    }
    for (configuration, link) in sinks {
      let log: Logger = log.named("log_sink", ["sink": configuration.name])
      // The C library's default stack: TLS and name lookups run on it.
      let thread = try JoinableThread(named: "log-sink", stackBytes: 0) { [self] in
        SinkWorker(configuration, link: link, log: log) { id in self.sources.withLock { $0[id] = nil } }.run()
      }
      threads.withLock { $0.append(thread) }
    }
  }

  /// Call before an allocation's directory is deleted: what has not been sent is kept. Blocks.
  public func release(allocation: String) {
    do throws(SystemError) {
      try sources.withLock { $0[allocation] }?.release()
    } catch {
      log.error(
        "failed to keep the unsent logs of a deleted allocation", ["alloc_id": allocation, "error": "\(error)"])
    }
  }

  /// Sends what is pending for at most `nanoseconds`, and ends the threads. Blocks.
  public func stop(within nanoseconds: Int64) {
    let deadline: Int64 = Clock.monotonicNanoseconds + nanoseconds
    for sink in sinks { sink.link.stop(by: deadline) }
    for thread in threads.withLock({ threads in
      defer { threads = [] }; return threads
    }) { thread.join() }
  }

  private var storedAllocations: [String] {
    ((try? FileDescriptor.open(root, [.readOnly, .directory]).entries()) ?? []).map(\.name)
  }
}

/// What a sink's thread shares with the others.
final class SinkLink: Sendable {
  private struct State {
    var added: [SourceFiles] = []
    var statistics: LogSinkStatistics = LogSinkStatistics()
    var deadline: Int64?
  }

  private let state: Mutex<State> = Mutex(State())
  private let stopAsked: Semaphore = Semaphore()

  var statistics: LogSinkStatistics { state.withLock { $0.statistics } }
  /// When the thread has to end, on the monotonic clock; nil while the agent runs.
  var deadline: Int64? { state.withLock { $0.deadline } }

  func count(_ change: (inout LogSinkStatistics) -> Void) { state.withLock { change(&$0.statistics) } }
  func add(_ files: SourceFiles) { state.withLock { $0.added.append(files) } }

  func takeAdded() -> [SourceFiles] {
    state.withLock { state in
      defer { state.added = [] }
      return state.added
    }
  }

  func stop(by deadline: Int64) {
    state.withLock { $0.deadline = deadline }
    stopAsked.signal()
  }

  /// Returns at that monotonic time, or when the thread is asked to stop.
  func sleep(until time: Int64) { _ = stopAsked.wait(until: time) }
}
