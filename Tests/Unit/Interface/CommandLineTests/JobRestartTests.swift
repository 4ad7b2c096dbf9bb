import Testing

@testable import CommandLine

@Suite(.timeLimit(.minutes(10))) struct JobRestartTests {
  /// The group `example` runs, and the group `idle` does not. The batch size is wrong, which ends the command just after the
  /// check of the names.
  private func errors(with flags: [String]) async throws -> String {
    let allocation = """
      {"ID": "\(Canned.allocation)", "TaskGroup": "example", "DesiredStatus": "run", "ClientStatus": "running",
       "TaskStates": {"server": {"State": "running"}}}
      """
    let job = """
      {"ID": "hello", "TaskGroups": [
        {"Name": "example", "Tasks": [{"Name": "server"}]}, {"Name": "idle", "Tasks": [{"Name": "worker"}]}]}
      """
    let (outcome, _) = try await FakeAgent.run(
      ["job", "restart", "-batch-size", "none"] + flags + ["hello"],
      [
        "GET /v1/jobs": [.init(Canned.jobs)], "GET /v1/job/hello": [.init(job)],
        "GET /v1/job/hello/allocations": [.init("[\(allocation)]")],
      ])
    return outcome.errors
  }

  @Test func aMistypedNameIsRefusedBesideARightOne() async throws {
    #expect(try await errors(with: ["-group", "example", "-group", "idel"]) == "Job \"hello\" has no group \"idel\"\n")
    #expect(try await errors(with: ["-task", "server", "-task", "wrker"]) == "Job \"hello\" has no task \"wrker\"\n")
  }

  @Test func aGroupOrTaskThatDoesNotRunMayBeNamed() async throws {
    #expect(try await errors(with: ["-group", "example", "-group", "idle"]).contains("-batch-size"))
    #expect(try await errors(with: ["-task", "server", "-task", "worker"]).contains("-batch-size"))
  }
}
