/// The exceptions to the promises. Each has a row in docs/jobs/promises.md, which says what it covers and for how long.
package enum Excuse: String, CaseIterable, Sendable {
  // What an operator or a job has asked for.
  case forcedMove, restartRequested, jobStopped, scaledAway, newVersion, valuePromoted
  case preempted, canary, overlapAllowed, workLimit, gang, diskOnlySticky

  // Faults.
  case nodeLost, secondCopy, resultLost, hostFailed, notYetHeard, wrongClock, snapshotRestored

  // Rollouts and waits.
  case nodeWasDown, unplacedInstance, noCapacity, askedToWait

  // Limits of the checker.
  case backlog, momentary
}
