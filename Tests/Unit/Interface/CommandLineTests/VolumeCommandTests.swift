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
    #expect(outcome.errors.contains("on \"db-backup\", give its whole name"))
    #expect(!agent.asked.contains { $0.hasPrefix("DELETE") })
  }

  private static let stagingID: String = "db41e07a-0000-4000-8000-000000000001"
  private static let staging: String = #"{"ID": "\#(stagingID)", "Name": "db-staging", "Namespace": "default"}"#

  @Test(arguments: [
    ["delete", "-type", "host", "db"], ["recover", "-empty", "db"], ["export", "db-s", "/dev/null"],
    ["import", "db4", "/dev/null"], ["move", "db"],
  ])
  func aHostVolumeThatOnlyBeginsAlikeIsLeftAlone(_ words: [String]) async throws {
    let (outcome, agent) = try await FakeAgent.run(
      ["volume"] + words, ["GET /v1/volumes": [.init("[\(Self.staging)]")]])

    #expect(outcome.status == 1)
    #expect(outcome.errors.contains("on \"db-staging\", give its whole name or its ID db41e07a"), "\(outcome)")
    #expect(!agent.asked.contains { $0.contains(Self.stagingID) })
  }

  @Test(arguments: [
    ["export", "db-staging", "/dev/null"], ["import", "db41e07a", "/dev/null"], ["move", "db-staging"],
  ])
  func aWholeNameOrShortIDIsEnough(_ words: [String]) async throws {
    let answers: [String: [FakeAgent.Answer]] = ["GET /v1/volumes": [.init("[\(Self.staging)]")]]
    let (outcome, agent) = try await FakeAgent.run(["volume"] + words, answers)

    #expect(agent.asked.contains { $0.contains("/\(Self.stagingID)/\(words[0])") }, "\(outcome)")
  }

  @Test(arguments: ["db-staging", "db41e07a", VolumeCommandTests.stagingID])
  func aHostVolumeIsDeletedByItsNameOrID(_ argument: String) async throws {
    let copy = #"{"ID": "11111111-0000-4000-8000-000000000002", "Name": "\#(Self.stagingID)", "Namespace": "default"}"#
    let answers: [String: [FakeAgent.Answer]] = [
      "GET /v1/volumes": [.init("[\(Self.staging), \(copy)]")], "DELETE /v1/volume/host/\(Self.stagingID)": ["{}"],
    ]
    let (outcome, _) = try await FakeAgent.run(["volume", "delete", "-type", "host", argument], answers)

    #expect(outcome.status == 0 && outcome.output.contains(Self.stagingID), "\(outcome)")
  }

  @Test func aDirectoryIsRefusedBeforeAnImportBegins() async throws {
    let (outcome, agent) = try await FakeAgent.run(["volume", "import", "db", "/"])

    #expect(outcome.status == 1 && outcome.errors.contains("/ is a directory"), "\(outcome)")
    #expect(agent.asked.isEmpty)
  }

  @Test func aNameWinsOverAnIDThatBeginsWithIt() async throws {
    let id = "11111111-0000-4000-8000-000000000002"
    let answers: [String: [FakeAgent.Answer]] = [
      "GET /v1/volumes": [.init(#"[\#(Self.staging), {"ID": "\#(id)", "Name": "db", "Namespace": "default"}]"#)],
      "DELETE /v1/volume/host/\(id)": ["{}"],
    ]
    let (outcome, _) = try await FakeAgent.run(["volume", "delete", "-type", "host", "db"], answers)

    #expect(outcome.status == 0 && outcome.output.contains(id), "\(outcome)")
  }
}
