import Testing

@Suite(.timeLimit(.minutes(10))) struct DeploymentCommandTests {
  private static let path: String = "/v1/deployment/\(Canned.deployment)"

  /// - Parameter statuses: of a deployment with one canary, at each look.
  private func answers(_ statuses: [String]) -> [String: [FakeAgent.Answer]] {
    let deployments = statuses.map { status in
      """
      {"ID": "\(Canned.deployment)", "Namespace": "default", "JobID": "web", "Status": "\(status)",
       "TaskGroups": {"g": {"DesiredCanaries": 1}}}
      """
    }
    return [
      "GET /v1/deployments": [.init("[\(deployments[0])]")],
      "GET \(Self.path)": deployments.map { FakeAgent.Answer($0) },
    ]
  }

  @Test func aWaitForThePromotionIsNamedOnce() async throws {
    var answers = answers(["running", "running", "running", "running", "successful"])
    answers["GET /v1/job/web/verdict"] = [
      #"{"Outcome": "pending", "Reason": "a canary starts"}"#,
      #"{"Outcome": "blocked", "Reason": "promote it", "WaitReason": "deployment"}"#,
    ]

    let outcome = try await FakeAgent.run(["deployment", "status", "-monitor", "f7b6"], answers).outcome
    let waits = outcome.output.split(separator: "\n").filter { $0.contains("Waiting") }
    #expect(outcome.status == 0 && waits == ["    Waiting: promote it"], "\(outcome)")
  }

  @Test func aPromotionRefusesAnUnknownGroup() async throws {
    var answers = answers(["running"])
    answers["PUT /v1/deployment/promote/\(Canned.deployment)"] = ["{}"]

    let outcome = try await FakeAgent.run(["deployment", "promote", "-group", "g", "-group", "h", "f7b6bd26"], answers)
      .outcome
    #expect(outcome.status == 1 && outcome.errors.contains("has no group \"h\", so nothing was promoted"))
    #expect(try await FakeAgent.run(["deployment", "promote", "-group", "g", "f7b6bd26"], answers).outcome.status == 0)
  }
}
