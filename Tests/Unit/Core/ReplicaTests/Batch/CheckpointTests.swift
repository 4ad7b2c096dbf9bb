import Codec
import Explain
import Model
import Scheduler
import State
import TestJobfiles
import Testing

@testable import Replica

/// What the servers do with work that has a `checkpoint` block.
@Suite struct CheckpointTests {
  enum Cause: CaseIterable { case drain, preemption, timeLimit }

  private func training(gang: Bool, attempts: Int) -> Jobfile {
    work(
      "train", slots: 4, count: 2, seconds: 90_000, job: "gang = \(gang)",
      group: "checkpoint { attempts = \(attempts) }")
  }

  private func suspend(_ member: StoredAllocation, by cause: Cause, in cluster: inout PlayedCluster) throws {
    switch cause {
    case .drain:
      var drain = NodeDrainUpdate()
      drain.node = member.nodeID
      drain.strategy = DrainStrategy()
      drain.strategy?.forceDeadline = cluster.now + .seconds(40)
      cluster.propose(.nodeDrainUpdate(drain))
    case .preemption:
      let name = cluster.reader.node(member.nodeID)?.value.name ?? ""
      let pin = "constraint {\nattribute = \"${node.unique.name}\"\nvalue = \"\(name)\"\n}"
      try cluster.configure(#"{"PreemptionConfig": {"BatchSchedulerEnabled": true}}"#)
      try cluster.submit(work("urgent-\(cluster.index)", seconds: 5, job: "priority = 90\n" + pin))
    case .timeLimit:
      var change = AllocationStatusChange()
      change.id = member.id
      change.clientStatus = .complete
      change.endCause = .timedOut
      cluster.clients[member.nodeID]?.runs[member.id]?.phase = .ended
      var batch = AllocationUpdateBatch()
      batch.add([change], from: member.nodeID, cluster.reader)
      cluster.propose(.allocationClientUpdates(batch.entry(cluster.reader, random: &cluster.random)))
    }
  }

  @Test(arguments: Cause.allCases, [false, true])
  func workResumesAfterItHasStoppedUntilItsAttemptsAreUsedUp(cause: Cause, gang: Bool) throws {
    var cluster = PlayedCluster.batch(nodes: 5)
    try cluster.submit(training(gang: gang, attempts: 2))
    cluster.run(for: .seconds(10))
    func attempts() -> [StoredAllocation] { cluster.placed.filter { $0.jobKey.id == "train" && $0.nameIndex == 0 } }

    for round in 0...2 {
      let member = try #require(attempts().last)
      #expect(member.earlierAttempts == round && !member.isTerminal)
      try suspend(member, by: cause, in: &cluster)

      for _ in 0..<900 {
        #expect(attempts().count { !$0.isClientTerminal } <= 1, "the next attempt needs the checkpoint")
        if round < 2 { #expect(cluster.stored("train")?.status != .dead) }
        cluster.run(for: .milliseconds(100))
      }
      if cause != .timeLimit { #expect(attempts()[round].allocation(includingJob: false).isSuspended) }
    }

    let others = cluster.placed.filter { $0.jobKey.id == "train" && $0.nameIndex == 1 }
    #expect(others.map { $0.allocation(includingJob: false).isSuspended } == (gang ? [true, true, true] : [false]))
    #expect(attempts().count == 3 && attempts().allSatisfy(\.isClientTerminal) && cluster.violations == [])
    #expect(cluster.health("train").waitReason == .notRescheduled)
    #expect(cluster.health("train").reason.contains("raise its attempts"))
    #expect(cluster.health("train").status == (gang ? .failed : .degraded))
  }

  @Test(arguments: [Cause.preemption, .timeLimit], [false, true])
  func itKeepsItsQueuePosition(cause: Cause, gang: Bool) throws {
    var cluster = PlayedCluster.batch(nodes: 2)
    try cluster.submit(training(gang: gang, attempts: 2))
    cluster.run(for: .seconds(10))
    try cluster.submit(work("later", slots: 4))
    try suspend(cluster.placed[0], by: cause, in: &cluster)
    cluster.run(for: .minutes(3))
    #expect(cluster.running("train").count == 2 && !cluster.started.contains("later"))
  }

  @Test(arguments: [(50, true), (55, false), (55, true), (60, true)])
  func jobWhyNamesAClosePriorityAndAVictimsCheckpoint(priority: Int, preempts: Bool) throws {
    var cluster = PlayedCluster.batch(nodes: 2)
    try cluster.configure(#"{"PreemptionConfig": {"BatchSchedulerEnabled": \#(preempts)}}"#)
    try cluster.submit(training(gang: false, attempts: 2))
    cluster.run(for: .seconds(10))
    // The victim cannot end while its node hears nothing.
    for allocation in cluster.placed { cluster.disconnect(allocation.nodeID) }
    try cluster.submit(work("urgent", job: "priority = \(priority)"))
    cluster.run(for: .seconds(1))

    let why = try #require(PlacementExplanation.explain(JobKey("default", "urgent"), cluster.waits))
    let reasons = why.groups.flatMap(\.reasons)
    #expect(reasons.contains { $0.contains("too close") } == (priority == 55 && preempts))
    #expect(why.waiting.contains { $0.contains("saved its checkpoint") } == (priority == 60))
  }

  @Test func aNodeThatIsLostDuringTheNoticeIsNotWaitedFor() throws {
    var cluster = PlayedCluster.batch(nodes: 3)
    try cluster.submit(training(gang: false, attempts: 2))
    cluster.run(for: .seconds(10))
    let member = cluster.placed[0]
    cluster.disconnect(member.nodeID)
    try suspend(member, by: .drain, in: &cluster)
    #expect(cluster.health("train").waitReason == .checkpoint)
    cluster.run(for: .minutes(2))
    #expect(cluster.running("train").map(\.earlierAttempts).sorted() == [0, 1])
  }

  @Test func aFailureAfterASuspensionUsesARescheduleAttempt() throws {
    var cluster = PlayedCluster.batch(nodes: 1)
    try cluster.submit(work("train", seconds: 90_000, group: "checkpoint {}"))
    for fails in [true, false, true] {
      cluster.run(for: .minutes(1))
      let last = try #require(cluster.running("train").first)
      if fails {
        cluster.end(last.id, on: last.nodeID, failed: true)
      } else {
        try suspend(last, by: .timeLimit, in: &cluster)
      }
    }
    cluster.run(for: .minutes(1))
    #expect(cluster.placed.map(\.earlierAttempts) == [0, 1, 2] && cluster.health("train").status == .failed)
  }

  @Test(arguments: [
    (Jobfile(group: "checkpoint {}"), "type \"batch\""),
    (work("a", group: "checkpoint { signal = \"SIGSAVE\" }"), "SIGUSR1"),
    (work("a", group: "checkpoint { notice = \"1h\" }"), "at most 15m"),
    (work("a", group: "checkpoint { notice = \"0s\" }"), "above 0"),
    (work("a", group: "checkpoint { attempts = -1 }"), "attempts"),
    (work("a", group: "checkpoint {}\nmax_run_duration = \"1m\""), "less than 1m"),
  ])
  func aBlockThatCannotWorkIsRefused(file: Jobfile, problem: String) throws {
    #expect(try file.parsed().validate().map { "\($0)" }.joined().contains(problem))
  }
}
