import Testing

@testable import CommandLine

/// What those read who ask for storage that is not there.
@Suite(.timeLimit(.minutes(10))) struct VolumeCommandTests {
  @Test(arguments: ["volume", "plugin"]) func thereAreNone(_ kind: String) async throws {
    let answers: [String: [FakeAgent.Answer]] = ["GET /v1/\(kind)s": ["[]"]]
    let (text, agent) = try await FakeAgent.run([kind, "status", "-type", "csi"], answers)
    #expect(text.status == 0 && text.output == "Container Storage Interface\nNo CSI \(kind)s\n")
    #expect(agent.asked == ["GET /v1/\(kind)s?type=csi"])
    #expect(try await FakeAgent.run([kind, "status", "-json"], answers).outcome.output == "[]\n")
    #expect(try await FakeAgent.run([kind, "status", "fast"], answers).outcome.status == 1)
  }

  @Test func aVolumeThatOnlyBeginsAlikeStays() async throws {
    let answers: [String: [FakeAgent.Answer]] = ["GET /v1/volumes": [#"[{"ID": "db-backup"}]"#]]
    let (outcome, agent) = try await FakeAgent.run(["volume", "delete", "db"], answers)

    #expect(outcome.status == 1)
    #expect(outcome.errors.contains("to delete \"db-backup\", give its whole id"))
    #expect(!agent.asked.contains { $0.hasPrefix("DELETE") })
  }
}
