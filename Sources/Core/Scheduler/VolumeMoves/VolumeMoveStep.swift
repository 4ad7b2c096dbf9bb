package import Codec
package import Model
package import State

/// What the move of a volume needs next. It follows from the state alone, so a new leader resumes where the last one stopped.
package enum VolumeMoveStep: Equatable, Sendable {
  case wait
  /// Each node does its part of the phase, in this order. Then the move enters `next`, or ends if that is nil.
  case ask([Identifier], next: HostVolumeMove.Phase?)
  /// Enters `switching`, and has these allocations replaced.
  case stop([Identifier])
  case giveUp(String)

  package init(of volume: DynamicHostVolume, _ move: HostVolumeMove, _ state: StateReader) {
    if move.phase.isReversible, let reason = Self.reasonToGiveUp(move, state) {
      self = .giveUp(reason)
      return
    }

    let users: [StoredAllocation] = state.allocations(using: volume).map(\.value)
    let staying: [StoredAllocation] = users.filter {
      !$0.isTerminal && ($0.desiredTransition.migrate != true || $0.desiredTransition.prepare == true)
    }
    func unlessPurged(_ node: Identifier) -> [Identifier] { state.node(node) == nil ? [] : [node] }

    switch move.phase {
    case .copying: self = .ask([move.source, move.target], next: .waiting)
    case .waiting:
      self = move.isForced || staying.allSatisfy { Self.mayStop($0, state) } ? .stop(staying.map(\.id)) : .wait
    case .switching where !staying.isEmpty: self = .stop(staying.map(\.id))
    case .switching: self = users.isEmpty ? .ask([move.source, move.target], next: .finishing) : .wait
    // The source keeps its copy until the target has answered, however long that takes.
    case .finishing: self = .ask([move.target] + unlessPurged(move.source), next: nil)
    case .undoing: self = .ask(unlessPurged(move.source) + unlessPurged(move.target), next: nil)
    }
  }

  private static func reasonToGiveUp(_ move: HostVolumeMove, _ state: StateReader) -> String? {
    for id in [move.source, move.target] {
      guard let node = state.node(id)?.value else { return "node \(id) has been removed" }
      if node.status == .down || node.status == .disconnected {
        return "node \"\(node.name)\" is \(node.status.rawValue)"
      }

      let isClosed: Bool = id == move.target && node.schedulingEligibility != .eligible
      if isClosed, !move.isForced { return "node \"\(node.name)\" is no longer eligible" }
    }
    return nil
  }

  /// Each user is asked alone: those that share a volume can only stop together.
  private static func mayStop(_ allocation: StoredAllocation, _ state: StateReader) -> Bool {
    let job: Job = state.job(allocation.jobKey)?.spec.value ?? allocation.job.value
    guard job.isLongRunning else { return false }

    // Its replacement needs all of its volumes, so it would be down for the first copy of the slowest.
    let lags: Bool = state.hostVolumes(of: allocation).contains { other in
      other.move.map { $0.phase == .copying || $0.phase == .undoing } ?? state.isDrained(other)
    }
    guard !lags, !allocation.isInTemplateHalt else { return false }
    guard let group = job.group(named: allocation.groupName) else { return true }

    let own: [Shared<StoredAllocation>] = state.allocations(ofJob: allocation.jobKey).filter {
      $0.value.groupName == group.name
    }
    return DisruptionBudget(for: .move, in: group, of: job, own, asking: [allocation.id], state)
      .permits(stopping: allocation.id, maxParallel: group.parallelMoves, mayFindNoNode: true)
  }
}

extension HostVolumeChange {
  /// Stores a volume whose move enters a phase, or ends.
  package init(_ stored: DynamicHostVolume, entering phase: HostVolumeMove.Phase?) {
    self.init()
    volume = stored
    guard let phase, let move = stored.move else {
      volume?.move = nil
      return
    }

    volume?.move?.phase = phase
    guard phase == .finishing else { return }
    volume?.nodeID = move.target
    if stored.firstNodeID.isNone { volume?.firstNodeID = move.source }
  }

  /// Has allocations replaced in the same entry, so that no other stop can use the same disruption budget.
  package mutating func replace(
    _ allocations: [Identifier], _ state: StateReader, random: inout some RandomNumberGenerator
  ) {
    var stops: AllocationTransitions = .init()
    stops.allocations = allocations
    stops.transition.migrate = true
    transitions = stops

    for key in Set(allocations.compactMap { state.allocation($0)?.value.jobKey }).sorted() {
      guard let job = state.job(key)?.spec.value else { continue }
      evaluations.append(Evaluation(of: job, because: .allocStop, random: &random))
    }
  }
}
