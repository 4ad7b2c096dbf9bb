public import Codec

/// How batch work is warned of a drain, a preemption or its time limit, so that it can save its state and resume
/// (`checkpoint` block).
public struct Checkpoint: Record {
  /// The warning.
  public var signal: String?
  /// The time from the warning to the kill signal.
  public var notice: Nanoseconds?
  /// How often the work is queued again.
  public var attempts: Int?

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Signal", &signal)
    v.field(2, "Notice", &notice)
    v.field(3, "Attempts", &attempts)
  }

  mutating func canonicalize() {
    if signal?.isEmpty != false { signal = "SIGUSR1" }
    notice = notice ?? .minutes(1)
    attempts = attempts ?? 10
  }
}

/// What the `checkpoint` blocks of a group, or of a whole gang, ask for together. Their tasks stop and resume as one.
public struct CheckpointRule: Sendable, Equatable {
  /// The longest of the notices.
  public let notice: Nanoseconds
  /// The most of the attempts.
  public let attempts: Int
}

extension TaskGroup {
  /// Its own block, and those of its tasks.
  var checkpoints: [Checkpoint] { ([checkpoint] + tasks.map(\.checkpoint)).compactMap(\.self) }

  /// The signal that warns a task; nil if it gets none.
  public func checkpointSignal(of task: JobTask) -> String? { (task.checkpoint ?? checkpoint)?.signal }
}

extension Job {
  /// Whether a group or a task has a `checkpoint` block.
  public var usesCheckpoints: Bool { taskGroups.contains { !$0.checkpoints.isEmpty } }

  /// Nil if no `checkpoint` block applies to the group.
  public func checkpointRule(of group: TaskGroup) -> CheckpointRule? {
    guard type == .batch else { return nil }

    let blocks: [Checkpoint] = gang == true ? taskGroups.flatMap(\.checkpoints) : group.checkpoints
    guard let notice = blocks.compactMap(\.notice).max() else { return nil }
    return CheckpointRule(notice: notice, attempts: blocks.compactMap(\.attempts).max() ?? 0)
  }
}
