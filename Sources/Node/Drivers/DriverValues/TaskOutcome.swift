public import Codec

/// How a task ended.
public struct TaskOutcome: Equatable, Sendable {
  /// The exit status; 128 + signal when a signal ended the task.
  public var code: Int
  /// 0 when the task ended by itself.
  public var signal: Int
  /// Whether the kernel killed something in the task's control group for want of memory.
  public var outOfMemory: Bool
  /// More to say, e.g. the limit that was hit; "" for nothing.
  public var message: String
  /// When its end was noticed.
  public var time: Timestamp
  /// What it used.
  public var usage: Usage = Usage()

  /// What a task used from its start to its end; zero where the driver does not know.
  public struct Usage: Equatable, Sendable {
    /// The most memory that it was charged.
    public var peakMemoryBytes: UInt64 = 0
    /// Its memory limit.
    public var memoryLimitBytes: UInt64 = 0
    /// CPU time of all its processes.
    public var cpuNanoseconds: UInt64 = 0
    /// With `outOfMemory`: the task was below its own limit.
    public var wasHostShortOfMemory: Bool = false
  }

  /// False if nobody could learn how the task ended.
  public var isKnown: Bool { code != Self.unknownCode || signal != 0 }
  private static let unknownCode: Int = -1

  /// The end of a task whose exit status is lost.
  public static func unknown(because reason: String, time: Timestamp) -> TaskOutcome {
    TaskOutcome(code: unknownCode, message: "The exit status is unknown: \(reason)", time: time)
  }

  /// Makes a result.
  public init(code: Int, signal: Int = 0, outOfMemory: Bool = false, message: String = "", time: Timestamp) {
    self.code = code
    self.signal = signal
    self.outOfMemory = outOfMemory
    self.message = message
    self.time = time
  }

  /// Status 0 and no signal.
  public var isSuccess: Bool { code == 0 && signal == 0 }
}

/// What an earlier agent's task turned out to be.
public enum RecoveredTask: Equatable, Sendable {
  case running
  case exited(TaskOutcome)
  /// Nobody knows what became of it, as after the host was restarted.
  case unknown
}
