import Codec
import Model

extension LogEntry {
  /// The entry without the optional fields that a reader of `format` does not know. A leader writes this while some server reads
  /// no newer format, so that jobs can be stopped and nodes drained during an upgrade and all servers still reach the same state.
  public func withoutOptionalFields(newerThan format: UInt8) -> LogEntry {
    switch self {
    case .jobDeregistration(var value) where format < 3:
      value.keepsSubmission = false
      return .jobDeregistration(value)
    case .allocationClientUpdates(var value):
      for place in value.updates.indices { value.updates[place].removeFields(newerThan: format) }
      return .allocationClientUpdates(value)
    case .allocationTransitions(var value):
      if format < 3 { value.transition.migrateDisablePlacement = nil }
      if format < 4 { value.transition.prepare = nil }
      if format < 5 { value.transition.maxParallel = nil }
      if format < 6 { value.grantsRestart = nil }
      return .allocationTransitions(value)
    case .planResult(var value):
      value.removeFields(newerThan: format)
      return .planResult(value)
    case .templateOrders(var value) where format < 6:
      value.triedWhileDown = []
      value.keepsDecisions = false
      for place in value.orders.indices where format < 5 {
        value.orders[place].changes = value.orders[place].changes.withoutBases
      }
      return .templateOrders(value)
    case .hostVolumeChange(var value) where format < 6:
      value.volume?.move?.sizeMB = 0
      return .hostVolumeChange(value)
    case .nodePoolUpsert(var value) where format < 4:
      for place in value.pools.indices { value.pools[place].nodeIdentityTTL = .zero }
      return .nodePoolUpsert(value)
    case .variableChange(var value) where format < 5:
      if format < 4 { value.keepsModifyIndex = false }
      value.keepsVersion = false
      value.earlier = []
      return .variableChange(value)
    case .deploymentStatusUpdates(var value):
      for place in value.updates.indices { value.updates[place].removeFields(newerThan: format) }
      return .deploymentStatusUpdates(value)
    case .deploymentHealth(var value):
      value.update?.removeFields(newerThan: format)
      return .deploymentHealth(value)
    default: return self
    }
  }
}

extension AllocationStatusChange {
  var needsFormat5: Bool {
    sequence != 0 || endCause != nil || condition?.refusesResize == true || condition?.disk != nil
      || condition?.isVerifying == true || condition?.templates != condition?.templates?.inFormat4
  }

  fileprivate mutating func removeFields(newerThan format: UInt8) {
    if format < 4 { condition = nil }
    if format < 5 {
      sequence = 0
      condition?.refusesResize = false
      condition?.isVerifying = false
      condition?.disk = nil
      if let templates = condition?.templates { condition?.templates = templates.inFormat4 }
      endCause = nil
    }
  }
}

extension TemplateStatus {
  fileprivate var inFormat4: TemplateStatus {
    var status: TemplateStatus = self
    status.taken = taken.withoutBases
    status.waiting = waiting.withoutBases
    status.failed = failed.withoutBases
    status.wasFailing = false
    return status
  }
}

extension TemplateOrders {
  var needsFormat5: Bool { orders.contains { $0.changes != $0.changes.withoutBases } }
}

extension DeploymentStatusChange {
  var needsFormat5: Bool { failureCause != nil || rollbackVersion != nil }

  fileprivate mutating func removeFields(newerThan format: UInt8) {
    if format < 4 { failures = [] }
    if format < 5 {
      failureCause = nil
      rollbackVersion = nil
    }
  }
}

extension PlanResult {
  var needsFormat5: Bool {
    dependencies?.retryIndex != nil
      || changes.contains { $0.stopReason != nil || $0.awaitsPredecessor != nil || $0.beginsOverlap }
      || placements.contains { $0.awaitsPredecessor || $0.awaitsDisk }
      || deploymentUpdates.contains(where: \.needsFormat5)
  }

  fileprivate mutating func removeFields(newerThan format: UInt8) {
    if format < 4 { gangVariables = [:] }
    if format < 6 {
      rollouts = [:]
      for place in placements.indices { placements[place].diskOverheadMB = 0 }
    }
    if format < 5 {
      dependencies?.retryIndex = nil
      for place in placements.indices {
        placements[place].awaitsPredecessor = false
        placements[place].awaitsDisk = false
      }
      for place in changes.indices {
        changes[place].stopReason = nil
        changes[place].awaitsPredecessor = nil
        changes[place].beginsOverlap = false
      }
    }
    for place in deploymentUpdates.indices { deploymentUpdates[place].removeFields(newerThan: format) }
  }
}
