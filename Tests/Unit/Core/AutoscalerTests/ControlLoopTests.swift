import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Autoscaler

struct ScalingControlLoopTests {
  private var cluster = Cluster()
  private var autoscaler = Autoscaler(settings, filePolicies: [])

  @Test mutating func aCooldownOutlastsItsLeader() throws {
    try cluster.run(scaledJob("cooldown = \"45s\"\ncooldown_on_scale_up = \"15s\"\n" + check("pass-through")))
    #expect(try cluster.evaluate(&autoscaler, .values([4])) == ["scaling from 2 to 4: c is 4 and wants 4"])
    autoscaler = Autoscaler(settings, filePolicies: [])
    #expect(try cluster.evaluate(&autoscaler, .values([12])) == [])
    #expect(
      try cluster.evaluate(&autoscaler, .values([12])) == ["scaling from 4 to 10: c is 12 and wants 12; max is 10"])
    for _ in 1...4 { #expect(try cluster.evaluate(&autoscaler, .values([3])) == []) }
    #expect(try cluster.evaluate(&autoscaler, .values([3])) == ["scaling from 10 to 3: c is 3 and wants 3"])
  }

  @Test mutating func eventsDoNotPushOutTheStartOfACooldown() throws {
    try cluster.run(scaledJob("cooldown = \"1h\"\ncooldown_on_scale_up = \"0s\"\n" + check("pass-through")))
    try cluster.evaluate(&autoscaler, .values([5]))
    for turn in 1...40 { try cluster.evaluate(&autoscaler, turn % 2 == 0 ? .values([5]) : .missing("none")) }
    autoscaler = Autoscaler(settings, filePolicies: [])
    try cluster.evaluate(&autoscaler, .values([1]))
    #expect(autoscaler.statuses(cluster.situation).map(\.count) == [5])
  }

  @Test mutating func aProblemIsRecordedOnceAndSoIsItsEnd() throws {
    try cluster.run(scaledJob(check("pass-through")))
    #expect(try cluster.evaluate(&autoscaler, .values([2])) == [])
    #expect(try cluster.evaluate(&autoscaler, .values([.nan])) == ["staying at 2: c: the value is NaN"])
    #expect(try cluster.evaluate(&autoscaler, .values([.nan])) == [])
    #expect(try cluster.evaluate(&autoscaler, .missing("9s old")) == ["staying at 2: c: 9s old"])
    #expect(try cluster.evaluate(&autoscaler, .missing("19s old")) == [])
    #expect(autoscaler.statuses(cluster.situation).map(\.status) == ["no-data"])
    #expect(try cluster.evaluate(&autoscaler, .values([2])) == ["staying at 2: c is 2 and wants 2"])
  }

  @Test mutating func aDryRunChangesNothing() throws {
    try cluster.run(scaledJob("target \"nomad-target\" {\ndry-run = \"true\"\n}\n" + check("pass-through")))
    #expect(try cluster.evaluate(&autoscaler, .values([4])) == ["dry run: would scale from 2 to 4: c is 4 and wants 4"])
    #expect(try cluster.evaluate(&autoscaler, .values([4.5])) == [])
    #expect(autoscaler.statuses(cluster.situation).map(\.count) == [2])
  }

