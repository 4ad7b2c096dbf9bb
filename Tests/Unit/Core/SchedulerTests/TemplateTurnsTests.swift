import Codec
import Explain
import Model
import State
import Testing

@testable import Scheduler

@Suite struct TemplateTurnsTests {
  private var cluster = Cluster()
  private let change = [SourceChange(template: "t", source: "s", mark: 1)]
  private var ids: [Identifier] = []

  init() throws {
    try cluster.addNodes(1)
    try cluster.run(makeJob("web") { $0.update = UpdateStrategy() })
    try cluster.settle("web", healthy: true)
    try cluster.evaluate("web")
    ids = cluster.running("web").map(\.id)
    for index in 0..<3 { try ask(index) }
    try #require(try decide().orders.map(\.allocation) == [ids[0]])
  }

  private mutating func report(_ index: Int, isUp: Bool = true, _ fill: (inout TemplateStatus) -> Void) throws {
    var (update, payload, status, task) = (
      AllocationStatusChange(), AllocationClientUpdates(), TemplateStatus(), TaskState()
    )
    fill(&status)
    task.state = isUp ? .running : .pending
    (update.id, update.clientStatus, update.taskStates, update.condition) = (
      ids[index], .running, ["main": task], AllocationCondition()
    )
    update.condition?.templates = status
    payload.updates = [update]
    try cluster.apply(.allocationClientUpdates(payload))
  }

  private mutating func ask(_ index: Int, isUp: Bool = true) throws {
    try report(index, isUp: isUp) { [change] in ($0.waiting, $0.request) = (change, 1) }
  }

  private mutating func decide() throws -> TemplateOrders {
    try cluster.evaluate("web").plan.templateOrders ?? TemplateOrders()
  }

  @Test mutating func anInstanceThatIsStartingTakesNoValue() throws {
    for index in 1..<3 { try ask(index, isUp: false) }
    #expect(try decide().orders.isEmpty)
    try report(0) { [change] in $0.taken = change }
    #expect(try decide().orders.isEmpty)

    for index in 1..<3 { try ask(index) }
    #expect(try decide().orders.map(\.verdict) == [.take])
  }

  @Test mutating func theOldValueEndsAHaltAndBringsTheFailedOneBack() throws {
    try report(0) { [change] in ($0.phase, $0.failed) = (.broken, change) }
    try cluster.report(ids[0], .failed)
    let halt = try decide()
    #expect(halt.orders.map(\.verdict) == [.halt, .halt] && halt.rescheduling.allocations.isEmpty)
    for index in 1..<3 { try report(index) { _ in } }
    #expect(try decide().rescheduling.allocations == [ids[0]])
    #expect(try decide() == TemplateOrders())
  }

  @Test mutating func theOldVersionIsHeldUntilSomeoneIsHealthyWithTheNewOne() throws {
    var based = change
    based[0].base = VariableRevision()
    based[0].base?.modifyIndex = 7
    for index in 0..<3 { try report(index) { $0.waiting = based } }
    #expect(try heldVersions() == [7])

    for index in 0..<2 { try report(index) { $0.phase = .trying } }
    #expect(try heldVersions() == [7])

    for index in 0..<2 { try report(index) { $0.taken = based } }
    #expect(try heldVersions() == [])
  }

  private func heldVersions() throws -> [UInt64] {
    let first = try #require(cluster.reader.allocation(ids[0])).value
    return TemplateRollouts.heldVersions(
      inGroup: first.groupName, of: first.jobKey, on: first.nodeID, in: cluster.reader
    )
    .map(\.modifyIndex)
  }

  private var avoided: [SourceChange] {
    TemplateRollouts.changesToAvoid(inGroup: "web", of: JobKey("default", "web"), in: cluster.reader)
  }

  private mutating func revert(_ index: Int, request: UInt64) throws {
    try report(index) { [change] in
      $0.taken = change
      $0.failed = change
      $0.waiting = change
      $0.request = request
    }
  }

