/// Property 1. Whether a plan overbooks a node is checked by `PlanValidator`.
extension ClusterHistory {
  var limits: [Violation] { brokenConstraints + brokenDistinctions + exceededQuota + sharedGrants }

  private var brokenConstraints: [Violation] {
    allocations.compactMap { allocation in
      let time: Milliseconds? = allocation.firstTime {
        $0.isLive && !isFeasible($0.node, for: $0.group, of: shape(revision: $0.revision))
      }
      return time.map { Violation(.constraintBroken, at: $0, "\(allocation) is on a node that its version excludes") }
    }
  }

  private var brokenDistinctions: [Violation] {
    lasting(.distinctBroken) { job, _ in
      let live: [AllocationView] = job.live
      for (position, one) in live.enumerated() {
        let rival: AllocationView? = live[..<position].filter { !excuses(.secondCopy, if: isReturnedCopy($0, of: one)) }
          .first { other in
            [one, other].allSatisfy { shape(revision: $0.revision).separates(other, from: one.group, on: one.node) }
          }
        if let rival { return "\(job.id) has allocations on nodes \(rival.node) and \(one.node)" }
      }
      return nil
    }
  }

  /// An original does not count against the replacement that has stood in for it while it was disconnected.
  private func isReturnedCopy(_ one: AllocationView, of other: AllocationView) -> Bool {
    guard one.group == other.group, one.index == other.index else { return false }
    if shape(revision: one.revision).isOnEveryNode { return false }
    return [one, other].contains { allocation($0.id)?.wasEver { $0.clientStatus == "unknown" } == true }
  }

  private var exceededQuota: [Violation] {
    lasting(.quotaExceeded) { job, view in
      guard cluster.quota > 0, job.id == view.jobs.first?.id else { return nil }
      return demand(of: view.jobs.flatMap(\.live)) > cluster.quota ? "the jobs use more than their quota" : nil
    }
  }

  /// A GPU and a single-writer volume have one user at a time. A node knows what it runs, so no fault excuses this.
  private var sharedGrants: [Violation] {
    let users = runs.filter { !$0.start.devices.isEmpty || group(of: $0).volume != .unused }

    return users.enumerated().flatMap { position, new in
      users[..<position].filter { $0.start.node == new.start.node && $0.endedAt > new.start.time }.compactMap { old in
        if let device = new.start.devices.first(where: old.start.devices.contains) {
          return Violation(.deviceShared, at: new.start.time, "\(new) gets \(device), which \(old) still uses")
        }
        guard group(of: old).volume.excludes(group(of: new).volume) else { return nil }
        return Violation(.secondWriter, at: new.start.time, "\(new) and \(old) write to a single-writer volume")
      }
    }
  }
}
