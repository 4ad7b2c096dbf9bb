import Simulation
import TestKit
import Testing

/// Clusters with standbys and a changing configuration. `make test-long NAME=sim` runs many more seeds.
@Suite struct RolloutSimulationTests {
  @Test func rolloutsKeepToMaxParallelAndComeToAnEnd() {
    var coverage = Coverage()
    // In 5 and 24 a turn took a second instance down beside one that had failed in a deployment.
    // In 148 that deployment had been replaced, and in 52 a rollout waited for an instance that found no room.
    // In 213 a turn passed an unproven instance over, in 349 an update a broken one, and 8 and 450 end in a failed deployment.
    // In 35 a value waited for instances that a failed deployment had never placed.
    // In 145 and 215 it waited for a move that found no node.
    for seed in Sample.last(3, of: [1, 2, 3, 4, 5, 6, 7, 8, 18, 24, 52, 148, 213, 215, 349, 450, 35, 145] as [UInt64]) {
      let result = Simulator(Plan(.rollouts, seed: seed)).run()
      #expect(result.failure == nil, "seed \(seed)")
      coverage.add(result.coverage)
    }
    if Sample.isFull { #expect(coverage.missing(from: .rollouts).isEmpty) }
  }

  @Test(arguments: Sample.last(1, of: [ShellBug.takesNoTurns, .beginsStandbys]))
  func deliberateMistakesAreCaught(bug: ShellBug) {
    #expect(
      (1...40 as ClosedRange<UInt64>).contains { Simulator(Plan(.rollouts, seed: $0), bug: bug).run().failure != nil })
  }

  @Test func noQuotaIsExceeded() {
    for seed in 1...Sample.size(1, of: 6) as ClosedRange<UInt64> {
      #expect(Simulator(Plan(.quotas, seed: seed)).run().failure == nil, "seed \(seed)")
    }
  }
}
