import Codec
import Model
import Scheduler
import State
import Testing

@Suite struct PreemptionScenarioTests {
  private func job(
    _ id: String, _ priority: Int, count: Int = 1, cpu: Int = 0, memory: Int, disk: Int, type: JobType = .service,
    _ change: (inout Job) -> Void = { _ in }
  ) -> Job {
    makeJob(id, type: type, count: count, cpu: cpu, memory: memory) { job in
      job.priority = priority
      var ephemeral = EphemeralDisk()
      ephemeral.sizeMB = disk
      job.taskGroups[0].ephemeralDisk = ephemeral
      change(&job)
    }
  }

  /// A node that is full with "cache" (70), "batch-analytics" (50, two allocations) and "email-marketing" (20, two groups
  /// of different size).
  private func seedCluster() throws -> Cluster {
    var cluster = Cluster()
    var node = makeNode(1, cpu: 2_000, memory: 5_000)
    node.nodeResources?.disk.diskMB = 2_500
    try cluster.add(node)
    try cluster.run(job("cache", 70, cpu: 1_000, memory: 2_000, disk: 500))
    try cluster.run(job("batch-analytics", 50, count: 2, cpu: 500, memory: 1_000, disk: 500))
    try cluster.run(
      job("email-marketing", 20, memory: 500, disk: 800) { job in
        var second = job.taskGroups[0]
        second.name = "small"
        second.ephemeralDisk?.sizeMB = 200
        job.taskGroups.append(second)
      })
    for id in ["cache", "batch-analytics", "email-marketing"] { try cluster.settle(id) }
    try cluster.allowPreemption()
    return cluster
  }

  private func victims(_ result: SchedulingResult, _ cluster: Cluster) -> [String] {
    result.plan.placements.flatMap(\.preempted).compactMap { cluster.reader.allocation($0)?.value.jobKey.id }.sorted()
  }

