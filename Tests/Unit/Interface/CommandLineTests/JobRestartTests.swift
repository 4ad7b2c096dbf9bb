import Codec
import Model
import Testing

@testable import CommandLine

@Suite(.timeLimit(.minutes(10))) struct JobRestartTests {
  private static let id: String = "aaaaaaaa-0000-4000-8000-000000000000"

  /// An allocation with a main task, and a poststop task that has not begun.
  private static func allocation(restarts: Int, desired: String = "run", next: Identifier = .none) -> String {
    """
    {"ID": "\(id)", "Name": "web.g[0]", "Namespace": "default", "JobID": "web", "TaskGroup": "g",
     "DesiredStatus": "\(desired)", "ClientStatus": "running", "NextAllocation": "\(next)",
     "TaskStates": {"t": {"State": "running", "Restarts": \(restarts)}, "clean": {"State": "pending"}}}
    """
  }

  /// - Parameter states: the allocation at each look after the list, in which it has not restarted yet.
  private func restart(_ flags: [String], _ states: [String]) async throws -> (FakeAgent.Outcome, [String]) {
    let answers: [String: [FakeAgent.Answer]] = [
      "GET /v1/jobs": [#"[{"ID": "web", "Namespace": "default"}]"#],
      "GET /v1/job/web/allocations": [.init("[\(Self.allocation(restarts: 0))]")],
      "GET /v1/allocation/\(Self.id)": states.map { FakeAgent.Answer($0) },
      "PUT /v1/client/allocation/\(Self.id)/restart": ["{}"],
    ]
    let (outcome, agent) = try await FakeAgent.run(["job", "restart"] + flags + ["web"], answers)
    return (outcome, agent.asked)
  }

  @Test func anEarlierRestartIsNotTakenForTheRequestedOne() async throws {
    let (outcome, asked) = try await restart([], [1, 1, 2].map { Self.allocation(restarts: $0) })
    #expect(outcome.status == 0 && outcome.errors == "", "\(outcome)")
    #expect(asked.count { $0.hasPrefix("GET /v1/allocation/") } == 3)
  }

  @Test func aPoststopTaskIsNotWaitedFor() async throws {
    let (outcome, _) = try await restart(["-all-tasks"], [0, 1].map { Self.allocation(restarts: $0) })
    #expect(outcome.status == 0 && outcome.errors == "", "\(outcome)")
  }

  /// An allocation that a promoted canary has replaced names no successor.
  @Test(arguments: [true, false])
  func anAllocationThatWasReplacedMeanwhileIsSkipped(namesSuccessor: Bool) async throws {
    let next: Identifier = namesSuccessor ? Identifier(high: 1, low: 1) : .none
    let (outcome, asked) = try await restart([], [Self.allocation(restarts: 0, desired: "stop", next: next)])
    #expect(outcome.status == 0 && outcome.output.contains("has been stopped meanwhile"), "\(outcome)")
    #expect(!asked.contains { $0.hasPrefix("PUT /v1/client/") })
  }

  @Test(arguments: [["-group", "g", "-group", "h"], ["-task", "t", "-task", "h"]])
  func aNameThatMatchesNothingRestartsNothing(_ flags: [String]) async throws {
    let states = [0, 1].map { Self.allocation(restarts: $0) }
    let (outcome, asked) = try await restart(flags, states)
    #expect(outcome.status == 1 && outcome.errors.contains("\"h\""), "\(outcome)")
    #expect(!asked.contains { $0.hasPrefix("PUT") })
    #expect(try await restart(Array(flags.prefix(2)), states).0.status == 0)
  }

  @Test func aTaskShowsItsRestartOrItsEnd() {
    var running = TaskState()
    running.state = .running
    var finished = running
    finished.state = .dead
    #expect(!running.showsRestart(since: running))
    #expect(finished.showsRestart(since: running))

    var delayed = TaskState()
    delayed.state = .pending
    delayed.events = [TaskEvent(.restarting, time: 1, message: "")]
    var signalled = delayed
    signalled.events.append(TaskEvent(.restartSignaled, time: 2, message: ""))
    #expect(!delayed.showsRestart(since: delayed))
    #expect(signalled.showsRestart(since: delayed))
  }

  @Test func onlyACanaryTakesThePlaceOfACanary() {
    var canary = AllocationListStub()
    canary.name = "web.g[0]"
    canary.deploymentStatus = AllocDeploymentStatus()
    canary.deploymentStatus?.canary = true
    var newer = canary
    newer.createIndex = 9
    #expect(newer.takesPlace(of: canary) && !canary.takesPlace(of: newer))

    newer.deploymentStatus?.canary = false
    #expect(!newer.takesPlace(of: canary))
  }
}
