// The log formats that releases have written, as far as replaying a log depends on them.
//
// An entry does not store its format. Each server infers it from the entry's contents, the state keeps the highest so far, and a few
// rules of `apply` begin only at a format. These inferences are therefore frozen: with any other, an old log would give another
// state, and so would today's log on a server of 0.5.
//
// Release 0.3 wrote formats up to 4, which are all applied alike. Release 0.4 wrote up to 5, and 0.5 up to 6.

import Codec
import Model

extension LogEntry {
  /// The format that an entry has by the kinds and fields that releases know.
  var releasedFormat: UInt8 { needsFormat6 ? 6 : needsFormat5 ? 5 : 4 }

  private var needsFormat6: Bool {
    switch self {
    case .planResult(let plan): !plan.rollouts.isEmpty || plan.placements.contains { $0.diskOverheadMB != 0 }
    case .templateOrders(let value): value.keepsDecisions || !value.triedWhileDown.isEmpty
    case .allocationTransitions(let value): value.grantsRestart != nil
    case .hostVolumeChange(let value): value.volume?.move?.sizeMB ?? 0 != 0
    default: false
    }
  }

  private var needsFormat5: Bool {
    switch self {
    case .diskChange, .clockCorrection: true
    case .jobRegistration(let value): value.job.needsFormat5
    case .planResult(let plan): plan.needsFormat5
    case .templateOrders(let value): value.orders.contains { $0.changes.haveBases }
    case .allocationClientUpdates(let value): value.updates.contains(where: \.needsFormat5)
    case .allocationTransitions(let value): value.transition.maxParallel != nil || value.transition.targetNodeID != nil
    case .deploymentStatusUpdates(let value): value.updates.contains(where: \.needsFormat5)
    case .deploymentHealth(let value): value.update?.needsFormat5 == true
    case .hostVolumeChange(let value): value.volume?.needsFormat5 == true
    case .namespaceUpsert(let value): value.namespaces.contains(where: \.needsFormat5)
    case .quotaChange(let value): value.quota.needsFormat5
    case .variableChange(let value): value.keepsVersion || !value.earlier.isEmpty
    case .replication(let value):
      value.upserts.namespaces.contains(where: \.needsFormat5) || value.upserts.quotas.contains(where: \.needsFormat5)
    default: false
    }
  }
}

/// The rules of `apply` that releases did not have from the start.
extension State {
  /// Releases up to 0.3 dropped a job's proven versions like any other.
  var keepsProvenVersions: Bool { reader.logFormat >= 5 }

  /// Releases up to 0.4 left a sticky claim as it was if a standby was released before its volume had arrived.
  var claimsAwaitedVolumes: Bool { reader.logFormat >= 6 }

  /// Releases up to 0.5 had no `GroupRollout.progressBy` for `RequireProgressBy` to show.
  var movesProgressDeadlines: Bool { reader.logFormat < JobRecords.logFormat }
}

extension Job {
  fileprivate var needsFormat5: Bool {
    let setsPreparationMode = update?.prepare != nil || taskGroups.contains { $0.update?.prepare != nil }
    return leaderGroup != nil || usesCheckpoints || setsPreparationMode || usesReplacementOptions
  }
}

extension PlanResult {
  fileprivate var needsFormat5: Bool {
    dependencies?.retryIndex != nil
      || changes.contains { $0.stopReason != nil || $0.awaitsPredecessor != nil || $0.beginsOverlap }
      || placements.contains { $0.awaitsPredecessor || $0.awaitsDisk }
      || deploymentUpdates.contains(where: \.needsFormat5)
  }
}

extension AllocationStatusChange {
  fileprivate var needsFormat5: Bool {
    sequence != 0 || endCause != nil || condition?.refusesResize == true || condition?.disk != nil
      || condition?.isVerifying == true || condition?.templates?.needsFormat5 == true
  }
}

extension TemplateStatus {
  fileprivate var needsFormat5: Bool { wasFailing || taken.haveBases || waiting.haveBases || failed.haveBases }
}

extension [SourceChange] {
  fileprivate var haveBases: Bool { self != withoutBases }
}

extension DeploymentStatusChange {
  fileprivate var needsFormat5: Bool { failureCause != nil || rollbackVersion != nil }
}

extension DynamicHostVolume {
  fileprivate var needsFormat5: Bool { migrate || move != nil || !firstNodeID.isNone || !moveProblem.isEmpty }
}

extension Namespace {
  fileprivate var needsFormat5: Bool {
    isSandboxed || maxPriority != 0 || preemptOtherNamespaces || trafficLimits != nil
  }
}

extension QuotaSpec {
  fileprivate var needsFormat5: Bool {
    limits.flatMap { [$0.regionLimit] + $0.regionLimit.nodePools }.contains { limit in
      let stored: QuotaStorage = limit.storage ?? QuotaStorage()
      return [limit.diskMB, limit.ports, limit.allocations, stored.jobsMB, stored.objects].contains { $0 != 0 }
    }
  }
}
