package import Codec
package import Model
import Reconciler
package import State

/// What a move needs next. It follows from the state alone, so a new leader resumes where the last one stopped.
package enum VolumeMoveStep: Equatable, Sendable {
  case wait
  /// Each node does its part of the phase, in this order. Then the move enters `next`, or ends if that is nil.
  case ask([Identifier], next: HostVolumeMove.Phase?)
  /// The volumes enter this phase, or enter it again.
  case enter(HostVolumeMove.Phase)
  /// A service lacks its standby. The move is given up if `DryRun.confirm` throws, and otherwise enters `waiting` again, which
  /// has the service evaluated.
  case confirmTarget
  case giveUp(String)

  package init(of move: VolumeMove, usesStandbys: Bool, _ state: StateReader) {
    guard move.volumes.allSatisfy({ $0.move?.phase == move.phase }) else {
      self = .enter(move.phase)
      return
    }

    let users = move.allocations(state)
    let staying = users.filter { !$0.isTerminal && !$0.isForcedToMove }
    let standbys = staying.filter { usesStandbys && !state.volumesToPrepareFor($0).isEmpty }.map(state.standbys(of:))
    let onTarget = standbys.compactMap { $0.first { $0.nodeID == move.target } }

    if move.phase.isReversible, let reason = Self.reasonToGiveUp(move, standbys: onTarget, state) {
      self = .giveUp(reason)
      return
    }
    func unlessPurged(_ node: Identifier) -> [Identifier] { state.node(node) == nil ? [] : [node] }

    switch move.phase {
    case .copying: self = .ask([move.source, move.target], next: .waiting)
    case .waiting where move.isForced: self = .enter(.switching)
    case .waiting where standbys.contains(where: \.isEmpty): self = .confirmTarget
    case .waiting:
      let arePrepared = onTarget.count { $0.condition.preparation == .ready } == standbys.count
      self = arePrepared && staying.allSatisfy { Self.mayStop($0, state) } ? .enter(.switching) : .wait
    case .switching where !staying.isEmpty: self = .enter(.switching)
    case .switching: self = users.isEmpty ? .ask([move.source, move.target], next: .finishing) : .wait
    // The source keeps its copy until the target has answered, however long that takes.
    case .finishing: self = .ask([move.target] + unlessPurged(move.source), next: nil)
    case .undoing:
      // A lost target keeps its unused copy. Waiting for it would keep the volume from moving anywhere else.
      let isTargetLost = [nil, .down, .disconnected].contains(state.node(move.target)?.value.status)
      self = .ask(unlessPurged(move.source) + (isTargetLost ? [] : [move.target]), next: nil)
    }
  }

  private static func reasonToGiveUp(_ move: VolumeMove, standbys: [StoredAllocation], _ state: StateReader) -> String?
  {
    for id in [move.source, move.target] {
      guard let node = state.node(id)?.value else { return "node \(id) has been removed" }
      if node.status == .down || node.status == .disconnected {
        return "node \"\(node.name)\" is \(node.status.rawValue)"
      }

      let isClosed: Bool = id == move.target && node.schedulingEligibility != .eligible
      if isClosed, !move.isForced { return "node \"\(node.name)\" is no longer eligible" }
    }

    guard let failed = standbys.first(where: { $0.clientStatus == .failed }) else { return nil }
    let cause = TaskFailure(of: failed).map { ": \($0.sentence)" } ?? ""
    return "node \"\(failed.nodeName)\" could not prepare \(failed.name)\(cause)"
  }

  /// Each user is asked alone: those that share a volume can only stop together.
  private static func mayStop(_ allocation: StoredAllocation, _ state: StateReader) -> Bool {
    let job: Job = state.job(allocation.jobKey)?.spec.value ?? allocation.job.value
    guard job.isLongRunning else { return false }

    // In stored moves, each volume may have one of its own. The replacement needs all of them, so it waits for the slowest copy.
    let lags = state.hostVolumes(of: allocation).contains { [.copying, .undoing].contains($0.move?.phase) }
    guard !lags, !allocation.isInTemplateHalt else { return false }
    return state.budget(of: allocation.groupName, in: allocation.jobKey)?.permits(moving: allocation) ?? true
  }
}
