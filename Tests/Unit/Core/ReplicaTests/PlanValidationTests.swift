import Codec
import Model
import PlanValidation
import State
import Testing

@testable import Replica

/// One node of 4,000 MHz, on which a job runs one allocation of 1,000 MHz.
@Suite struct PlanValidationTests {
  enum Exclusive: String, CaseIterable { case port, core, device }

  private var cluster: PlayedCluster = .batch()

  init() throws { try cluster.submit(work("a")) }

  private mutating func plan(placing count: Int, with resource: Exclusive? = nil, number: Int = 0) -> PlanResult {
    var placement = Placement()
    switch resource {
    case nil: break
    case .port:
      placement.ports = [PortMapping()]
      placement.ports[0].value = 8_000 + number
      placement.ports[0].hostIP = "10.0.0.1"
    case .core: placement.grants["task", default: TaskGrant()].cores = [number]
    case .device:
      var device = AllocatedDeviceResource()
      device.vendor = "v"
      device.type = "gpu"
      device.name = "m"
      device.deviceIDs = ["0-\(number)"]
      placement.grants["task", default: TaskGrant()].devices = [device]
    }

    var plan = PlanResult()
    plan.namespace = "default"
    plan.jobID = "a"
    plan.nodes = [cluster.placed[0].nodeID]
    for _ in 0..<count {
      placement.id = Identifier(using: &cluster.random)
      plan.placements.append(placement)
    }
    return plan
  }

  private func stop(_ id: Identifier) -> AllocationChange {
    var change = AllocationChange()
    change.id = id
    change.desiredStatus = .stop
    return change
  }

  private func problem(_ plan: PlanResult) -> String { PlanValidator.problem(of: plan, in: cluster.state) ?? "" }

  private mutating func apply(_ entry: LogEntry) throws {
    _ = try cluster.state.apply(entry, index: cluster.reader.index + 1, time: cluster.now).get()
  }

  @Test mutating func stoppingCapacityIsFreeOnlyForWorkThatWaitsForIt() throws {
    let full = plan(placing: 3)
    #expect(problem(full) == "")

    var overfull = plan(placing: 4)
    let old = cluster.placed[0].id
    overfull.changes = [stop(old)]
    #expect(problem(overfull).hasSuffix("(5000 of 4000)"))

    overfull.placements[0].startsAfter = [old]
    #expect(problem(overfull) == "")

    try apply(.planResult(overfull))
    var secondHeir = plan(placing: 1)
    secondHeir.placements[0].startsAfter = [old]
    #expect(problem(secondHeir).contains("CPU"))
  }

  @Test(arguments: Exclusive.allCases) mutating func onlyAStandbyShares(resource: Exclusive) throws {
    let pair = plan(placing: 2, with: resource)
    #expect(problem(pair).contains(resource.rawValue))

    let first = plan(placing: 1, with: resource)
    try apply(.planResult(first))
    let other = plan(placing: 1, with: resource, number: 1)
    #expect(problem(other) == "")

    var second = plan(placing: 1, with: resource)
    second.placements[0].previous = first.placements[0].id
    second.placements[0].startsAfter = [first.placements[0].id]
    #expect(problem(second).contains(resource.rawValue))
    second.placements[0].isStandby = true
    #expect(problem(second) == "")

    try apply(.planResult(second))
    var release = plan(placing: 0)
    release.changes = [AllocationChange()]
    release.changes[0].id = second.placements[0].id
    release.changes[0].releasesStandby = true
    #expect(problem(release).contains(resource.rawValue))
    release.changes.append(stop(first.placements[0].id))
    #expect(problem(release) == "")
  }

  @Test(arguments: Exclusive.allCases) mutating func nobodyWaitsOnBehalfOfAnother(resource: Exclusive) throws {
    let first = plan(placing: 1, with: resource)
    try apply(.planResult(first))
    let old = first.placements[0].id

    var next = plan(placing: 1, with: resource)
    next.changes = [stop(old)]
    next.placements += plan(placing: 1).placements
    next.placements[1].startsAfter = [old]
    #expect(problem(next).contains(resource.rawValue))

    next.placements[0].startsAfter = [old]
    #expect(problem(next) == "")
  }

