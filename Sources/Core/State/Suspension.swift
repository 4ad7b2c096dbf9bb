import Codec
public import Model

/// Work with a `checkpoint` block is suspended by a drain, a preemption or its time limit, and resumes in a new allocation.
extension StoredAllocation {
  /// Nil if no `checkpoint` block applies to it.
  public var checkpointRule: CheckpointRule? {
    job.value.type == .batch ? group.flatMap(job.value.checkpointRule) : nil
  }

  /// How many allocations have run its instance before it; 0 without a `checkpoint` block.
  public var earlierAttempts: Int { rare?.value.earlierAttempts ?? 0 }

  /// Whether its work would be queued again after a suspension.
  public var mayResume: Bool { checkpointRule.map { earlierAttempts < $0.attempts } ?? false }

  /// Whether its time limit has ended it. A member of a broken gang may reach that limit while it stops, which decides nothing.
  package var hasRunOutOfTime: Bool { endCause == .timedOut && plannedStopReason != .gangBroken }

  /// Whether its work was suspended, or is being suspended.
  public var isSuspended: Bool {
    guard job.value.type == .batch, !hasSucceeded else { return false }

    let isDrained: Bool =
      desiredTransition.migrateDisablePlacement == true && !isTerminal
      || plannedStopReason == .suspended || plannedStopReason == .drainDeadline
    return (isDrained || desiredStatus == .evict || hasRunOutOfTime) && checkpointRule != nil
  }
}

extension State {
  /// Continues the count of attempts in a new allocation. A new version of the job begins it again.
  func countAttempts(of allocation: inout StoredAllocation) {
    guard !allocation.previousAllocation.isNone, allocation.checkpointRule != nil,
      let previous = reader.allocations[allocation.previousAllocation]?.value,
      previous.job.value.version == allocation.job.value.version
    else { return }

    allocation.changeRare { $0.earlierAttempts = previous.earlierAttempts + 1 }
  }
}
