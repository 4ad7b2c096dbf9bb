import Codec
import Explain
import Model
import Scheduler
import State
import TestJobfiles
import Testing

@testable import Replica

@Suite struct QueueTests {
  private let gpus = { @Sendable (count: Int) in "device \"gpu\" { count = \(count) }" }

  @Test(arguments: [
    work("wide", slots: 4), work("wide", count: 4, job: "all_at_once = true"),
    work("wide", count: 4, job: "gang = true"),
    Jobfile(id: "wide", resources: "cpu = 4000"),
  ]) func roomIsHeldForTheFirstInLine(_ wide: Jobfile) throws {
    var cluster = PlayedCluster.batch()
    for number in 0..<4 { try cluster.submit(work("early\(number)", seconds: 20 * (number + 1))) }
    try cluster.submit(work("never", slots: 5), wide)
    for number in 0..<10 { try cluster.submit(work("late\(number)", seconds: 7)) }
    cluster.run(for: .seconds(50))
    #expect(
      cluster.line.prefix(3).map(\.heldNodes) == [1, 0, 0] && cluster.line[2].waitReason == .reserved)
    cluster.changeLeader()
    cluster.run(for: .seconds(50))
    #expect(cluster.started.dropFirst(4).first == "wide")
    cluster.stop("wide")
    cluster.run(for: .minutes(3))
    #expect(cluster.started.suffix(10) == (0..<10).map { "late\($0)" })
    #expect(cluster.line.map(\.jobID) == ["never"] && cluster.violations == [])
  }

  @Test func heldRoomIsUsedByWhatCannotDelayTheFirst() throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(
      work("first", seconds: 600, isTimed: true),
      work("wide", slots: 3, job: "all_at_once = true", more: Jobfile.group("b")))
    let due = cluster.now + .seconds(604)
    try cluster.submit(
      work("long", seconds: 700, isTimed: true), work("open"), work("short", seconds: 500, isTimed: true))
    try cluster.submit(Jobfile(id: "spare", type: "batch"))
    #expect(cluster.started == ["first", "short", "spare"])
    #expect(cluster.line.map(\.expectedStart) == [due.nanoseconds, 0, 0])
    cluster.run(for: .seconds(606))
    #expect(cluster.started.dropFirst(3).first == "wide")
  }

  @Test func aPageThatBeginsAtAJobIsThatPartOfTheWholeQueue() throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(work("running", slots: 4, seconds: 600))
    for number in 0..<90 {
      let setting = ["namespace = \"other\"", "priority = 60", after("job", "running"), "", "", "", ""][number % 7]
      try cluster.submit(work("job\(number)", slots: number % 3 == 0 ? 2 : 1, job: setting))
    }
    cluster.run(for: .seconds(30))
    let (whole, dependents) = (cluster.line, cluster.duties.dependencies.waiting)
    #expect(whole.count == 90 && whole[0].heldNodes == 1 && whole[89].position == 0)
    let waits = cluster.waits
    let report = QueueReport(waits)
    for (offset, row) in whole.enumerated() {
      let (key, expected) = (JobKey(row.namespace, row.jobID), Array(whole[offset...].prefix(3)))
      var visited = 0
      let page = QueueReport(waits, continuing: QueueBookmark(report.bookmark(at: key).description)).jobs(
        dependents: dependents, limit: 3
      ) { _ in
        visited += 1
        return true
      }
      #expect(page == expected && visited <= 4)
      #expect(report.jobs(dependents: dependents, skipping: offset, limit: 3) { _ in true } == expected)
    }
  }

  @Test func aPageKeepsTheJobThatHasComeToHoldRoom() throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(work("running", seconds: 600), work("a", slots: 4), work("b", slots: 4), work("c", slots: 4))
    let mark = QueueReport(cluster.waits).bookmark(at: JobKey("default", "b"))
    for name in ["a", "b"] { cluster.stop(name) }
    try cluster.submit(work("d"))
    let report = QueueReport(cluster.waits, continuing: mark)
    let page = report.jobs(limit: 9) { _ in true }
    #expect(page.map(\.jobID) == ["c", "d"] && page.map(\.heldNodes) == [1, 0] && page.map(\.position) == [1, 2])
  }

  @Test(arguments: [["a1"], ["a1", "a2"]]) func laterPagesKeepTheOrderOfTenants(leaving: [String]) throws {
    var cluster = PlayedCluster.batch()
    for name in ["a1", "b1", "b2", "a2"] {
      try cluster.submit(work(name, slots: 5, job: name < "b" ? "" : "namespace = \"other\""))
      cluster.run(for: .minutes(1))
    }
    let order = cluster.line.map(\.jobID)
    try #require(order == ["a1", "a2", "b1", "b2"])
    let first = QueueReport(cluster.waits)
    let mark = QueueBookmark(first.bookmark(at: JobKey("default", "a2")) { _ in true }.description)
    for name in leaving { cluster.stop(name) }
    cluster.run(for: .minutes(10))
    let report = QueueReport(cluster.waits, continuing: mark)
    #expect(report.jobs(limit: 9) { _ in true }.map(\.jobID) == order.filter { !leaving.contains($0) })
  }

  @Test func whatCanBePreemptedUsesHeldRoom() throws {
    var cluster = PlayedCluster.batch()
    try cluster.configure(#"{"PreemptionConfig": {"BatchSchedulerEnabled": true}}"#)
    try cluster.submit(work("first"), work("wide", slots: 4), work("near", job: "priority = 45"))
    try cluster.submit(work("low", seconds: 3600, job: "priority = 10"))
    #expect(cluster.started == ["first", "low"])
    cluster.run(for: .seconds(70))
    #expect(cluster.started == ["first", "low", "wide"] && cluster.violations == [])
  }

  @Test func onlyTheNeededDevicesAndNodesAreHeld() throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(
      work("one", resources: gpus(1)), work("two", resources: gpus(2)), work("later", resources: gpus(1)), work("plain")
    )
    #expect(cluster.started == ["one", "plain"])
    cluster = PlayedCluster.batch(nodes: 2)
    try cluster.submit(work("a", slots: 3), work("b", slots: 2), work("wide", slots: 4), work("c"), work("d"))
    #expect(
      cluster.started == ["a", "b", "c"] && cluster.running("c").first?.nodeID == cluster.running("a").first?.nodeID)
  }

  @Test(arguments: [true, false]) func aReservationEndsWhenItsJobIsStoppedOrCanNoLongerFit(isStopped: Bool) throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(work("first"), work("wide", slots: 4), work("later"), Jobfile(id: "new", job: "priority = 49"))
    #expect(cluster.started == ["first"])
    if isStopped { cluster.stop("wide") } else { try cluster.submit(Jobfile(id: "service", job: "priority = 60")) }
    #expect(cluster.started.suffix(2).sorted() == ["later", "new"])
  }

  @Test(arguments: [
    ("{}", "namespace = \"other\"", true), (#"{"Type": "fifo"}"#, "namespace = \"other\"", false),
    (#"{"Config": {"UsageWeight": 0, "AgeWeight": 0}}"#, "namespace = \"other\"", false),
    (#"{"TenantType": "metadata", "MetadataKey": "team"}"#, "meta { team = \"b\" }", true),
    ("{}", "meta { team = \"b\" }", false),
  ]) func tenantsTakeTurns(configuration: String, guest: String, goesFirst: Bool) throws {
    var cluster = PlayedCluster.batch()
    try cluster.configure(#"{"BatchQueue": \#(configuration)}"#)
    try cluster.submit(work("many", count: 20))
    cluster.run(for: .seconds(30))
    try cluster.submit(work("guest", job: guest))
    cluster.changeLeader()
    cluster.run(for: .minutes(10))
    #expect(cluster.started.firstIndex(of: "guest") == (goesFirst ? 4 : 20))
    // One that placed the first four, and the one that waited.
    #expect(cluster.reader.evaluations(ofJob: JobKey("default", "many")).count == 2)
  }

  @Test func aJobThatIsTiedToOneNodeLeavesTheOthersToTheNext() throws {
    var cluster = PlayedCluster.batch(nodes: 2)
    let tied = "constraint {\nattribute = \"${node.unique.name}\"\nvalue = \"n0\"\n}"
    try cluster.submit(work("a", slots: 3, job: tied), work("b", slots: 2), work("tied", slots: 4, job: tied))
    try cluster.submit(work("wide", slots: 4), work("small"))
    #expect(cluster.started == ["a", "b"] && cluster.line.map(\.heldNodes) == [1, 1, 0])
  }

  @Test func gpusCountAsUse() throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(work("cpu", slots: 3), work("gpu", job: "namespace = \"other\"", resources: gpus(2)))
    let tenants = QueueReport(cluster.waits).tenants { _ in true }
    #expect(
      tenants.map { "\($0.name) \($0.resource) \(Int($0.usage * 100))" } == ["default cpu 42", "other devices 57"])
  }

  @Test(arguments: [0, 1]) func sizeWeightPutsSmallJobsFirst(weight: Int) throws {
    var cluster = PlayedCluster.batch()
    try cluster.configure(#"{"BatchQueue": {"Config": {"SizeWeight": \#(weight)}}}"#)
    try cluster.submit(work("huge", slots: 5), work("small", resources: "device \"none\" {}"))
    #expect(cluster.line.first?.jobID == (weight == 0 ? "huge" : "small"))
  }

  @Test func maxRunningLimitsChildrenAndHoldsNoRoom() throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(work("p", job: "parameterized { max_running = 1 }"))
    for number in 0..<6 { cluster.dispatch("p", as: "p/\(number)") }
    try cluster.submit(work("free", slots: 3, seconds: 1))
    #expect(cluster.started == ["p/0", "free"] && cluster.health("p/1").reason.contains("max_running = 1"))
    cluster.run(for: .seconds(10))
    cluster.stop("p/0", purge: true)
    #expect(cluster.running("p/1").isEmpty)
    try cluster.submit(work("p", job: "parameterized { max_running = 2 }"))
    #expect(cluster.running("p/1").count == 1)
    cluster.run(for: .minutes(5))
    #expect(cluster.started == ["free", "p/1", "p/2", "p/3", "p/4", "p/5"] && cluster.violations == [])
  }

  @Test func aMixWithKnownDurationsKeepsTheNodesBusy() throws {
    var cluster = PlayedCluster.batch(nodes: 4)
    let begin = cluster.now
    for number in 0..<120 {
      let (slots, count) = number % 20 == 9 ? (2, 6) : number % 10 == 4 ? (4, 1) : (1, 1)
      let seconds = 60 * cluster.pick(1...10)
      try cluster.submit(
        work("j\(number)", slots: slots, count: count, seconds: seconds, isTimed: true, job: "gang = true"))
    }
    cluster.run(for: .hours(2))
    // Until the small jobs run out.
    let end = try #require(cluster.placed.last { $0.demand.cpu == 1000 }).createTime
    let used = cluster.placed.reduce(0.0) { sum, each in
      sum + Double(each.demand.cpu) * Double(max(min(each.modifyTime, end) - each.createTime, .zero).count)
    }
    #expect(used / 16_000 / Double((end - begin).count) > 0.9)
    #expect(cluster.line.isEmpty && cluster.violations == [])
  }

  /// Jobs of every kind, with failures, lost nodes, stops, preemption and new leaders.
  @Test(arguments: HistoryTests.seeds.filter { $0 % 4 == 0 }) func everyJobEnds(seed: Int) throws {
    var cluster = PlayedCluster.batch(nodes: 3, seed: UInt64(seed))
    cluster.hasFaults = true
    try cluster.submit(work("p", job: "parameterized { max_running = 2 }"))
    for number in 0..<30 {
      var file = work(
        "j\(number)", slots: cluster.pick(1...4), count: cluster.pick(1...3), seconds: cluster.pick(5...90),
        isTimed: cluster.pick(0...1) == 0)
      file.job = "priority = \(20 * cluster.pick(1...3))\n"
      switch cluster.pick(0...6) {
      case 0, 1: file.job += "gang = true"
      case 2: file.job += after("job", "j\(cluster.pick(-1...number - 1))", timeout: "20m")
      case 3: file.more = Jobfile.group("next", after("group", "web"))
      case 4: file.job += "namespace = \"other\""
      case 5: file.resources += gpus(cluster.pick(1...2))
      default: for child in 0..<3 { cluster.dispatch("p", as: "p/\(number)-\(child)") }
      }
      try cluster.submit(file)
      if cluster.pick(0...9) == 0 { cluster.stop("j\(cluster.pick(0...number))", purge: cluster.pick(0...1) == 0) }
      let kinds: [HistoryStep.Kind] = [
        .wait, .wait, .wait, .cut, .restart, .leader, .configure, .collect, .drain, .endDrain,
      ]
      cluster.take(HistoryStep(kind: kinds[cluster.pick(0...9)], seed: cluster.random.next()))
    }
    cluster.endFaults()
    var open: [String] { cluster.reader.jobs.filter { $0.value.status != .dead }.map { $0.key.id } }
    for _ in 0..<180 where open != ["p"] { cluster.run(for: .minutes(1)) }
    #expect(open == ["p"] && cluster.violations == [], "\(cluster.line)")
  }

  @Test func aWaitingSysbatchJobIsListedWithoutAPosition() throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(work("full", slots: 4), Jobfile(id: "each", type: "sysbatch"))
    #expect(cluster.line.map { "\($0.jobID) \($0.position) \($0.allocations)" } == ["each 0 1"])

    cluster.finish("full")
    #expect(cluster.line.isEmpty)
  }
}
