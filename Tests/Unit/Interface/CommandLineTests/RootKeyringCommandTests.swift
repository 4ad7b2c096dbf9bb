import Testing

@testable import CommandLine

/// The commands for the keys of variables: what they ask and what they print.
@Suite(.timeLimit(.minutes(10))) struct RootKeyringCommandTests {
  private static let active = """
    {"KeyID": "33374156-9f81-4b14-83d4-a2f1f87dbf99", "State": "active", "CreateTime": \(Canned.created)}
    """
  private static let inactive = """
    {"KeyID": "8d87a371-3594-41e4-8ae1-3980122b0f25", "State": "inactive", "CreateTime": 0}
    """

  @Test func keysAreListed() async throws {
    let answers: [String: [FakeAgent.Answer]] = [
      "GET /v1/operator/keyring/keys": [.init("[\(Self.active), \(Self.inactive)]")]
    ]
    let outcome = try await FakeAgent.run(["operator", "root", "keyring", "list"], answers).outcome
    #expect(
      outcome.output == """
        Key       State     Create Time
        33374156  active    2026-07-23T12:22:08Z
        8d87a371  inactive  N/A

        """, "\(outcome)")
  }

  @Test func aKeyIsReplacedAndRemoved() async throws {
    let rotation: [String: [FakeAgent.Answer]] = [
      "PUT /v1/operator/keyring/rotate": [.init("{\"Index\": 9, \"Key\": \(Self.active)}")]
    ]
    let (rotated, first) = try await FakeAgent.run(["operator", "root", "keyring", "rotate", "-full"], rotation)
    #expect(rotated.status == 0 && rotated.output.contains("33374156  active"), "\(rotated)")
    #expect(first.asked == ["PUT /v1/operator/keyring/rotate?full=true"])
    let id = "8d87a371-3594-41e4-8ae1-3980122b0f25"
    let (removed, second) = try await FakeAgent.run(
      ["operator", "root", "keyring", "remove", id], ["DELETE /v1/operator/keyring/key/\(id)": ["{\"Index\": 9}"]])
    #expect(removed.status == 0 && removed.output == "Removed encryption key \(id)\n", "\(removed)")
    #expect(second.asked == ["DELETE /v1/operator/keyring/key/\(id)"])
  }
}
