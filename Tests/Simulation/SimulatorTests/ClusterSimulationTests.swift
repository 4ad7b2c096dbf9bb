import Simulation
import TestKit
import Testing

/// Whole clusters: real servers with scheduler and duties, worker nodes, operators. `make test-long NAME=sim` runs many more seeds.
@Suite struct ClusterSimulationTests {
  @Test func aFewClustersComeToRestAndFaultsOfWorkersHappen() {
    var coverage = Coverage()
    var acknowledged = 0
    for seed in 1...Sample.size(3, of: 8) as ClosedRange<UInt64> {
      let result = Simulator(Plan(cluster: seed)).run()
      #expect(result.failure == nil, "seed \(seed)")
      #expect(!result.isUndecided, "seed \(seed)")
      coverage.add(result.coverage)
      acknowledged += result.acknowledged
    }

    guard Sample.isFull else { return }
    #expect(acknowledged > 100)
    for what in [Occurrence.machineKilled, .agentKilled, .taskFailed, .wallClockSet, .snapshotTaken, .leaderCrash] {
      #expect(coverage[what] > 0, "\(what)")
    }
  }

  /// Found by the simulator; each was a fault of state or scheduler once.
  @Test(
    arguments: Sample.last(
      1,
      of: [
        5,  // a switch of autopilot that was turned off came back on on every server but the leader
        13,  // what left its place got the new version although canaries had not proven it
        21,  // a promoted canary and the old allocation of its name both stayed, another went for the count
        33,  // an allocation that was given up held room again because its client still saw it run
      ] as [UInt64]))
  func whatOnceFailed(seed: UInt64) {
    var plan = Plan(cluster: seed)
    plan.changesACLs = false
    // As it was then.
    (plan.hasConstraints, plan.changesScheduler, plan.restoresStates) = (false, false, false)
    plan.wakesInVain = true
    #expect(Simulator(plan).run().failure == nil)
  }

  @Test(
    arguments: Sample.last(
      1,
      of: [
        // The replacement of one that was not heard of was updated, and replaced once more when that one was given up.
        4,
        100_197,  // a node that took nothing new held up the rollout of a system job on all nodes behind it
        20_071,  // a leader that handed over was told without end that its duties were due
        219,  // a system job's rollout ended for ever when the node that was to prove it was drained
        365,  // the simulator's own: an answer to a read of an older start
        220,  // the simulator's own: a node that only a leader of the past had heard of
        115,  // the simulator's own: a rollout with a failed allocation waits for its progress deadline
      ] as [UInt64]))
  func whatFailedLater(seed: UInt64) {
    var plan = Plan(cluster: seed)
    plan.changesACLs = false
    (plan.restoresStates, plan.wakesInVain) = (false, true)
    #expect(Simulator(plan).run().failure == nil)
  }

  /// The simulator's own: it believed a deposed leader that refused a swap because of a write that never came about.
  @Test func whatWasNoFailure() {
    var plan = Plan(cluster: 906)
    plan.changesACLs = false
    #expect(Simulator(plan).run().failure == nil)
  }

  /// Found by 100,000 short runs.
  @Test(
    arguments: [
      1_281,  // an update that fitted only with the room of what it replaces was not woken when it did
      41_410,  // servers that began while the network was parted stayed two pools of gossip
    ] as [UInt64])
  func whatFailedInAShortRun(seed: UInt64) {
    var plan = Plan(cluster: seed)
    plan.changesACLs = false
    plan.shorten(to: 5_000_000_000)
    #expect(Simulator(plan).run().failure == nil)
  }

  @Test func aClusterReplaysExactly() {
    var first: [String] = []
    var second: [String] = []
    _ = Simulator(Plan(cluster: 5), trace: { first.append($0) }).run()
    _ = Simulator(Plan(cluster: 5), trace: { second.append($0) }).run()
    #expect(first == second)
    #expect(first.count > 100)
  }

  /// A simulator that can't fail proves nothing.
  @Test(arguments: [ShellBug.beginsBeforeEnd, .answersChangesBeforeCommit, .readsAnywhere])
  func deliberateMistakesAreCaught(bug: ShellBug) {
    let caught = (1...40 as ClosedRange<UInt64>).first { Simulator(Plan(cluster: $0), bug: bug).run().failure != nil }
    #expect(caught != nil)
  }
}
