import Codec
import Model
import State
import Testing

@testable import Scheduler

/// Replacements that are prepared beside what they replace.
@Suite struct StandbyTests {
  private var cluster = Cluster()

  private static func job(
    _ version: String, type: JobType = .service, count: Int = 1, _ change: (inout Job) -> Void = { _ in }
  ) -> Job {
    makeJob("web", type: type, count: count) {
      $0.taskGroups[0].tasks[0].env["V"] = version
      change(&$0)
    }
  }

  private mutating func begin(_ job: Job, nodes: Int = 1) throws {
    try cluster.addNodes(nodes)
    try run(job)
    try cluster.settle("web", healthy: true)
    try evaluate()
  }

  @discardableResult private mutating func run(_ job: Job) throws -> SchedulingResult {
    var payload = JobRegistration()
    payload.job = job
    try cluster.apply(.jobRegistration(payload))
    return try evaluate()
  }

  @discardableResult private mutating func evaluate() throws -> SchedulingResult {
    var evaluation = Evaluation()
    (evaluation.id, evaluation.namespace, evaluation.jobID) = (Identifier(using: &cluster.random), "default", "web")
    let (state, now) = (cluster.state, cluster.now)
    var waiting = WaitQueue()
    let context = waiting.context(
      for: JobKey(evaluation.namespace, evaluation.jobID),
      in: ClusterSnapshot(state, now: now, features: .init(usesStandbys: true)))
    let result = Scheduler.schedule(evaluation, in: context, random: &cluster.random)
    try cluster.apply(.planResult(result.plan))
    return result
  }

  private mutating func report(_ allocation: StoredAllocation, _ change: (inout AllocationCondition) -> Void) throws {
    var (update, payload, condition) = (AllocationStatusChange(), AllocationClientUpdates(), AllocationCondition())
    change(&condition)
    (update.id, update.clientStatus, update.condition) = (allocation.id, allocation.clientStatus, condition)
    payload.updates = [update]
    try cluster.apply(.allocationClientUpdates(payload))
  }

  private mutating func prepare(_ group: String? = nil) throws {
    for standby in standbys where group == nil || standby.groupName == group {
      try report(standby) { $0.preparation = .ready }
    }
    try evaluate()
  }

  private var standbys: [StoredAllocation] { cluster.running("web").filter(\.isStandby) }
  private var versions: [UInt64] {
    cluster.running("web").filter { !$0.isStandby }.map { $0.job.value.version ?? 0 }.sorted()
  }

  @Test mutating func anAllocationThatWaitsForItsStandbyKeepsItsRack() throws {
    let job: Job = Self.job("a", count: 2) {
      $0.constraints = [makeConstraint("${node.datacenter}", "distinct_property", "")]
    }
    try begin(job)
    try cluster.transition(on: identifier(1)) {
      $0.migrate = true
      $0.prepare = true
    }

    // The second instance has been waiting for a datacenter, and goes first.
    var node: Node = makeNode(2, cpu: 500, memory: 256)
    node.datacenter = "dc2"
    try cluster.add(node)
    try evaluate()
    try prepare()
    #expect(cluster.running("web").map(\.nodeID) == [identifier(1), node.id])
  }

  private static func fillNode(_ job: inout Job) {
    var network = NetworkResource()
    network.reservedPorts = [makePort("http", 80)]
    job.taskGroups[0].networks = [network]
    job.taskGroups[0].tasks[0].resources?.memoryMB = 7000
  }

  @Test(arguments: [JobType.service, .system])
  mutating func aStandbyNeedsNoRoomOfItsOwnAndANewerVersionTakesItsPlace(type: JobType) throws {
    try begin(Self.job("a", type: type, Self.fillNode))
    for version in ["b", "c"] {
      #expect(try run(Self.job(version, type: type, Self.fillNode)).evaluation.failedTGAllocs.isEmpty)
      #expect(standbys.count == 1 && versions == [0] && cluster.state.columns.memoryUsed == [7000])
    }
    #expect(try evaluate().plan.changes.isEmpty)
    try prepare()
    #expect(standbys.isEmpty && versions == [2])
    try cluster.settle("web", healthy: true)
    #expect(cluster.state.columns.memoryUsed == [7000])
  }

