/// How the supervisor stops a task by itself, when the host shuts down while no agent runs.
public struct StopPolicy: Sendable, Equatable {
  /// Goes to the task's first process.
  let signal: Int32
  /// How long after the signal the task is killed.
  let timeoutNanoseconds: Int64
  /// Within a group, a task is signalled when those of a lower rank have ended.
  let group: String
  let rank: UInt32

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

extension StopPolicy: WireValue {
  func encode(to w: inout WireWriter) {
    w.field(1, signal)
    w.field(2, timeoutNanoseconds)
    w.field(3, group)
    w.field(4, UInt64(rank))
  }

  init(from r: WireReader) throws(WireError) {
    self.init(
      signal: try r.int32(1), timeoutNanoseconds: try r.signed(2), group: try r.string(3), rank: try r.uint32(4))
  }
}
