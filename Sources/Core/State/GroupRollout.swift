public import Codec
public import Model

/// How far a group is on its way to a version. Only a plan writes it. Whether the way is open is the deployment's status.
public struct GroupRollout: Record {
  /// The version to reach.
  public var target: UInt64 = 0
  /// The newest version that has worked; nil if none has.
  public var proven: UInt64?
  /// The most instances that have been healthy with the target at one time. Only more than these are progress.
  public var reached: Int = 0
  /// The progress deadline; zero while the group waits for something that has none.
  public var progressBy: Timestamp = .zeroValue
  /// The end of a system job's `stagger`.
  public var nextStepAt: Timestamp = .zeroValue
  /// A finished launch of a sysbatch job gets no further instance.
  public var isSealed: Bool = false
  /// The template values that are halted or promoted.
  public var values: [ValueRollout] = []
  /// The nodes that could not prepare the target.
  public var failedNodes: [Identifier] = []
  /// What the group is called in versions that its instances may still run.
  public var formerNames: [String] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Target", &target)
    v.field(2, "Proven", &proven)
    v.field(3, "Reached", &reached)
    v.field(4, "ProgressBy", &progressBy)
    v.field(5, "NextStepAt", &nextStepAt)
    v.field(6, "Sealed", &isSealed)
    v.field(7, "Values", &values)
    v.field(8, "FailedNodes", &failedNodes)
    v.field(9, "FormerNames", &formerNames)
  }
}

/// What the servers have decided about one template value in one group. A value that rolls out without trouble has no record.
public struct ValueRollout: Record {
  /// The decision.
  public enum Status: String, ClosedText {
    /// An allocation did not get healthy with the value, and the others hold it back.
    case halted
    /// The promotion, or in log format 6 the halt, is over. The value rolls out like any other.
    case resumed
    /// An operator has let the value through.
    case promoted
  }

  /// The group's name; only records of log format 6 have it.
  public var group: String = ""
  /// The new value. Its `base` is the proven one.
  public var candidate: SourceChange = .init()
  /// The decision.
  public var status: Status = .halted
  /// The allocation that did not get healthy.
  public var haltedBy: Identifier = .none
  /// What went wrong there.
  public var reason: String = ""
  var index: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// A decision about a value.
  public init(_ candidate: SourceChange, _ status: Status, by allocation: Identifier = .none, reason: String = "") {
    self.candidate = candidate
    self.status = status
    haltedBy = allocation
    self.reason = reason
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Group", &group)
    v.field(2, "Candidate", &candidate)
    v.field(3, "Status", &status)
    v.field(4, "HaltedBy", &haltedBy)
    v.field(5, "Reason", &reason)
    v.field(6, "Index", &index)
  }
}

extension [ValueRollout] {
  /// The record of a value, if it has this status.
  public func record(of value: SourceChange, _ status: ValueRollout.Status) -> ValueRollout? {
    first { $0.status == status && [$0.candidate].has(value) }
  }

  /// Nil unless every one of these values is halted.
  public func halt(of values: [SourceChange]) -> ValueRollout? {
    let halts = values.compactMap { record(of: $0, .halted) }
    return halts.count == values.count ? halts.first : nil
  }
}
