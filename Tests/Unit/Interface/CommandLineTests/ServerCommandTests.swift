import Codec
import HTTP
import Testing

@testable import CommandLine

/// What scripts and people read of the servers.
@Suite(.timeLimit(.minutes(10))) struct ServerCommandTests {
  private static let answers: [String: [FakeAgent.Answer]] = [
    "GET /v1/status/leader": [.init(#""10.0.0.2:4647""#)],
    "GET /v1/agent/members": [
      .init(
        """
        {"ServerName": "b.global", "Members": [
          {"Name": "b.global", "Addr": "10.0.0.2", "Port": 4648, "Status": "alive", "ProtocolCur": 1,
           "Tags": {"port": "4647", "region": "global", "dc": "dc1", "build": "0.1.0", "raft_vsn": "3"}},
          {"Name": "a.global", "Addr": "10.0.0.1", "Port": 4648, "Status": "failed", "ProtocolCur": 1,
           "Tags": {"port": "4647", "region": "global", "dc": "dc1", "build": "0.1.0", "raft_vsn": "3"}}]}
        """)
    ],
  ]

  @Test func membersAreAListForScripts() async throws {
    let json = try await FakeAgent.run(["server", "members", "-json"], Self.answers).outcome
    let members = try JSON.decode(JSONValue.self, from: Array(json.output.utf8)).arrayValue ?? []
    #expect(members.compactMap { $0["Name"]?.stringValue } == ["a.global", "b.global"])
    #expect(members.compactMap { $0["Tags"]?["Leader"]?.stringValue } == ["false", "true"])
    let template = "{{range .}}{{.Name}} {{.Status}};{{end}}"
    let text = try await FakeAgent.run(["server", "members", "-t", template], Self.answers).outcome
    #expect(text.output.contains("a.global failed;b.global alive;"))
  }

  @Test(arguments: ["-verbose", "-detailed"]) func tagsAreShownWhereAsked(_ flag: String) async throws {
    let outcome = try await FakeAgent.run(["server", "members", flag], Self.answers).outcome
    let lines = outcome.output.split(separator: "\n")
    #expect(lines.first?.contains("Leader  Protocol  Raft Version") == true && lines.first?.hasSuffix("Tags") == true)
    #expect(lines.last?.hasSuffix("build=0.1.0,dc=dc1,port=4647,raft_vsn=3,region=global") == true)
  }

  @Test func fewerThanNoEntriesCanBeMissing() async throws {
    let answers: [String: [FakeAgent.Answer]] = ["GET /v1/operator/autopilot/configuration": ["{}"]]
    let (outcome, agent) = try await FakeAgent.run(
      ["operator", "autopilot", "set-config", "-max-trailing-logs=-5"], answers)
    #expect(outcome.status == 1 && outcome.errors.contains("-max-trailing-logs can't be negative"))
    #expect(agent.requests.allSatisfy { $0.method == .get })
  }
}
