import Codec
public import Model

/// How an allocation has ended: the one definition of success. Its node knows whether the work ran to its own end, and the
/// servers know why they stopped it.
extension StoredAllocation {
  /// Why it has ended; nil until then.
  public var endCause: EndCause? { endCause(given: reportedEndCause, clientStatus) }

  /// Whether its work is done. A stop that came too late to cut the work short does not change that.
  public var hasSucceeded: Bool { endCause?.isSuccess == true }

  /// Whether its work was lost or interrupted through no fault of the job, so that `reschedule` does not limit another run.
  public var wasInterrupted: Bool { endCause == .interrupted || endCause == .lost }

  /// Why the servers stopped it; nil if they have not, or have evicted it.
  public var stopReason: StopReason? { desiredStatus == .stop ? plannedStopReason : nil }

  /// What `endCause` is by a report that is not applied yet.
  public func endCause(after report: AllocationStatusChange) -> EndCause? {
    endCause(given: report.endCause, report.clientStatus)
  }

  private func endCause(given code: EndCause?, _ status: AllocationClientStatus) -> EndCause? {
    guard status.isTerminal else { return nil }
    let reported: EndCause? = code ?? EndCause(status, desired: desiredStatus)

    // Workers often fail as their launcher leaves. Its result is theirs.
    if plannedStopReason == .leaderEnded, reported != .succeeded { return .leaderEnded }

    // A node repeats the cause that the servers have told it, which a restored snapshot may not know.
    let isOfForgottenOrder: Bool =
      desiredStatus == .run && (reported == .replaced || reported == .drained || reported == .preempted)
    guard reported == .stopped || isOfForgottenOrder else { return reported }

    return switch desiredStatus {
    case .stop: stopReason?.endCause ?? .stopped
    case .evict: .preempted
    // The order to stop was lost when a snapshot was restored.
    case .run: .interrupted
    }
  }
}
