package import Promises

/// Tries every sequence of events up to a length, on the real state, scheduler and duties.
///
/// The search is breadth-first and continues from each state once. It keeps a shortest history for each broken rule.
package struct ExhaustiveSearch {
  /// For each broken rule, a history and what it has broken.
  package private(set) var counterexamples: [Rule: String] = [:]
  package private(set) var eventCount: Int = 0
  private var seen: Set<Int> = []
  private var shortestLengths: [Rule: Int] = [:]
  private let depth: Int

  private typealias Branch = (cluster: SmallCluster, events: [SmallEvent])

  package init(_ setup: SmallSetup, depth: Int) {
    self.depth = depth

    var frontier: [Branch] = [(SmallCluster(setup), [])]
    noteViolations(of: frontier[0])
    seen.insert(frontier[0].cluster.fingerprint)

    while depth > 0, !frontier.isEmpty {
      var next: [Branch] = []
      while let branch = frontier.popLast() { expand(branch, into: &next) }
      frontier = next
    }
  }

  /// The states from which the search has continued.
  package var stateCount: Int { seen.count }

  private mutating func expand(_ start: Branch, into next: inout [Branch]) {
    let remaining = depth - start.events.count - 1
    assert(remaining >= 0)

    let policy = start.cluster.setup.policy
    let needsFeature = remaining == 0 && !start.events.contains(where: policy.matters)

    for event in start.cluster.possibleEvents(areLast: remaining == 0) where !needsFeature || policy.matters(to: event)
    {
      var branch: Branch = (start.cluster, start.events + [event])
      branch.cluster.violations = []
      branch.cluster.play(event)
      eventCount += 1
      noteViolations(of: branch)

      guard remaining > 0, seen.insert(branch.cluster.fingerprint).inserted else { continue }

      // Nine in ten states are one event from the end. Continuing from them at once keeps them out of memory.
      if remaining == 1 { expand(branch, into: &next) } else { next.append(branch) }
    }
  }

  private mutating func noteViolations(of branch: Branch) {
    for violation in branch.cluster.violations where branch.events.count < shortestLengths[violation.rule] ?? .max {
      let events = branch.events.map { "\($0)".replacing("Promises.GroupShape.Flaw.", with: "") }
      counterexamples[violation.rule] = "\(events.joined(separator: ", ")): \(violation.text)"
      shortestLengths[violation.rule] = events.count
    }
  }
}
