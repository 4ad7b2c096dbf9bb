import Promises
import Simulation
import TestKit
import Testing

/// All features together, checked against the promises. `make sim` runs many more seeds.
@Suite struct PromiseSimulationTests {
  @Test func onlyKnownFailuresOccur() {
    var pairs = FeaturePairs()
    // The later ones bring the rarer pairs together.
    for seed in Sample.last(8, of: Array(1...16) + [29, 30, 35, 36] as [UInt64]) {
      let run = CombinedRun(Scenario(seed: seed), seed: seed)
      #expect(run.failure == nil, "seed \(seed)")
      #expect(run.unexpectedViolations.isEmpty, "seed \(seed)")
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

  @Test(
    arguments: Sample.last(
      4,
      of: [
        377,  // Batch work succeeds while its original is disconnected.
        489,  // The only node that knows of a halt is drained.
        501,  // A system job waits to be tried again on a node that is drained.
        525,  // A drain is cancelled whose move has found no node.
        538,  // A disk is required.
        691,  // A template changes while a system job recovers from a crash loop.
        995,  // Two updates of a system job follow each other beside a bad node.
        1198,  // The second copy of a disconnected allocation moves, and overlaps.
        1223,  // The second copy of a disconnected allocation fails after a failed deployment.
        1291,  // Both the capacity and the quota are reserved.
        1306,  // A finished launch waits for its quota to repeat lost work.
        2296,  // A restore brings back an allocation whose GPU another has got.
        2492,  // The first leader after an outage stalls just before it would have marked a silent node.
        3112,  // A bad node returns during the second of two updates of a system job.
        4478,  // The second copy of a disconnected allocation uses up its checkpoint attempts.
        4597,  // The canary is unhealthy, and other allocations of its deployment are healthy.
        7162,  // A value stops working while other instances wait for their disks.
        7308,  // A job-wide `distinct_hosts` returns while an outdated allocation has it.
        9206,  // A node reboots while another one tries a bad value.
        20500,  // All instances crash in a halt, and a new version follows.
        21123,  // The node on which a system job has failed is made ineligible, which frees its rack.
        21579,  // A periodic job keeps preempting a deployment that has a broken instance.
        21878,  // A group's distinct rule returns while an outdated allocation has one.
        22056,  // A late report proves the version before a failed deployment.
        23462,  // A node joins after the only allocation of a launch was preempted.
        24295,  // The only instance is preempted in a halt.
        24521,  // A node reboots while another tries a bad value and the servers are down.
        24645,  // An update reaches an instance that waits for a move that overlaps.
        24765,  // A node joins while the second group of a launch has its first run.
        25702,  // A system job is updated beside a bad node while all others are silent.
        25747,  // Work that forbids a second copy is suspended on a node that is cut off.
        26547,  // The node of a required disk is reserved for a crashed service.
        26550,  // A restore forgets the move of an allocation whose node repeats that cause.
        26926,  // An instance that forbids a second copy is preempted on a node that is cut off.
        26623,  // A new version of a system job excludes nodes on which it runs.
        30265,  // A launch whose allocation is still stopping waits beside others that `max_running` holds back.
        31086,  // Two groups can swap their ports only when another job has freed some quota.
        1613,  // A task crashes after it has taken a value, and before it has restarted with it.
        41658,  // An allocation gets a template's turn while it fails for another reason.
        41822,  // A lost run of a launch turns out to have succeeded, after another node has joined.
        41859,  // A node's clock is set back while its agent is down, under a time limit.
        41901,  // One group of a launch has finished on a node where another is preempted.
        42151,  // An agent restarts while a template waits, and its checks have no result yet.
        44157,  // A system job's new version can run only on a node where an earlier one has failed.
        44825,  // A drained instance can return at the moment when the last one wants a template's turn.
        46249,  // A node joins after a restore, and is silent when the only server has restarted.
        46771,  // A disconnected prerequisite has succeeded, and is stopped by a drain as its node returns.
        50099,  // A drained node returns with the disk that its allocation's stand-in waits for.
        50993,  // A drain moves an earlier version to the node of its canary, under `distinct_hosts`.
        51954,  // A system allocation under `distinct_property` waits for its restart on an ineligible node.
        60106,  // A template's turn is due just after an outdated system allocation was told to move.
        60391,  // A snapshot with a purged job is restored while its node shuts down.
        60845,  // An instance recovers just before its move goes on.
        61187,  // The node on which a sysbatch job has run under `distinct_property` is due for collection.
        70965,  // A distinct rule returns while a system job runs one version with it and one without.
        71088,  // After an outage, the third leader is the first one again, which has restarted.
        72973,  // A time limit suspends finished work whose poststop task waits for the next boot.
        73050,  // A replacement is rescheduled while the lost original is still stopping.
        75409,  // Corrected times put a running allocation on probation.
        76354,  // A failed deployment is due for collection before its healthy allocations.
        75500,  // A task starts in the millisecond of the last view.
        75619,  // A job that forbids a second copy is stopped and run again while its node is cut off.
        75785,  // A shutdown interrupts the prestart task of a system job before its update.
        75879,  // The first allocation with an empty disk is replaced on its node before it starts.
        76862,  // A node is to be retired in the millisecond in which its drain is asked for.
        77145,  // A canary takes the quota that a lost instance needs, in a template rollout.
        78378,  // A turn is given just after an outage, in which another has failed with the value.
        78436,  // A restart makes the first placement of a new version of a system job.
        79824,  // Lost sysbatch work turns out to have succeeded after its rack has made up for it.
        78758,  // A finished launch makes up for a loss on a node where one of its groups has never run.
        81118,  // A system job's allocation is restarted on a node that a new distinct rule closes.
        473,  // The last instance serves again after two crashes, and an update arrives.
        81871,  // An allocation that was being moved returns, and its second copy is disconnected.
        83470,  // A single container is lost before it has reported its image.
        84245,  // A move is given up while a version with a new distinct rule waits.
        84570,  // A restore brings back a lost allocation, whose job is then purged.
        85787,  // An interrupted system allocation is collected while its next start is delayed.
        86121,  // A healthy canary is disconnected for good.
        87499,  // A restore brings back the fault of a GPU whose node is off.
        88102,  // Two leaders in a row are too short in office to notice a node that an outage has lost.
        88382,  // A system job's only outdated allocation is on an ineligible node, beside a bad one.
        89466,  // An original returns out of time while its second copy waits to be rescheduled.
        90507,  // A broken batch version is rescheduled while the next one waits for a dependency.
        92057,  // A job reserves the quota that a purged one still holds.
        90927,  // A held node returns for a heartbeat, and is cut off again before its reports.
        92921,  // An allocation crashes while an operator moves it.
        94187,  // A job that was purged has only an unpromoted version left in its second life.
        94945,  // A system update begins while only its bad node is eligible.
        95208,  // A system update begins while the only good node fails its check.
        97364,  // A gang fits only in one order of its three groups.
        97818,  // A shutdown ends the try of a bad value.
        98524,  // A single container crashes before it has reported its image.
        100496,  // A serving replacement that was to move gave way to an original that did not serve yet.
        101805,  // After a restore a node ran an allocation again, and a late report of its end hid that.
        102252,  // A system job whose new version suited only an ineligible node gave no reason.
        103916,  // A returned original was waited for, although it could never get the disk.
        104826,  // During a template's turn an old failure made a node count as bad.
        107042,  // Members of a broken gang reached their time limit while they stopped, which skipped the delay.
      ] as [UInt64])) func aSeedThatHasFoundAFaultHolds(seed: UInt64)
  {
    let run = CombinedRun(Scenario(seed: seed), seed: seed)
    #expect(run.failure == nil && run.unexpectedViolations.isEmpty)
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
