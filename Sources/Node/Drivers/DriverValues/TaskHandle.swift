public import Codec

/// What names a started task for its driver; kept in the client's state across restarts of the agent.
public struct TaskHandle: Record, Hashable {
  /// The driver's name.
  public var driver = ""
  /// The supervisor's name for the attempt.
  public var id = ""
  /// The task's first process on the host; 0 when it is not known.
  public var pid = 0
  /// When it was started.
  public var startedAt = Timestamp(nanoseconds: 0)
  /// The memory limit in bytes, for the message of a task that hit it; 0 for none.
  public var memoryBytes = 0
  /// What could only be done in part, for the user to know.
  public var notes: [String] = []
  /// The signal that asks the task to end where the job names none; 0 for the client's default.
  public var stopSignal: Int = 0
  /// Whatever else the driver needs to find the task again.
  public var state: [String: String] = [:]
  /// The resources that it was started with or resized to; nil until the runner has noted them.
  public var size: TaskSize?

  /// An empty handle, for decoding.
  public init() {}

  /// The handle of a started task.
  public init(
    driver: String, id: String, pid: Int, startedAt: Timestamp, memoryBytes: Int = 0, notes: [String] = []
  ) {
    self.driver = driver
    self.id = id
    self.pid = pid
    self.startedAt = startedAt
    self.memoryBytes = memoryBytes
    self.notes = notes
  }

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Driver", &driver)
    v.field(2, "ID", &id)
    v.field(3, "Pid", &pid)
    v.field(4, "StartedAt", &startedAt)
    v.field(5, "MemoryBytes", &memoryBytes)
    v.field(6, "Notes", &notes)
    v.field(7, "StopSignal", &stopSignal)
    v.field(8, "State", &state)
    v.field(20, "Size", &size)
  }
}
