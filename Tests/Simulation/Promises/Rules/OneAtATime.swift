/// Promise 4.
extension ClusterHistory {
  var overlaps: [Violation] {
    runsByInstance.flatMap { runs in
      runs.enumerated().flatMap { position, new in
        runs[..<position].filter { $0.endedAt > new.start.time }.compactMap { overlap(of: $0, and: new) }
      }
    }
  }

  private func overlap(of old: Run, and new: Run) -> Violation? {
    let time: Milliseconds = new.start.time
    guard let first = allocation(of: old), let second = allocation(of: new) else { return nil }
    let start: Milliseconds = min(first.placedAfter, second.placedAfter)
    if shape(of: new).hasCanary || wasRestored(from: start, to: time) { return nil }

    // Either may be the replacement: a node that returns starts its tasks again.
    let replaced: AllocationLife = first.placedBy <= second.placedBy ? first : second
    let replacement: AllocationLife = replaced === first ? second : first
    guard wasLost(replaced.first.node, from: replacement.placedAfter, to: time) else {
      return Violation(.overlap, at: time, "\(new) starts while \(old) still runs")
    }

    guard shape(of: old).forbidsSecondCopy else { return nil }
    let stoppedAt: Milliseconds = replaced.firstTime { $0.desiredStatus != "run" } ?? Run.never
    let rule: Rule = stoppedAt <= time + cluster.latency ? .overlap : .forbiddenCopy
    return Violation(rule, at: time, "\(new) starts beside \(old), although the job waits for a silent node")
  }
}