  @Test mutating func aThresholdCountsTheValuesOfEarlierEvaluations() throws {
    let strategy = "strategy \"threshold\" {\nlower_bound = 50\ndelta = 1\nwithin_bounds_trigger = 3\n}"
    try cluster.run(scaledJob("check \"c\" {\nquery = \"avg_cpu\"\n\(strategy)\n}"))
    for value in [90.0, 90, 10, 90, 90] { #expect(try cluster.evaluate(&autoscaler, .values([value])) == []) }
    #expect(try cluster.evaluate(&autoscaler, .values([90])) == ["scaling from 2 to 3: c is 90 and wants 3"])
  }

  /// From the oldest: `full`, `system` with only a system job, `half`, `empty`.
  private mutating func addNodes(deploys: Bool = false) throws -> PoolStatus {
    let names = ["full", "system", "half", "empty"]
    for name in names { try cluster.add(node: name) }
    for (name, type, cpu) in [("full", "service", 900), ("system", "system", 100), ("half", "service", 500)] {
      let place = "constraint {\nattribute = \"${node.unique.name}\"\nvalue = \"\(name)\"\n}"
      try cluster.run(Jobfile(id: name, type: type, job: place, resources: "cpu = \(cpu)"), deploys: deploys)
    }
    return PoolStatus(count: 4, instances: names)
  }

  @Test(arguments: [
    ("least_busy", false, ["empty", "system", "half"]), ("empty", false, ["empty"]),
    ("newest_create_index", false, ["empty", "half", "system"]),
    ("oldest_create_index", false, ["full", "system", "half"]),
    ("least_busy", true, ["empty", "system"]),
  ]) mutating func nodesAreSelected(strategy: String, deploys: Bool, expected: [String]) throws {
    let status = try addNodes(deploys: deploys)
    autoscaler.filePolicies = try policies(
      poolFile(check("pass-through"), target: "node_selector_strategy = \"\(strategy)\""))
    try cluster.evaluate(&autoscaler, pool: status)
    #expect(cluster.state.reader.clusterScaling("pool")?.operation?.removals.map(\.instanceID) == expected)
  }

  @Test mutating func protectedMachinesAndServersAreSpared() throws {
    var status = try addNodes()
    var pool = Pool(provider: "", options: [:], filter: NodeFilter(), selector: .emptyIgnoringSystem)
    #expect(
      pool.removals(9, status, cluster.state.reader, servers: ["empty"]).map(\.instanceID) == ["system", "empty"])
    (status.protectedInstances, pool.respectsProtection) = (["system"], true)
    #expect(pool.removals(9, status, cluster.state.reader, servers: []).map(\.instanceID) == ["empty"])
  }

  @Test mutating func aDrainIsUndoneWhenItsPolicyIsGone() throws {
    let status = try addNodes()
    autoscaler.filePolicies = try policies(poolFile(check("pass-through")))
    #expect(try cluster.evaluate(&autoscaler, .values([3]), pool: status).last == "drain")
    #expect(try cluster.evaluate(&autoscaler, .values([3]), pool: status) == [])
    autoscaler = Autoscaler(settings, filePolicies: [])
    let ending = "failed to scale to 3: the policy was removed, disabled or made a dry run"
    #expect(try cluster.evaluate(&autoscaler) == ["release", ending])
    #expect(cluster.state.reader.nodes.allSatisfy { $0.value.value.isSchedulable })
  }

  @Test mutating func aNodeWhoseVolumeCannotLeaveIsReleasedAndSpared() throws {
    let status = try addNodes()
    autoscaler.filePolicies = try policies(poolFile(check("pass-through")))
    try cluster.evaluate(&autoscaler, .values([3]), pool: status)
    let removal = try #require(cluster.state.reader.clusterScaling("pool")?.operation?.removals.first)

    var volume = DynamicHostVolume()
    volume.id = Identifier(random: 1, 1)
    volume.namespace = "default"
    volume.nodeID = removal.nodeID
    volume.state = DynamicHostVolume.ready
    volume.migrate = true
    volume.moveProblem = "no node can take it"
    var change = HostVolumeChange()
    change.volume = volume
    try cluster.apply(.hostVolumeChange(change))

    var ending = NodeDrainUpdate()
    ending.node = removal.nodeID
    try cluster.apply(.nodeDrainUpdate(ending))
    #expect(try cluster.evaluate(&autoscaler, .values([3]), pool: status).first == "release")

    let pool = Pool(provider: "", options: [:], filter: NodeFilter(), selector: .emptyIgnoringSystem)
    #expect(pool.removals(9, status, cluster.state.reader, servers: []).map(\.instanceID) == ["system"])
  }

