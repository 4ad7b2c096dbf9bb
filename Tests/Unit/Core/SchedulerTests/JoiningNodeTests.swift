import Codec
import Explain
import Model
import State
import TestJobfiles
import Testing

@testable import Scheduler

@Suite struct JoiningNodeTests {
  private var cluster = Cluster()
  private let key = JobKey("default", "a")

  private mutating func join(_ number: UInt64, cpu: Int64 = 4000) throws -> SchedulingResult {
    var node = makeNode(number)
    node.nodeResources?.cpu.cpuShares = cpu

    let job = try #require(cluster.reader.job(key)).spec.value
    var evaluation = Evaluation(of: job, because: .nodeUpdate, random: &cluster.random)
    evaluation.nodeID = try cluster.add(node)
    evaluation.createIndex = cluster.index
    return try cluster.work(on: evaluation)
  }

  @Test mutating func aFullNodeKeepsWaitingWhileAnotherGetsTheJob() throws {
    try cluster.addNodes(3)
    try cluster.run(Jobfile(type: "system", group: "update { max_parallel = 1 }"))

    #expect(try join(10, cpu: 1).plan.placements.isEmpty)
    #expect(try join(11).plan.placements.count == 1)
    #expect(cluster.running("a").count == 4 && cluster.deployment("a")?.taskGroups["web"]?.desiredTotal == 4)
    #expect(cluster.reader.blockedEvaluations(ofJob: key).count == 1 && cluster.reader.job(key)?.queued == ["web": 1])
  }

  @Test mutating func aRuleAcrossNodesLooksAtAll() throws {
    try cluster.addNodes(1)
    try cluster.run(Jobfile(type: "system", job: "constraint { distinct_property = \"${node.datacenter}\" }"))
    #expect(try join(10).plan.placements.isEmpty && cluster.running("a").count == 1)
  }

  @Test mutating func aFailedDeploymentDoesNotKeepTheJobOffTheNode() throws {
    try cluster.addNodes(1)
    try cluster.run(Jobfile(type: "system", group: "update { max_parallel = 1 }"))
    try cluster.settle("a")
    try cluster.setDeployment(of: "a", .failed)
    _ = try join(10)

    #expect(cluster.running("a").count == 2)
  }
}