  @Test mutating func aHaltOutlastsARebootAndCutsNoRescheduleDelayShort() throws {
    #expect(avoided.isEmpty)
    try revert(0, request: 2)
    #expect(try decide().orders.map(\.verdict) == [.halt, .halt, .halt])
    try cluster.report(ids[2], .failed)

    for id in ids.prefix(2) {
      var update = AllocationStatusChange()
      update.id = id
      update.clientStatus = .running
      update.condition = AllocationCondition()
      var payload = AllocationClientUpdates()
      payload.updates = [update]
      try cluster.apply(.allocationClientUpdates(payload))
    }
    #expect(try decide() == TemplateOrders())
    #expect(avoided == change)

    for index in 0..<2 { try report(index) { [change] in ($0.waiting, $0.request) = (change, 9) } }
    let entry = try decide()
    #expect(entry.orders.map(\.verdict) == [.halt, .halt] && entry.rescheduling.allocations.isEmpty)
  }

  @Test mutating func oneThatGetsHealthyEndsAHaltUntilAnotherFails() throws {
    try revert(0, request: 2)
    _ = try decide()
    try report(1) { [change] in ($0.phase, $0.taken) = (.trying, change) }
    #expect(try decide() == TemplateOrders())

    try report(1) { [change] in $0.taken = change }
    #expect(try decide().orders.filter { $0.allocation != ids[1] }.map(\.verdict) == [.wait, .wait])
    #expect(avoided.isEmpty)
    let resumed = try decide().orders
    try #require(resumed.map(\.verdict) == [.take])

    let next = try #require(ids.firstIndex(of: resumed[0].allocation))
    try revert(next, request: 3)
    #expect(try decide().orders.count { $0.verdict == .halt } == 2)
    #expect(try decide() == TemplateOrders())
    #expect(avoided == change)
  }

  @Test mutating func theEndOfAHaltOutlastsTheAllocationThatEndedIt() throws {
    try revert(0, request: 2)
    _ = try decide()
    #expect(avoided == change)

    try report(1) { [change] in $0.taken = change }
    _ = try decide()
    try cluster.report(ids[1], .complete)
    try cluster.collectAllocations()
    #expect(avoided.isEmpty)
  }

  @Test mutating func aHaltOutlastsAllAllocationsButNotAStop() throws {
    try revert(0, request: 2)
    _ = try decide()

    for id in ids { try cluster.report(id, .lost) }
    try cluster.collectAllocations()
    try cluster.restart()
    #expect(avoided == change)

    try cluster.stop("web")
    #expect(avoided.isEmpty)
  }

  @Test mutating func everyViewNamesTheHaltThatHoldsUpADrain() throws {
    try report(0) { [change] in
      $0.waiting = change
      $0.request = 2
      $0.failed = change
    }
    #expect(try decide().orders.map(\.verdict) == [.halt, .halt, .halt])

    var drain = NodeDrainUpdate()
    drain.node = identifier(1)
    drain.strategy = DrainStrategy()
    try cluster.apply(.nodeDrainUpdate(drain))

    let job = try #require(cluster.reader.job(JobKey("default", "web")))
    var dryRun = DryRun(ClusterSnapshot(cluster.state, now: cluster.now, features: ServingCluster.features), queue: nil)
    let waits = WaitReport(dryRun)
    let health = JobHealth(of: job, in: cluster.reader, waits: waits)
    let sentence = try #require(job.drainWarnings(cluster.reader).first)

    #expect(health.waitReason == .templateHalt && health.reason.hasSuffix(sentence))
    #expect(PlacementExplanation.explain(job.key, waits)?.waiting == [sentence])
    #expect(try dryRun.plan(job.spec.value).waitCodes == ["web": .templateHalt])

    for index in 0..<3 { try report(index) { _ in } }
    #expect(try cluster.evaluate("web").plan.changes.count { $0.desiredStatus == .stop } == 1)
  }
}
