public import Codec

/// Why an allocation or a deployment has ended. `isSuccess` says whether its work is done: Nomad's client status
/// `complete` also covers work that was cut short.
///
/// The log stores these names: none may change, and a new one needs a new log format.
public enum EndCause: String, ClosedText {
  /// A task failed for good, or could not start.
  case failed
  /// Its main tasks exited with status 0 before any was signalled to stop.
  case succeeded
  /// It exceeded `max_run_duration`, or a deployment its `progress_deadline`.
  case timedOut = "timed-out"
  /// A standby could not be prepared.
  case preparationFailed = "preparation-failed"
  /// It was told to stop. A node says no more than this; the servers know whether one of the next three applies.
  case stopped
  /// It was stopped so that another allocation takes its place.
  case replaced
  /// A drain's deadline stopped it, and it does not run again.
  case drained
  /// It was evicted for work of a higher priority.
  case preempted
  /// Its node stopped it while the servers still wanted it.
  case interrupted
  /// The servers gave up on its node.
  case lost
  /// It served the leader of its gang, which has succeeded.
  case leaderEnded = "leader-ended"

  /// Whether its work is done.
  public var isSuccess: Bool { self == .succeeded || self == .leaderEnded }

  /// Whether batch work that ended like this has had its run, so that `reschedule` is not asked and nothing replaces it.
  public var concludesBatchWork: Bool { isSuccess || self == .timedOut }

  /// A cause of a later release reads as `stopped`, so that commands keep working with newer servers.
  public mutating func read(from reader: inout JSONReader, at index: Int) {
    var name: String = rawValue
    name.read(from: &reader, at: index)
    self = EndCause(rawValue: name) ?? .stopped
  }
}

extension EndCause {
  /// What a status means where nobody has named a cause, as when the servers give an allocation up; nil if it has not ended.
  public init?(_ status: AllocationClientStatus, desired: AllocationDesiredStatus) {
    switch status {
    case .pending, .running, .unknown: return nil
    case .failed: self = .failed
    case .lost: self = .lost
    // The status does not say whether the work ended before the stop arrived.
    case .complete: self = desired == .run ? .succeeded : .stopped
    }
  }
}

extension AllocationListStub {
  /// `endCause`, or what the status says: Nomad sends no cause.
  public var knownEndCause: EndCause? {
    if let endCause { return endCause }
    if clientStatus == .complete, clientDescription == StatusText.outOfTime { return .timedOut }
    return EndCause(clientStatus, desired: desiredStatus)
  }

  /// Whether its work is done.
  public var hasSucceeded: Bool { knownEndCause?.isSuccess == true }
}
