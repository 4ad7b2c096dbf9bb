import Codec
import Model
import Replica
import State
import TestJobfiles
import Testing

@testable import Server

/// The thresholds of garbage collection as the page of the `server` block describes them.
@Suite(.timeLimit(.minutes(10))) struct GarbageBehaviourTests {
  /// What is looked for: something that has ended.
  enum Thing: Sendable {
    case serviceEvaluation, batchEvaluation, stoppedJob, finishedBatchJob, finishedSysbatchJob, deployment, node
  }

  struct Row: Behaviour {
    let sentence: String
    let thing: Thing
    /// Hours after the end at which it is there still, and at which it is gone.
    let kept: Double
    let gone: Double
    let configure: @Sendable (inout ServerConfiguration) -> Void
    init(
      _ sentence: String, _ thing: Thing, kept: Double, gone: Double,
      _ configure: @escaping @Sendable (inout ServerConfiguration) -> Void = { _ in }
    ) {
      (self.sentence, self.thing, self.kept, self.gone, self.configure) = (sentence, thing, kept, gone, configure)
    }
  }

  static let rows = [
    Row("an evaluation of a service is kept for an hour", .serviceEvaluation, kept: 0.9, gone: 1.2),
    Row("eval_gc_threshold says otherwise", .serviceEvaluation, kept: 1.9, gone: 2.2) {
      $0.duties.evalGCThreshold = .hours(2)
    },
    Row("an evaluation of a stopped batch job is kept for a day", .batchEvaluation, kept: 23.5, gone: 24.5),
    Row("batch_eval_gc_threshold says otherwise", .batchEvaluation, kept: 0.9, gone: 1.2) {
      $0.duties.batchEvalGCThreshold = .hours(1)
    },
    Row("a stopped job is kept for four hours", .stoppedJob, kept: 3.8, gone: 4.2),
    Row("job_gc_threshold says otherwise", .stoppedJob, kept: 5.8, gone: 6.2) { $0.duties.jobGCThreshold = .hours(6) },
    Row("a finished batch job is kept for four hours from its end on", .finishedBatchJob, kept: 3.8, gone: 4.2),
    Row("so is a finished sysbatch job", .finishedSysbatchJob, kept: 3.8, gone: 4.2),
    Row("a deployment is kept for an hour", .deployment, kept: 0.9, gone: 1.2),
    Row("deployment_gc_threshold says otherwise", .deployment, kept: 2.9, gone: 3.2) {
      $0.duties.deploymentGCThreshold = .hours(3)
    },
    Row("a node that is down is kept for a day", .node, kept: 23.5, gone: 24.5),
    Row("node_gc_threshold says otherwise", .node, kept: 1.8, gone: 2.4) { $0.duties.nodeGCThreshold = .hours(2) },
    Row("job_gc_interval is how often is looked", .serviceEvaluation, kept: 1.5, gone: 2.2) {
      $0.duties.gcInterval = .hours(2)
    },
  ]

  private func isThere(_ thing: Thing, _ server: TestServer) -> Bool {
    switch thing {
    case .serviceEvaluation, .batchEvaluation: !server.evaluations("web").isEmpty
    case .stoppedJob, .finishedBatchJob, .finishedSysbatchJob: server.job("web") != nil
    case .deployment: server.deployment("web") != nil
    case .node: !server.reader.nodes.isEmpty
    }
  }

  @Test(arguments: rows) func whatHasEnded(_ row: Row) async throws {
    let server = try await TestServer {
      // Hours pass in one step: nobody is missed for that.
      $0.duties.minHeartbeatTTL = .hours(2)
      row.configure(&$0)
    }
    let node = try await FakeNode(server, "one")
    let type =
      switch row.thing {
      case .batchEvaluation, .finishedBatchJob: "batch"
      case .finishedSysbatchJob: "sysbatch"
      default: "service"
      }
    try await server.register(Jobfile(id: "web", type: type))
    try await node.runAll(server, healthy: true)
    // It runs for a while: what counts is when it ends. A deployment has ended already.
    let hours = row.thing == .deployment ? 0 : 2
    for _ in 0..<hours {
      try await server.pass(.hours(1))
      try await node.beat()
    }
    switch row.thing {
    case .finishedBatchJob, .finishedSysbatchJob:
      try await node.report(server.running("web").map(\.id), .complete, on: server)
    default:
      _ = try await server.server.jobs.deregister(JobKey("default", "web"), purge: false)
      try await server.settle()
      try await node.runAll(server)
    }
    // Rounds come every five minutes; a node that is to be lost is silent from here on.
    let nodes = row.thing == .node ? [] : [node]
    if row.thing == .node {
      try await server.pass(.minutes(121))
      #expect(server.reader.node(node.id)?.value.status == .down)
    }
    try await server.pass(.seconds(Int64(row.kept * 3_600)))
    for node in nodes { try await node.beat() }
    try await server.settle()
    #expect(isThere(row.thing, server))
    try await server.pass(.seconds(Int64((row.gone - row.kept) * 3_600)))
    #expect(!isThere(row.thing, server))
    await node.close()
    try await server.remove()
  }

  @Test func aPeriodicJobKeepsItsLastLaunchIfThatFailed() async throws {
    let server = try await TestServer { $0.duties.minHeartbeatTTL = .hours(20) }
    let node = try await FakeNode(server, "one")
    let job = makeJob("report") {
      $0.type = .batch
      $0.periodic = .with { $0.specs = ["0 0 1 1 * 2099"] }
      $0.taskGroups[0].reschedulePolicy = .with { ($0.attempts, $0.unlimited) = (0, false) }
    }
    _ = try await server.server.jobs.register(.with { $0.job = job }, namespace: "default")
    for (end, kept) in [(AllocationClientStatus.failed, 1), (.complete, 0)] {
      _ = try await server.server.jobs.forcePeriodic(JobKey("default", "report"))
      try await server.settle()
      let live = server.reader.allocations.map(\.value.value).filter { !$0.isTerminal }.map(\.id)
      try #require(!live.isEmpty)
      try await node.report(live, end, on: server)
      try await server.pass(.hours(5))
      #expect(server.reader.jobs.count == 1 + kept)
    }
    await node.close()
    try await server.remove()
  }

  @Test(arguments: ["service", "batch"]) func aJobThatRunsStays(_ type: String) async throws {
    let server = try await TestServer { $0.duties.minHeartbeatTTL = .hours(2) }
    let node = try await FakeNode(server, "one")
    try await server.register(Jobfile(id: "web", type: type))
    try await node.runAll(server, healthy: true)
    for _ in 0..<6 {
      try await server.pass(.hours(1))
      try await node.beat()
      try await server.server.operations.collectGarbage()
      try await server.settle()
    }
    #expect(server.job("web") != nil && server.running("web").count == 1)
    await node.close()
    try await server.remove()
  }

  @Test func aVersionWithATagKeepsItsJob() async throws {
    let server = try await TestServer()
    try await server.register(Jobfile(id: "web"))
    var tag = JobVersionTag()
    tag.name = "golden"
    _ = try await server.server.jobs.tag(JobKey("default", "web"), tag, version: nil)
    _ = try await server.server.jobs.deregister(JobKey("default", "web"), purge: false)
    try await server.server.operations.collectGarbage()
    #expect(server.job("web") != nil)
    _ = try await server.server.jobs.removeTag(JobKey("default", "web"), "golden")
    try await server.server.operations.collectGarbage()
    #expect(server.job("web") == nil)
    try await server.remove()
  }
}