  /// "cache", five below, is never taken; the lowest priority goes first, then as little more as is needed: both
  /// email-marketing allocations (1 GB) and one of batch-analytics (1 GB).
  @Test func theLowestPriorityGoesFirstThenAsLittleMoreAsIsNeeded() throws {
    var cluster = try seedCluster()
    #expect(cluster.state.columns.memoryUsed[0] == 5_000 && cluster.state.columns.diskUsed[0] == 2_500)
    let result = try cluster.run(job("urgent", 75, memory: 2_000, disk: 500))
    #expect(victims(result, cluster) == ["batch-analytics", "email-marketing", "email-marketing"])
    #expect(cluster.running("cache").count == 1)
    let placed = try #require(cluster.running("urgent").first)
    #expect(placed.preemptedAllocations.count == 3 && Set(placed.startsAfter) == Set(placed.preemptedAllocations))
    // Their jobs are looked at at once; the node is full until the victims have ended, and full after that.
    let follow = result.plan.evaluations.filter { $0.triggeredBy == .preemption }
    #expect(follow.map(\.jobID) == ["batch-analytics", "email-marketing"])
    for evaluation in follow { #expect(try cluster.work(on: evaluation).plan.placements.isEmpty) }
  }

  /// A need of 0.4 GB memory and 0.2 GB disk is met by the smaller email-marketing allocation alone.
  @Test func whatIsClosestToWhatIsAskedGoes() throws {
    var cluster = try seedCluster()
    let result = try cluster.run(job("urgent", 75, memory: 400, disk: 200))
    let victim = try #require(result.plan.placements.first?.preempted.first)
    #expect(victims(result, cluster) == ["email-marketing"])
    #expect(cluster.reader.allocation(victim)?.value.demand.disk == 200)
  }

  /// Three full nodes, each with an allocation of its own priority: what a placement that displaces one of them was chosen
  /// by is told, the best node first.
  @Test func aPreemptingPlacementShowsTheNodesThatItWasChosenFrom() throws {
    var cluster = Cluster()
    try cluster.addNodes(3)
    try cluster.allowPreemption()
    for priority in [40, 20, 30] {
      try cluster.run(makeJob("low-\(priority)", count: 1, cpu: 4_000) { $0.priority = priority })
    }
    let result = try cluster.run(makeJob("high", count: 1, cpu: 2_000) { $0.priority = 70 })
    #expect(victims(result, cluster) == ["low-20"])
    let shown = try #require(result.placementMetrics["web"]?.scoreMetaData)
    let nodes = [20, 30, 40].compactMap { cluster.allocations("low-\($0)").first?.nodeID }
    #expect(shown.map(\.nodeID) == nodes)
    for (item, priority) in zip(shown, [20, 30, 40]) {
      #expect(abs(item.normScore - (1 - Double(priority) / 101)) < 1e-6)
      #expect(item.scores["preemption"] == item.normScore && (item.scores["binpack"] ?? 0) > 0)
    }
    // As the API gives them, out of the state.
    let placed = try #require(cluster.running("high").first)
    #expect(placed.metric?.value.metric.scoreMetaData.first?.scores["preemption"] != nil)
  }

  /// `job plan` names those who would go: between equal ones nothing is drawn, or the run would take others.
  @Test func whoGoesDoesNotDependOnTheEvaluation() throws {
    var cluster = Cluster()
    try cluster.addNodes(8)
    try cluster.allowPreemption()
    try cluster.run(makeJob("low", count: 8, cpu: 4_000) { $0.priority = 20 })
    var seen: Set<[Identifier]> = []
    for seed in 2...21 {
      var copy = cluster
      copy.random = RandomBits(seed: UInt64(seed))
      let result = try copy.run(makeJob("high", count: 2, cpu: 4_000) { $0.priority = 70 })
      seen.insert(result.plan.placements.flatMap(\.preempted).sorted())
    }
    #expect(seen.count == 1 && seen.first?.count == 2)
  }

  /// Nine below is too near.
  @Test(arguments: [(80, 1), (79, 0), (30, 1), (29, 0)]) func thePriorityHasToBeLowerByTen(priority: Int, expected: Int)
    throws
  {
    var cluster = Cluster()
    try cluster.addNodes(1)
    try cluster.allowPreemption()
    try cluster.run(makeJob("low", count: 1, cpu: 4_000) { $0.priority = priority >= 79 ? 70 : 20 })
    let result = try cluster.run(makeJob("high", count: 1, cpu: 4_000) { $0.priority = priority })
    #expect(result.plan.placements.count == expected)
  }

  /// Without an operator's word only system jobs preempt; each type has a switch of its own.
  @Test(arguments: [JobType.service, .batch, .system, .sysbatch]) func eachTypeHasItsSwitch(type: JobType) throws {
    func placed(_ change: (inout PreemptionConfig) -> Void) throws -> Int {
      var cluster = Cluster()
      try cluster.addNodes(1)
      try cluster.run(makeJob("low", count: 1, cpu: 4_000) { $0.priority = 10 })
      try cluster.configurePreemption(change)
      return try cluster.run(makeJob("high", type: type, count: 1, cpu: 4_000) { $0.priority = 90 }).plan.placements
        .count
    }
    var fresh = Cluster()
    try fresh.addNodes(1)
    try fresh.run(makeJob("low", count: 1, cpu: 4_000) { $0.priority = 10 })
    let byDefault = try fresh.run(makeJob("high", type: type, count: 1, cpu: 4_000) { $0.priority = 90 })
    #expect(byDefault.plan.placements.count == (type == .system ? 1 : 0))
    func set(_ config: inout PreemptionConfig, _ value: Bool, others: Bool) {
      config.serviceSchedulerEnabled = type == .service ? value : others
      config.batchSchedulerEnabled = type == .batch ? value : others
      config.systemSchedulerEnabled = type == .system ? value : others
      config.sysBatchSchedulerEnabled = type == .sysbatch ? value : others
    }
    #expect(try placed { set(&$0, true, others: false) } == 1)
    #expect(try placed { set(&$0, false, others: true) } == 0)
  }

  @Test func aStaticPortIsTakenFromItsHolder() throws {
    var cluster = Cluster()
    try cluster.addNodes(1)
    try cluster.allowPreemption()
    func web(_ id: String, _ priority: Int) -> Job {
      makeJob(id, count: 1, cpu: 100) { job in
        job.priority = priority
        var network = NetworkResource()
        network.reservedPorts = [makePort("http", 80)]
        job.taskGroups[0].networks = [network]
      }
    }
    try cluster.run(makeJob("bystander", count: 2, cpu: 100) { $0.priority = 1 })
    try cluster.run(web("low", 30))
    let result = try cluster.run(web("high", 60))
    #expect(victims(result, cluster) == ["low"])
    #expect(try cluster.run(web("other", 65)).plan.placements.isEmpty)
  }

  @Test func roomThatIsOnItsWayIsWaitedForBeforeAnybodyHasToGo() throws {
    var cluster = Cluster()
    try cluster.addNodes(1)
    try cluster.allowPreemption()
    try cluster.run(makeJob("a", count: 1, cpu: 2_000) { $0.priority = 20 })
    try cluster.run(makeJob("b", count: 1, cpu: 2_000) { $0.priority = 20 })
    try cluster.settle("a")
    try cluster.stop("a")
    let ending = try #require(cluster.allocations("a").first)
    let result = try cluster.run(makeJob("high", count: 1, cpu: 2_000) { $0.priority = 90 })
    #expect(result.plan.placements.first?.preempted == [] && result.plan.placements.first?.startsAfter == [ending.id])
    #expect(cluster.running("b").count == 1)
  }

  @Test func aPlanShowsWhatWouldBePreempted() throws {
    var cluster = Cluster()
    try cluster.addNodes(1)
    try cluster.allowPreemption()
    try cluster.run(makeJob("low", count: 1, cpu: 4_000) { $0.priority = 10 })
    let planned = try cluster.plan(makeJob("high", count: 1, cpu: 4_000) { $0.priority = 90 })
    #expect(planned.annotations.preemptedAllocs.map(\.jobID) == ["low"])
    #expect(cluster.running("low").count == 1)
  }

  @Test func aSystemJobMakesRoomOnEveryNode() throws {
    var cluster = Cluster()
    try cluster.addNodes(5)
    try cluster.run(makeJob("low", count: 10, cpu: 2_000) { $0.priority = 10 })
    let result = try cluster.run(makeJob("agent", type: .system, cpu: 1_500) { $0.priority = 90 })
    #expect(result.plan.placements.count == 5 && victims(result, cluster).count == 5)
  }

  /// Three nodes that are full with one instance each of three services. "a" is the closest to a request of 1,200 MHz.
  private func replicatedCluster(priorityOfA: Int = 20) throws -> Cluster {
    var cluster = Cluster()
    try cluster.addNodes(3)
    try cluster.allowPreemption()
    for (id, cpu) in [("a", 1_200), ("b", 1_210), ("c", 1_220)] {
      try cluster.run(spread(id, priority: id == "a" ? priorityOfA : 20, cpu: cpu))
      try cluster.settle(id)
    }
    return cluster
  }

  /// A job with an instance on each of three nodes.
  private func spread(_ id: String, priority: Int, cpu: Int, type: JobType = .service) -> Job {
    makeJob(id, type: type, count: type == .system ? 1 : 3, cpu: cpu) { job in
      job.priority = priority
      var apart = Constraint()
      apart.operand = "distinct_hosts"
      if type != .system { job.constraints = [apart] }
    }
  }

  @Test(arguments: [JobType.system, .service]) func noServiceLosesAllWhileOthersAreWhole(type: JobType) throws {
    var cluster = try replicatedCluster()
    let urgent = spread("urgent", priority: 80, cpu: 1_200, type: type)
    #expect(victims(try cluster.run(urgent), cluster) == ["a", "b", "c"])

    // Priority still comes first.
    cluster = try replicatedCluster(priorityOfA: 19)
    #expect(victims(try cluster.run(urgent), cluster) == ["a", "a", "a"])
  }

  @Test(arguments: [1, 2]) func aServicesLastInstanceGoesAfterThoseOfAWholeOne(count: Int) throws {
    var cluster = Cluster()
    try cluster.addNodes(1)
    try cluster.allowPreemption()
    try cluster.run(makeJob("last", count: count, cpu: 500) { $0.priority = 20 })
    try cluster.run(makeJob("whole", count: 3, cpu: 900) { $0.priority = 20 })
    for job in ["last", "whole"] { try cluster.settle(job) }
    if count > 1 { try cluster.report(try #require(cluster.running("last").first).id, .failed) }

    // Stopping the last instance would free just what is missing.
    let urgent = makeJob("urgent", count: 1, cpu: 1_100) { $0.priority = 80 }
    #expect(victims(try cluster.run(urgent), cluster) == ["whole"])
  }

  @Test(arguments: [false, true]) func theProgressDeadlineBeginsWhenTheVictimHasEnded(wasStopped: Bool) throws {
    var cluster = Cluster()
    try cluster.addNodes(1)
    try cluster.allowPreemption()
    try cluster.run(makeJob("slow", count: 1, cpu: 3_000) { $0.priority = 20 })
    try cluster.settle("slow")
    let victim = try #require(cluster.running("slow").first)

    var urgent = makeJob("urgent", count: 1, cpu: 3_000) { $0.priority = 80 }
    urgent.editGroup { group in
      group.update = UpdateStrategy()
      group.update?.maxParallel = 1
      group.update?.progressDeadline = .minutes(10)
    }
    if wasStopped { try cluster.stop("slow") }
    try #require(victims(try cluster.run(urgent), cluster) == (wasStopped ? [] : ["slow"]))
    try #require(cluster.allocations("urgent").map(\.startsAfter) == [[victim.id]])

    func failure(after minutes: Int64) throws -> Bool {
      cluster.now = cluster.now + .minutes(minutes)
      return try cluster.evaluate("urgent").deploymentFailure != nil
    }
    #expect(try !failure(after: 11))
    #expect(try !failure(after: 9))

    try cluster.report(victim.id, .complete)
    #expect(try !failure(after: 9))
    #expect(try failure(after: 2))
  }

  @Test func theVictimsOfEarlierPlansCount() throws {
    var cluster = try replicatedCluster()
    var all: [String] = []
    for number in 1...3 {
      let result = try cluster.run(makeJob("urgent\(number)", count: 1, cpu: 1_200) { $0.priority = 80 })
      all += victims(result, cluster)
      for evaluation in result.plan.evaluations where evaluation.triggeredBy == .preemption {
        _ = try cluster.work(on: evaluation)
      }
    }
    #expect(all == ["a", "b", "c"])
  }

  /// Nodes that look alike run different services.
  @Test func aNodeWithAWholeServiceGoesFirst() throws {
    var cluster = Cluster()
    try cluster.allowPreemption()
    for (position, id) in ["a", "b"].enumerated() {
      for number in 1...2 { try cluster.add(makeNode(UInt64(position * 2 + number))) }
      try cluster.run(makeJob(id, count: 2, cpu: 3_000) { $0.priority = 20 })
      try cluster.settle(id)
    }
    let result = try cluster.run(makeJob("urgent", count: 2, cpu: 3_000) { $0.priority = 80 })
    #expect(victims(result, cluster) == ["a", "b"])
  }

  /// Each node has a member of a gang and a single allocation. On one node only the member may go.
  @Test(arguments: 1...3) func aGangThatASystemJobStopsSparesTheOthers(protected: Int) throws {
    var cluster = Cluster()
    try cluster.addNodes(3)
    var gang = spread("gang", priority: 20, cpu: 1_900, type: .batch)
    gang.gang = true
    try cluster.run(gang)
    try cluster.settle("gang")
    for number in 1...3 {
      let single = makeJob("single\(number)", type: .batch, count: 1, cpu: 1_900) { job in
        job.priority = number == protected ? 90 : 20
      }
      try cluster.run(single)
      try cluster.settle(single.id)
    }

    let result = try cluster.run(spread("agent", priority: 80, cpu: 900, type: .system))
    #expect(victims(result, cluster) == ["gang", "gang", "gang"])
  }

  /// Among nodes the one with the smallest sacrifice is chosen, and no more is taken than each placement needs.
  @Test func theNodeWithTheSmallestSacrificeIsChosen() throws {
    var cluster = Cluster()
    let nodes = try cluster.addNodes(3) { number, node in node.meta["n"] = "\(number)" }
    try cluster.allowPreemption()
    for (number, priority) in [40, 20, 30].enumerated() {
      try cluster.run(
        makeJob("low\(priority)", count: 2, cpu: 2_000) { job in
          job.priority = priority
          job.constraints = [makeConstraint("${meta.n}", "=", "\(number)")]
        })
    }
    let result = try cluster.run(makeJob("high", count: 3, cpu: 2_000) { $0.priority = 90 })
    #expect(victims(result, cluster) == ["low20", "low20", "low30"])
    #expect(result.plan.placements.map { result.plan.nodes[$0.node] } == [nodes[1], nodes[1], nodes[2]])
  }
}

extension Cluster {
  mutating func configurePreemption(_ change: (inout PreemptionConfig) -> Void) throws(StateError) {
    var payload = SchedulerConfigurationUpdate()
    payload.configuration = reader.schedulerConfiguration
    change(&payload.configuration.preemptionConfig)
    try apply(.schedulerConfiguration(payload))
  }

  /// For every type of job.
  mutating func allowPreemption() throws(StateError) {
    try configurePreemption {
      $0.serviceSchedulerEnabled = true
      $0.batchSchedulerEnabled = true
      $0.systemSchedulerEnabled = true
      $0.sysBatchSchedulerEnabled = true
    }
  }
}
