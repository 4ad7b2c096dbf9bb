import Codec
import Model
import Promises
import State

/// One index of a service's group, or a system job's group on one node.
struct AuditedInstance: Hashable {
  let job: UInt64?
  private let name: String
  let node: Identifier?

  init(_ allocation: StoredAllocation) {
    job = allocation.job.value.createIndex
    name = allocation.name
    node = allocation.job.value.type == .system ? allocation.nodeID : nil
  }
}

/// What the audit reads in a record. Every generated service has one check, and one main task.
extension StoredAllocation {
  var label: String { "\(name) \(id.short) on \(nodeName)" }

  /// A service's canary runs beside its count.
  var isExtraCanary: Bool { deploymentStatus?.canary == true && job.value.type == .service }

  func hasSwitchingVolume(in state: StateReader) -> Bool {
    state.hostVolumes(of: self).contains { $0.move?.phase == .switching }
  }

  func passesChecks(in state: StateReader) -> Bool {
    guard !isTerminal, clientStatus == .running, let node = state.node(nodeID)?.value, node.status == .ready else {
      return false
    }
    return condition.checks.first?.status == .passing && !node.hasRebooted(sinceReport: reportSequence)
  }

  /// Whether it passes its checks, and has not been told to stop or restart.
  func isServing(in state: StateReader) -> Bool {
    guard passesChecks(in: state), !isStandby, !hasTemplateTurn, !hasRestartGrant else { return false }
    guard let main = taskStates[SimulatedProcess.mainTask] else { return false }

    let sinceStart = main.events.reversed().prefix { $0.type != .started }
    return main.state == .running && !sinceStart.contains { $0.type == .killing || $0.type == .restartSignaled }
  }

  /// Whether its node has said nothing new of it for `healthy_deadline`, although it could have.
  func isOverdue(at time: Timestamp, in state: StateReader) -> Bool {
    let heard = Timestamp(nanoseconds: (state.node(nodeID)?.value.statusUpdatedAt ?? 0) * 1_000_000_000)
    return time - max(modifyTime, heard) >= group?.update?.healthyDeadline ?? .minutes(5)
  }

  /// Whether it has crashed, failed a check or lost a device, or replaces an allocation that has.
  var showsFailure: Bool {
    if clientStatus == .failed || rescheduleTracker != nil || deploymentStatus?.healthy == false { return true }
    if !valuesTriedWhileDown.isEmpty || templates.phase == .broken || !condition.unsettledTasks.isEmpty { return true }

    if taskStates.values.flatMap(\.events).contains(where: { $0.details["device_error"] != nil }) { return true }

    let hasFallenSick =
      condition.checks.first?.status == .critical && (deploymentStatus?.healthy == true || deploymentID.isNone)
    return hasFallenSick && !hasTemplateTurn
      || taskStates.values.contains { $0.failed || $0.events.contains(where: \.isRestartAfterFailure) }
  }
}