  @Test mutating func theNodesOfThisRegionsServersGoLast() throws {
    let status = try addNodes()
    let situation = Situation(
      state: cluster.state.reader, now: cluster.situation.now, uptime: .zero,
      members: ["empty.global", "system.europe"], region: "global")

    let pool = Pool(provider: "", options: [:], filter: NodeFilter())
    let removals = pool.removals(9, status, situation.state, servers: situation.servers)
    #expect(removals.map(\.instanceID) == ["system", "half", "full", "empty"])
  }

  @Test(arguments: [(false, ["other", "data"]), (true, ["other"])])
  mutating func aNodeWithAVolumeThatStaysGoesLateOrIfClaimedNever(isSticky: Bool, removed: [String]) throws {
    var volume = DynamicHostVolume()
    volume.id = Identifier(random: 1, 1)
    volume.name = "data"
    volume.namespace = "default"
    volume.nodeID = try cluster.add(node: "data", volume: volume.id)
    volume.canonicalize(updating: nil)
    volume.state = DynamicHostVolume.ready
    var change = HostVolumeChange()
    change.volume = volume
    try cluster.apply(.hostVolumeChange(change))
    try cluster.add(node: "other")
    try cluster.run(Jobfile(group: "volume \"v\" {\ntype = \"host\"\nsource = \"data\"\nsticky = \(isSticky)\n}"))

    let pool = Pool(provider: "", options: [:], filter: NodeFilter(), selector: .oldest)
    let status = PoolStatus(count: 2, instances: ["data", "other"])
    #expect(pool.removals(9, status, cluster.state.reader, servers: []).map(\.instanceID) == removed)
  }

  private var removedInstances: [String]? {
    cluster.state.reader.clusterScaling("pool")?.operation?.removals.map(\.instanceID)
  }

  private func nodeIDs(_ names: String...) -> Set<Identifier> {
    Set(cluster.state.reader.nodes.map(\.value.value).filter { names.contains($0.name) }.map(\.id))
  }

  @Test mutating func aNodeWhoseServicesFitNowhereElseIsSkipped() throws {
    var status = try addNodes()
    status.neededNodes = nodeIDs("full")
    let oldestFirst = "node_selector_strategy = \"oldest_create_index\""
    autoscaler.filePolicies = try policies(poolFile(check("pass-through"), target: oldestFirst))
    try cluster.evaluate(&autoscaler, .values([2]), pool: status)
    #expect(removedInstances == ["system", "half"])
  }

  @Test(
    arguments: [
      (check("pass-through"), 20, nil), (check("pass-through"), 3, ["full"]),
      (check("fixed-value", "value = 2"), 20, ["full", "system"]),
    ] as [(String, Int, [String]?)])
  mutating func onlyAnOperatorsSizeRemovesNeededNodes(checks: String, most: Int, removed: [String]?) throws {
    var status = try addNodes()
    status.neededNodes = nodeIDs("full", "system", "half", "empty")
    let oldestFirst = "node_selector_strategy = \"oldest_create_index\""
    autoscaler.filePolicies = try policies(poolFile(checks, target: oldestFirst, limits: "max = \(most)"))
    try cluster.evaluate(&autoscaler, .values([2]), pool: status)
    #expect(removedInstances == removed)
    #expect(autoscaler.statuses(cluster.situation).map(\.status) == [removed == nil ? "waiting" : "draining"])
  }

  @Test(arguments: [(["a"], nil), (["a", "b"], ["a"])] as [([String], [String]?)])
  mutating func machinesWithoutANodeDoNotCountTowardsMin(nodes: [String], removed: [String]?) throws {
    for name in nodes { try cluster.add(node: name) }
    let oldestFirst = "node_selector_strategy = \"oldest_create_index\""
    autoscaler.filePolicies = try policies(poolFile(check("pass-through"), target: oldestFirst))
    try cluster.evaluate(&autoscaler, pool: PoolStatus(count: 3, instances: ["a", "b", "broken"]))
    #expect(removedInstances == removed)
  }

