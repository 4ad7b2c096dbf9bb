/// A few features on one or two nodes, for a short time.
///
/// Some faults need three or four features to meet in one instance, with no other node to fall back on. Among all features that
/// happens once in many thousand seeds, and another step then usually explains what went wrong. A theme only narrows the choice:
/// the jobs, the steps and their times are drawn as in any scenario.
struct Theme {
  let nodes: Int
  let mostJobs: Int
  let features: [Feature]

  /// For how long operations begin.
  static let duration: Milliseconds = 20_000
  /// The seeds that end in these digits have a theme.
  private static let byLastDigit: [UInt64: [Theme]] = [3: ofPlacement, 5: ofRecovery]

  private static let ofPlacement: [Theme] = [
    Theme(nodes: 1, mostJobs: 1, features: [.service, .overlap, .canary, .drain, .slowStop, .update]),
    Theme(nodes: 1, mostJobs: 1, features: [.service, .restart, .crash, .crashLoop, .staticPort, .update]),
    Theme(nodes: 2, mostJobs: 1, features: [.service, .severalGroups, .distinct, .inPlaceUpdate, .failingCheck]),
    Theme(nodes: 2, mostJobs: 1, features: [.service, .template, .autoRevert, .failingCheck, .scale, .spread]),
    Theme(
      nodes: 2, mostJobs: 1,
      features: [.system, .severalGroups, .canary, .distinct, .update, .inPlaceUpdate, .jobRestart]),
    Theme(nodes: 2, mostJobs: 3, features: [.service, .scarcity, .preemption, .disconnect, .partition, .join]),
    Theme(nodes: 2, mostJobs: 3, features: [.service, .sysbatch, .dispatch, .scarcity, .preemption, .join]),
  ]

  private static let ofRecovery: [Theme] = [
    Theme(nodes: 2, mostJobs: 1, features: [.service, .crash, .limitedReschedule, .update]),
    Theme(nodes: 2, mostJobs: 1, features: [.system, .untidyStart, .restart, .update]),
    Theme(nodes: 2, mostJobs: 1, features: [.service, .untidyStart, .template, .autoRevert]),
    Theme(nodes: 1, mostJobs: 1, features: [.service, .template, .autoRevert, .allocationStop]),
    Theme(nodes: 2, mostJobs: 4, features: [.service, .scarcity, .preemption, .disconnect, .partition]),
    Theme(nodes: 2, mostJobs: 1, features: [.service, .disconnect, .partition, .canary, .update, .crash]),
  ]

  /// Returns the theme of every fifth seed. The themes take turns.
  static func of(seed: UInt64) -> Theme? {
    byLastDigit[seed % 10].map { $0[Int(seed / 10 % UInt64($0.count))] }
  }
}

extension ScenarioGenerator {
  mutating func take(_ theme: Theme) {
    self.theme = theme
    scenario.features = theme.features
    scenario.cluster.nodes = theme.nodes
    scenario.cluster.preempts = theme.features.contains(.preemption)
  }
}
