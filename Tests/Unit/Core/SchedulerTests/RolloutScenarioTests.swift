import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Scheduler

/// One region's part in a multiregion rollout.
@Suite struct RolloutScenarioTests {
  private func job(_ type: String = "service", count: Int = 2, update: String = "max_parallel = 2") throws -> Job {
    try Jobfile(
      type: type, count: count, job: "multiregion {\n region \"global\" {}\n}", group: "update {\n\(update)\n}"
    ).parsed()
  }

  private func register(_ job: Job, rollout: UInt64, in cluster: inout Cluster) throws {
    var payload = JobRegistration()
    (payload.job, payload.rolloutID, payload.keptVersions) = (job, identifier(rollout), 1)
    payload.deploymentID = identifier(1000 + cluster.index)
    try cluster.apply(.jobRegistration(payload))
    try cluster.evaluate(job.id)
  }

  private func start(_ job: Job, in cluster: inout Cluster) throws {
    try cluster.setDeployment(of: job.id, .initializing)
    try cluster.evaluate(job.id)
  }

  private func deployed(_ job: Job) throws -> Cluster {
    var cluster = Cluster()
    try cluster.addNodes(2)
    try register(job, rollout: 1, in: &cluster)
    #expect(cluster.running(job.id).isEmpty && cluster.deployment(job.id)?.status == .pending)
    #expect(cluster.reader.job(JobKey("default", job.id))?.status != .dead)
    let id = cluster.deployment(job.id)?.id
    try start(job, in: &cluster)
    #expect(cluster.running(job.id).map(\.deploymentID) == [id, id] && cluster.deployment(job.id)?.status == .running)
    try cluster.settle(job.id, healthy: true)
    try cluster.evaluate(job.id)
    #expect(cluster.deployment(job.id)?.status == .blocked)
    #expect(cluster.reader.job(JobKey("default", job.id))?.versions[0].stable == false)
    try cluster.setDeployment(of: job.id, .successful)
    #expect(cluster.reader.job(JobKey("default", job.id))?.versions[0].stable == true)
    return cluster
  }

  @Test(arguments: ["service", "system"]) func aHeldVersionLeavesThePrecedingOneRunning(type: String) throws {
    let first = try job(type, count: type == "system" ? 1 : 2)
    var cluster = try deployed(first)
    let before = cluster.running(first.id).map(\.id)
    for rollout: UInt64 in 2...4 {
      try register(first.destructivelyChanged("\(rollout)"), rollout: rollout, in: &cluster)
    }
    #expect(cluster.running(first.id).map(\.id) == before)
    #expect(cluster.reader.deployments.count { $0.value.value.isActive } == 1)

    // What is lost is replaced by the version that ran, also after the rollout has failed.
    try cluster.setDeployment(of: first.id, .failed)
    try cluster.setStatus(cluster.running(first.id)[0].nodeID, .down)
    try cluster.add(makeNode(9))
    try cluster.evaluate(first.id)
    #expect(
      cluster.running(first.id).map(\.job.value.version) == [0, 0] && cluster.running(first.id).map(\.id) != before)

    try register(first.destructivelyChanged("5"), rollout: 5, in: &cluster)
    try start(first, in: &cluster)
    #expect(cluster.running(first.id).map(\.job.value.version) == [4, 4])
  }

  @Test func onlyANewRolloutMakesAVersionOfAnUnchangedJob() throws {
    let job = try job()
    var cluster = try deployed(job)
    try register(job, rollout: 1, in: &cluster)
    #expect(cluster.deployment(job.id)?.status == .successful)
    try register(job, rollout: 2, in: &cluster)
    #expect(cluster.deployment(job.id)?.jobVersion == 1 && cluster.running(job.id).map(\.job.value.version) == [0, 0])
  }

  @Test func aRegionWithoutHealthToWaitForIsCompleteAtOnce() throws {
    let job = try job(update: "max_parallel = 0")
    var cluster = Cluster()
    try cluster.addNodes(1)
    try register(job, rollout: 1, in: &cluster)
    try start(job, in: &cluster)
    #expect(cluster.running(job.id).count == 2 && cluster.deployment(job.id)?.status == .blocked)
  }
}