  private mutating func setIneligible(_ name: String, isDrained: Bool = false) throws {
    var update = NodeDrainUpdate()
    update.node = try #require(nodeIDs(name).first)
    if !isDrained {
      update.strategy = DrainStrategy()
      try cluster.apply(.nodeDrainUpdate(update))
    }
    update.strategy = nil
    update.completed = true
    try cluster.apply(.nodeDrainUpdate(update))
  }

  @Test(arguments: [true, false]) mutating func theLastEligibleNodeStays(isSelectedFirst: Bool) throws {
    for name in ["a", "b"] { try cluster.add(node: name) }
    let status = PoolStatus(count: 2, instances: ["a", "b"])
    let oldestFirst = "node_selector_strategy = \"oldest_create_index\""
    autoscaler.filePolicies = try policies(poolFile(check("pass-through"), target: oldestFirst))
    if isSelectedFirst {
      try cluster.evaluate(&autoscaler, pool: status)
      try #require(removedInstances == ["a"])
      try setIneligible("a", isDrained: true)
    }

    try setIneligible("b")
    #expect(try !cluster.evaluate(&autoscaler, pool: status).contains("terminate a"))
    let eligible = cluster.state.reader.nodes.map(\.value.value).filter(\.isSchedulable)
    #expect(eligible.map(\.name) == ["a"] && removedInstances == nil)
  }

  @Test(arguments: [(check("pass-through"), true), (check("fixed-value", "value = 3"), false)] as [(String, Bool)])
  mutating func aDrainIsGivenUpWhenAServiceFindsNoNode(checks: String, isGivenUp: Bool) throws {
    let status = try addNodes()
    let oldestFirst = "node_selector_strategy = \"oldest_create_index\""
    autoscaler.filePolicies = try policies(poolFile(checks, target: oldestFirst))
    try cluster.evaluate(&autoscaler, .values([3]), pool: status)
    try #require(removedInstances == ["full"])

    var transitions = AllocationTransitions()
    transitions.allocations = cluster.state.reader.allocations(ofJob: JobKey("default", "full")).map(\.value.id)
    transitions.transition.migrate = true
    try cluster.apply(.allocationTransitions(transitions))
    #expect(try cluster.evaluate(&autoscaler, .values([3]), pool: status) == [], "the scheduler has not tried yet")

    try cluster.schedule(Jobfile(id: "full"))
    let ending = "failed to scale to 3: kept full: full.web[0] in namespace default has found no other node"
    #expect(try cluster.evaluate(&autoscaler, .values([3]), pool: status) == (isGivenUp ? ["release", ending] : []))
  }

  /// Two policies that select different nodes. `pool` drains a service.
  private mutating func addTwoPolicies() throws {
    let first = poolFile(check("pass-through"), target: "node_selector_strategy = \"oldest_create_index\"")
    let second = poolFile(check("pass-through"), target: "node_filter_ignore_drain = true", name: "second")
    autoscaler.filePolicies = try policies(first + second)
  }

  @Test mutating func noPoolShrinksWhileAnotherMovesServices() throws {
    let status = try addNodes()
    try addTwoPolicies()
    try cluster.evaluate(&autoscaler, .values([3]), pool: status)
    try cluster.evaluate(&autoscaler, .values([3]), pool: status)
    let second = try #require(autoscaler.statuses(cluster.situation).last)
    #expect(removedInstances == ["full"] && second.status == "waiting")
    #expect(second.statusDescription.contains("policy pool is moving services"), "\(second.statusDescription)")
  }

