import Codec
import Model
import State

/// Enters what the pass has found into the plan.
extension NodePass {
  /// They are occupied, so `fill` has not noted what rules them out.
  mutating func countExcludedNodes(_ columns: NodeColumns) {
    for slot in excluded.records.compactMap({ columns.slot(of: $0.value.nodeID) }) where columns.isCandidate(slot) {
      guard selection.isInPool(slot, columns), selection.isInDatacenter(slot, columns),
        let reason = failedConstraint(on: slot, columns)
      else { continue }

      counts.evaluated += 1
      counts.filter(reason, slot, columns)
    }
  }

  private func addWaits(_ metric: AllocMetric, to plan: inout SchedulingRun) {
    for (allocation, due) in delayed { plan.waits.add(.delay(allocation, until: due), to: group.name) }

    let exhausted: Set<Int> = Set(counts.exhaustedSlots.map(Int.init))
    if let quotaShortage, !exhausted.isEmpty { plan.waits.add(quotaShortage.reason, to: group.name) }

    for version in [(job: job, group: group)] + resumed {
      let nodes = waiting.filter { $0.version == version.job.version && exhausted.contains($0.slot) }
      if nodes.isEmpty { continue }

      let ids: Set<Identifier> = Set(nodes.map { plan.columns.ids[$0.slot] })
      let shortage: Shortage = .init(job: version.job, group: version.group, metric: metric, nodes: ids)
      plan.waits.add(nodes.allSatisfy(\.lacksVolume) ? .volume(shortage) : .resources(shortage), to: group.name)
    }
  }

  func finish(_ plan: inout SchedulingRun, runsNowhere: Bool) {
    plan.annotations.desiredTGUpdates[group.name] = updates
    var metric = counts.metric(plan.columns, group)
    plan.availability(selection, among: scope, into: &metric)

    addWaits(metric, to: &plan)
    if runsNowhere, nameIndex == 0, plan.waits[group.name].isEmpty {
      let shortage: Shortage = .init(job: job, group: group, metric: metric, nodes: [])
      let slots: Range<Int> = scope ?? 0..<plan.columns.count
      plan.waits.add(shortage.reasonWithoutFeasibleNode(among: slots, plan.state, plan.columns), to: group.name)
    }

    if !placed.isEmpty {
      for index in placed { plan.plan.placements[index].metric = plan.plan.metrics.count }
      plan.plan.metrics.append(PlacementMetric(metric))
    }
    plan.queued[group.name, default: 0] += counts.exhaustedSlots.count
    if counts.exhaustedSlots.isEmpty {
      plan.placementMetrics[group.name] = metric
    } else {
      metric.coalescedFailures = counts.exhaustedSlots.count - 1
      metric.quotaExhausted = quotaShortage?.excess.map(\.metricText) ?? []
      plan.failed[group.name] = metric
      plan.classEligibility.merge(feasibility.eligibility(plan.columns)) { $0 || $1 }
      plan.escapesClasses = plan.escapesClasses || feasibility.escapesClasses
    }
  }
}
