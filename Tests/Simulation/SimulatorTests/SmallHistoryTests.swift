import Promises
import Simulation
import Testing

/// Every short history of one job. `make test-long NAME=sim-search` goes deeper.
@Suite struct SmallHistoryTests {
  @Test(arguments: SmallSetup.Policy.allCases, [(nodes: 1, depth: 3), (nodes: 2, depth: 3), (nodes: 3, depth: 2)])
  func noHistoryBreaksARule(policy: SmallSetup.Policy, size: (nodes: Int, depth: Int)) throws {
    let search = ExhaustiveSearch(try SmallSetup(policy, nodes: size.nodes), depth: size.depth)

    #expect(search.counterexamples == [:])
    #expect(search.stateCount > 5 && search.eventCount > 50, "events lead to new states")
  }
}
