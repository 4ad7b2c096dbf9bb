/// Promise 3.
extension ClusterHistory {
  var health: [Violation] { falseHealth + prematureLosses + runs.compactMap(useOfDeadDevice) }

  /// Work neither starts nor stays on a GPU with a fatal error, once its agent has had the time to tell the servers.
  private func useOfDeadDevice(_ run: Run) -> Violation? {
    for fault in deviceFaults(of: run, by: run.endedAt) {
      let end: Milliseconds = min(fault.until, run.signalledAt ?? run.endedAt, views.last?.time ?? 0)
      var start: Milliseconds = fault.time
      var deadline: Milliseconds = max(start + cluster.heartbeat, run.start.time)

      while deadline < end {
        guard excuses(.notYetHeard, if: wasCutOff(run.start.node, from: start, to: deadline)) else {
          return Violation(.deadDeviceUsed, at: deadline, "\(run) works on a GPU that has failed")
        }
        start = deadline
        deadline += cluster.heartbeat
      }
    }
    return nil
  }

  private var falseHealth: [Violation] {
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

  /// After an outage of the servers, nodes have `failover_heartbeat_ttl` to return.
  private var prematureLosses: [Violation] {
    steps.filter { $0.action == .killServers && $0.until - $0.time > cluster.heartbeat }.compactMap { outage in
      let end: Milliseconds = outage.until + cluster.failover - 2 * cluster.latency
      let grace: ArraySlice<ClusterView> = views(from: outage.time, to: end).dropLast()

      // These fell silent during the outage, and have not been heard since.
      for fault in steps(Self.nodeFaults, from: outage.until, to: outage.until) where fault.time >= outage.time {
        guard let node = fault.node,
          !excuses(.nodeLost, if: wasCutOff(node, from: outage.time - cluster.heartbeat, to: outage.time - 1)),
          let view = grace.first(where: { $0.time < fault.until && $0.node(node)?.status == "down" }),
          !wasRestored(from: outage.time - cluster.heartbeat, to: view.time)
        else { continue }
        return Violation(
          .lostTooEarly, at: view.time, "node \(node) is down \(view.time - outage.until) ms after an outage")
      }
      return nil
    }
  }
}
