// Gives codes to the records of releases up to 0.3, which say only in sentences how something ended.
//
// A record is converted where it enters the state: from a snapshot, or from a replayed entry. Never convert the entry itself,
// because a code would change the format that is inferred for it.

import Codec
import Model

extension StoredAllocation {
  private static let stopReasons: [String: StopReason] = Dictionary(
    uniqueKeysWithValues: StopReason.allCases.map { ($0.text, $0) })

  mutating func convertSentences() {
    if plannedStopReason == nil, !desiredDescription.isEmpty {
      plannedStopReason = Self.stopReasons[desiredDescription]
    }
    guard reportedEndCause == nil, isClientTerminal else { return }

    // Any other sentence says no more than the status.
    switch (clientStatus, clientDescription) {
    case (.failed, StatusText.failedToPrepare): reportedEndCause = .preparationFailed
    case (.lost, StatusText.interrupted): reportedEndCause = .interrupted
    case (.complete, StatusText.outOfTime): reportedEndCause = .timedOut
    case (.complete, StatusText.stoppedBeforeStart): reportedEndCause = .stopped
    default: break
    }
  }
}

extension Deployment {
  mutating func convertSentences() {
    guard status == .failed, failureCause == nil else { return }

    rollbackVersion = StatusText.rollbackTarget(ofDeployment: statusDescription)
    if statusDescription.hasPrefix(StatusText.preparationFailure) {
      failureCause = .preparationFailed
    } else if statusDescription.hasPrefix(StatusText.progressDeadline) {
      failureCause = .timedOut
    } else if rollbackVersion != nil {
      failureCause = .failed
    }
  }
}
