/// The ways in which one of the eight properties of docs/reference/testing.md can be broken.
package enum Rule: String, CaseIterable, Sendable {
  case constraintBroken, distinctBroken, quotaExceeded, deviceShared, secondWriter, brokenInvariant
  case outage, budgetExceeded
  case overlap
  case falseSuccess, falseCompletion, workKilled, workRedone
  case dataLost, staleData, volumeLeftBehind
  case falseHealth, deadCanaryPromoted, successWhileDown
  case unsettled, fitsButWaits, noAdvice, adviceFails
  case restless, leaderDiffers

  package var property: Int {
    switch self {
    case .constraintBroken, .distinctBroken, .quotaExceeded, .deviceShared, .secondWriter, .brokenInvariant: 1
    case .outage, .budgetExceeded: 2
    case .overlap: 3
    case .falseSuccess, .falseCompletion, .workKilled, .workRedone: 4
    case .dataLost, .staleData, .volumeLeftBehind: 5
    case .falseHealth, .deadCanaryPromoted, .successWhileDown: 6
    case .unsettled, .fitsButWaits, .noAdvice, .adviceFails: 7
    case .restless, .leaderDiffers: 8
    }
  }
}

package struct Violation: Sendable, CustomStringConvertible {
  package let rule: Rule
  package let time: Milliseconds
  package let text: String

  package init(_ rule: Rule, at time: Milliseconds, _ text: String) {
    self.rule = rule
    self.time = time
    self.text = text
  }

  package var description: String { "property \(rule.property) (\(rule)) at \(time) ms: \(text)" }
}

extension ClusterHistory {
  /// What must never have happened. `unsettled` has what must not stay.
  package var violations: [Violation] {
    // The cause of what happened just now may not be in any view yet.
    let end: Milliseconds = (views.last?.time ?? 0) - cluster.latency
    let found = limits + runs.compactMap(outage) + overlaps + completion + repetition + data + falseHealth
    return found.filter { $0.time <= end }.sorted { $0.time < $1.time }
  }

  /// Reports, once, what `find` says of a job in every view for longer than the cluster needs to react.
  /// What follows a colon is detail, such as the job's own reason. It may change without starting the time anew.
  /// `find` must keep no state, because it is not asked about every view.
  func lasting(_ rule: Rule, _ find: (JobView, ClusterView) -> String?) -> [Violation] {
    func subject(of text: String) -> Substring { text.prefix { $0 != ":" } }

    var since: [Substring: Milliseconds] = [:]
    var found: [Violation] = []

    func judge(_ view: ClusterView) {
      let texts: [String] = view.jobs.compactMap { find($0, view) }
      let subjects = texts.map(subject)
      since = since.filter { subjects.contains($0.key) }

      for (text, key) in zip(texts, subjects) where !found.contains(where: { subject(of: $0.text) == key }) {
        let start: Milliseconds = since[key] ?? view.time
        let hadLeader: Bool = !excuses(.momentary, if: !steps(Self.serverFaults, from: start, to: view.time).isEmpty)
        since[key] = hadLeader ? start : view.time
        guard hadLeader, !excuses(.momentary, if: view.time - start <= cluster.latency) else { continue }
        found.append(Violation(rule, at: start, text))
      }
    }

    // What begins in a stretch of `latency` and lasts for longer than that is true in the stretch's last view. So the others
    // need judging only if that view shows something, or if an earlier finding goes on.
    var rest = views[...]
    while let start = rest.first?.time {
      let stretch = rest.prefix { $0.time - start <= cluster.latency }
      rest = rest.dropFirst(stretch.count)

      let last = stretch[stretch.endIndex - 1]
      if since.isEmpty, last.jobs.allSatisfy({ find($0, last) == nil }) { continue }
      for view in stretch { judge(view) }
    }
    return found
  }
}
