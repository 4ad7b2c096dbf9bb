public import Codec

/// Why one run of a task ended.
public enum RunOutcome: String, Sendable {
  /// It exited with status 0.
  case succeeded
  /// It was asked to end: by a stop, an update, a drain or a restart.
  case stopped
  /// It exited with another status, got a signal, or was killed for a fault.
  case failed
  /// The kernel killed it at its own memory limit.
  case memoryLimit = "memory-limit"
  /// The kernel killed it below its limit, because the host had no memory left.
  case hostMemory = "host-memory"
  /// Its set-up or its start failed.
  case notStarted = "not-started"
  /// Its exit status is lost, as when its host is restarted.
  case unknown
}

/// The record of one run of a task, from a start to the end of that process. It outlives its allocation.
public struct TaskRun: Record {
  /// How much of the end of each log is kept.
  public static let logBytes: Int = 16 << 10
  /// How much of `message` is kept.
  public static let messageBytes: Int = 2 << 10

  /// The allocation. The servers fill in the job, the group and the node from it.
  public var allocationID: Identifier = .none
  /// The task's name.
  public var task: String = ""
  /// Which start of the task in this allocation, from 1.
  public var attempt: Int = 0
  /// The job's namespace.
  public var namespace: String = ""
  /// The job; for a periodic or dispatched job the launched one.
  public var jobID: String = ""
  /// The job that launched it; empty for none.
  public var parentID: String = ""
  /// The job's version.
  public var jobVersion: UInt64 = 0
  /// The task's group.
  public var group: String = ""
  /// The node that ran it.
  public var nodeID: Identifier = .none
  /// That node's name.
  public var nodeName: String = ""
  /// Zero if it never started.
  public var startedAt: Timestamp = .zeroValue
  /// By the node's clock.
  public var finishedAt: Timestamp = .zeroValue
  /// A `RunOutcome`.
  public var outcome: String = ""
  /// 128 + the signal when a signal ended it; -1 when it never started or the status is unknown.
  public var exitCode: Int = 0
  /// 0 for none.
  public var signal: Int = 0
  /// What the driver or the client said about the end.
  public var message: String = ""
  /// The most memory that it was charged, page cache included; 0 when unknown.
  public var peakMemoryBytes: UInt64 = 0
  /// 0 for none.
  public var memoryLimitBytes: UInt64 = 0
  /// User and system time of all its processes.
  public var cpuTime: Nanoseconds = .zero
  /// The end of the task's standard output.
  public var stdout: Blob = Blob()
  /// The end of its standard error.
  public var stderr: Blob = Blob()

  /// Every field at its default.
  public init() {}

  /// Whether something went wrong.
  public var isFailure: Bool { outcome != RunOutcome.succeeded.rawValue && outcome != RunOutcome.stopped.rawValue }

  /// What it counts against budgets: its logs and texts, and a fixed amount for the rest.
  public var size: Int {
    let texts: [String] = [task, namespace, jobID, parentID, group, nodeName, outcome, message]
    return texts.reduce(512 + stdout.bytes.count + stderr.bytes.count) { $0 + $1.utf8.count }
  }

  /// The record within the limits on logs and message.
  public var truncated: TaskRun {
    var run = self
    run.stdout.bytes = Array(stdout.bytes.suffix(Self.logBytes))
    run.stderr.bytes = Array(stderr.bytes.suffix(Self.logBytes))
    run.message = String(decoding: message.utf8.prefix(Self.messageBytes), as: UTF8.self)
    return run
  }

  /// The record without its logs.
  public var withoutLogs: TaskRun {
    var run = self
    (run.stdout, run.stderr) = (Blob(), Blob())
    return run
  }

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "AllocID", &allocationID)
    v.field(2, "Task", &task)
    v.field(3, "Attempt", &attempt)
    v.field(4, "Namespace", &namespace)
    v.field(5, "JobID", &jobID)
    v.field(6, "ParentID", &parentID)
    v.field(7, "JobVersion", &jobVersion)
    v.field(8, "TaskGroup", &group)
    v.field(9, "NodeID", &nodeID)
    v.field(10, "NodeName", &nodeName)
    v.field(11, "StartedAt", &startedAt)
    v.field(12, "FinishedAt", &finishedAt)
    v.field(13, "Outcome", &outcome)
    v.field(14, "ExitCode", &exitCode)
    v.field(15, "Signal", &signal)
    v.field(16, "Message", &message)
    v.field(17, "PeakMemoryBytes", &peakMemoryBytes)
    v.field(18, "MemoryLimitBytes", &memoryLimitBytes)
    v.field(19, "CPUTime", &cpuTime)
    v.field(20, "Stdout", &stdout)
    v.field(21, "Stderr", &stderr)
  }
}

/// A client's report of runs that have ended. Sending it again does no harm.
public struct NodeRecordRunsRequest: Record {
  /// The node.
  public var nodeID: Identifier = .none
  /// Its secret.
  public var secretID: Identifier = .none
  /// Runs of that node's allocations.
  public var runs: [TaskRun] = []

  /// Every field at its default.
  public init() {}

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "NodeID", &nodeID)
    v.field(2, "SecretID", &secretID)
    v.field(3, "Runs", &runs)
  }
}

/// The answer to `NodeRecordRunsRequest`.
public struct NodeRecordRunsResponse: Record {
  /// The index at which the runs were stored.
  public var index: UInt64 = 0

  /// Every field at its default.
  public init() {}

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Index", &index) }
}
