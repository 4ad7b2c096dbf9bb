import Codec
import Model
import State

extension SchedulingResult {
  /// The dimension that evaluations show as exhausted where only a reservation is in the way.
  private static let reservedDimension: String = "unreserved capacity"

  /// Corrects the reasons and figures of the groups that have found too little capacity.
  /// - Parameter unreserved: the result of the same evaluation without the reservations.
  mutating func attribute(to reservations: [Reservation], without unreserved: SchedulingResult) {
    let obstacles: [(reservation: Reservation, node: Identifier)] = reservations.compactMap { reservation in
      unreserved.plan.nodes.first { reservation.claims[$0] != nil }.map { (reservation, $0) }
    }

    for (group, reasons) in waits.byGroup {
      let wouldPlaceMore: Bool =
        unreserved.evaluation.queuedAllocations[group] ?? 0 < evaluation.queuedAllocations[group] ?? 0

      // Without the reservations, the job's other groups may take its place first.
      let lacksUnreserved: Bool = unreserved.waits[group].contains { $0.capacityShortage != nil }

      waits[group] = reasons.map { reason in
        guard var shortage = reason.capacityShortage else { return reason }

        if wouldPlaceMore || !lacksUnreserved, let obstacle = obstacles.first {
          shortage.metric.dimensionExhausted = [Self.reservedDimension: shortage.metric.nodesExhausted]
          return .reserved(obstacle.reservation, node: obstacle.node, shortage)
        }

        let real: Shortage? = unreserved.waits[group].compactMap(\.shortage).first {
          $0.group.name == shortage.group.name && $0.job.version == shortage.job.version
        }
        shortage.metric = real?.metric ?? shortage.metric
        if case .disk(let disk, _) = reason { return .disk(disk, shortage) }
        return .resources(shortage)
      }
      copyFiguresToEvaluations(of: group)
    }
  }

  private mutating func copyFiguresToEvaluations(of group: String) {
    guard let shortage = waits[group].compactMap(\.shortage).first, shortage.group.name == group else { return }

    for index in plan.evaluations.indices {
      plan.evaluations[index].failedTGAllocs[group]?.dimensionExhausted = shortage.metric.dimensionExhausted
      plan.evaluations[index].failedTGAllocs[group]?.resourcesExhausted = shortage.metric.resourcesExhausted
    }
  }
}

extension WaitReason {
  /// Nil unless more free capacity would end the wait.
  var capacityShortage: Shortage? {
    switch self {
    case .resources(let shortage): shortage
    case .disk(_, let shortage) where shortage.metric.nodesExhausted > 0: shortage
    default: nil
    }
  }
}
