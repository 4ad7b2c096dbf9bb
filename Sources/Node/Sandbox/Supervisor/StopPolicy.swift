/// How the supervisor stops a task by itself, when the host shuts down while no agent runs.
public struct StopPolicy: Sendable, Equatable {
  /// Goes to the task's first process.
  var signal: Int32
  /// How long after the signal the task is killed.
  var timeoutNanoseconds: Int64
  /// Within a group, a task is signalled when those of a lower rank have ended.
  var group: String
  var rank: UInt32

  /// For a task whose agent named none.
  static let standard: StopPolicy = .init(signal: nil, timeoutNanoseconds: 30_000_000_000, group: "", rank: 0)
  static let terminationSignal: Int32 = 15

  /// - Parameter signal: nil for SIGTERM.
  public init(signal: Int32?, timeoutNanoseconds: Int64, group: String, rank: UInt32) {
    self.signal = signal ?? Self.terminationSignal
    self.timeoutNanoseconds = timeoutNanoseconds
    self.group = group
    self.rank = rank
  }
}
