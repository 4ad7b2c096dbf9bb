public import Codec
public import Model

/// What the servers have decided about one new template value in one group. A value that rolls out without trouble has no record.
public struct ValueRollout: Record {
  /// The last decision.
  public enum Status: String, ClosedText {
    /// An allocation did not get healthy with the value, and the others hold it back.
    case halted
    /// An allocation has got healthy with the halted value, so the failures before that no longer count.
    case resumed
    /// An operator has let the value through.
    case promoted
  }

  /// The group's name.
  public var group: String = ""
  /// The new value. Its `base` is the proven one.
  public var candidate: SourceChange = .init()
  /// The last decision.
  public var status: Status = .halted
  /// The allocation that did not get healthy.
  public var haltedBy: Identifier = .none
  /// What went wrong there.
  public var reason: String = ""
  /// The log index of the last decision.
  public var index: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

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
  /// Enters what an order to one allocation decides for its whole group.
  mutating func record(_ order: TemplateOrder, inGroup group: String) {
    for value in order.changes {
      // A promotion ends with the next value of its source. If the promoted value is set again, it is watched like any other.
      removeAll {
        $0.group == group && $0.status == .promoted
          && $0.candidate.source == value.source && $0.candidate.mark != value.mark
      }
      guard let status = order.rolloutStatus else { continue }

      var rollout = ValueRollout()
      rollout.group = group
      rollout.candidate = value
      rollout.status = status
      rollout.haltedBy = order.haltedBy
      rollout.reason = order.reason
      rollout.index = order.index

      if let position = firstIndex(where: { $0.group == group && [$0.candidate].has(value) }) {
        if self[position].status != .promoted { self[position] = rollout }
      } else {
        append(rollout)
      }
    }
  }
}

extension TemplateOrder {
  /// Nil if the order only sets the pace. An order to wait that names a halt is the end of that halt.
  fileprivate var rolloutStatus: ValueRollout.Status? {
    switch verdict {
    case .halt: .halted
    case .force: .promoted
    case .wait: haltedBy.isNone ? nil : .resumed
    case .take: nil
    }
  }
}
