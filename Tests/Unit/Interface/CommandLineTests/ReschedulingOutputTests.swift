import Testing

@testable import CommandLine

/// What the status commands say of attempts, placement and rollbacks, as their documentation shows it. The tests' now is
/// 13m17s after `Canned.created`.
@Suite(.timeLimit(.minutes(10))) struct ReschedulingOutputTests {
  private static let followUp = "ee3de93f-4444-4444-8444-000000000004"
  /// 25 s from now.
  private static let waiting = """
    {"ID": "\(followUp)", "Namespace": "default", "JobID": "hello", "Status": "pending", "TriggeredBy": "alloc-failure",
     "Type": "service", "Priority": 50, "WaitUntil": "2026-07-23T12:35:50Z"}
    """
  private static let failedStub = Canned.allocationStub
    .replacing(
      "\"ClientStatus\": \"running\"", with: "\"ClientStatus\": \"failed\", \"FollowupEvalID\": \"\(followUp)\"")

  private func status(_ arguments: [String], allocations: String) async throws -> FakeAgent.Outcome {
    try await FakeAgent.run(
      ["job", "status"] + arguments + ["hello"],
      [
        "GET /v1/jobs": [.init(Canned.jobs)], "GET /v1/job/hello": [.init(Canned.job)],
        "GET /v1/job/hello/summary": [.init(Canned.summary)],
        "GET /v1/job/hello/evaluations": [.init("[\(Self.waiting)]")],
        "GET /v1/job/hello/deployment": ["null"], "GET /v1/job/hello/allocations": [.init("[\(allocations)]")],
      ]
    ).outcome
  }

  @Test func aJobTellsWhenItsFailedAllocationsAreTriedAgain() async throws {
    let outcome = try await status([], allocations: Self.failedStub)
    #expect(outcome.errors == "")
    #expect(
      outcome.output.contains(
        """
        Future Rescheduling Attempts
        Task Group  Eval ID   Eval Time
        example     ee3de93f  25s from now

        Allocations

        """), "\(outcome.output)")
    let calm = try await status([], allocations: Canned.allocationStub)
    #expect(!calm.output.contains("Future Rescheduling Attempts"))
  }

  @Test func verboseListsOfAllocationsNameEvaluationAndNode() async throws {
    let outcome = try await status(["-verbose"], allocations: Canned.allocationStub)
    let table = outcome.output.split(separator: "\n").suffix(2).map { line in
      line.split(separator: " ", omittingEmptySubsequences: true).joined(separator: " ")
    }
    #expect(
      table == [
        "ID Eval ID Node ID Node Name Task Group Version Desired Status Created Modified",
        "\(Canned.allocation) \(Canned.evaluation) \(Canned.node) client1 example 27 run running 2026-07-23T12:22:08Z "
          + "2026-07-23T12:22:26Z",
      ])
  }

  private func allocation(_ flags: [String], _ change: (String) -> String) async throws -> FakeAgent.Outcome {
    try await FakeAgent.run(
      ["alloc", "status"] + flags + ["ef92c6bb"],
      [
        "GET /v1/allocations": [.init("[\(Canned.allocationStub)]")],
        "GET /v1/allocation/\(Canned.allocation)": [.init(change(Canned.wholeAllocation))],
        "GET /v1/evaluation/\(Self.followUp)": [.init(Self.waiting)],
        "GET /v1/client/allocation/\(Canned.allocation)/stats": [.init(Canned.usage)],
      ]
    ).outcome
  }

  @Test func anAllocationTellsItsAttemptsAndTheNextOne() async throws {
    let outcome = try await allocation([]) { text in
      text.replacing(
        "\"ClientStatus\": \"running\"", with: "\"ClientStatus\": \"failed\", \"FollowupEvalID\": \"\(Self.followUp)\""
      )
      .replacing(
        "\"Name\": \"example\", \"Count\": 1",
        with: "\"Name\": \"example\", \"Count\": 1, \"ReschedulePolicy\": {\"Attempts\": 5, \"Unlimited\": false}"
      )
      .replacing(
        "\"DeploymentID\"",
        with:
          "\"RescheduleTracker\": {\"Events\": [{\"RescheduleTime\": 1}, {\"RescheduleTime\": 2}]}, \"DeploymentID\"")
    }
    #expect(outcome.errors == "")
    #expect(
      outcome.output.contains("Reschedule Attempts    = 2/5\nReschedule Eligibility = 25s from now\n"),
      "\(outcome.output)")
  }

  @Test func verboseSaysWhatWasLookedAtToPlaceIt() async throws {
    let outcome = try await allocation(["-verbose"]) { text in
      text.replacing(
        "\"DeploymentID\"",
        with:
          "\"Metrics\": {\"NodesEvaluated\": 3, \"NodesFiltered\": 1, \"NodesExhausted\": 1, \"AllocationTime\": 38474}, "
          + "\"DeploymentID\"")
    }
    #expect(
      outcome.output.contains(
        """
        Evaluated Nodes     = 3
        Filtered Nodes      = 1
        Exhausted Nodes     = 1
        Allocation Time     = 38.474µs
        Failures            = 0

        """), "\(outcome.output)")
  }

  @Test func aRollbackIsFollowedToItsEnd() async throws {
    let next = "e094a0be-5555-4555-8555-000000000005"
    let failed = Canned.deployment("failed").replacing(
      "Deployment completed successfully", with: "Failed due to progress deadline - rolling back to job version 26")
    let back = Canned.deployment("successful").replacing(Canned.deployment, with: next)
      .replacing("\"JobVersion\": 27", with: "\"JobVersion\": 28")
    let outcome = try await FakeAgent.run(
      ["deployment", "status", "-monitor", "f7b6bd26"],
      [
        "GET /v1/deployments": [.init("[\(failed)]")], "GET /v1/deployment/\(Canned.deployment)": [.init(failed)],
        "GET /v1/job/hello/deployment": [.init(failed), .init(back, index: 9)],
        "GET /v1/deployment/\(next)": [.init(back)],
      ]
    ).outcome
    #expect(outcome.status == 1, "the version has failed")
    #expect(outcome.output.contains("==> Monitoring deployment \"e094a0be\""))
    #expect(outcome.output.contains("==> Deployment \"e094a0be\" successful"), "\(outcome.output)")
  }
}
