/// Property 6. `DecisionAudit` judges promotions and successes.
extension ClusterHistory {
  var falseHealth: [Violation] {
    lasting(.falseHealth) { job, view in
      let kind: JobShape.Kind = shape(of: job).kind
      guard kind == .service || kind == .system else { return nil }

      // A snapshot says what was true when it was saved, until the nodes have reported.
      let start: Milliseconds = horizon(at: view.time)
      if wasRestored(from: start, to: view.time) { return nil }

      let silences: [Step] = steps(Self.nodeFaults, from: view.time + cluster.latency, to: start)
      let overstated: GroupView? = job.groups.first { group in
        let wanted: Int = kind == .service ? group.count : job.live(of: group.number).count
        let claimed: Int = job.health == "healthy" ? max(wanted, group.passing) : group.passing
        let serving: Int = job.allocations(of: group.number).count { allocation in
          let heard: Milliseconds = lastReport(of: allocation.node, since: start, by: view.time)
          return !silences.contains { $0.node == allocation.node }
            && runs(of: allocation.id).contains { $0.served(from: heard, to: view.time) }
        }
        return claimed > serving
      }
      return overstated.map { "\(job.id).\($0.number) has more passing instances than serve on nodes that are heard" }
    }
  }

  /// Between two faults a node may have had the time for a heartbeat, but not for its reports.
  private func lastReport(of node: Int, since start: Milliseconds, by end: Milliseconds) -> Milliseconds {
    let faults: [Step] = steps(Self.nodeFaults, from: start, to: end).filter { $0.node == node }
    let unreported: Step? = faults.first { first in
      faults.contains { $0.time > first.until && $0.time < first.until + cluster.latency }
    }
    guard let unreported, excuses(.notYetHeard, if: unreported.time - cluster.latency < start) else { return start }
    return unreported.time - cluster.latency
  }
}
