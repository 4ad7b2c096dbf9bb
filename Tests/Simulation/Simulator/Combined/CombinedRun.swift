package import Promises

/// One scenario, simulated and checked.
package struct CombinedRun {
  package let history: ClusterHistory
  package let violations: [Violation]
  package let outcome: String

  /// - Parameter seed: decides the timing, and what the scenario leaves open.
  package init(_ scenario: Scenario, seed: UInt64, trace: ((String) -> Void)? = nil) {
    let simulator: Simulator = .init(Plan(scenario, seed: seed), trace: trace)
    let workload: CombinedWorkload = .init(simulator, scenario: scenario)
    simulator.workload = workload

    let failure: String? = simulator.run().failure
    history = workload.history
    outcome = workload.outcome

    let rule: Rule = failure?.contains("come to rest") == true ? .restless : .brokenInvariant
    violations = failure.map { [Violation(rule, at: workload.now, $0)] } ?? history.violations + workload.violations
  }
}

extension Plan {
  /// Servers with no faults but the scenario's.
  fileprivate init(_ scenario: Scenario, seed: UInt64) {
    self.init(seed: seed)
    // Followers cost a third of a run, and matter only when one of them takes over.
    voters = scenario.steps.contains { $0.feature == .election } ? 3 : 1
    hosts = voters
    nodes = scenario.cluster.nodes
    duration = (scenario.end + 1).nanoseconds
    snapshotEvery = 300
    faults = []
    lost = 0
    late = 0
    doubled = 0
    fullAtInstallation = 0
    wakesInVain = false
  }
}
