import Codec
import Glibc
import HTTP
import Linux
import Synchronization
import Testing

extension Agent {
  /// Runs a test's body with the development agent that the tests of its suite share. The suite needs `.sharesAgent`.
  ///
  /// Afterwards the test's jobs, variables and files are removed. A test that throws shows the log and takes the agent with it.
  /// A test that changes anything else, signals the agent or reads its log or counters uses `Scratch.with` and its own agent.
  static func withShared(_ body: (Scratch, Agent) async throws -> Void) async throws {
    let shared = try #require(SharedAgent.ofSuite, "add .sharesAgent to the suite's traits")
    await Turns.shared.take()
    defer { Turns.shared.giveBack() }

    let agent = try await shared.take()
    try await agent.scratch.cleaningUpOnError {
      let settings = try await agent.settings()
      try await agent.scratch.undoingAfterwards { try await body(agent.scratch, agent) }
      try await agent.removeWork()
      try #require(try await agent.settings() == settings, "the test has changed the shared agent: give it its own")
    }
    shared.giveBack(agent)
  }

  /// What `removeWork` does not restore.
  private func settings() async throws -> [JSONValue?] {
    let node = try await get("/v1/nodes").arrayValue?.first
    let scheduler = try await get("/v1/operator/scheduler/configuration")["SchedulerConfig"]
    var settings: [JSONValue?] = [.int(Int64(try pid)), node?["SchedulingEligibility"], scheduler]
    for path in ["namespaces", "node/pools", "quotas", "volumes?type=host"] {
      settings.append(try await get("/v1/\(path)"))
    }
    return settings
  }

  /// Purges all jobs and variables, and fails if something of them stays in the state or on the host.
  private func removeWork() async throws {
    var left: [String] = []
    try await until("nothing is left of the test's jobs", orSay: { "left: \(left)" }) {
      // In each round, because a periodic job may launch another one meanwhile.
      for job in try await list("jobs", by: "ID") {
        let id = job.replacing("/", with: "%2F")
        _ = try await request(.delete, "/v1/job/\(id)?purge=true&no_shutdown_delay=true")
      }
      // Many tasks of tests ignore their signal, and would last until their kill timeout.
      for task in HostProcess.tasks(cgroup: cgroup) { Glibc.kill(task.pid, SIGKILL) }
      for path in try await list("vars", by: "Path") { _ = try await request(.delete, "/v1/var/\(path)") }
      _ = try await request(.put, "/v1/system/gc")

      left = try await leftovers()
      return left.isEmpty
    }
  }

  private func leftovers() async throws -> [String] {
    var left: [String] = try await list("vars", by: "Path")
    for kind in ["jobs", "allocations", "evaluations", "deployments"] {
      left += try await list(kind, by: "ID").map { "\(kind): \($0)" }
    }
    left += try fileNames(in: "\(dataFolder)/alloc").filter { !$0.hasPrefix(".") }.map { "alloc/\($0)" }
    return left + AgentCgroups(name: cgroup).ofTasks
  }

  private func list(_ kind: String, by key: String) async throws -> [String] {
    try await get("/v1/\(kind)").arrayValue?.compactMap { $0[key]?.stringValue } ?? []
  }
}

/// Keeps a suite's agent between the tests that use `Agent.withShared`.
final class SharedAgent: Sendable {
  @TaskLocal static var ofSuite: SharedAgent?

  /// More than one only if the suite's tests run in parallel.
  private let idle = Mutex<[Agent]>([])

  fileprivate func take() async throws -> Agent {
    if let agent = idle.withLock({ $0.popLast() }) { return agent }
    let scratch = try Scratch()
    return try await scratch.cleaningUpOnError { try await Agent.development(scratch) }
  }

  fileprivate func giveBack(_ agent: Agent) { idle.withLock { $0.append(agent) } }

  /// Ends the agent and removes what it has made on the host. The next test that asks for it starts another.
  func stop() async {
    while let agent = idle.withLock({ $0.popLast() }) { await agent.scratch.cleanUp() }
  }
}

/// Gives a suite a `SharedAgent`, and stops it after the last test.
struct SharesAgent: SuiteTrait, TestScoping {
  func provideScope(for test: Test, testCase: Test.Case?, performing function: @Sendable () async throws -> Void)
    async throws
  {
    let shared = SharedAgent()
    do {
      try await SharedAgent.$ofSuite.withValue(shared) { try await function() }
    } catch {
      await shared.stop()
      throw error
    }
    await shared.stop()
  }
}

extension Trait where Self == SharesAgent {
  static var sharesAgent: Self { SharesAgent() }
}
