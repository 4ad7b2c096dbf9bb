import Codec
import Model
import Scheduler
import State
import TestJobfiles
import Testing

@testable import Replica

/// Rolling updates while nodes go: what a deployment counts is what still runs of it.
@Suite struct RolloutTests {
  private func cluster() -> (PlayedCluster, Job) {
    var cluster = PlayedCluster.even(nodes: 4)
    let job = Job.small("web", count: 4)
    cluster.register(job)
    cluster.run(for: .minutes(2))
    return (cluster, job)
  }

  private func next(_ job: Job) -> Job {
    var job = job
    job.taskGroups[0].tasks[0].env["V"] = "2"
    return job
  }

  private func new(_ cluster: PlayedCluster) -> [StoredAllocation] {
    cluster.running("web").filter { $0.job.value.version == 1 }
  }

  @Test func aStepWhoseNodeIsLostBeforeItIsHealthyIsTakenAgain() throws {
    var (cluster, job) = cluster()
    cluster.register(next(job))
    cluster.run(for: .seconds(5))
    let first = try #require(new(cluster).first)
    #expect(first.deploymentStatus?.healthy == nil)
    cluster.disconnect(first.nodeID)
    // Well before the deployment's deadline.
    cluster.run(for: .minutes(5))
    #expect(cluster.deployment("web")?.status == .successful, "\(String(describing: cluster.deployment("web")))")
    #expect(new(cluster).count == 4)
  }

  @Test func aSystemDeploymentThatHadNoNodeGetsItsTimeWhenOneReturns() throws {
    var cluster = PlayedCluster.batch(nodes: 2)
    var file = Jobfile(id: "web", type: "system")
    try cluster.submit(file)
    cluster.run(for: .minutes(1))
    let node = try #require(cluster.running("web").first)

    file.group = "constraint {\nattribute = \"${node.unique.id}\"\nvalue = \"\(node.nodeID)\"\n}"
    file.task = "env { V = 2 }"
    try cluster.submit(file)
    cluster.run(for: .seconds(2))
    cluster.disconnect(node.nodeID)
    cluster.run(for: .minutes(20))
    #expect(cluster.deployment("web")?.status == .running)

    cluster.reconnect(node.nodeID)
    cluster.run(for: .minutes(2))
    #expect(cluster.deployment("web")?.status == .successful)
  }

  @Test func drainsDoNotSpreadASystemJobsCanary() throws {
    var cluster = PlayedCluster.batch(nodes: 3)
    var file = Jobfile(id: "web", type: "system", group: "update { canary = 30 }")
    try cluster.submit(file)
    cluster.run(for: .minutes(2))

    file.task = "env { V = 2 }"
    try cluster.submit(file)
    cluster.run(for: .minutes(2))

    for _ in 1...2 {
      var drain = NodeDrainUpdate()
      drain.node = try #require(new(cluster).first).nodeID
      drain.strategy = DrainStrategy()
      cluster.propose(.nodeDrainUpdate(drain))
      cluster.run(for: .minutes(2))

      (drain.strategy, drain.markEligible, drain.evaluations) = (nil, true, cluster.systemEvaluations())
      cluster.propose(.nodeDrainUpdate(drain))
      cluster.run(for: .minutes(2))
      #expect(cluster.running("web").compactMap(\.job.value.version).sorted() == [0, 0, 1])
    }
  }

  enum Absence: CaseIterable { case lost, disconnected, drained }

  @Test(arguments: Absence.allCases)
  func aSystemDeploymentDoesNotSucceedBecauseItsOnlyNodeHasGone(absence: Absence) throws {
    var cluster = PlayedCluster.batch(nodes: 1)
    var file = Jobfile(id: "web", type: "system")
    if absence == .disconnected { file.group = #"disconnect { lost_after = "1h" }"# }
    try cluster.submit(file)
    cluster.run(for: .minutes(1))
    let node = try #require(cluster.running("web").first).nodeID

    file.task = "env { V = 2 }"
    try cluster.submit(file)
    cluster.run(for: .seconds(2))

    var drain = NodeDrainUpdate()
    drain.node = node
    drain.strategy = DrainStrategy()
    if absence == .drained { cluster.propose(.nodeDrainUpdate(drain)) } else { cluster.disconnect(node) }
    cluster.run(for: .minutes(20))
    #expect(cluster.running("web").isEmpty || absence == .disconnected)
    #expect(cluster.deployment("web")?.status == .running)

    (drain.strategy, drain.markEligible, drain.evaluations) = (nil, true, cluster.systemEvaluations())
    if absence == .drained { cluster.propose(.nodeDrainUpdate(drain)) } else { cluster.reconnect(node) }
    cluster.run(for: .minutes(2))
    #expect(cluster.deployment("web")?.status == .successful)
    #expect(new(cluster).map(\.deploymentStatus?.healthy) == [true])
  }

  @Test func whatWasHealthyAndIsLostDoesNotCountForTheRest() throws {
    var (cluster, job) = cluster()
    cluster.register(next(job))
    while new(cluster).count < 3 { cluster.run(for: .seconds(1)) }
    // Two are healthy. One after the other they are lost and replaced: that makes four healthy ones, and an old one is left.
    for _ in 0..<2 {
      let healthy = try #require(new(cluster).first { $0.deploymentStatus?.healthy == true })
      cluster.disconnect(healthy.nodeID)
      cluster.run(for: .seconds(20))
      cluster.reconnect(healthy.nodeID)
      for _ in 0..<200 where cluster.deployment("web")?.status == .running {
        cluster.run(for: .milliseconds(100))
        if cluster.deployment("web")?.status == .successful {
          #expect(new(cluster).filter { $0.deploymentStatus?.healthy == true }.count == 4)
        }
      }
    }
    cluster.run(for: .minutes(5))
    #expect(cluster.deployment("web")?.status == .successful && new(cluster).count == 4)
  }
}
