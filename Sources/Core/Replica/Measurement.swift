internal import Codec
public import Model
internal import Raft
public import State

/// How long a step of the replica took, by `ReplicaConfiguration.stopwatch`. It decides nothing.
public struct Measurement: Sendable {
  /// What was done.
  public enum Step: Sendable {
    /// An entry was applied to the state.
    case applied(LogEntry)
    /// The scheduler made a plan, which is proposed at this place of the log.
    case scheduled(ScheduledEvaluation, index: UInt64)
    /// Nodes that missed their heartbeats were marked.
    case expiredHeartbeats
  }

  /// What was done.
  public let step: Step
  /// The stopwatch before it.
  public let began: Int64
  /// The stopwatch after it.
  public let ended: Int64
}

/// What metrics say of an evaluation that was given to the scheduler.
public struct ScheduledEvaluation: Sendable {
  /// Of its job.
  public let namespace: String
  /// Its job's ID.
  public let job: String
  /// Its job's type.
  public let type: String
  /// Its cause.
  public let trigger: EvaluationTrigger
  /// Nanoseconds for which it had been ready.
  public let waited: Int64

  init(_ evaluation: Evaluation, now: Timestamp) {
    (namespace, job, type, trigger) = (evaluation.namespace, evaluation.jobID, evaluation.type, evaluation.triggeredBy)
    waited = max(
      (now - max(Timestamp(nanoseconds: evaluation.modifyTime), evaluation.waitUntil ?? .zeroValue)).count, 0)
  }
}

extension Replica {
  /// Hands over what was measured since the last call; nothing without `ReplicaConfiguration.keepsMeasurements`.
  /// - Parameter buffer: empty. It takes the place of the list, so that neither is allocated again.
  public mutating func takeMeasurements(into buffer: inout [Measurement]) { swap(&buffer, &measurements) }

  /// The stopwatch, if anybody wants measurements.
  var measuredTime: Int64 { configuration.keepsMeasurements ? configuration.stopwatch() : 0 }

  mutating func measure(_ step: @autoclosure () -> Measurement.Step, since began: Int64, until ended: Int64? = nil) {
    guard configuration.keepsMeasurements else { return }
    measurements.append(Measurement(step: step(), began: began, ended: ended ?? configuration.stopwatch()))
  }

  /// Measures the duty that has just proposed `entry`.
  mutating func measureDuty(_ entry: LogEntry, began: Int64, decided: Int64) {
    switch entry {
    case .planResult:
      guard let evaluation = duties.lastScheduled else { return }
      let index: UInt64 = pending.last?.position.index ?? 0
      measure(.scheduled(evaluation, index: index), since: began, until: decided)
    case .nodeStatusUpdate: measure(.expiredHeartbeats, since: began)
    default: break
    }
  }
}
