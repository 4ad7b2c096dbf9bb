import Codec
import Model
import Replica
import State
import Testing

@testable import Server

@Suite(.timeLimit(.minutes(10))) struct DeploymentTests {
  /// - Parameter progress: `progress_deadline`; without one the first unhealthy allocation decides.
  private func rolling(
    _ cpu: Int = 100, count: Int = 2, autoRevert: Bool = false, progress: Nanoseconds = .minutes(10)
  ) -> Job {
    makeJob("web", count: count, cpu: cpu) { job in
      var update = UpdateStrategy()
      update.maxParallel = 1
      update.minHealthyTime = .seconds(1)
      update.healthyDeadline = .minutes(5)
      update.progressDeadline = progress
      update.autoRevert = autoRevert
      job.taskGroups[0].update = update
      var reschedule = ReschedulePolicy()
      reschedule.delay = .seconds(20)
      reschedule.delayFunction = "constant"
      reschedule.unlimited = true
      job.taskGroups[0].reschedulePolicy = reschedule
    }
  }

  /// Registers a first version and brings it up.
  private func deployed(_ server: TestServer, _ job: Job) async throws -> FakeNode {
    let node = try await FakeNode(server, "one")
    try await server.run(job)
    for _ in 0..<4 { try await node.runAll(server, healthy: true) }
    #expect(server.deployment("web")?.status == .successful)
    #expect(server.reader.job(JobKey("default", "web"))?.versions.first?.stable == true)
    return node
  }

  @Test func aDeploymentEndsWhenEverythingIsHealthy() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    try await server.run(rolling())
    let first = try #require(server.deployment("web"))
    #expect(first.status == .running)
    #expect(first.taskGroups["web"]?.desiredTotal == 2)
    try await node.runAll(server, healthy: true)
    let done = try #require(server.deployment("web"))
    #expect(done.status == .successful)
    #expect(done.taskGroups["web"]?.healthyAllocs == 2)
    await node.close()
    try await server.remove()
  }

  @Test func anUpdateGoesOneAtATimeAsFarAsTheOnesBeforeAreHealthy() async throws {
    let server = try await TestServer()
    let node = try await deployed(server, rolling())
    try await server.run(rolling(150))
    #expect(server.running("web").filter { $0.job.value.version == 1 }.count == 1)
    try await server.pass(.seconds(10))
    #expect(server.running("web").filter { $0.job.value.version == 1 }.count == 1, "nothing is healthy yet")
    for _ in 0..<4 { try await node.runAll(server, healthy: true) }
    #expect(server.running("web").map { $0.job.value.version } == [1, 1])
    #expect(server.deployment("web")?.status == .successful)
    await node.close()
    try await server.remove()
  }

  /// Lets time pass for a node that is well.
  private func pass(_ seconds: Int64, _ server: TestServer, _ node: FakeNode) async throws {
    var left = seconds
    while left > 0 {
      try await node.beat()
      try await server.pass(.seconds(min(left, 5)))
      left -= 5
    }
  }

  @Test func withoutAProgressDeadlineTheFirstUnhealthyAllocationFailsTheDeployment() async throws {
    let server = try await TestServer()
    let node = try await deployed(server, rolling())
    try await server.run(rolling(150, progress: .zero))
    let new = server.running("web").filter { $0.job.value.version == 1 }.map(\.id)
    try await node.report(new, .failed, healthy: false, on: server)
    let deployment = try #require(server.deployment("web"))
    #expect(deployment.status == .failed)
    #expect(deployment.jobVersion == 1)
    #expect(server.running("web").filter { $0.job.value.version == 0 }.count == 1, "the rest stays as it was")
    await node.close()
    try await server.remove()
  }

  @Test func withAProgressDeadlineAFailedAllocationIsTriedAgain() async throws {
    let server = try await TestServer()
    let node = try await deployed(server, rolling())
    try await server.run(rolling(150))
    let first = server.running("web").filter { $0.job.value.version == 1 }.map(\.id)
    try await node.report(first, .failed, healthy: false, on: server)
    #expect(server.deployment("web")?.status == .running)
    #expect(server.running("web").filter { $0.job.value.version == 1 }.isEmpty, "its policy says when")
    #expect(server.running("web").filter { $0.job.value.version == 0 }.count == 1, "nothing else is put at risk")
    try await pass(30, server, node)
    let second = try #require(server.running("web").first { $0.job.value.version == 1 })
    #expect(second.previousAllocation == first.first)
    for _ in 0..<4 { try await node.runAll(server, healthy: true) }
    #expect(server.running("web").map { $0.job.value.version } == [1, 1])
    let done = try #require(server.deployment("web"))
    #expect(done.status == .successful)
    #expect(done.taskGroups["web"]?.unhealthyAllocs == 1 && done.taskGroups["web"]?.placedAllocs == 3)
    await node.close()
    try await server.remove()
  }

  @Test func whatNeverBecomesHealthyFailsAtTheProgressDeadlineAndGoesBack() async throws {
    let server = try await TestServer()
    let node = try await deployed(server, rolling(autoRevert: true))
    try await server.run(rolling(150, autoRevert: true, progress: .minutes(6)))
    for _ in 0..<10 {
      let new = server.running("web").filter { $0.job.value.version == 1 }.map(\.id)
      if !new.isEmpty { try await node.report(new, .failed, healthy: false, on: server) }
      #expect(server.deployment("web")?.status == .running)
      try await pass(35, server, node)
    }
    try await pass(15, server, node)
    let job = try #require(server.reader.job(JobKey("default", "web")))
    #expect(job.spec.value.version == 2 && job.spec.value.taskGroups[0].tasks[0].resources?.cpu == 100)
    let tries = server.allocations("web").filter { $0.job.value.version == 1 }.count
    #expect(tries >= 8, "\(tries) attempts in 6 minutes, one after each 20 seconds")
    await node.close()
    try await server.remove()
  }

  @Test func anUpdateOutlastsItsDeadlineForAnInstanceThatFitsNowhere() async throws {
    let server = try await TestServer { $0.duties.minHeartbeatTTL = .hours(20) }
    let node = try await FakeNode(server, "one")
    func deploy(cpu: Int) async throws {
      try await server.run(rolling(cpu, count: 3))
      for _ in 0..<4 { try await node.runAll(server, healthy: true) }
      try await server.pass(.minutes(30))
    }

    // A first deployment fails, and running the same job again retries it as version 1.
    try await deploy(cpu: 400)
    let first = try #require(server.deployment("web"))
    #expect(first.status == .failed)
    #expect(try await server.run(rolling(400, count: 3)).deploymentID != first.id)

    try await deploy(cpu: 450)
    #expect(server.running("web").map { $0.job.value.version } == [2, 2])
    #expect(server.deployment("web")?.status == .running)

    let other = try await FakeNode(server, "two")
    try await server.pass(.minutes(1))
    try await other.runAll(server, healthy: true)
    #expect(server.running("web").map { $0.job.value.version } == [2, 2, 2])
    #expect(server.deployment("web")?.status == .successful)

    await other.close()
    await node.close()
    try await server.remove()
  }

  @Test func aFailedCanaryIsNotWantedAnyMoreWhenTheJobWentBack() async throws {
    let server = try await TestServer()
    let node = try await deployed(server, rolling(autoRevert: true))
    var next = rolling(150, autoRevert: true, progress: .zero)
    next.taskGroups[0].update?.canary = 1
    try await server.run(next)
    let canary = try #require(server.running("web").first { $0.deploymentStatus?.canary == true })
    try await node.report([canary.id], .failed, healthy: false, on: server)
    #expect(server.reader.job(JobKey("default", "web"))?.spec.value.version == 2)
    let ended = try #require(server.reader.allocation(canary.id)?.value)
    #expect(ended.desiredStatus == .stop && ended.clientStatus == .failed)
    #expect(server.running("web").count == 2)
    await node.close()
    try await server.remove()
  }

  @Test func whatARollbackCameFromIsKeptUntilTheNextVersion() async throws {
    let server = try await TestServer { $0.duties.minHeartbeatTTL = .hours(20) }
    let node = try await deployed(server, rolling(autoRevert: true))
    try await server.run(rolling(150, autoRevert: true, progress: .zero))
    let failing = try #require(server.deployment("web")).id
    let new = server.running("web").filter { $0.job.value.version == 1 }.map(\.id)
    try await node.report(new, .failed, healthy: false, on: server)
    for isKept in [true, false] {
      for _ in 0..<4 { try await node.runAll(server, healthy: true) }
      try await server.pass(.hours(2))
      #expect((server.reader.deployment(failing) != nil) == isKept)
      try await server.run(rolling(200))
    }
    await node.close()
    try await server.remove()
  }

  /// The stable version has proven itself: canaries would leave the failed one running until somebody promotes them.
  @Test func whatTheJobGoesBackToNeedsNoCanaries() async throws {
    let server = try await TestServer()
    func version(_ cpu: Int) -> Job {
      var job = rolling(cpu, count: 3, autoRevert: true, progress: .zero)
      job.taskGroups[0].update?.canary = 1
      return job
    }
    let node = try await deployed(server, version(100))
    try await server.run(version(150))
    for _ in 0..<2 { try await node.runAll(server, healthy: true) }
    var request = DeploymentPromoteRequest()
    request.all = true
    _ = try await server.server.deployments.promoteDeployment(request, try #require(server.deployment("web")?.id))
    try await server.settle()
    let new = server.running("web").filter { $0.job.value.version == 1 && $0.deploymentStatus?.healthy != true }
    try #require(!new.isEmpty)
    try await node.report(new.map(\.id), .failed, healthy: false, on: server)
    #expect(server.reader.job(JobKey("default", "web"))?.spec.value.version == 2)
    for _ in 0..<6 { try await node.runAll(server, healthy: true) }
    #expect(server.running("web").map { $0.job.value.version } == [2, 2, 2])
    #expect(server.deployment("web")?.status == .successful)
    await node.close()
    try await server.remove()
  }

  /// On its node a canary of a system job has taken the place of the old version, which has to come back.
  @Test func aSystemJobGoesBackWithoutCanariesToo() async throws {
    let server = try await TestServer()
    func version(_ cpu: Int) -> Job {
      var job = rolling(cpu, autoRevert: true, progress: .zero)
      job.type = .system
      job.taskGroups[0].count = 1
      job.taskGroups[0].reschedulePolicy = nil
      job.taskGroups[0].update?.canary = 100
      return job
    }
    let node = try await deployed(server, version(100))
    try await server.run(version(150))
    let canary = try #require(server.running("web").first { $0.job.value.version == 1 })
    try await node.report([canary.id], .failed, healthy: false, on: server)
    for _ in 0..<4 { try await node.runAll(server, healthy: true) }
    #expect(server.running("web").map { $0.job.value.version } == [2])
    #expect(server.deployment("web")?.jobVersion == 2 && server.deployment("web")?.status == .successful)
    await node.close()
    try await server.remove()
  }

  @Test func aVersionThatWasGoneBackToAndFailsIsNotGoneBackToAgain() async throws {
    let server = try await TestServer()
    let node = try await deployed(server, rolling(autoRevert: true))
    try await server.run(rolling(150, autoRevert: true, progress: .zero))
    for round in 0..<2 {
      let id = try #require(server.deployment("web")?.id)
      _ = try await server.server.deployments.failDeployment(id)
      try await server.settle()
      let text = server.reader.deployment(id)?.value.statusDescription ?? ""
      #expect(text.contains(round == 0 ? "rolling back to job version 0" : "not rolling back"), "\(text)")
      #expect(server.reader.job(JobKey("default", "web"))?.spec.value.version == 2)
    }
    await node.close()
    try await server.remove()
  }

  @Test func autoRevertDoesNotReturnToAVersionThatTheNamespaceRefuses() async throws {
    let server = try await TestServer()
    var job = rolling(autoRevert: true)
    job.priority = 80
    let node = try await deployed(server, job)

    var namespace = try #require(server.reader.namespace("default")?.value)
    namespace.maxPriority = 50
    _ = try await server.server.namespaces.upsertNamespace(namespace)
    try await server.run(rolling(150, autoRevert: true))

    let id = try #require(server.deployment("web")?.id)
    let response = try await server.server.deployments.failDeployment(id)
    try await server.settle()

    #expect(response.revertedJobVersion == nil)
    #expect(server.reader.job(JobKey("default", "web"))?.spec.value.version == 1)
    let text = server.reader.deployment(id)?.value.statusDescription ?? ""
    #expect(text.contains("not rolling back to version 0") && text.contains("max_priority"), "\(text)")
    await node.close()
    try await server.remove()
  }

  /// - Parameter changesTasks: otherwise only the count has failed, and a new one replaces nothing.
  @Test(arguments: [true, false]) func scalingDoesNotDeployFailedTasksAgain(changesTasks: Bool) async throws {
    let server = try await TestServer()
    let node = try await deployed(server, rolling())
    try await server.run(changesTasks ? rolling(150) : rolling(count: 3))
    _ = try await server.server.deployments.failDeployment(try #require(server.deployment("web")?.id))
    try await server.settle()

    var request = ScalingRequest()
    request.count = 4
    request.target = ["Group": "web"]
    _ = try await server.server.jobs.scale(JobKey("default", "web"), request, namespace: "default")
    try await server.settle()

    let deployment = try #require(server.deployment("web"))
    #expect(deployment.jobVersion == 2)
    #expect((deployment.status == .failed) == changesTasks)
    await node.close()
    try await server.remove()
  }

  @Test func healthyCanariesWaitForTheirPromotionBeyondTheDeadline() async throws {
    let server = try await TestServer()
    let node = try await deployed(server, rolling())
    var next = rolling(150, progress: .minutes(6))
    next.taskGroups[0].update?.canary = 1
    try await server.run(next)
    // A canary that fails has a successor, which is a canary too.
    let first = server.running("web").filter { $0.job.value.version == 1 }.map(\.id)
    try await node.report(first, .failed, healthy: false, on: server)
    try await pass(30, server, node)
    #expect(server.running("web").filter { $0.deploymentStatus?.canary == true }.count == 1)
    for _ in 0..<3 { try await node.runAll(server, healthy: true) }
    try await pass(3600, server, node)
    let deployment = try #require(server.deployment("web"))
    #expect(deployment.status == .running)
    #expect(server.running("web").filter { $0.job.value.version == 0 }.count == 2)
    var request = DeploymentPromoteRequest()
    request.all = true
    _ = try await server.server.deployments.promoteDeployment(request, deployment.id)
    try await server.settle()
    // From here on the time counts again.
    try await pass(300, server, node)
    #expect(server.deployment("web")?.status == .running)
    try await pass(90, server, node)
    #expect(server.deployment("web")?.status == .failed)
    await node.close()
    try await server.remove()
  }

  @Test func aFailedDeploymentGoesBackToTheLastStableVersionWhenAsked() async throws {
    let server = try await TestServer()
    let node = try await deployed(server, rolling(autoRevert: true))
    try await server.run(rolling(150, autoRevert: true, progress: .zero))
    let new = server.running("web").filter { $0.job.value.version == 1 }.map(\.id)
    try await node.report(new, .failed, healthy: false, on: server)
    let job = try #require(server.reader.job(JobKey("default", "web")))
    #expect(job.spec.value.version == 2)
    #expect(job.spec.value.taskGroups[0].tasks[0].resources?.cpu == 100)
    for _ in 0..<6 { try await node.runAll(server, healthy: true) }
    #expect(server.running("web").allSatisfy { $0.job.value.taskGroups[0].tasks[0].resources?.cpu == 100 })
    #expect(server.running("web").count == 2)
    #expect(server.deployment("web")?.status == .successful)
    await node.close()
    try await server.remove()
  }

  @Test func aDeploymentWithoutProgressFailsAtItsDeadline() async throws {
    let server = try await TestServer()
    let node = try await deployed(server, rolling())
    try await server.run(rolling(150))
    // The node goes on sending heartbeats while nothing becomes healthy.
    for _ in 0..<59 {
      try await node.beat()
      try await server.pass(.seconds(10))
    }
    #expect(server.deployment("web")?.status == .running)
    try await node.beat()
    try await server.pass(.seconds(11))
    #expect(server.deployment("web")?.status == .failed)
    #expect(server.deployment("web")?.statusDescription.contains("progress deadline") == true)
    await node.close()
    try await server.remove()
  }

  private func wait(seconds: Int, _ server: TestServer, _ node: FakeNode) async throws {
    for _ in 0..<seconds / 10 {
      try await node.beat()
      try await server.pass(.seconds(10))
    }
  }

  @Test(arguments: [true, false]) func aCanaryThatIsReplacedAfterTheDeadlineGetsANewOne(recovers: Bool) async throws {
    let server = try await TestServer()
    let node = try await deployed(server, rolling())
    var next = rolling(150, progress: .minutes(6))
    next.taskGroups[0].update?.canary = 1
    try await server.run(next)
    for _ in 0..<2 { try await node.runAll(server, healthy: true) }
    try await wait(seconds: 400, server, node)
    let canary = try #require(server.running("web").first { $0.job.value.version == 1 })
    _ = try await server.server.allocations.stopAllocation(canary.id, noShutdownDelay: false)
    try await wait(seconds: 300, server, node)
    #expect(server.deployment("web")?.status == .running)
    if recovers { for _ in 0..<2 { try await node.runAll(server, healthy: true) } }
    try await wait(seconds: 400, server, node)
    #expect(server.deployment("web")?.status == (recovers ? .running : .failed))
    await node.close()
    try await server.remove()
  }

  @Test func aPauseDoesNotUseUpTheDeadline() async throws {
    let server = try await TestServer()
    let node = try await deployed(server, rolling())
    try await server.run(rolling(150, progress: .minutes(6)))
    let id = try #require(server.deployment("web")?.id)
    _ = try await server.server.deployments.setDeployment(id, .paused, "Deployment is paused")
    try await wait(seconds: 400, server, node)
    _ = try await server.server.deployments.setDeployment(id, .running, "Deployment is running")
    try await wait(seconds: 300, server, node)
    #expect(server.deployment("web")?.status == .running)
    try await wait(seconds: 70, server, node)
    #expect(server.deployment("web")?.status == .failed)
    await node.close()
    try await server.remove()
  }

  @Test func canariesWaitForTheirPromotion() async throws {
    let server = try await TestServer()
    let node = try await deployed(server, rolling())
    var next = rolling(150)
    next.taskGroups[0].update?.canary = 1
    try await server.run(next)
    for _ in 0..<4 { try await node.runAll(server, healthy: true) }
    #expect(server.running("web").filter { $0.job.value.version == 0 }.count == 2)
    #expect(server.running("web").filter { $0.job.value.version == 1 }.count == 1)
    let deployment = try #require(server.deployment("web"))
    #expect(deployment.status == .running)
    var all = DeploymentPromoteRequest()
    all.all = true
    let request = all
    // The rolling update that a promotion is for could not follow on it.
    _ = try await server.server.deployments.setDeployment(deployment.id, .paused, "Deployment is paused")
    let error = await #expect(throws: ServerError.self) {
      try await server.server.deployments.promoteDeployment(request, deployment.id)
    }
    #expect(error?.kind == .conflict && error?.message.contains("deployment resume \(deployment.id)") == true)
    _ = try await server.server.deployments.setDeployment(deployment.id, .running, "Deployment is running")
    _ = try await server.server.deployments.promoteDeployment(request, deployment.id)
    try await server.settle()
    for _ in 0..<6 { try await node.runAll(server, healthy: true) }
    #expect(server.running("web").map { $0.job.value.version } == [1, 1])
    #expect(server.deployment("web")?.status == .successful)
    await node.close()
    try await server.remove()
  }

  @Test func aPausedDeploymentWaits() async throws {
    let server = try await TestServer()
    let node = try await deployed(server, rolling())
    try await server.run(rolling(150))
    let id = try #require(server.deployment("web")?.id)
    _ = try await server.server.deployments.setDeployment(id, .paused, "Deployment is paused")
    for _ in 0..<3 { try await node.runAll(server, healthy: true) }
    #expect(server.running("web").filter { $0.job.value.version == 1 }.count == 1)
    _ = try await server.server.deployments.setDeployment(id, .running, "Deployment is running")
    try await server.settle()
    for _ in 0..<4 { try await node.runAll(server, healthy: true) }
    #expect(server.running("web").map { $0.job.value.version } == [1, 1])
    let error = await #expect(throws: ServerError.self) {
      try await server.server.deployments.setDeployment(id, .paused, "too late")
    }
    #expect(error?.kind == .notFound, "a deployment that has ended stays as it is")
    await node.close()
    try await server.remove()
  }

  /// Two groups that are rolled out together.
  private func pair(
    _ cpu: Int = 100, canaries: Int = 0, autoRevert: Bool = false, progress: Nanoseconds = .minutes(10)
  ) -> Job {
    var job = rolling(cpu, count: 1, autoRevert: autoRevert, progress: progress)
    job.taskGroups[0].update?.canary = canaries
    var second = job.taskGroups[0]
    second.name = "db"
    job.taskGroups.append(second)
    return job
  }

  private func group(_ name: String, of server: TestServer, version: UInt64) -> [StoredAllocation] {
    server.running("web").filter { $0.groupName == name && $0.job.value.version == version }
  }

  @Test func aDeploymentOfSeveralGroupsIsSuccessfulWhenAllAre() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    try await server.run(pair())
    try await node.report(group("web", of: server, version: 0).map(\.id), .running, healthy: true, on: server)
    #expect(server.deployment("web")?.status == .running)
    try await node.report(group("db", of: server, version: 0).map(\.id), .running, healthy: true, on: server)
    #expect(server.deployment("web")?.status == .successful)
    await node.close()
    try await server.remove()
  }

  @Test func oneUnhealthyGroupFailsTheWholeDeployment() async throws {
    let server = try await TestServer()
    let node = try await deployed(server, pair(autoRevert: true))
    try await server.run(pair(150, autoRevert: true, progress: .zero))
    try await node.report(group("web", of: server, version: 1).map(\.id), .running, healthy: true, on: server)
    try await node.report(group("db", of: server, version: 1).map(\.id), .failed, healthy: false, on: server)
    let job = try #require(server.reader.job(JobKey("default", "web")))
    #expect(job.spec.value.version == 2)
    #expect(job.spec.value.taskGroups.allSatisfy { $0.tasks[0].resources?.cpu == 100 }, "both groups go back")
    await node.close()
    try await server.remove()
  }

  @Test func groupsArePromotedOneByOne() async throws {
    let server = try await TestServer()
    let node = try await deployed(server, pair())
    try await server.run(pair(150, canaries: 1))
    for _ in 0..<3 { try await node.runAll(server, healthy: true) }
    let id = try #require(server.deployment("web")?.id)
    var request = DeploymentPromoteRequest()
    request.groups = ["db"]
    _ = try await server.server.deployments.promoteDeployment(request, id)
    for _ in 0..<3 { try await node.runAll(server, healthy: true) }
    #expect(group("db", of: server, version: 0).isEmpty && group("db", of: server, version: 1).count == 1)
    #expect(group("web", of: server, version: 0).count == 1 && group("web", of: server, version: 1).count == 1)
    #expect(server.deployment("web")?.status == .running)
    request.groups = ["web"]
    _ = try await server.server.deployments.promoteDeployment(request, id)
    for _ in 0..<4 { try await node.runAll(server, healthy: true) }
    #expect(server.deployment("web")?.status == .successful)
    #expect(group("web", of: server, version: 0).isEmpty)
    await node.close()
    try await server.remove()
  }

  @Test func aNewerVersionEndsTheDeploymentOfTheOneBefore() async throws {
    let server = try await TestServer()
    let node = try await deployed(server, rolling())
    try await server.run(rolling(150))
    let old = try #require(server.deployment("web"))
    #expect(old.status == .running)
    try await server.run(rolling(200))
    let superseded = try #require(server.reader.deployment(old.id)?.value)
    #expect(superseded.status == .cancelled && superseded.statusDescription.contains("newer version"))
    for _ in 0..<6 { try await node.runAll(server, healthy: true) }
    #expect(server.deployment("web")?.jobVersion == 2 && server.deployment("web")?.status == .successful)
    #expect(server.running("web").map { $0.job.value.version } == [2, 2])
    await node.close()
    try await server.remove()
  }

  @Test func healthCanBeSetByHand() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    var job = rolling()
    job.taskGroups[0].update?.healthCheck = "manual"
    try await server.run(job)
    try await node.runAll(server)
    let deployment = try #require(server.deployment("web"))
    #expect(deployment.status == .running && deployment.taskGroups["web"]?.healthyAllocs == 0)
    var request = DeploymentAllocHealthRequest()
    request.healthyAllocationIDs = server.running("web").map(\.id)
    _ = try await server.server.deployments.setAllocationHealth(request, deployment.id)
    try await server.settle()
    #expect(server.deployment("web")?.status == .successful)
    await node.close()
    try await server.remove()
  }

  @Test func anAllocationThatIsCalledUnhealthyEndsItsDeployment() async throws {
    let server = try await TestServer()
    let node = try await deployed(server, rolling(autoRevert: true))
    try await server.run(rolling(150, autoRevert: true))
    let id = try #require(server.deployment("web")?.id)
    var request = DeploymentAllocHealthRequest()
    request.unhealthyAllocationIDs = [try #require(server.reader.allocations(ofDeployment: id).first?.value.id)]
    let response = try await server.server.deployments.setAllocationHealth(request, id)
    #expect(response.revertedJobVersion == 0)
    let failed = try #require(server.reader.deployment(id)?.value)
    #expect(failed.status == .failed)
    #expect(failed.statusDescription == "Failed due to unhealthy allocations - rolling back to job version 0")
    #expect(server.reader.job(JobKey("default", "web"))?.spec.value.taskGroups[0].tasks[0].resources?.cpu == 100)
    await node.close()
    try await server.remove()
  }

  @Test func aDeploymentThatIsFailedByHandGoesBackToo() async throws {
    let server = try await TestServer()
    let node = try await deployed(server, rolling(autoRevert: true))
    try await server.run(rolling(150, autoRevert: true))
    let id = try #require(server.deployment("web")?.id)
    let response = try await server.server.deployments.failDeployment(id)
    try await server.settle()
    #expect(response.revertedJobVersion == 0 && !(response.evalID ?? .none).isNone)
    let failed = try #require(server.reader.deployment(id)?.value)
    #expect(failed.status == .failed)
    #expect(failed.statusDescription == "Deployment marked as failed - rolling back to job version 0")
    #expect(failed.jobSpecModifyIndex > 0 && failed.jobModifyIndex >= failed.jobSpecModifyIndex)
    #expect(server.reader.job(JobKey("default", "web"))?.spec.value.taskGroups[0].tasks[0].resources?.cpu == 100)
    await node.close()
    try await server.remove()
  }
}
