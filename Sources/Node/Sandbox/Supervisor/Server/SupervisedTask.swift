import Isolation
import Linux

/// A task in the supervisor's hands. The event loop owns it and is the only one to touch it.
final class SupervisedTask {
  /// What is going on.
  enum Phase {
    /// The child builds its sandbox; `client` and `request` wait for the answer.
    case starting
    case running
    /// The first process has ended; what is left in the cgroup is being killed.
    case ending(WaitStatus?, since: Int64)
    case ended(TaskExit)

    fileprivate var order: Int {
      switch self {
      case .starting: 0
      case .running: 1
      case .ending: 2
      case .ended: 3
      }
    }
  }

  var record: TaskRecord
  let directory: TaskDirectory
  var phase: Phase {
    didSet { assert(phase.order >= oldValue.order, "a task never goes back: a restart is a new task") }
  }
  /// nil once the process has been reaped, or when it was gone before we came.
  var process: OpenProcess?
  /// The parent of `process`, for a task without an init. While there is one, its end is watched instead.
  var keeper: OpenProcess?
  var processToken: UInt64 = 0
  /// Our end of the report socket while starting.
  var report: OpenSocket?
  var reportToken: UInt64 = 0
  var failure: Report?
  /// Who waits for the start.
  var starter: (client: UInt64, request: UInt64)?
  var output: LogStream?
  var error: LogStream?
  var logPace: LogPace
  var oomKills: UInt64 = 0
  var oomEvents: UInt64 = 0
  /// How many of `oomKills` the agent was told, and when the last was noticed (CLOCK_MONOTONIC).
  var announcedOOMKills: UInt64 = 0
  var lastOOMKillAt: Int64?
  /// Reports when the task is at its memory limit, and since when it is (CLOCK_MONOTONIC).
  var memoryEvents: OpenFile?
  var memoryToken: UInt64 = 0
  var outOfMemorySince: Int64?
  var memoryPeakBytes: UInt64 = 0
  var cpuNanoseconds: UInt64 = 0
  var hasReachedProcessLimit: Bool = false
  /// For who asks again and again what it uses.
  var usageFiles: UsageFiles?
  /// Somebody asked to kill it: repeated until the cgroup is empty.
  var isKillAsked = false
  /// When the supervisor's shutdown signalled it (CLOCK_MONOTONIC).
  var interruptedAt: Int64?

  init(record: TaskRecord, directory: TaskDirectory, phase: Phase) {
    self.record = record
    self.directory = directory
    self.phase = phase
    logPace = LogPace(record.spec.sandbox.limits.diskRates)
  }

  var id: String { record.spec.id }

  /// What an ended task has left in its pipes is written at once.
  var pacesLogs: Bool { if case .running = phase { true } else { false } }

  var status: TaskStatus {
    let state: TaskStatus.State =
      switch phase {
      case .starting: .starting
      case .running, .ending: .running
      case .ended(let exit): .exited(exit)
      }
    return TaskStatus(
      id: id, state: state, pid: record.pid, startedNanoseconds: record.startedNanoseconds, notes: record.notes,
      stopSignal: record.spec.stop?.signal ?? 0)
  }

  /// Opens the reading ends of the log pipes.
  func openLogs() throws(SystemError) {
    guard let logs = record.spec.logs else { return }
    (output, error) = try LogStream.open(logs, in: directory)
  }
}

/// A pidfd that lives in a class.
final class OpenProcess {
  let handle: ProcessHandle
  init(_ handle: consuming ProcessHandle) { self.handle = handle }

  /// Opens a process again. Its number may have gone to another one: the start time tells.
  convenience init(pid: Int32, startTime: UInt64) throws(SystemError) {
    let handle: ProcessHandle = try ProcessHandle.open(pid: pid)
    guard try Proc.startTime(pid: pid) == startTime else { throw SystemError("adopt", "\(pid)", .noSuchProcess) }
    self.init(handle)
  }
}

/// A socket that lives in a class.
final class OpenSocket {
  let socket: UnixSocket
  init(_ socket: consuming UnixSocket) { self.socket = socket }
}
