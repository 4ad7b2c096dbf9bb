import HTTP
import Testing

/// What commands say of an allocation whose node cannot be reached.
@Suite struct LostNodeTests {
  private static let id = "aaaaaaaa-0000-4000-8000-000000000000"

  private func answers(_ status: String) -> [String: [FakeAgent.Answer]] {
    let allocation = """
      {"ID": "\(Self.id)", "ClientStatus": "\(status)", "ClientDescription": "Tasks are running",
       "TaskStates": {"t": {"State": "running", "StartedAt": "2026-07-23T12:00:00Z"}, "init": {"State": "dead"}}}
      """
    return [
      "GET /v1/allocations": [.init("[\(allocation)]")], "GET /v1/allocation/\(Self.id)": [.init(allocation)],
      "GET /v1/jobs": [#"[{"ID": "web", "Namespace": "default"}]"#], "GET /v1/job/web": [#"{"ID": "web"}"#],
      "GET /v1/job/web/allocations": [.init("[\(allocation)]")],
    ]
  }

  @Test(arguments: ["lost", "unknown", "running"]) func tasksRunOnlyWhileTheirNodeReports(_ status: String) async throws
  {
    let output = try await FakeAgent.run(["alloc", "status", "aaaa"], answers(status)).outcome.output
    #expect(output.contains("\"t\" is \"\(status)\"") && output.contains("\"init\" is \"dead\""))
    #expect(output.contains("running") == (status == "running"))
  }

  @Test(arguments: [("No path to node \"a\"", "No path to node", 1), ("unknown allocation", "no longer has", 0)])
  func logsAreCalledDeletedOnlyIfTheNodeSaysSo(_ answer: String, _ expected: String, _ status: Int32) async throws {
    var answers = answers("lost")
    answers["GET /v1/client/fs/logs/\(Self.id)"] = [.init(answer, status: .notFound)]

    let outcome = try await FakeAgent.run(["job", "logs", "web"], answers).outcome
    #expect(outcome.status == status && outcome.errors.contains(expected), "\(outcome)")
  }

  @Test(arguments: [("unknown", 2), ("running", 0)])
  func aStopThatReplacesNothingIsNoSuccess(_ clientStatus: String, _ status: Int32) async throws {
    var answers = answers(clientStatus)
    answers["GET /v1/allocation/\(Self.id)"] = [
      .init(#"{"ID": "\#(Self.id)", "JobID": "web", "ClientStatus": "\#(clientStatus)", "DesiredStatus": "run"}"#)
    ]
    answers["PUT /v1/allocation/\(Self.id)/stop"] = [.init(#"{"EvalID": "\#(Self.id)"}"#)]
    answers["GET /v1/evaluation/\(Self.id)"] = [.init(#"{"ID": "\#(Self.id)", "Status": "complete"}"#)]
    answers["GET /v1/evaluation/\(Self.id)/allocations"] = ["[]"]

    let outcome = try await FakeAgent.run(["alloc", "stop", "aaaaaaaa"], answers).outcome
    #expect(outcome.status == status && outcome.errors.contains("not replaced") == (status == 2), "\(outcome)")
  }

  @Test(arguments: [
    ("down", "[]", "its tasks may run until"), ("ready", "[]", "have stopped."),
    ("ready", #"[{"ClientStatus": "running", "Job": {"Type": "system"}}]"#, "have stopped, except for system jobs."),
  ])
  func aDrainSaysWhatMayStillRun(_ status: String, _ allocations: String, _ expected: String) async throws {
    let path = "GET /v1/node/\(Canned.node)"
    let draining = #"{"ID": "\#(Canned.node)", "Status": "disconnected", "DrainStrategy": {"Deadline": 1}}"#
    let drained = #"{"ID": "\#(Canned.node)", "Status": "\#(status)", "LastDrain": {"Status": "complete"}}"#
    let answers: [String: [FakeAgent.Answer]] = [
      "GET /v1/nodes": [.init("[\(draining)]")], path: [.init(draining), .init(draining), .init(drained)],
      path + "/allocations": [.init(allocations)],
    ]

    let outcome = try await FakeAgent.run(["node", "drain", "-monitor", "0959"], answers).outcome
    #expect(outcome.status == 0 && outcome.output.contains(expected), "\(outcome)")
    #expect(outcome.output.contains("is disconnected, and cannot report"))
  }

  /// - Parameter looks: how often the command still finds the drain under way.
  @Test(arguments: [("disconnected", 0, 1), ("disconnected", 1, 1), ("ready", 0, 0)])
  func aDrainThatGaveUpOnItsNodeIsNoSuccess(_ nodeStatus: String, _ looks: Int, _ status: Int32) async throws {
    let path = "GET /v1/node/\(Canned.node)"
    let draining = #"{"ID": "\#(Canned.node)", "Status": "disconnected", "DrainStrategy": {"Deadline": 1}}"#
    let ended = """
      {"ID": "\(Canned.node)", "Status": "\(nodeStatus)", "SchedulingEligibility": "ineligible",
       "LastDrain": {"Status": "canceled"}}
      """
    let states = Array(repeating: draining, count: looks) + [ended]
    let answers: [String: [FakeAgent.Answer]] = [
      "GET /v1/nodes": [.init("[\(states[0])]")], path: states.map { FakeAgent.Answer($0) },
      path + "/allocations": ["[]"],
    ]

    let outcome = try await FakeAgent.run(["node", "drain", "-monitor", "0959"], answers).outcome
    #expect(outcome.status == status, "\(outcome)")
    #expect(outcome.output.contains("its tasks may run until") == (status == 1), "\(outcome)")
  }
}
