import Codec
import Model
import Scheduler
import State
import TestJobfiles
import Testing

@testable import Autoscaler

struct ScalingSourceTests {
  @Test(arguments: [
    ("matrix", #"[{"values":[[999,"1"],[1000,"2.5"]]}]"#, Reading.values([1, 2.5])),
    ("matrix", #"[{"values":[[950,"9"]]},{"values":[[1000,"2"]]}]"#, .values([2])),
    ("matrix", #"[{"values":[[1000,"+Inf"]]}]"#, .values([.infinity])),
    ("vector", #"[{"value":[1000,"3"]}]"#, .values([3])), ("scalar", #"[1000,"4"]"#, .values([4])),
    ("matrix", "[]", .missing("the query returned no series")),
    ("matrix", #"[{"values":[[970,"1"]]}]"#, .missing("the data is stale: the last value is 30s old")),
    ("string", #"[1000,"a"]"#, .missing("the query returned no series")),
    (
      "vector", #"[{"value":[1000,"3"]},{"value":[1000,"3"]}]"#,
      .failed("the query returned 2 series: reduce them to one, for example with sum() or avg()")
    ),
  ]) func prometheusAnswers(type: String, result: String, expected: Reading) {
    let query = PrometheusQuery(source: "p", text: "q", window: .minutes(1), offset: .seconds(20))
    let now = Timestamp.zeroValue + .seconds(1020)
    #expect(query.request(at: now).parameters.map(\.value) == ["q", "940", "1000", "1"])
    let body = #"{"status":"success","data":{"resultType":"\#(type)","result":\#(result)}}"#
    #expect(query.reading(status: 200, body: Array(body.utf8), at: now) == expected)
  }

  @Test(arguments: [
    ("avg_cpu", 20.0), ("max_cpu-allocated", 60.0), ("min_memory-allocated", 25.0), ("taskgroup_sum_cpu/web/a", 40.0),
    ("sum_memory", 201_326_592.0),
  ]) func usage(text: String, value: Double) throws {
    var cluster = Cluster()
    try cluster.add(node: "n")
    try cluster.run(Jobfile(count: 2))
    let allocations = cluster.state.reader.allocations.map(\.value.value)
    var usage: [Identifier: AllocationUsage] = [:]
    for (allocation, (cpu, memory)) in zip(allocations, [(10.0, 64.0), (30, 128)]) {
      var used = AllocationUsage()
      (used.cpuPercent, used.cpuMHz, used.memoryBytes) = (cpu, cpu * 10, memory * 1_048_576)
      usage[allocation.id] = used
    }
    let target = Target.group(GroupName(job: JobKey("default", "a"), group: "web"))
    guard case .usage(let query) = try Query(usage: text, of: target, isInJob: true) else {
      throw AutoscalerError(text)
    }
    #expect(query.reading(of: allocations, usage) == .values([value]))
    #expect(query.reading(of: allocations, [:]) == .missing("no task of the group is running"))
  }

  @Test func allocatedShare() throws {
    var cluster = Cluster()
    let query = AllocatedQuery(resource: .cpu, filter: NodeFilter(nodeClass: "a"))
    #expect(query.reading(in: cluster.state.reader) == .missing("no node of the pool is ready and eligible"))
    for name in ["m", "n"] { try cluster.add(node: name) }
    try cluster.run(Jobfile(count: 3))
    try cluster.add(node: "other", nodeClass: "b")
    #expect(query.reading(in: cluster.state.reader) == .values([75]))
  }

  private func missingNodes(_ cluster: Cluster, count: Int = 1) -> Reading {
    let snapshot = ClusterSnapshot(
      cluster.state, now: cluster.situation.now, features: .init(usesStandbys: false))
    return SchedulerQuery(filter: NodeFilter(nodeClass: "a"), includesPool: false)
      .reading(in: DryRun(snapshot, queue: nil), policy: "pool", count: count)
  }

  @Test func theSchedulerSaysHowManyNodesAreMissing() throws {
    var cluster = Cluster()
    try cluster.add(node: "n")
    #expect(missingNodes(cluster) == .values([0]))
    try cluster.run(Jobfile(count: 7))
    #expect(missingNodes(cluster) == .values([3]))
    #expect(missingNodes(cluster, count: 3) == .values([1]), "two are starting")
    try cluster.run(Jobfile(id: "huge", count: 4, resources: "cpu = 5000"))
    try cluster.run(Jobfile(id: "tied", job: "constraint {\nattribute = \"${node.unique.name}\"\nvalue = \"n\"\n}"))
    #expect(missingNodes(cluster) == .values([3]), "no new node would place these")
    try cluster.run(Jobfile(id: "agent", type: "system", resources: "cpu = 100"))
    #expect(missingNodes(cluster) == .values([5]), "a system job leaves room for one on each")
  }

  @Test func constraintsCount() throws {
    var cluster = Cluster()
    try cluster.add(node: "n")
    try cluster.run(Jobfile(count: 4, job: "constraint { distinct_hosts = true }", resources: "cpu = 10\nmemory = 10"))
    #expect(missingNodes(cluster) == .values([3]))
  }

  @Test(arguments: [true, false]) func aDrainedNodeIsNoExampleOfANewOne(hasOtherNode: Bool) throws {
    var cluster = Cluster()
    let older = try cluster.add(node: "older")
    var update = ClusterScalingUpdate()
    update.policy = "pool"
    update.exampleNode = hasOtherNode ? nil : cluster.state.reader.node(older)?.value
    try cluster.apply(.clusterScaling(update))

    // Its lack of a driver stands for the CSI plugin that its drain has stopped.
    let drained = hasOtherNode ? try cluster.add(node: "newer") : older
    var registration = NodeRegistration()
    registration.node = try #require(cluster.state.reader.node(drained)?.value)
    registration.node.drivers = [:]
    registration.node.attributes["driver.exec"] = nil
    try cluster.apply(.nodeRegistration(registration))
    var drain = NodeDrainUpdate()
    drain.node = drained
    drain.strategy = DrainStrategy()
    try cluster.apply(.nodeDrainUpdate(drain))

    try cluster.run(Jobfile(count: hasOtherNode ? 4 : 2))
    #expect(missingNodes(cluster, count: hasOtherNode ? 1 : 0) == .values([1]))
  }

  @Test func anEmptyPoolGrowsByWhatItOnceHad() throws {
    var cluster = Cluster()
    var removal = NodeDeregistration()
    removal.nodes = [try cluster.add(node: "n")]
    var update = ClusterScalingUpdate()
    (update.policy, update.exampleNode) = ("pool", cluster.state.reader.node(removal.nodes[0])?.value)
    try cluster.apply(.nodeDeregistration(removal))
    try cluster.run(Jobfile(count: 5))
    #expect(missingNodes(cluster, count: 0) == .values([1]), "the first node tells what they are like")
    try cluster.apply(.clusterScaling(update))
    #expect(missingNodes(cluster, count: 0) == .values([3]))
  }
}
