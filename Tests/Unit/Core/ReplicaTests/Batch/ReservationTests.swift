import Codec
import Model
import Scheduler
import State
import TestJobfiles
import Testing

@testable import Replica

extension PlayedCluster {
  /// Lets a job's running allocations end, and waits for their reports.
  mutating func finish(_ id: String, failed: Bool = false) {
    run(for: .seconds(5))
    for allocation in running(id) { end(allocation.id, on: allocation.nodeID, failed: failed) }
    run(for: .seconds(3))
  }
}

@Suite struct ReservationTests {
  private let day = 86_400

  private func pinned(to node: Int) -> String {
    "constraint {\nattribute = \"${node.unique.name}\"\nvalue = \"n\(node)\"\n}"
  }

  @Test(arguments: [(49, false), (50, true), (51, true)])
  func aBatchJobDelaysOnlyServicesOfALowerPriority(priority: Int, starts: Bool) throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(work("first"), work("wide", slots: 4), Jobfile(id: "web", job: "priority = \(priority)"))
    #expect(cluster.started.contains("web") == starts)
  }

  @Test(arguments: [
    ("batch", 3, 1000, true), ("batch", 2, 1500, false), ("service", 2, 1000, true), ("service", 2, 1500, false),
  ]) func workStartsIfItFitsBesideTheWaitingJob(type: String, running: Int, cpu: Int, starts: Bool) throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(work("first", slots: running), work("waiting", slots: 3))
    try cluster.submit(Jobfile(id: "later", type: type, job: "priority = 40", resources: "cpu = \(cpu)"))
    #expect(cluster.started.contains("later") == starts)

    cluster.finish("first")
    #expect(cluster.running("waiting").count == 1)
  }

  @Test(arguments: [false, true], [[0, 1], [2, 3], [3, 0]])
  func devicesAreReservedByCount(isTimed: Bool, ending: [Int]) throws {
    func job(_ id: String, gpus: Int) -> Jobfile {
      var file = work(id, seconds: day, isTimed: isTimed)
      file.resources = "cpu = 100\nmemory = 32\ndevice \"gpu\" { count = \(gpus) }"
      return file
    }
    var cluster = PlayedCluster.batch(gpus: 4)
    for number in 0..<4 { try cluster.submit(job("early\(number)", gpus: 1)) }
    try cluster.submit(job("pair", gpus: 2), job("later", gpus: 1))

    for number in ending { cluster.finish("early\(number)") }
    #expect(cluster.started.dropFirst(4) == ["pair"])
  }

  @Test(arguments: [(500, 1), (5_000, 0)]) func backfillKeepsATimeLimitThatTheReservationCountsOn(
    seconds: Int, version: UInt64
  ) throws {
    func backfill(limit: Int) -> Jobfile { work("backfill", seconds: 90, group: "max_run_duration = \"\(limit)s\"") }

    var cluster = PlayedCluster.batch()
    try cluster.submit(work("first", seconds: 900, isTimed: true), work("wide", slots: 4), backfill(limit: 100))
    try cluster.submit(backfill(limit: seconds))
    #expect(cluster.running("backfill").map(\.job.value.version) == [version])
  }

  @Test func aReservationMovesToTheNodeThatLacksTheLeast() throws {
    var cluster = PlayedCluster.batch(nodes: 2)
    for (id, slots, node) in [("a", 2, 0), ("b", 3, 1), ("c", 1, 1)] {
      try cluster.submit(work(id, slots: slots, seconds: day, job: pinned(to: node)))
    }
    try cluster.submit(work("wide", slots: 4), work("later", slots: 2, seconds: day))
    #expect(cluster.health("later").waitReason == .reserved)

    cluster.finish("b")
    #expect(cluster.running("later").map(\.nodeName) == ["n0"])
    cluster.finish("c")
    #expect(cluster.running("wide").map(\.nodeName) == ["n1"])
  }

  /// The emptiest node never becomes free. The time limits are far too generous, and so point to that node as well.
  @Test(arguments: ["", "max_run_duration = \"48h\""]) func fewLaterJobsPassTheHead(limit: String) throws {
    var cluster = PlayedCluster.batch(nodes: 2)
    try cluster.submit(work("endless", seconds: day, job: pinned(to: 0), group: limit))
    cluster.run(for: .seconds(1))
    for number in 1...4 {
      try cluster.submit(work("early\(number)", seconds: 20 * number, job: pinned(to: 1), group: limit))
    }

    try cluster.submit(work("wide", slots: 4))
    for number in 0..<30 { try cluster.submit(work("late\(number)", seconds: 80, group: limit)) }
    cluster.run(for: .minutes(10))

    let position = try #require(cluster.started.firstIndex(of: "wide"))
    #expect(cluster.started[..<position].count { $0.hasPrefix("late") } == 3 * 5)
    #expect(cluster.violations == [])
  }

  /// The two emptiest nodes never become free, so the first doubling does not reach the third.
  @Test func anOverdueReservationWidensInSteps() throws {
    var cluster = PlayedCluster.batch(nodes: 3)
    for node in 0..<2 { try cluster.submit(work("endless\(node)", seconds: day, job: pinned(to: node))) }
    for number in 1...4 { try cluster.submit(work("early\(number)", seconds: 20 * number, job: pinned(to: 2))) }

    try cluster.submit(work("wide", slots: 4))
    for number in 0..<45 { try cluster.submit(work("late\(number)", seconds: 80, job: pinned(to: 2))) }
    cluster.run(for: .minutes(20))

    let position = try #require(cluster.started.firstIndex(of: "wide"))
    #expect(cluster.started[..<position].count { $0.hasPrefix("late") } == 2 * (3 * 6))
    #expect(cluster.violations == [])
  }

  @Test(arguments: [
    (work("other", job: "priority = 49"), false), (Jobfile(id: "other", job: "priority = 49"), false),
    (Jobfile(id: "other", type: "system", job: "priority = 49"), false), (work("other"), true),
    (work("other", seconds: 5, isTimed: true, job: "priority = 49"), true),
  ]) func aCrashedServiceKeepsItsCapacity(other: Jobfile, startsMeanwhile: Bool) throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(Jobfile(id: "web", resources: "cpu = 4000"), other)
    cluster.run(for: .minutes(1))

    cluster.finish("web", failed: true)
    cluster.changeLeader()
    #expect(cluster.started.contains("other") == startsMeanwhile)
    #expect((cluster.health("other").waitReason == .reserved) != startsMeanwhile)

    cluster.stop("web")
    #expect(cluster.started.contains("other") && cluster.violations == [])
  }

  @Test func aGangThatKeepsFailingPreemptsOnlyOnce() throws {
    var cluster = PlayedCluster.batch()
    try cluster.configure(#"{"PreemptionConfig": {"BatchSchedulerEnabled": true}}"#)
    let policy = "reschedule {\nunlimited = true\nattempts = 0\ndelay = \"20s\"\ndelay_function = \"constant\"\n}"
    try cluster.submit(work("low", seconds: day, job: "priority = 10"))
    try cluster.submit(work("gang", slots: 2, count: 2, seconds: 5, fails: true, job: "gang = true", group: policy))

    cluster.run(for: .minutes(5))
    #expect(cluster.started.count { $0 == "gang" } > 4 && cluster.started.count { $0 == "low" } == 1)
  }
}
