import Testing

@testable import Autoscaler

struct ScalingDecisionTests {
  private func decision(_ checks: String, current: Int, _ readings: Reading...) throws -> Decision {
    Decision(try #require(try policies(poolFile(checks)).first), current: current, readings: readings)
  }

  @Test(
    arguments: [
      ("target = 70", 10, 80, 12), ("target = 70", 10, 70.5, 10), ("target = 70", 10, 35, 5),
      ("target = 100", 10, 110, 11),
      ("target = 10", 0, 25, 3), ("target = 10", 0, 10, 1), ("target = 10", 0, 0, 0), ("target = 10", 3, 0.001, 1),
      ("target = 10", 3, -5, 0), ("target = 0", 2, 3, 6), ("target = 10\nthreshold = 0.5", 4, 14, 4),
      ("target = 1\nmax_scale_up = 2", 4, 9, 6), ("target = 9\nmax_scale_down = 1", 4, 1, 3),
      ("target = 1e-300", 4, 1e300, 1_000_000_000),
    ] as [(String, Int, Double, Int)]) func targetValue(options: String, current: Int, value: Double, wanted: Int)
    throws
  {
    #expect(try decision(check("target-value", options), current: current, .values([0, value])).wanted == wanted)
  }

  @Test(
    arguments: [
      ("delta = 2", [70, 71, 72, 73, 74], 12), ("delta = 2", [69, 71, 72, 73, 74], 10),
      ("delta = 2", [100, 71, 72, 73, 74], 10), ("delta = -20\nwithin_bounds_trigger = 1", [80], 0),
      ("percentage = 10\nwithin_bounds_trigger = 1", [80], 11),
      ("percentage = -25\nwithin_bounds_trigger = 1", [80], 8),
      ("value = 3\nwithin_bounds_trigger = 2", [80, .nan, 80], 3),
    ] as [(String, [Double], Int)]) func threshold(options: String, values: [Double], wanted: Int) throws
  {
    let block = check("threshold", "lower_bound = 70\nupper_bound = 100\n" + options)
    #expect(try decision(block, current: 10, .values(values)).wanted == wanted)
  }

  @Test func theLimitsHaveTheLastWord() throws {
    #expect(try decision(check("fixed-value", "value = 50"), current: 2, .values([])).count == 20)
    #expect(try decision(check("pass-through"), current: 2, .values([0])).count == 1)
    #expect(try decision(check("pass-through"), current: 2, .values([7.9])).count == 7)
    #expect(try decision(check("pass-through"), current: 0, .missing("")).count == 1)
  }

  @Test(
    arguments: [
      ("", .values([9]), .values([2]), 9), ("", .values([9]), .values([5]), 9), ("", .values([2]), .values([5]), 5),
      ("", .values([3]), .values([4]), 4), ("group = \"g\"", .values([2]), .values([5]), 2),
      ("group = \"g\"", .values([2]), .values([9]), 9), ("group = \"g\"", .values([5]), .values([5]), 5),
      ("", .values([2]), .failed(""), 2), ("on_error = \"fail\"", .values([9]), .failed(""), 5),
      ("", .failed(""), .failed(""), 5), ("", .values([9]), .missing(""), 9),
      ("group = \"g\"", .values([2]), .missing(""), 5), ("", .values([2]), .values([.nan]), 5),
      ("on_error = \"fail\"", .values([9]), .values([]), 5),
    ] as [(String, Reading, Reading, Int)]) func checksCombine(
      more: String, first: Reading, second: Reading, count: Int
    )
    throws
  {
    let checks = check("pass-through", name: "a", more: more) + check("pass-through", name: "b", more: more)
    #expect(try decision(checks, current: 5, first, second).count == count)
  }
}
