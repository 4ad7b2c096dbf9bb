import Codec
import HTTP
import TestKit
import Testing

@testable import CommandLine

@Suite(.timeLimit(.minutes(10))) struct VariableArgumentTests {
  private let missing: [FakeAgent.Answer] = [.init("variable not found", status: .notFound)]

  @Test func slashesAroundAPathAndTheEscapeOfAnAtSignAreDropped() async throws {
    let (outcome, agent) = try await FakeAgent.run(
      ["var", "put", "/a/b/", #"k=\@x"#], ["GET /v1/var//a/b/": missing, "PUT /v1/var/a/b": ["{}"]])
    #expect(outcome.status == 0, "\(outcome)")
    #expect(try agent.body(2)["Path"] == "a/b" && agent.body(2)["Items"]?["k"] == "@x")
  }

  @Test func aFileAmongTheItemsAddsThoseOfItsObject() async throws {
    let folder = try TemporaryFolder(files: ["flat.json": #"{"a": "1", "b": "2"}"#, "deep.json": #"{"a": {}}"#])
    let (outcome, agent) = try await FakeAgent.run(
      ["var", "put", "p", "x=y", "@" + folder.file("flat.json"), "b=3"], ["PUT /v1/var/p": ["{}"]])
    #expect(outcome.status == 0, "\(outcome)")
    #expect(try ["x", "a", "b"].map { try agent.body(1)["Items"]?[$0] } == ["y", "1", "3"])
    let (refused, unasked) = try await FakeAgent.run(["var", "put", "p", "x=y", "@" + folder.file("deep.json")])
    #expect(refused.errors.contains("must be a string") && unasked.requests.isEmpty, "\(refused)")
  }

  @Test(arguments: [true, false]) func aVariableThatHasTheSlashesIsMeant(exists: Bool) async throws {
    let target = exists ? "DELETE /v1/var//a" : "DELETE /v1/var/a"
    let (outcome, agent) = try await FakeAgent.run(
      ["var", "purge", "/a"],
      ["GET /v1/var//a": exists ? ["{}"] : missing, "GET /v1/var/a": ["{}"], target: [.init("", status: .noContent)]])
    #expect(outcome.status == 0 && agent.asked.last == target, "\(outcome)")
  }

  @Test func aLockedVariableIsNamedAsSuch() async throws {
    let (outcome, _) = try await FakeAgent.run(
      ["var", "purge", "a"], ["GET /v1/var/a": ["{}"], "DELETE /v1/var/a": [.init("{}", status: .conflict)]])
    #expect(outcome.status == 1 && outcome.errors.contains("is locked"))
  }

  @Test func whoWaitsForALockOutlastsAnElection() async throws {
    let held = FakeAgent.Answer("{}", status: .conflict)
    let (outcome, _) = try await FakeAgent.run(
      ["var", "lock", "-max-retry", "3", "-backoff", "1ms", "a", "true"],
      ["PUT /v1/var/a": [held, .init("No cluster leader", status: HTTPStatus(500)), held]])
    #expect(outcome.errors.contains("gave up after 3 attempts"), "\(outcome)")
  }
}
