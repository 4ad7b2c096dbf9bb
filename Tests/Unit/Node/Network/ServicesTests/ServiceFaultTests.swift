import Codec
import Testing

@testable import Services

@Suite struct ServiceFaultTests {
  /// The state after each step, which is a second, a condition and the number of failures so far.
  private func states(_ steps: [(Int64, ServiceFault.Condition, Int)], from first: ServiceFault = ServiceFault())
    -> [String]
  {
    var fault = first
    return steps.map { second, condition, failures in
      let now = Timestamp(nanoseconds: 0) + .seconds(second)
      fault.note(condition, failures: failures, startLimit: .seconds(300), now: now)
      return fault.isLasting ? "out" : fault.exists ? "fault" : "in"
    }
  }

  @Test func aFaultCountsAfterTenSecondsAndUntilTheNextPass() {
    #expect(states([(0, .faulty, 0), (9, .passing, 0), (15, .faulty, 0)]) == ["fault", "in", "fault"])
    #expect(
      states([(0, .faulty, 1), (10, .faulty, 1), (60, .unproven, 1), (61, .restarting, 1), (62, .passing, 1)])
        == ["fault", "out", "out", "out", "in"])
  }

  @Test func anOrderedRestartIsNoFaultUntilItsLimitOrAFailure() {
    let restart: [(Int64, ServiceFault.Condition, Int)] = [(0, .restarting, 0), (1, .faulty, 0), (200, .faulty, 0)]
    #expect(states(restart) == ["in", "in", "in"])
    #expect(states(restart + [(300, .faulty, 0)]).last == "out")
    #expect(states(restart + [(201, .faulty, 1)]).last == "out")
    #expect(
      states(restart + [(201, .passing, 0), (202, .faulty, 0), (212, .faulty, 0)]).suffix(2) == ["fault", "out"])
  }

  @Test func theNextAgentWaitsForAPass() {
    #expect(states([(0, .unproven, 0), (1, .passing, 0)], from: ServiceFault(isLasting: true)) == ["out", "in"])
  }
}
