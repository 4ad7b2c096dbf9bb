import Testing

@Suite struct PolicyDeletionTests {
  @Test(arguments: [true, false]) func deletingAMissingPolicyWarns(exists: Bool) async throws {
    var answers: [String: [FakeAgent.Answer]] = ["DELETE /v1/acl/policy/readers": [""]]
    if exists { answers["GET /v1/acl/policy/readers"] = [.init(#"{"Name": "readers"}"#)] }

    let outcome = try await FakeAgent.run(["acl", "policy", "delete", "readers"], answers).outcome
    #expect(outcome.status == 0 && outcome.errors.contains("there was no policy") != exists, "\(outcome)")
  }
}
