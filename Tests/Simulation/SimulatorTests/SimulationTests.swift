import Simulation
import TestKit
import Testing

/// The simulator itself: `make test-long NAME=sim` runs many more seeds.
@Suite struct SimulationTests {
  @Test func manySeedsFindNothingAndEveryFaultHappens() {
    var coverage = Coverage()
    for seed in 1...Sample.size(20, of: 120) as ClosedRange<UInt64> {
      let result = Simulator(Plan(seed: seed)).run()
      #expect(result.failure == nil, "seed \(seed)")
      #expect(!result.isUndecided, "seed \(seed)")
      coverage.add(result.coverage)
    }
    if Sample.isFull { #expect(coverage.missing(from: .registers).isEmpty) }
  }

  @Test func disturbedElectionsFindNothing() {
    var coverage = Coverage()
    for seed in 1...Sample.size(8, of: 30) as ClosedRange<UInt64> {
      let result = Simulator(Plan(elections: seed)).run()
      #expect(result.failure == nil, "seed \(seed)")
      coverage.add(result.coverage)
    }
    if Sample.isFull { #expect(coverage.missing(from: .elections).isEmpty) }
  }

  /// Found by the simulator; each was a fault of the core or of the shell once.
  @Test(
    arguments: [
      3,  // what was committed before the disk was full named entries that the disk had of an older leader
      82,  // a follower that was down while the log was compacted was waited for with a full window
      936,  // the log was compacted beyond a snapshot while that was being sent
      996,  // a leader on its way out was the only one with the last entry and did not stand
      1816,  // a server with an older disk had forgotten that at its next restart
      21815,  // entries that were handed out before a snapshot was installed were applied to it again
    ] as [UInt64])
  func whatOnceFailed(seed: UInt64) {
    var plan = Plan(seed: seed)
    // As it was then.
    plan.straying = 0
    plan.pieceBytes = 24
    #expect(Simulator(plan).run().failure == nil)
  }

  /// Here the simulator was wrong: it blamed leaders that still stood still when faults ended.
  @Test(arguments: [20_715, 23_313] as [UInt64]) func whatWasNoFailure(seed: UInt64) {
    var plan = Plan(seed: seed)
    plan.pieceBytes = 24
    #expect(Simulator(plan).run().failure == nil)
  }

  /// Found by the first run of 100,000 seeds.
  @Test(
    arguments: [
      16905,  // who was left alone by a change of the members stood at its start, within the lease of its former leader
      24160,  // the simulator's own: a snapshot that was finished late took the place of a newer one
      // Its own as well: a disk was set back while the leader was down that alone knew of what was on it.
      370_923, 389_979,
    ] as [UInt64])
  func whatFailedLater(seed: UInt64) { #expect(Simulator(Plan(seed: seed)).run().failure == nil) }

  @Test func aMinorityInTroubleCostsNobodyItsLeader() {
    var coverage = Coverage()
    for seed in 1...Sample.size(6, of: 40) as ClosedRange<UInt64> {
      let result = Simulator(Plan(minority: seed)).run()
      #expect(result.failure == nil, "seed \(seed)")
      coverage.add(result.coverage)
    }
    if Sample.isFull { #expect(coverage.missing(from: .minority).isEmpty) }
  }

  @Test func aSeedReplaysExactly() {
    var first: [String] = []
    var second: [String] = []
    let one = Simulator(Plan(seed: 17), trace: { first.append($0) }).run()
    let other = Simulator(Plan(seed: 17), trace: { second.append($0) }).run()
    #expect(first == second)
    #expect(one.events == other.events && one.time == other.time)
    #expect(first.count > 100)
  }

  /// A simulator that can't fail proves nothing.
  @Test(arguments: [ShellBug.readsLocally, .answersBeforeCommit, .skipsTruncation, .appliesTwiceAfterRestart])
  func deliberateMistakesAreCaught(bug: ShellBug) {
    let caught = (1...300 as ClosedRange<UInt64>).first { Simulator(Plan(seed: $0), bug: bug).run().failure != nil }
    #expect(caught != nil)
  }

  @Test func aFailureIsShrunkToFewerFaultsThatStillShowIt() throws {
    let seed = try #require(
      (1...300 as ClosedRange<UInt64>).first { seed in
        let plan = Plan(seed: seed)
        return plan.faults.count > 4 && Simulator(plan, bug: .readsLocally).run().failure != nil
      })
    let plan = Plan(seed: seed)
    let small = Simulator.shrink(plan, bug: .readsLocally)
    #expect(small.faults.count < plan.faults.count)
    #expect(small.faults.allSatisfy { fault in plan.faults.contains { $0.at == fault.at && $0.fault == fault.fault } })
    #expect(Simulator(small, bug: .readsLocally).run().failure != nil)
  }
}
