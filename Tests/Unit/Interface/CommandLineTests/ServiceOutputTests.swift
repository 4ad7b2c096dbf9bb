import Testing

@testable import CommandLine

/// What the commands about services print, as their documentation shows it.
@Suite(.timeLimit(.minutes(10))) struct ServiceOutputTests {
  private static let id = "_nomad-task-\(Canned.allocation)-server-hello-http"
  private static let registration = """
    {"ID": "\(id)", "ServiceName": "hello", "Namespace": "default", "JobID": "hello", "AllocID": "\(Canned.allocation)",
     "NodeID": "\(Canned.node)", "Datacenter": "dc1", "Address": "127.0.0.1", "Port": 22686, "Tags": ["db", "cache"],
     "CreateIndex": 5, "ModifyIndex": 5}
    """

  private func run(_ arguments: String..., answers: [String: FakeAgent.Answer]) async throws -> FakeAgent.Outcome {
    let outcome = try await FakeAgent.run(arguments, answers.mapValues { [$0] }).outcome
    #expect(outcome.status == 0, "\(outcome)")
    return outcome
  }

  @Test func servicesAreListed() async throws {
    let list =
      "[{\"Namespace\": \"team\", \"Services\": [{\"ServiceName\": \"hello\", \"Tags\": [\"cache\", \"db\"]}]}]"
    let one = try await run("service", "list", answers: ["GET /v1/services": .init(list)])
    #expect(one.output == "Service Name  Tags\nhello         [cache,db]\n")
    let all = try await run("service", "list", "-namespace=*", answers: ["GET /v1/services": .init(list)])
    #expect(all.output == "Service Name  Namespace  Tags\nhello         team       [cache,db]\n")
    #expect(try await run("service", "list", answers: ["GET /v1/services": "[]"]).output == "No services found\n")
  }

  @Test func aServiceShowsWhereItIs() async throws {
    let answers: [String: FakeAgent.Answer] = ["GET /v1/service/hello": .init("[\(Self.registration)]")]
    #expect(
      try await run("service", "info", "hello", answers: answers).output == """
        Job ID  Address          Tags        Node ID   Alloc ID
        hello   127.0.0.1:22686  [db,cache]  09592e86  ef92c6bb

        """)
    #expect(
      try await run("service", "info", "-verbose", "hello", answers: answers).output == """
        ID           = \(Self.id)
        Service Name = hello
        Namespace    = default
        Job ID       = hello
        Alloc ID     = \(Canned.allocation)
        Node ID      = \(Canned.node)
        Datacenter   = dc1
        Address      = 127.0.0.1:22686
        Tags         = [db,cache]

        """)
  }

  @Test func checksAreShown() async throws {
    let checks = """
      {"9f4e": {"ID": "9f4e", "Check": "alive", "Group": "hello.example[0]", "Mode": "healthiness", "Output": "a\\nb",
        "Service": "hello", "Status": "failure", "StatusCode": 503, "Task": "", "Timestamp": 1784809328}}
      """
    let outcome = try await run(
      "alloc", "checks", "ef92c6bb",
      answers: [
        "GET /v1/allocations": .init("[\(Canned.allocationStub)]"),
        "GET /v1/allocation/\(Canned.allocation)": .init(Canned.wholeAllocation),
        "GET /v1/client/allocation/\(Canned.allocation)/checks": .init(checks),
      ])
    #expect(
      outcome.output == """
        Status of 1 Nomad Service Checks

        ID         = 9f4e
        Name       = alive
        Group      = hello.example[0]
        Task       = (group)
        Service    = hello
        Status     = failure
        StatusCode = 503
        Mode       = healthiness
        Timestamp  = 2026-07-23T12:22:08Z
        Output     = a\\nb

        """)
  }
}
