import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Server

/// The `update` block and the `deployment` commands as their pages describe them: how a rollout goes on, waits and ends.
@Suite(.timeLimit(.minutes(10))) struct DeploymentBehaviourTests {
  enum Step: Sendable {
    /// The client reports what runs as running, and what was stopped as ended.
    case running
    /// The same, and everything is healthy.
    case healthy
    /// One allocation of the new version, of the group, is healthy.
    case oneHealthy(String)
    /// All of the new version are unhealthy, and run on.
    case unhealthy
    case pass(minutes: Int64)
    case promote, pause, resume, fail
    /// Somebody says by hand that all of the new version are healthy.
    case setHealthy
    /// A third version, or the end of the job.
    case newVersion, stop
  }

  struct Row: Behaviour {
    let sentence: String
    let blocks: String
    let count: Int
    /// A second group with these blocks.
    let second: String?
    let steps: [Step]
    let status: DeploymentStatus
    /// How many of the first group run the old and the new version then.
    let old: Int
    let new: Int
    /// The job's version then.
    let version: UInt64
    init(
      _ sentence: String, _ blocks: String, count: Int = 3, second: String? = nil, _ steps: [Step],
      _ status: DeploymentStatus, old: Int, new: Int, version: UInt64 = 1
    ) {
      (self.sentence, self.blocks, self.count, self.second, self.steps) = (sentence, blocks, count, second, steps)
      (self.status, self.old, self.new, self.version) = (status, old, new, version)
    }
  }

  private static let noDeadline = "progress_deadline = \"0\"\n"

  static let rows = [
    Row("what is not healthy yet holds back the next", "", [.running], .running, old: 2, new: 1),
    Row("when those before are healthy the next follow", "", [.healthy], .running, old: 1, new: 2),
    Row("max_parallel follow at a time", "max_parallel = 2", count: 5, [.healthy], .running, old: 1, new: 4),
    Row(
      "when all are healthy the deployment is successful", "", [.healthy, .healthy, .healthy], .successful, old: 0,
      new: 3),
    Row(
      "one that is unhealthy holds back the rest until progress_deadline", "", [.unhealthy, .pass(minutes: 8)],
      .running,
      old: 2, new: 1),
    Row(
      "without progress by the deadline the deployment fails", "", [.unhealthy, .pass(minutes: 11)], .failed, old: 2,
      new: 1),
    Row(
      "each that becomes healthy moves the deadline on", "", [.pass(minutes: 9), .healthy, .pass(minutes: 9)], .running,
      old: 1, new: 2),
    Row(
      "after the last progress the whole deadline passes", "", [.pass(minutes: 9), .healthy, .pass(minutes: 11)],
      .failed,
      old: 1, new: 2),
    Row(
      "progress_deadline = 0 lets the first that is unhealthy fail it", noDeadline, [.unhealthy], .failed, old: 2,
      new: 1),
    Row(
      "auto_revert goes back to the last stable version", noDeadline + "auto_revert = true", [.unhealthy], .failed,
      old: 2,
      new: 1, version: 2),
    Row(
      "a failure by hand goes back, too", "auto_revert = true", [.fail], .failed, old: 2, new: 1, version: 2),
    Row("without auto_revert a failure leaves the job as it is", "", [.fail], .failed, old: 2, new: 1),
    Row("what has failed goes no further", "", [.fail, .healthy, .healthy], .failed, old: 2, new: 1),
    Row("a pause holds the rollout", "", [.pause, .healthy, .healthy], .paused, old: 2, new: 1),
    Row("it goes on when it is resumed", "", [.pause, .healthy, .resume], .running, old: 1, new: 2),
    Row("canaries stand beside the old version", "canary = 2", [.running], .running, old: 3, new: 2),
    Row(
      "healthy canaries wait for their promotion", "canary = 1", [.healthy, .pass(minutes: 60)], .running, old: 3,
      new: 1),
    Row(
      "the promotion sets off the rolling update", "canary = 1", [.healthy, .promote, .running], .running, old: 1,
      new: 2),
    Row(
      "the promotion begins the deadline anew", "canary = 1",
      [.healthy, .pass(minutes: 30), .promote, .pass(minutes: 9)], .running, old: 1, new: 2),
    Row(
      "as many canaries as instances change places at once with the old ones", "canary = 3\nmax_parallel = 3",
      [.healthy, .promote, .healthy], .successful, old: 0, new: 3),
    Row(
      "auto_promote promotes when all canaries are healthy", "canary = 2\nauto_promote = true", [.healthy, .running],
      .running,
      old: 0, new: 3),
    Row(
      "auto_promote waits for the last canary", "canary = 2\nauto_promote = true", [.running, .oneHealthy("web")],
      .running,
      old: 3, new: 2),
    Row(
      "auto_promote of all groups waits for the canaries of all", "canary = 1\nauto_promote = true",
      second: "update {\ncanary = 1\nauto_promote = true\n}", [.running, .oneHealthy("web")], .running, old: 3, new: 1),
    Row(
      "auto_promote of all groups promotes them together", "canary = 1\nauto_promote = true",
      second: "update {\ncanary = 1\nauto_promote = true\n}", [.healthy, .running], .running, old: 1, new: 2),
    Row(
      "one group without auto_promote keeps the deployment for a promotion by hand", "canary = 1\nauto_promote = true",
      second: "update {\ncanary = 1\n}", [.healthy, .running], .running, old: 3, new: 1),
    Row(
      "a group without canaries does not hinder auto_promote", "canary = 1\nauto_promote = true",
      second: "update {\nmax_parallel = 1\n}", [.healthy, .running], .running, old: 1, new: 2),
    Row(
      "with health_check = manual running is not healthy", "health_check = \"manual\"", [.running, .running], .running,
      old: 2,
      new: 1),
    Row(
      "with health_check = manual somebody says so", "health_check = \"manual\"", [.running, .setHealthy], .running,
      old: 1,
      new: 2),
    Row("a newer version ends the deployment", "", [.newVersion], .cancelled, old: 2, new: 0, version: 2),
    Row("so does stopping the job", "", [.stop], .cancelled, old: 0, new: 0, version: 2),
  ]

  private func file(_ row: Row, _ version: String) -> Jobfile {
    // Nothing ends by itself here, and what may be tried again does not end the deployment before its time.
    let always = "reschedule {\nunlimited = true\n}\n"
    return Jobfile(
      id: "web", count: row.count, group: always + "update {\n\(row.blocks)\n}",
      task: "env { VERSION = \"\(version)\" }",
      resources: "cpu = 50\nmemory = 16",
      more: row.second.map { blocks in
        """
        group "db" {
          \(always + blocks)
          task "main" {
            driver = "exec"
            config { command = "/bin/true" }
            env { VERSION = "\(version)" }
            resources {
              cpu    = 50
              memory = 16
            }
          }
        }
        """
      } ?? "")
  }

  private func running(_ server: TestServer, version: UInt64, _ group: String? = "web") -> [StoredAllocation] {
    server.running("web").filter { $0.job.value.version == version && (group == nil || $0.groupName == group) }
  }

  private func take(_ step: Step, _ row: Row, _ deployment: Identifier, _ server: TestServer, _ node: FakeNode)
    async throws
  {
    let new = running(server, version: 1, nil).map(\.id)
    switch step {
    case .running: try await node.runAll(server)
    case .healthy: try await node.runAll(server, healthy: true)
    case .oneHealthy(let group):
      let first = try #require(running(server, version: 1, group).first)
      try await node.report([first.id], .running, healthy: true, on: server)
    case .unhealthy: try await node.report(new, .running, healthy: false, on: server)
    case .pass(let minutes): try await server.pass(minutes * 60, [node])
    case .promote:
      var request = DeploymentPromoteRequest()
      request.all = true
      _ = try await server.server.deployments.promoteDeployment(request, deployment)
    case .pause: _ = try await server.server.deployments.setDeployment(deployment, .paused, "Deployment is paused")
    case .resume: _ = try await server.server.deployments.setDeployment(deployment, .running, "Deployment is running")
    case .fail: _ = try await server.server.deployments.failDeployment(deployment)
    case .setHealthy:
      var request = DeploymentAllocHealthRequest()
      request.healthyAllocationIDs = new
      _ = try await server.server.deployments.setAllocationHealth(request, deployment)
    case .newVersion: try await server.register(file(row, "3"))
    case .stop: _ = try await server.server.jobs.deregister(JobKey("default", "web"), purge: false)
    }
    try await server.settle()
  }

  @Test(arguments: rows) func aDeployment(_ row: Row) async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    try await server.register(file(row, "1"))
    for _ in 0..<4 {
      let mine = server.running("web").map(\.id)
      try await node.report(mine, .running, healthy: true, on: server)
    }
    #expect(server.deployment("web")?.status == .successful)
    #expect(server.job("web")?.versions.first?.stable == true, "all were healthy")
    try await server.register(file(row, "2"))
    let deployment = try #require(server.deployment("web"))
    #expect(deployment.jobVersion == 1 && deployment.status == .running)
    for step in row.steps { try await take(step, row, deployment.id, server, node) }
    let found = try #require(server.reader.deployment(deployment.id)?.value)
    #expect(found.status == row.status, "\(found.statusDescription)")
    #expect(server.job("web")?.spec.value.version == row.version)
    if row.version == 1 {
      #expect(running(server, version: 0).count == row.old)
      #expect(running(server, version: 1).count == row.new)
    }
    await node.close()
    try await server.remove()
  }

  /// Nobody waits for `progress_deadline` when nothing can become healthy any more.
  @Test func withoutAttemptsLeftTheDeploymentFailsAtOnce() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    let once = """
      reschedule {
        attempts       = 1
        interval       = "1h"
        delay          = "5s"
        delay_function = "constant"
        unlimited      = false
      }
      """
    try await server.register(Jobfile(id: "web", group: once))
    let first = try #require(running(server, version: 0).first)
    try await node.report([first.id], .failed, healthy: false, on: server)
    #expect(server.deployment("web")?.status == .running)
    try await server.pass(20, [node])
    let second = try #require(running(server, version: 0).first)
    #expect(second.previousAllocation == first.id)
    try await node.report([second.id], .failed, healthy: false, on: server)
    let deployment = try #require(server.deployment("web"))
    #expect(deployment.status == .failed && deployment.statusDescription == "Failed due to unhealthy allocations")
    await node.close()
    try await server.remove()
  }

  @Test func aVersionThatWentBackIsTheOldOneUnderANewNumber() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    let row = Row("", Self.noDeadline + "auto_revert = true", [], .failed, old: 0, new: 0)
    try await server.register(file(row, "1"))
    for _ in 0..<4 { try await node.runAll(server, healthy: true) }
    try await server.register(file(row, "2"))
    try await node.report(running(server, version: 1).map(\.id), .running, healthy: false, on: server)
    let job = try #require(server.job("web"))
    #expect(job.spec.value.version == 2 && job.spec.value.taskGroups[0].tasks[0].env["VERSION"] == "1")
    let description = server.reader.deployments.first { $0.1.value.jobVersion == 1 }?.1.value.statusDescription
    #expect(description == "Failed due to unhealthy allocations - rolling back to job version 0")
    await node.close()
    try await server.remove()
  }
}
