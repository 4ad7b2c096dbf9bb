/// Property 3.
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

    // A canary always may. Otherwise the job has to allow it, and have no data that two copies would share.
    let hasCanary: Bool = first.first.isCanary || second.first.isCanary
    if excuses(.canary, if: hasCanary && !shape(of: new).isOnEveryNode) { return nil }
    if excuses(.overlapAllowed, if: shape(of: new).allowsOverlap(in: new.start.group)) { return nil }

    // Either may be the replacement: a node that returns starts its tasks again.
    let replaced: AllocationLife = first.placedBy <= second.placedBy ? first : second
    let replacement: AllocationLife = replaced === first ? second : first
    if wasRestored(from: replaced.placedAfter, to: time) { return nil }

    // What was given up with its node may still be stopping when its replacement is replaced.
    let givenUp: Milliseconds = replaced.firstTime { $0.clientStatus == "lost" } ?? Run.never
    guard excuses(.nodeLost, if: wasLost(replaced.first.node, from: min(replacement.placedAfter, givenUp), to: time))
    else {
      return Violation(.overlap, at: time, "\(new) starts while \(old) still runs")
    }

    guard shape(of: old).forbidsSecondCopy else { return nil }
    if excuses(.jobStopped, if: wasCommanded([.stop], replaced, by: replacement.placedBy)) { return nil }
    return Violation(.overlap, at: time, "\(new) starts beside \(old), although the job waits for a silent node")
  }
}
