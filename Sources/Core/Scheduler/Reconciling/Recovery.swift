public import Codec
import Model
import Reconciler
public import State

/// How long a node that is not heard of is waited for.
public enum Disconnection {
  /// The longest time that one of a node's allocations may be unknown before it is given up; nil when none may.
  public static func longest(on node: Identifier, _ state: StateReader) -> Nanoseconds? {
    var longest: Nanoseconds?
    for allocation in state.allocations(onNode: node)
    where !allocation.value.isTerminal || allocation.value.holdsUpReplacement {
      guard let group = allocation.value.group, let lostAfter = DisconnectPolicy(group).lostAfter else { continue }
      longest = max(longest ?? .zero, lostAfter)
    }
    return longest
  }
}

extension StateReader {
  /// The failed allocations whose delays `job eval -force-reschedule` ends.
  ///
  /// A service's allocation is stopped when it is rescheduled. Its link says less, because it may lead to the copy of a move
  /// that was given up long before the failure.
  public func failuresToReschedule(ofJob key: JobKey) -> [StoredAllocation] {
    allocations(ofJob: key).map(\.value).filter {
      $0.clientStatus == .failed && !$0.isServerTerminal && ($0.nextAllocation.isNone || !$0.job.value.runsOnEveryNode)
    }
  }
}
