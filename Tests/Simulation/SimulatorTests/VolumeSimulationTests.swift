import Simulation
import Testing

/// Whole clusters whose jobs claim CSI volumes. In `make test-long NAME=sim` every eighth cluster is one.
@Suite struct VolumeSimulationTests {
  private func plan(_ seed: UInt64) -> Plan {
    var plan = Plan(cluster: seed)
    (plan.hasVolumes, plan.restoresStates) = (true, false)
    plan.shorten(to: 8_000_000_000)
    return plan
  }

  @Test func noClaimIsStuckAndNoVolumeHasTwoWriters() {
    var coverage = Coverage()
    for seed in 1...3 as ClosedRange<UInt64> {
      let result = Simulator(plan(seed)).run()
      #expect(result.failure == nil, "seed \(seed)")
      coverage.add(result.coverage)
    }
    #expect(coverage[.volumeMounted] > 3)
  }

  /// Takes the first seed in which releasing a lost node's claim at once gives a volume a second writer.
  @Test func withoutAControllerALostWriterIsWaitedFor() throws {
    let plans = stride(from: 142 as UInt64, to: 800, by: 16).map { seed in
      var plan = Plan(cluster: seed)
      plan.shorten(to: 10_000_000_000)
      return plan
    }
    let found = plans.first {
      Simulator($0, bug: .detachesLiveWriters).run().failure?.contains("second writer") == true
    }
    let plan = try #require(found)
    let result = Simulator(plan).run()
    #expect(!plan.attachesVolumes && result.failure == nil && result.coverage[.lostWriterAwaited] > 0)
  }

  @Test func aNodeThatReleasesEarlyIsCaught() {
    #expect(
      (1...12 as ClosedRange<UInt64>).contains { Simulator(plan($0), bug: .releasesVolumesEarly).run().failure != nil })
  }
}
