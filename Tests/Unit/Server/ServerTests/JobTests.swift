import Codec
import Model
import State
import Testing

@testable import Server

@Suite(.timeLimit(.minutes(10))) struct JobTests {
  @Test func aRegisteredJobIsEvaluatedAndPlaced() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    let evaluation = try await server.run(makeJob("web", count: 3))
    #expect(evaluation.status == .complete)
    #expect(evaluation.triggeredBy == .jobRegister)
    #expect(server.allocations("web").map(\.nodeID) == [node.id, node.id, node.id])
    #expect(Set(server.allocations("web").map(\.name)) == ["web.web[0]", "web.web[1]", "web.web[2]"])
    try await node.runAll(server)
    #expect(server.allocations("web").allSatisfy { $0.clientStatus == .running })
    #expect(server.reader.job(JobKey("default", "web"))?.status == .running)
    await node.close()
    try await server.remove()
  }

  @Test func aStoppedJobsAllocationsAreStoppedAndAPurgedOneIsForgotten() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    try await server.run(makeJob("web", count: 2))
    try await node.runAll(server)
    _ = try await server.server.jobs.deregister(JobKey("default", "web"), purge: false)
    try await server.settle()
    #expect(server.allocations("web").allSatisfy { $0.desiredStatus == .stop })
    try await node.runAll(server)
    #expect(server.reader.job(JobKey("default", "web"))?.status == .dead)
    _ = try await server.server.jobs.deregister(JobKey("default", "web"), purge: true)
    #expect(server.reader.job(JobKey("default", "web")) == nil)
    await node.close()
    try await server.remove()
  }

  /// Until its client has stopped it, an allocation holds resources that no other may get.
  @Test func aPurgedJobsAllocationsAreRemovedWhenTheyHaveEnded() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    try await server.run(makeJob("web", count: 2))
    try await node.runAll(server)
    let old = server.allocations("web").map(\.id)
    _ = try await server.server.jobs.deregister(JobKey("default", "web"), purge: true)
    try await server.settle()
    #expect(server.allocations("web").map(\.id) == old)
    #expect(server.reader.deployments(ofJob: JobKey("default", "web")).isEmpty)
    // A new job of the same id does not keep them.
    try await server.run(makeJob("web", count: 1))
    try await node.runAll(server)
    try await server.settle()
    #expect(server.allocations("web").map { old.contains($0.id) } == [false])
    await node.close()
    try await server.remove()
  }

  /// What waits for its delay already is told, too.
  @Test(arguments: [false, true]) func aStopWithoutDelayIsToldToEverythingThatRunsOfTheJob(purge: Bool) async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    let key = JobKey("default", "web")
    try await server.run(makeJob("web", count: 2))
    try await node.runAll(server, healthy: true)
    _ = try await server.server.jobs.deregister(key, purge: false)
    try await server.settle()
    let before = server.reader.index
    #expect(server.allocations("web").allSatisfy { $0.desiredTransition.noShutdownDelay == nil })
    _ = try await server.server.jobs.deregister(key, purge: purge, noShutdownDelay: true)
    #expect(
      server.allocations("web").allSatisfy {
        $0.desiredTransition.noShutdownDelay == true && $0.allocModifyIndex > before
      })
    await node.close()
    try await server.remove()
  }

  /// An evaluation that waits for its time would keep for an hour what is over for whoever has stopped the job.
  @Test func aStoppedJobIsDeadThoughItWasToBeginAgainLater() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    let key = JobKey("default", "web")
    try await server.run(
      makeJob("web") { job in
        var reschedule = ReschedulePolicy()
        reschedule.delay = .hours(1)
        reschedule.delayFunction = "constant"
        reschedule.unlimited = true
        job.taskGroups[0].reschedulePolicy = reschedule
      })
    for _ in 0..<2 { try await node.runAll(server, healthy: true) }
    try await node.report(server.allocations("web").map(\.id), .failed, on: server)
    #expect(server.reader.job(key)?.status == .pending)
    _ = try await server.server.jobs.deregister(key, purge: false)
    try await server.settle()
    #expect(server.reader.job(key)?.status == .dead)
    #expect(server.evaluations("web").allSatisfy { !$0.isOpen })
    await node.close()
    try await server.remove()
  }

  /// "There is no such job" is an answer that one acts on: it must not rest on a change that may yet come to nothing.
  @Test func aRefusalWaitsForWhatItRestsOn() async throws {
    let server = try await TestServer()
    let key = JobKey("default", "web")
    for _ in 0..<20 {
      try await server.run(makeJob("web"))
      async let removal = server.server.jobs.deregister(key, purge: true)
      var refusal: ServerError?
      while refusal == nil {
        do { _ = try await server.server.jobs.deregister(key, purge: true) } catch { refusal = error }
      }
      #expect(refusal?.kind == .notFound && server.reader.job(key) == nil)
      _ = try? await removal
    }
    try await server.remove()
  }

  @Test func aBlockedEvaluationWakesWhenANodeAppears() async throws {
    let server = try await TestServer()
    let evaluation = try await server.run(makeJob("web"))
    #expect(evaluation.failedTGAllocs["web"] != nil)
    let blocked = try #require(server.reader.evaluation(evaluation.blockedEval)?.value)
    #expect(blocked.status == .blocked)
    #expect(server.allocations("web").isEmpty)
    let node = try await FakeNode(server, "late")
    try await server.settle()
    #expect(server.allocations("web").map(\.nodeID) == [node.id])
    #expect(server.reader.evaluation(blocked.id)?.value.status == .complete)
    await node.close()
    try await server.remove()
  }

  @Test func aBlockedEvaluationWakesWhenRoomIsFreed() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    try await server.run(makeJob("first", cpu: 800))
    try await node.runAll(server)
    let second = try await server.run(makeJob("second", cpu: 800))
    #expect(!second.blockedEval.isNone)
    _ = try await server.server.jobs.deregister(JobKey("default", "first"), purge: false)
    try await server.settle()
    #expect(server.allocations("second").isEmpty, "what a stopping task holds is free only when it has ended")
    try await node.runAll(server)
    #expect(server.allocations("second").count == 1)
    await node.close()
    try await server.remove()
  }

  @Test func aBlockedUpdateWakesWhenItFitsWithTheRoomOfWhatItReplaces() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    try await server.run(makeJob("other", cpu: 500))
    try await server.run(makeJob("agent", cpu: 400) { $0.type = .system })
    try await node.runAll(server)
    let update = try await server.run(makeJob("agent", cpu: 800) { $0.type = .system })
    #expect(!update.blockedEval.isNone)
    _ = try await server.server.jobs.deregister(JobKey("default", "other"), purge: false)
    try await server.settle()
    try await node.runAll(server)
    #expect(server.running("agent").map(\.demand.cpu) == [800])
    await node.close()
    try await server.remove()
  }

  @Test func theIndexIsEnforcedWhenTheRequestSaysSo() async throws {
    let server = try await TestServer()
    var request = JobRegisterRequest()
    request.job = makeJob("web")
    request.enforceIndex = true
    let first = try await server.server.jobs.register(request, namespace: "default")
    let error = await #expect(throws: ServerError.self) {
      try await server.server.jobs.register(request, namespace: "default")
    }
    #expect(error?.kind == .conflict)
    #expect("\(try #require(error))".contains("Enforcing job modify index 0: the job exists"), "clients look for it")
    request.jobModifyIndex = first.jobModifyIndex
    _ = try await server.server.jobs.register(request, namespace: "default")
    try await server.remove()
  }

  @Test func aRevertedJobIsANewVersionWithTheOldContent() async throws {
    let server = try await TestServer()
    try await server.run(makeJob("web", cpu: 100))
    try await server.run(makeJob("web", cpu: 200))
    var request = JobRevertRequest()
    request.jobVersion = 0
    _ = try await server.server.jobs.register(
      try server.server.jobs.registration(reverting: JobKey("default", "web"), request), namespace: "default")
    let job = try #require(server.reader.job(JobKey("default", "web")))
    #expect(job.spec.value.version == 2)
    #expect(job.spec.value.taskGroups[0].tasks[0].resources?.cpu == 100)
    let error = await #expect(throws: ServerError.self) {
      var request = JobRevertRequest()
      request.jobVersion = 2
      return try await server.server.jobs.register(
        try server.server.jobs.registration(reverting: JobKey("default", "web"), request), namespace: "default")
    }
    #expect(error?.kind == .invalid)
    try await server.remove()
  }

  @Test func aPlanTellsWhatWouldHappenAndChangesNothing() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    try await server.settle()
    let before = server.reader.index
    var request = JobPlanRequest()
    request.job = makeJob("web", count: 2)
    request.diff = true
    let response = try await server.server.dryRuns.plan(request, namespace: "default")
    #expect(response.annotations?.desiredTGUpdates["web"]?.place == 2)
    #expect(response.diff?.type == .added)
    #expect(server.reader.index == before)
    await node.close()
    try await server.remove()
  }

  @Test func aServerKnowsItsOwnVersion() async throws {
    let server = try await TestServer()
    #expect(try await server.server.operations.health().map(\.version) == [SeraiVersion.text])
    try await server.remove()
  }

  @Test func aPriorityAbove100IsForServersThatAllowIt() async throws {
    let server = try await TestServer { $0.jobMaxPriority = 500 }
    try await server.run(makeJob("high") { $0.priority = 500 })
    let error = await #expect(throws: ServerError.self) {
      try await server.run(makeJob("higher") { $0.priority = 501 })
    }
    #expect(error?.message.contains("priority is 501; it must be from 1 to 500") == true)
    try await server.remove()
  }

  @Test func aJobWithMistakesIsRefusedWithAllOfThem() async throws {
    let server = try await TestServer()
    let job = makeJob("web") { job in
      job.priority = 1000
      job.nodePool = "nowhere"
      job.taskGroups[0].tasks[0].driver = ""
    }
    let error = await #expect(throws: ServerError.self) { try await server.run(job) }
    #expect(error?.kind == .invalid)
    for part in ["1000", "node pool \"nowhere\"", "driver"] {
      #expect(error?.message.contains(part) == true, "\(part)")
    }
    #expect(server.reader.job(JobKey("default", "web")) == nil)
    try await server.remove()
  }

  @Test func aStoppedAllocationIsReplaced() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    try await server.run(makeJob("web"))
    try await node.runAll(server)
    let first = try #require(server.allocations("web").first)
    _ = try await server.server.allocations.stopAllocation(first.id, noShutdownDelay: false)
    try await server.settle()
    #expect(server.reader.allocation(first.id)?.value.desiredStatus == .stop)
    let replacement = try #require(server.running("web").first)
    #expect(replacement.previousAllocation == first.id)
    await node.close()
    try await server.remove()
  }
}
