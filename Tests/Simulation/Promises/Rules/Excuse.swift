/// The exceptions to the promises. Each has a row in docs/jobs/promises.md, which says what it covers and for how long.
package enum Excuse: String, CaseIterable, Sendable {
  // What an operator or a job has asked for.
  case forcedMove, restartRequested, jobStopped, scaledAway, newVersion, valuePromoted
  case preempted, canary, overlapAllowed, timeLimit, checkpoint, leaderFinished
  case gangBroken, stopOnClient, diskOnlySticky

  // Faults.
  case nodeLost, secondCopy, resultLost, diskLost, hostShutdown, deviceFailed
  case agentDown, notYetHeard, noLeader, wrongClock, snapshotRestored

  // Rollouts.
  case nodeWasDown, unplacedInstance, noRoomForOverlap, oldValueFails, alreadyMoving, noOtherVersion
  case digestUnknown, failedElsewhere

  // Waits.
  case noCapacity, reservation, rescheduleDelay, awaitsNode, awaitsDisk, awaitsOtherJob
  case deploymentHeld, valueFailed, budgetUsedUp, brokenProgram, workConcluded

  // Limits of the checker.
  case backlog, betweenViews, momentary, mixedVersions, sysbatchWaits
}
