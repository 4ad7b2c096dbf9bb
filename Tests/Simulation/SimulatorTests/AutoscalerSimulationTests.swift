import Simulation
import Testing

struct AutoscalerSimulationTests {
  @Test func policiesHoldUnderFaults() {
    var occurred: Set<AutoscalerSimulation.Occurrence> = []
    for seed in 1...12 as ClosedRange<UInt64> {
      let simulation = AutoscalerSimulation(seed: seed)
      simulation.run()
      #expect(simulation.failure == nil, "serai-sim --autoscaler --seed \(seed) --trace")
      occurred.formUnion(simulation.occurred)
    }
    #expect(occurred == Set(AutoscalerSimulation.Occurrence.allCases))
  }

  @Test(arguments: [
    (AutoscalerBug.skipsCheckAndSet, "scaled from"), (.takesMissingForZero, "without data"),
    (.hidesDrains, "without being drained"), (.hidesDeployments, "during a deployment"), (.runsFast, "of a cooldown"),
  ]) func aMistakeIsCaught(bug: AutoscalerBug, violation: String) {
    let isCaught = (1...25 as ClosedRange<UInt64>).contains { seed in
      let simulation = AutoscalerSimulation(seed: seed, bug: bug)
      simulation.run()
      return simulation.failure?.contains(violation) == true
    }
    #expect(isCaught)
  }
}
