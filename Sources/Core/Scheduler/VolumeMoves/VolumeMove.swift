package import Codec
package import Model
package import State

/// The volumes that move together. Their records have the same `HostVolumeMove.id`.
///
/// A log entry changes one volume, so a leader can be lost halfway through a change of phase. The first entry decides: the move is
/// in the latest phase that any of its volumes has, and the others follow. So either all of them reach the target, or none.
package struct VolumeMove: Sendable {
  private static let order: [HostVolumeMove.Phase] = [.copying, .waiting, .switching, .finishing, .undoing]

  package let volumes: [DynamicHostVolume]
  private let record: HostVolumeMove

  package var id: Identifier { record.id }
  package var source: Identifier { record.source }
  package var target: Identifier { record.target }
  package var phase: HostVolumeMove.Phase { record.phase }
  var isForced: Bool { record.isForced }

  init(_ volumes: [DynamicHostVolume]) {
    let records = Self.order.flatMap { phase in volumes.compactMap(\.move).filter { $0.phase == phase } }
    precondition(!records.isEmpty, "a move has no volume")

    self.volumes = volumes
    record = records[records.count - 1]
  }

  /// Nil once the move has ended.
  package init?(_ id: Identifier, to target: Identifier, in state: StateReader) {
    let volumes = state.incomingVolumes(of: target).filter { $0.move?.id == id }
    if volumes.isEmpty { return nil }
    self.init(volumes)
  }

  package static func all(in state: StateReader) -> [VolumeMove] {
    let moving = state.hostVolumes.map(\.value.value).filter { $0.move != nil }
    return Dictionary(grouping: moving) { $0.move?.id }.values.map { VolumeMove($0) }.sorted { $0.id < $1.id }
  }

  /// The allocations that have one of the volumes, stopping ones included.
  func allocations(_ state: StateReader) -> [StoredAllocation] {
    var seen: Set<Identifier> = []
    return volumes.flatMap(state.allocations(using:)).map(\.value).filter { seen.insert($0.id).inserted }
  }

  /// Returns the entry that takes one of the volumes into a phase, or with nil ends its move.
  ///
  /// The same entry has allocations replaced, so that no other stop can use the same disruption budget.
  package func change(
    of volume: DynamicHostVolume, entering phase: HostVolumeMove.Phase?, _ state: StateReader,
    random: inout some RandomNumberGenerator
  ) -> HostVolumeChange {
    var change = HostVolumeChange(volume, entering: phase)
    if phase == .undoing { change.volume?.moveProblem = volumes.map(\.moveProblem).max() ?? "" }
    guard phase != nil, phase != .finishing else { return change }

    let users = allocations(state).filter { !$0.isTerminal }
    let ahead = state.allocations(onNode: target).map(\.value).filter { allocation in
      !allocation.isServerTerminal && state.awaitedVolumes(of: allocation).contains { $0.move?.id == id }
    }

    let leaving = phase == .switching ? users : phase == .undoing ? ahead.filter { !$0.isTerminal } : []
    if !leaving.isEmpty {
      change.transitions = AllocationTransitions()
      change.transitions?.allocations = leaving.map(\.id)
      change.transitions?.transition.migrate = true
    }

    for job in Set((users + ahead).map(\.jobKey)).sorted().compactMap(state.job) {
      let trigger: EvaluationTrigger = leaving.isEmpty ? .nodeUpdate : .allocStop
      change.evaluations.append(Evaluation(of: job.spec.value, because: trigger, random: &random))
    }
    return change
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
}