  @Test(arguments: [true, false]) mutating func twoPoolsDoNotDecideAtOnce(isCommitted: Bool) throws {
    let status = try addNodes()
    try addTwoPolicies()
    try #require(autoscaler.tick(cluster.situation).count == 2)

    // `pool` begins its rehearsal, and `second` decides to remove the empty node.
    var last: Command?
    for policy in ["pool", "second"] {
      _ = autoscaler.resume(policy, with: .pool(status), cluster.situation)
      last = autoscaler.resume(policy, with: .readings([.values([3])]), cluster.situation)
    }
    guard case .record(let update)? = last, update.operation != nil else { throw AutoscalerError("no decision") }
    if isCommitted {
      try cluster.apply(.clusterScaling(update))
      _ = autoscaler.resume("second", with: .done, cluster.situation)
    }

    let next = autoscaler.resume("pool", with: .pool(status), cluster.situation)
    #expect(next == nil)
  }

  @Test mutating func aTerminatedNodeIsPurgedWhenItsAgentHasStopped() throws {
    var status = try addNodes()
    autoscaler.filePolicies = try policies(
      poolFile("cooldown = \"1s\"\n" + check("pass-through"), target: "node_purge = true"))
    try cluster.evaluate(&autoscaler, .values([3]), pool: status)
    var ending = NodeDrainUpdate()
    ending.node = try #require(nodeIDs("empty").first)
    ending.completed = true
    try cluster.apply(.nodeDrainUpdate(ending))
    let termination = try cluster.evaluate(&autoscaler, .values([3]), pool: status)
    #expect(termination == ["terminate empty", "drained and terminated empty"])

    status = PoolStatus(count: 3, instances: ["full", "system", "other"])
    #expect(try cluster.evaluate(&autoscaler, .values([3]), pool: status) == [])

    // The provider has lost "half" too, which the autoscaler has not drained.
    var update = NodeStatusUpdate()
    for node in nodeIDs("empty", "half") {
      var change = NodeStatusChange()
      change.node = node
      change.status = .down
      update.updates.append(change)
    }
    try cluster.apply(.nodeStatusUpdate(update))
    #expect(try cluster.evaluate(&autoscaler, .values([3]), pool: status) == ["purge"])
  }

  @Test(arguments: [(0, "waiting"), (1, "scaled")] as [(UInt32, String)], [TaskRunState.dead, .pending])
  mutating func aGroupWithDataDoesNotShrinkOntoASickOrStartingInstance(expected: (UInt32, String), state: TaskRunState)
    throws
  {
    let (sick, status) = expected
    try cluster.add(node: "a")
    var job = scaledJob(check("pass-through"))
    job.resources = "cpu = 100\nmemory = 100"
    job.group += "\nephemeral_disk { sticky = true }"
    try cluster.run(job)

    var reports = AllocationClientUpdates()
    for allocation in cluster.state.reader.allocations(ofJob: JobKey("default", job.id)).map(\.value) {
      var task = TaskState()
      task.state = allocation.nameIndex == sick ? state : .running
      task.failed = task.state == .dead
      var report = AllocationStatusChange()
      report.id = allocation.id
      report.clientStatus = .running
      report.taskStates = [allocation.group?.tasks.first?.name ?? "": task]
      reports.updates.append(report)
    }
    try #require(reports.updates.count == 2)
    try cluster.apply(.allocationClientUpdates(reports))

    try cluster.evaluate(&autoscaler, .values([1]))
    #expect(autoscaler.statuses(cluster.situation).map(\.status) == [status])
  }

  @Test mutating func theProvidersLimitsAndActivitiesCount() throws {
    autoscaler.filePolicies = try policies(poolFile(check("pass-through")))
    var status = PoolStatus(count: 1, instances: [], busy: "launching")
    #expect(try cluster.evaluate(&autoscaler, .values([9]), pool: status) == ["not scaling: launching"])
    (status.busy, status.limits) = (nil, 0...3)
    #expect(try cluster.evaluate(&autoscaler, .values([9]), pool: status).contains("grow 3"))
    let saved = try #require(cluster.state.reader.clusterScaling("pool"))
    #expect(saved.operation == nil && saved.lastScaled == cluster.situation.now)
  }
}
