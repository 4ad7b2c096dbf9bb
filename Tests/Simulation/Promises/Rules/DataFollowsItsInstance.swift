/// Promise 5.
extension ClusterHistory {
  var data: [Violation] {
    runsByInstance.flatMap { all in
      // A canary has a disk of its own.
      let runs: [Run] = all.filter { allocation(of: $0)?.wasEver(\.isCanary) == false }
      return runs.enumerated().compactMap { position, run -> Violation? in
        guard shape(of: run).disk != .ephemeral, let writer = runs[..<position].last(where: { $0.lastToken != nil }),
          run.start.token != writer.lastToken, mustInherit(run, from: writer, among: all)
        else { return nil }

        let rule: Rule = run.start.token.isEmpty ? .dataLost : .staleData
        return Violation(
          rule, at: run.start.time,
          "\(run) lacks the last write of \(writer)" + circumstances(of: writer, at: run.start.time))
      }
    }
  }

  private func mustInherit(_ run: Run, from writer: Run, among all: [Run]) -> Bool {
    guard let old = allocation(of: writer), let new = allocation(of: run) else { return false }
    let time: Milliseconds = run.start.time
    if old === new { return true }

    // Of two copies that ran side by side, either may be the one that stays.
    let isForked: Bool = all.contains { other in
      other.start.allocation != old.first.id && other.start.time < time && other.endedAt > writer.start.time
    }
    let wasRemoved: Bool = views(from: writer.start.time, to: time).contains {
      $0.job(old.job.id).map { $0.isStopped || $0.count(of: run.start.group) <= run.start.index } ?? true
    }
    if isForked || new.placedBy < old.placedBy || wasRemoved || wasRestored(from: old.placedAfter, to: time) {
      return false
    }
    if run.start.node == writer.start.node { return true }

    // A complete drain tells the operator that the node may be turned off, so that is no excuse.
    let source: Int = writer.start.node
    let wasRetired: Bool = steps([.retire], from: writer.endedAt + 1, to: time).contains {
      $0.node == source && $0.time > writer.endedAt
    }
    return shape(of: run).disk == .migrating && (wasRetired || !wasLost(source, from: new.placedAfter, to: time))
  }
}
