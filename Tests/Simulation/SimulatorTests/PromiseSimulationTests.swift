import Promises
import Simulation
import TestKit
import Testing

/// All features together, checked against the promises. `make test-long NAME=sim` runs many more seeds.
@Suite struct PromiseSimulationTests {
  @Test func noSeedBreaksARule() {
    var pairs = FeaturePairs()

    for seed in Sample.last(8, of: Array(1...100) as [UInt64]) {
      let run = CombinedRun(Scenario(seed: seed), seed: seed)

      #expect(run.violations.isEmpty, "seed \(seed)")
      pairs.add(run.history)
    }

    guard Sample.isFull else { return }
    for feature in [
      Feature.drain, .reboot, .partition, .restore, .lateReport, .clockStep, .severalGroups, .hostVolume, .device,
      .container,
    ] {
      #expect(pairs.haveMet(feature, .update), "\(feature)")
    }
    #expect(pairs.haveMet(.leaderGroup, .checkpoint))
  }

  @Test func aSeedGivesTheSameRunEveryTime() {
    func trace(_ seed: UInt64) -> [String] {
      var lines: [String] = []
      _ = CombinedRun(Scenario(seed: seed, duration: 10_000), seed: seed) { lines.append($0) }
      return lines
    }
    let first = trace(1)
    #expect(trace(1) == first)
    #expect(trace(2) != first)
  }
}
