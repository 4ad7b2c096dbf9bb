import Codec

/// What a scenario can contain. Each seed draws a subset, so that common features do not always hide rare ones.
package enum Feature: String, ClosedText {
  // Job types.
  case service, system, batch, sysbatch, periodic, dispatch

  // Parts of a job.
  case canary, autoRevert, constraint, distinct, limitedReschedule, restart, disconnect, stickyDisk, migratingDisk
  case template, gang, dependency, maxRunning, timeLimit, lifecycle, staticPort, slowStop, brokenRelease

  // Properties of the cluster.
  case scarcity, preemption, quota, shortHistory

  // What operators do.
  case update, inPlaceUpdate, scale, stop, allocationStop, allocationRestart, drain, retirement, ineligibility, join
  case serverGarbage, clientGarbage, restore

  // What goes wrong.
  case crash, crashLoop, failingCheck, badNode, agentRestart, reboot, partition, massLoss, election, outage
  case lateReport, clockStep, shutdown, nodeLoss

  // Groups, and what they need of a node.
  case severalGroups, infeasibleGroup, hostVolume, device, container

  // Voluntary replacements.
  case overlap, resize, rebalance, jobRestart

  // An instance that waits for its data.
  case requiredDisk
  // Long batch work.
  case leaderGroup, checkpoint

  // Rare events.
  case deviceFailure, sweep, portSwap

  // Further limits on placement.
  case scarceMemory, scarceDisk, memoryResize, spread, pool, namespace, volumeMove, secondBadNode

  // Something has gone wrong before the operations begin.
  case untidyStart

  // Backups and restores of the dynamic volume.
  case backup

  static let jobTypes: [Feature] = [.service, .system, .batch, .sysbatch]
  /// These are added to a finished scenario, so that a seed has the same commands and faults with and without them.
  static let ofSecondPass: [Feature] = [.severalGroups, .infeasibleGroup, .hostVolume, .device, .container]
  static let ofThirdPass: [Feature] = [.overlap, .resize, .rebalance, .jobRestart]
  static let ofFourthPass: [Feature] = [.leaderGroup, .checkpoint]
  static let ofFifthPass: [Feature] = [.deviceFailure, .sweep, .portSwap]
  static let ofSixthPass: [Feature] = [
    .scarceMemory, .scarceDisk, .memoryResize, .spread, .pool, .namespace, .volumeMove, .secondBadNode,
  ]
  static let ofLaterPasses: [Feature] =
    ofSecondPass + ofThirdPass + [.requiredDisk] + ofFourthPass + ofFifthPass + ofSixthPass + [.untidyStart, .backup]
}
