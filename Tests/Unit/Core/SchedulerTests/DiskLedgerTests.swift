import Codec
import Model
import PlanValidation
import State
import Testing

@testable import Scheduler

/// What disks count for on a node and in a quota. A default disk of 300 MB takes 545 where its size is enforced.
@Suite struct DiskLedgerTests {
  private static let enforcing = DiskPolicy(.image, enforcesAll: true)

  private func node(megabytes: Int64, _ policy: DiskPolicy? = enforcing) -> Node {
    var node = makeNode(1)
    node.nodeResources?.disk.diskMB = megabytes
    node.reservedResources?.disk.diskMB = 0
    policy?.describe(&node)
    return node
  }

  private func job(_ name: String, count: Int = 1, megabytes: Int = 300, isSticky: Bool = false) -> Job {
    makeJob(name, count: count) { job in
      job.taskGroups[0].ephemeralDisk = EphemeralDisk()
      job.taskGroups[0].ephemeralDisk?.sizeMB = megabytes
      job.taskGroups[0].ephemeralDisk?.sticky = isSticky
    }
  }

  private func decideDisks(_ cluster: inout Cluster) throws {
    let change = try #require(DiskChange(for: JobKey("default", "db"), in: cluster.reader))
    try cluster.apply(.diskChange(change))
  }

  /// Runs the job "db", whose only allocation fails and keeps its disk.
  private func keepDisk(_ cluster: inout Cluster) throws {
    try cluster.run(job("db", isSticky: true))
    try decideDisks(&cluster)
    let order = try #require(cluster.running("db").first?.diskOrder)

    var task = TaskState()
    task.startedAt = cluster.now
    var update = AllocationStatusChange()
    update.id = try #require(cluster.running("db").first).id
    update.clientStatus = .failed
    update.taskStates = ["main": task]
    update.condition = AllocationCondition()
    update.condition?.disk = DiskProgress(.inUse, of: order)
    var updates = AllocationClientUpdates()
    updates.updates = [update]
    try cluster.apply(.allocationClientUpdates(updates))

    try decideDisks(&cluster)
    try #require(cluster.allocations("db").map(\.keepsDisk) == [true])
  }

  private func changeNamespace(_ cluster: inout Cluster, _ change: (inout Namespace) -> Void) throws {
    var upsert = NamespaceUpsert()
    upsert.namespaces = [try #require(cluster.reader.namespace("default")).value]
    change(&upsert.namespaces[0])
    try cluster.apply(.namespaceUpsert(upsert))
  }

  @Test(arguments: [false, true], [false, true]) func anEnforcedDiskCountsWithItsOverhead(all: Bool, isStrict: Bool)
    throws
  {
    var cluster = Cluster()
    var node = node(megabytes: 1000, DiskPolicy(.image, enforcesAll: all))
    node.attributes[Namespace.strictAttribute] = "true"
    node.attributes[NetworkAttribute.policy] = "true"
    try cluster.add(node)
    if isStrict { try changeNamespace(&cluster) { $0.isolation = "strict" } }

    let entry = LogEntry.planResult(try cluster.run(job("web", count: 3)).plan)
    #expect(cluster.running("web").map(\.demand.disk) == (all || isStrict ? [545] : [300, 300, 300]))
    if all { #expect(entry.format >= 6) }
  }

  @Test(arguments: [false, true]) func nobodyIsPreemptedForADiskThatWouldStay(isSticky: Bool) throws {
    var cluster = Cluster()
    try cluster.add(node(megabytes: 1000))
    try cluster.configurePreemption { $0.serviceSchedulerEnabled = true }
    try cluster.run(job("db", isSticky: isSticky))

    var urgent = job("urgent")
    urgent.priority = 90
    #expect(try cluster.run(urgent).plan.placements.count == (isSticky ? 0 : 1))
  }

  @Test func aKeptDiskIsFreeOnlyForItsOwnInstance() throws {
    var cluster = Cluster()
    try cluster.add(node(megabytes: 1000))
    try keepDisk(&cluster)

    var next = job("db", isSticky: true).destructivelyChanged()
    next.taskGroups.insert(next.taskGroups[0], at: 0)
    next.taskGroups[0].name = "added"
    #expect(try cluster.run(next).plan.placements.map(\.group) == [1])
  }

  @Test(arguments: [200, 400] as [Int64]) func aKeptDiskWithoutBookedOverheadKeepsItsInstance(offered: Int64) throws {
    var cluster = Cluster()
    let full = try cluster.add(node(megabytes: 400, nil))
    try keepDisk(&cluster)
    try cluster.add(node(megabytes: offered))
    try cluster.add(makeNode(2))

    let plan = try cluster.run(job("db", isSticky: true).destructivelyChanged()).plan
    #expect(plan.nodes == [full])
  }

  @Test func theValidatorCountsOverheadAndKeptDisks() throws {
    var cluster = Cluster()
    try cluster.add(node(megabytes: 3 * 545))
    try keepDisk(&cluster)

    var plan = try cluster.run(job("web")).plan
    plan.placements[0].id = identifier(99)
    #expect(PlanValidator.problem(of: plan, in: cluster.state) == nil)

    plan.placements[0].diskOverheadMB += 1
    #expect(PlanValidator.problem(of: plan, in: cluster.state)?.contains("overbooks disk") == true)
  }

  @Test(arguments: [(400, 400), (600, 545)] as [(Int64, Int32)])
  func anAllocationWithoutBookedOverheadIsReplacedInItsPlace(offered: Int64, booked: Int32) throws {
    var cluster = Cluster()
    try cluster.add(node(megabytes: offered, nil))
    try cluster.run(job("web"))
    try cluster.settle("web", healthy: true)

    try cluster.add(node(megabytes: offered))
    try cluster.evaluate("web")
    #expect(cluster.running("web").map(\.demand.disk) == [300])

    #expect(try cluster.plan(job("web", megabytes: 400)).plan.placements.isEmpty)
    try cluster.run(job("web").destructivelyChanged())
    #expect(cluster.running("web").map(\.demand.disk) == [booked])
  }

  @Test(arguments: [false, true], [false, true])
  func aKeptDiskCountsAgainstOthersUntilItIsGivenUp(byQuota: Bool, isGivenUp: Bool) throws {
    var cluster = Cluster()
    try cluster.add(node(megabytes: byQuota ? 10_000 : 1000))
    var change = QuotaChange()
    change.quota.name = "q"
    change.quota.limits = [QuotaLimit()]
    change.quota.limits[0].region = "global"
    change.quota.limits[0].regionLimit.diskMB = byQuota ? 500 : 0
    try cluster.apply(.quotaChange(change))
    try changeNamespace(&cluster) { $0.quota = "q" }

    func quotaUse() -> [Int] {
      cluster.reader.usage(of: change.quota, region: "global").used.map(\.value.regionLimit.diskMB)
    }

    try keepDisk(&cluster)
    #expect(try cluster.run(job("other")).plan.placements.isEmpty)
    #expect(quotaUse() == [300])

    if isGivenUp {
      try cluster.stop("db")
      try decideDisks(&cluster)
      #expect(try cluster.evaluate("other").plan.placements.count == 1)
    } else {
      #expect(try cluster.run(job("db", isSticky: true).destructivelyChanged()).plan.placements.count == 1)
    }
    #expect(quotaUse() == [300])
  }
}
