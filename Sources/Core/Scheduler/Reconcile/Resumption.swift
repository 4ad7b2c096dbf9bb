import Codec
import Model
import State

/// Queues suspended work again (`checkpoint` block). A gang resumes as a whole, in `restartOfGang`.
///
/// The group is reconciled without its suspended allocations, which makes their instances look missing. The placements for
/// those are then held back, dropped, or linked to the attempt before.
struct Resumption {
  /// The group's allocations that are not suspended.
  private(set) var others: [Shared<StoredAllocation>] = []
  private var suspended: [Shared<StoredAllocation>] = []
  /// The newest allocation of each instance in the current version.
  private var lastAttempts: [Int: Shared<StoredAllocation>] = [:]
  private let nodeCondition: (Identifier) -> GroupReconciler.NodeCondition

  init(_ allocations: [Shared<StoredAllocation>], for reconciler: GroupReconciler) {
    let job: Job = reconciler.job
    nodeCondition = reconciler.nodeCondition
    guard job.gang != true, job.checkpointRule(of: reconciler.group) != nil else {
      others = allocations
      return
    }

    for allocation in allocations.sorted(by: { $0.value.createIndex < $1.value.createIndex }) {
      if allocation.value.runs(job) { lastAttempts[Int(allocation.value.nameIndex)] = allocation }

      if allocation.value.runs(job), allocation.value.isSuspended {
        suspended.append(allocation)
      } else {
        others.append(allocation)
      }
    }
  }

  func complete(_ decision: inout GroupDecision) {
    if lastAttempts.isEmpty { return }

    // Only a drain leaves the stop to the scheduler.
    for allocation in suspended where !allocation.value.isTerminal {
      decision.stops.append((allocation, allocation.value.mayResume ? .suspended : .drainDeadline))
    }

    let requests: [PlacementRequest] = decision.placements
    decision.placements = []
    for var request in requests {
      // An original that is disconnected or lost asks for a placement too, while its second copy is suspended.
      if let last = lastAttempts[request.nameIndex], request.cause == .new || last.value.isSuspended {
        if let reason = waitReason(after: last) {
          decision.waits.append(reason)
          decision.updates.place -= 1
          continue
        }

        // The link carries the count of attempts and the data of a sticky disk. The tracker keeps failures counted.
        request.previous = last
        request.rescheduleTracker = last.value.rescheduleTracker
      }
      decision.placements.append(request)
    }
  }

  /// Nil if the next attempt may be placed.
  private func waitReason(after last: Shared<StoredAllocation>) -> WaitReason? {
    guard last.value.isSuspended else { return nil }

    if !last.value.isClientTerminal, case .available = nodeCondition(last.value.nodeID) { return .checkpoint(last) }
    return last.value.mayResume ? nil : .notRescheduled(last, .checkpointAttempts)
  }
}

extension JobReconciler.Decision {
  /// What the job waits for, if its result depends on allocations that are stopping. Without a blocked evaluation it would
  /// count as dead meanwhile.
  var awaitedStops: String? {
    for reason in groups.lazy.flatMap(\.waits) {
      if case .checkpoint = reason { return "waits for a checkpoint to be saved" }
      if case .gang(.finishing) = reason { return "waits for the workers of the gang to stop" }
    }
    return nil
  }
}