  @Test(arguments: Exclusive.allCases, [true, false])
  mutating func anHeirWaitsForTheHolderItself(resource: Exclusive, isCrossed: Bool) throws {
    var holders = plan(placing: 1, with: resource)
    holders.placements += plan(placing: 1, with: resource, number: 1).placements
    try apply(.planResult(holders))
    let old = holders.placements.map(\.id)

    var heirs = plan(placing: 1, with: resource)
    heirs.placements += plan(placing: 1, with: resource, number: 1).placements
    heirs.changes = old.map(stop)
    heirs.placements[0].startsAfter = [old[isCrossed ? 1 : 0]]
    heirs.placements[1].startsAfter = [old[isCrossed ? 0 : 1]]
    #expect(isCrossed ? problem(heirs).contains(resource.rawValue) : problem(heirs) == "")
  }

  @Test mutating func aStandbyDoesNotShieldItsPredecessorFromPreemption() throws {
    let old = cluster.placed[0].id
    var full = plan(placing: 4)
    full.placements[0].isStandby = true
    full.placements[0].previous = old
    full.placements[0].startsAfter = [old]
    try apply(.planResult(full))

    var preemption = plan(placing: 1)
    preemption.changes = [stop(old)]
    preemption.placements[0].startsAfter = [old]
    #expect(problem(preemption) == "")

    var release = AllocationChange()
    release.id = full.placements[0].id
    release.releasesStandby = true
    preemption.changes.append(release)
    #expect(problem(preemption).hasSuffix("(5000 of 4000)"))
  }

  @Test mutating func aFullNodeTakesAStandbyOnlyIfItNeedsNothingMore() throws {
    try apply(.planResult(plan(placing: 3)))
    let old = cluster.placed[0].id

    var update = plan(placing: 1)
    update.placements[0].isStandby = true
    update.placements[0].previous = old
    #expect(problem(update).contains("CPU"))

    update.placements[0].startsAfter = [old]
    #expect(problem(update) == "")

    update.placements[0].diskOverheadMB = 1_000_000_000
    #expect(problem(update).contains("disk"))

    update.placements[0].diskOverheadMB = 0
    update.placements += plan(placing: 1).placements
    #expect(problem(update).hasSuffix("(5000 of 4000)"))
  }

  @Test(arguments: ["10.0.0.2", "0.0.0.0"]) mutating func aPortBelongsToItsAddress(address: String) {
    var pair = plan(placing: 2, with: .port)
    pair.placements[1].ports[0].hostIP = address
    #expect(problem(pair).isEmpty == (address == "10.0.0.2"))

    pair.placements[1].ports[0].ignoreCollision = true
    #expect(problem(pair) == "")
  }

  @Test(arguments: ["CPU", "memory", "disk"]) mutating func aNodeThatHasShrunkRefusesOnlyGrowth(resource: String) throws
  {
    let old = cluster.placed[0]
    var registration = NodeRegistration()
    registration.node = try #require(cluster.reader.node(old.nodeID)).value
    if resource == "CPU" { registration.node.nodeResources?.cpu.cpuShares = 1 }
    if resource == "memory" { registration.node.nodeResources?.memory.memoryMB = 1 }
    if resource == "disk" { registration.node.nodeResources?.disk.diskMB = 1 }
    try apply(.nodeRegistration(registration))

    var replacement = plan(placing: 1)
    #expect(problem(replacement).contains(resource))

    replacement.changes = [stop(old.id)]
    replacement.placements[0].startsAfter = [old.id]
    #expect(problem(replacement) == "")
  }

  @Test mutating func aRefusalIsShownAndRetriedWithBackOff() throws {
    cluster.duties.validate = { plan, _ in plan.jobID == "b" ? "it overbooks CPU" : nil }
    try cluster.submit(work("b"), work("b"), work("c"))
    for _ in 0..<10 {
      cluster.now = cluster.now + .seconds(1)
      cluster.work()
    }
    #expect(cluster.violations.count == 5, "two submissions and three retries are logged")
    cluster.violations = []

    let retries = cluster.reader.evaluations(ofJob: JobKey("default", "b")).map(\.value.wait).filter { $0 > .zero }
    #expect(retries.sorted() == [.seconds(1), .seconds(2), .seconds(4), .seconds(8)])
    #expect(cluster.started == ["a", "c"])
    #expect(cluster.health("b").status == .blocked)
    #expect(cluster.health("b").reason.contains("plan was refused: it overbooks CPU"))

    // The next leader has the real validator.
    cluster.changeLeader()
    cluster.run(for: .seconds(10))
    #expect(cluster.started == ["a", "c", "b"])
    #expect(cluster.health("b").reason == "")
  }
}
