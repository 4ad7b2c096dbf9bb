import HTTP
import Testing

@testable import CommandLine

/// A script changes only what it has named, and fails if that does not exist.
@Suite(.timeLimit(.minutes(10))) struct NameTests {
  private typealias Answers = [String: [FakeAgent.Answer]]

  private static let cluster: Answers = [
    "GET /v1/jobs": [.init(Canned.jobs)], "GET /v1/allocations": [.init("[\(Canned.allocationStub)]")],
    "GET /v1/nodes": [.init(#"[{"ID": "\#(Canned.node)", "Name": "client1"}]"#)],
    "GET /v1/deployments": [.init("[\(Canned.deployment("running"))]")],
    "GET /v1/evaluations": [.init("[\(Canned.evaluation("complete"))]")],
  ]

  private func run(_ line: String, _ answers: Answers) async throws -> (outcome: FakeAgent.Outcome, agent: FakeAgent) {
    try await FakeAgent.run(line.split(separator: " ").map(String.init), answers)
  }

  @Test(arguments: [
    ("alloc stop ID", Canned.allocation), ("alloc signal ID", Canned.allocation),
    ("alloc exec ID true", Canned.allocation), ("alloc cp /dev/null ID:a", Canned.allocation),
    ("node drain -enable -yes ID", Canned.node), ("image prune -node-id ID", Canned.node),
    ("deployment fail ID", Canned.deployment), ("eval delete -yes ID", Canned.evaluation),
  ])
  func aChangeTakesEightCharactersOfAnID(_ line: String, _ id: String) async throws {
    for length in [7, 8] {
      let (outcome, agent) = try await run(line.replacing("ID", with: id.prefix(length)), Self.cluster)
      #expect(outcome.errors.contains("its ID \(id.prefix(8))") == (length == 7), "\(outcome)")
      #expect(agent.asked.contains { $0.contains(id) } == (length == 8), "\(outcome)")
    }
  }

  @Test(arguments: [("alloc logs -job hel", true), ("job status hel", true), ("alloc exec -job hel true", false)])
  func aPrefixIsEnoughForReading(_ line: String, _ isEnough: Bool) async throws {
    let (outcome, agent) = try await run(line, Self.cluster)
    #expect(agent.asked.contains { $0.contains("/v1/job/hello") } == isEnough, "\(outcome)")
  }

  @Test(arguments: [
    ("acl policy delete a", "/v1/acl/policy/a"), ("acl token create -policy a", "/v1/acl/policy/a"),
    ("acl binding-rule create -auth-method m -bind-type policy -bind-name a", "/v1/acl/policy/a"),
    ("acl binding-rule create -auth-method m -bind-type role -bind-name a", "/v1/acl/role/name/a"),
    ("var purge a", "/v1/var/a"),
  ])
  func whatIsNamedMustExist(_ line: String, _ path: String) async throws {
    let (outcome, agent) = try await run(line, [:])
    #expect(outcome.status == 1 && outcome.errors.contains("There is no"), "\(outcome)")
    #expect(agent.requests.allSatisfy { $0.method == .get })

    for answer in [FakeAgent.Answer("{}"), FakeAgent.Answer("Permission denied", status: .forbidden)] {
      #expect(try await run(line, ["GET " + path: [answer]]).agent.requests.contains { $0.method != .get })
    }
  }

  @Test(arguments: [0, 1]) func aFilterMustMatchAnEvaluation(_ count: Int) async throws {
    let answers: Answers = ["DELETE /v1/evaluations": [.init(#"{"Count": \#(count)}"#)]]
    #expect(try await run("eval delete -filter f", answers).outcome.status == (count == 0 ? 1 : 0))
  }

  @Test(arguments: [("09", false), ("09592e86", true)])
  func aNodeThatCannotBeReadIsDetachedOnlyByItsID(_ node: String, _ isDetached: Bool) async throws {
    let volume =
      #"{"ID": "data", "Claims": [{"NodeID": "\#(Canned.node)"}]}"#
    let answers: Answers = [
      "GET /v1/volumes": [#"[{"ID": "data"}]"#], "GET /v1/volume/csi/data": [.init(volume)],
      "GET /v1/nodes": [.init("Permission denied", status: .forbidden)],
    ]
    let (outcome, agent) = try await run("volume detach data \(node)", answers)
    #expect(agent.asked.contains { $0.hasPrefix("DELETE") } == isDetached, "\(outcome)")
  }

  @Test(arguments: [
    "logs -job hello web", "exec -task web -job hello true", "fs -job hello web/local/a",
    "fs -job hello alloc/logs/web.stdout.0", "cp -task web -job hello:a /dev/null",
  ])
  func anAllocationWithTheNamedTaskIsPicked(_ line: String) async throws {
    let allocations = """
      [{"ID": "\(Canned.allocation)", "ClientStatus": "running", "CreateIndex": 1, "TaskStates": {"web": {}}},
       {"ID": "\(Canned.node)", "ClientStatus": "running", "CreateIndex": 2, "TaskStates": {"api": {}}}]
      """
    let answers: Answers = [
      "GET /v1/jobs": [.init(Canned.jobs)], "GET /v1/job/hello/allocations": [.init(allocations)],
    ]
    #expect(try await run("alloc " + line, answers).agent.asked.last == "GET /v1/allocation/\(Canned.allocation)")
  }

  @Test func completionOffersNothingThatAShellWouldMisread() async throws {
    let answers: Answers = ["PUT /v1/search": [#"{"Matches": {"jobs": ["-purge", "a\nb", "r&d"]}}"#]]
    #expect(try await FakeAgent.run(["__complete", "job", "stop", ""], answers).outcome.output == "r&d\n")
  }
}