  @Test(arguments: [false, true])
  mutating func whatCrashesInTheMeantimeHandsItsDataOn(afterFailure: Bool) throws {
    func sticky(_ job: inout Job) {
      job.taskGroups[0].ephemeralDisk = EphemeralDisk(); job.taskGroups[0].ephemeralDisk?.sticky = true
    }
    try begin(Self.job("a", sticky), nodes: 3)
    let old = cluster.running("web")[0]
    try run(Self.job("b", sticky))
    if afterFailure { try cluster.setDeployment(of: "web", .failed) }
    try cluster.report(old.id, .failed)
    if afterFailure { cluster.now = cluster.now + .seconds(30) }
    try evaluate()
    #expect(versions == [afterFailure ? 0 : 1])
    #expect(cluster.running("web").map { [$0.previousAllocation, $0.nodeID] } == [[old.id, old.nodeID]])
  }

  @Test mutating func aLowerCountWaitsForTheNewVersionButScalingDoesNot() throws {
    try begin(Self.job("a", count: 4))
    try run(Self.job("a", count: 3))
    #expect(versions == [1, 1, 1])
    try run(Self.job("b", count: 1))
    #expect(versions == [1, 1, 1])
    try prepare()
    #expect(versions == [2])
  }

  @Test mutating func aRenamedGroupIsPreparedInTheOldOnesRoom() throws {
    try begin(Self.job("a", Self.fillNode))
    var renamed = Self.job("a", Self.fillNode)
    renamed.taskGroups[0].name = "other"
    try run(renamed)
    try evaluate()
    #expect(standbys.map(\.groupName) == ["other"] && versions == [0])
    try prepare()
    #expect(versions == [1])
  }

  @Test mutating func groupsTakeOverTogether() throws {
    func twice(_ job: inout Job) {
      job.taskGroups.append(job.taskGroups[0])
      job.taskGroups[1].name = "other"
    }
    try begin(Self.job("a", twice))
    try run(Self.job("b", twice))
    try prepare("other")
    #expect(versions == [0, 0] && cluster.deployment("web")?.taskGroups["other"]?.preparingAllocs == 1)
    try prepare()
    let state = cluster.deployment("web")?.taskGroups["other"]
    #expect(versions == [1, 1] && state?.preparingAllocs == 0 && state?.placedAllocs == 1)
  }

  @Test mutating func aDrainTriesAgainAfterAFailureAndDoesNotWaitPastItsDeadline() throws {
    try begin(Self.job("a"), nodes: 3)
    let old = cluster.running("web")[0]
    try cluster.drain(old.nodeID)
    try cluster.transition([old.id]) { ($0.migrate, $0.prepare) = (true, true) }
    try evaluate()
    let first = try #require(standbys.first)
    try cluster.report(first.id, .failed)
    cluster.now = try #require(try evaluate().wakeAt)
    #expect(cluster.running("web").map(\.id) == [old.id])
    try evaluate()
    let second = try #require(standbys.first)
    #expect(second.nodeID != first.nodeID)
    for node in [first.nodeID, second.nodeID] { try cluster.setStatus(node, .down) }
    try evaluate()
    #expect(cluster.running("web").map(\.id) == [old.id])
    try cluster.setStatus(first.nodeID, .ready)
    try evaluate()
    let third = try #require(standbys.first)
    #expect(third.nodeID == first.nodeID && cluster.running("web").count == 2)
    try cluster.transition([old.id]) { $0.migrate = true }
    try evaluate()
    #expect(standbys.isEmpty && cluster.running("web").map(\.id) == [third.id])
  }

  @Test mutating func theFirstDigestCountsForTheDeploymentAndForARevert() throws {
    try cluster.addNodes(1)
    try run(Self.job("a", count: 2))
    for (allocation, digest) in zip(cluster.running("web"), ["first", "second"]) {
      try report(allocation) { $0.images = ["app": digest] }
    }
    #expect(cluster.running("web").map(\.agreedImages) == [["app": "first"], ["app": "first"]])
    try cluster.setDeployment(of: "web", .successful)
    #expect(cluster.running("web").allSatisfy { $0.agreedImages.isEmpty })
    let reverted = try #require(cluster.reader.job(JobKey("default", "web"))?.versions[0].reverted)
    let updates = try run(reverted).annotations.desiredTGUpdates.values.first
    #expect(updates?.inPlaceUpdate == 1 && updates?.destructiveUpdate == 1)
  }
}
