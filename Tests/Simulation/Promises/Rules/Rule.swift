/// The ways in which a promise of docs/jobs/promises.md can be broken.
package enum Rule: String, CaseIterable, Sendable {
  case falseSuccess, falseCompletion, unmetDependency, successDisputed, workKilled
  case workRedone, launchReplayed, rowRepeated
  case falseHealth, falseStatus, lostTooEarly, deadDeviceUsed
  case deadCanaryPromoted, successWhileDown, successOnNoNode
  case overlap, forbiddenCopy
  case dataLost, staleData
  case volumeLeftBehind
  case outage, gapDespiteCanary, stoppedForMissingProgram, stoppedForMissingArtifact, haltedValueUsed, haltNeverEnds
  case budgetExceeded, recoveryIgnored, brokenNodeNotCounted, countLoweredEarly, resizeBeyondBudget, scalingUndone
  case constraintBroken, distinctBroken, quotaExceeded, tooManyRunning, timeLimitExceeded, rescheduleIgnored
  case oldVersionRescheduleIgnored, rejectedVersion, stableVersionForgotten, systemUpdateFrozen
  case deviceShared, secondWriter, mixedImages, imageNotReverted, leaderTooEarly
  case brokenInvariant
  case fitsButWaits, waitsBehindReservation, systemJobSkipsNode, falseReason, planDiffers
  case instanceNotRestored, failedNodeReused, nodeBlocksUpdate, overlapWaitsForSick
  case unsettled, periodicStopped, commandIgnored, soundVersionFails
  case noAdvice, adviceFails, valueFrozen, goodValueHalted, failedMoveHidden, rebalanceNeverEnds

  package var promise: Int {
    switch self {
    case .falseSuccess, .falseCompletion, .unmetDependency, .successDisputed, .workKilled: 1
    case .workRedone, .launchReplayed, .rowRepeated: 2
    case .falseHealth, .falseStatus, .lostTooEarly, .deadDeviceUsed, .deadCanaryPromoted, .successWhileDown,
      .successOnNoNode:
      3
    case .overlap, .forbiddenCopy: 4
    case .dataLost, .staleData, .volumeLeftBehind: 5
    case .outage, .gapDespiteCanary, .stoppedForMissingProgram, .stoppedForMissingArtifact, .haltedValueUsed,
      .haltNeverEnds, .budgetExceeded, .recoveryIgnored, .brokenNodeNotCounted, .countLoweredEarly,
      .resizeBeyondBudget, .scalingUndone:
      6
    case .constraintBroken, .distinctBroken, .quotaExceeded, .tooManyRunning, .timeLimitExceeded, .rescheduleIgnored,
      .oldVersionRescheduleIgnored, .rejectedVersion, .stableVersionForgotten, .systemUpdateFrozen, .deviceShared,
      .secondWriter, .mixedImages, .imageNotReverted, .leaderTooEarly, .brokenInvariant:
      7
    case .fitsButWaits, .waitsBehindReservation, .systemJobSkipsNode, .falseReason, .planDiffers, .instanceNotRestored,
      .failedNodeReused, .nodeBlocksUpdate, .overlapWaitsForSick:
      8
    case .unsettled, .periodicStopped, .noAdvice, .adviceFails, .valueFrozen, .goodValueHalted, .failedMoveHidden,
      .rebalanceNeverEnds, .commandIgnored, .soundVersionFails:
      9
    }
  }

  /// Serai is known to break these, and the page on promises says so. They are counted, but fail no run.
  package static let knownFailures: Set<Rule> = []

  package var verdict: String { Self.knownFailures.contains(self) ? "known failure" : "FAILURE" }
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

  package var isKnownFailure: Bool { Rule.knownFailures.contains(rule) }
  package var description: String { "promise \(rule.promise) (\(rule)) at \(time) ms: \(text)" }
}

extension ClusterHistory {
  /// What must never have happened. `unsettled` has what must not stay.
  package var violations: [Violation] {
    // The cause of what happened just now may not be in any view yet.
    let end: Milliseconds = (views.last?.time ?? 0) - cluster.latency
    return [
      completion, repetition, health, overlaps, data, outages, jobRules, exclusiveUse, versions, images, waiting, moves,
    ]
    .flatMap(\.self).filter { $0.time <= end }.sorted { $0.time < $1.time }
  }

  /// For a message: what was done to a run's job and node in the ten seconds before.
  func circumstances(of run: Run, at time: Milliseconds) -> String {
    let recent: [Step] = steps(Action.allCases, from: time - 10_000, to: time).filter {
      $0.job.isEmpty ? $0.node == nil || $0.node == run.start.node : $0.job == run.start.job
    }
    return recent.isEmpty ? "" : ", after " + recent.map(\.action.rawValue).joined(separator: ", ")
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
        let hadLeader: Bool = !excuses(.noLeader, if: !steps(Self.serverFaults, from: start, to: view.time).isEmpty)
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
