import Codec
import HTTP
import Linux
import Testing

/// `schedule`, `alloc pause` and `max_run_duration`.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10)), .sharesAgent) struct TaskScheduleTests {
  private func schedule(_ start: String, zone: String = "UTC") -> String {
    "schedule {\n cron {\n start = \"\(start)\"\n end = \"0 0\"\n timezone = \"\(zone)\"\n}\n}"
  }

  @Test func aScheduleHoldsATaskUntilItOpensOrAUserOverridesIt() async throws {
    try await Agent.withShared { scratch, agent in
      func submit(_ name: String, _ schedule: String) async throws {
        try await agent.submit(name, shellJob(name, script: "exec sleep 600", driver: "raw_exec", task: schedule))
      }
      try await submit("night", schedule("0 0 1 1 * 2099"))
      let night = try await agent.allocation(of: "night", "it is paused") { !$0.task.messages("Pausing").isEmpty }
      #expect(try await agent.succeeds("alloc", "pause", "-status", night.id) == "Pause state: \"scheduled_pause\"\n")
      for (state, shown, expected) in [
        ("run", "force_run", "running"), ("pause", "force_pause", "pending"), ("run", "force_run", "running"),
        ("scheduled", "scheduled_pause", "pending"),
      ] {
        try await agent.succeeds("alloc", "pause", "-state", state, night.id, "night")
        let now = try await agent.allocation(of: "night", "it is \(expected)") { $0.task.state == expected }
        #expect(now.id == night.id && now.status == expected && now.task.restarts == 0)
        #expect(try await agent.get("/v1/client/allocation/\(night.id)/pause")["ScheduleState"]?.stringValue == shown)
        #expect(now.task.json["Paused"]?.stringValue == shown)
        let listed = try await agent.get("/v1/jobs/statuses").arrayValue?.first?["Allocs"]?.arrayValue?.first
        #expect(listed?["HasPausedTask"]?.boolValue == (expected == "pending"))
      }
      let wrong = try await agent.request(
        .put, "/v1/client/allocation/\(night.id)/pause", body: #"{"ScheduleState":"x"}"#)
      #expect(wrong.status == .badRequest)
      // A new schedule is applied in place.
      try await submit("night", schedule("* * * * * *"))
      let opened = try await agent.allocation(of: "night", "it runs") { $0.task.state == "running" }
      #expect(opened.id == night.id)
      let lost = shellJob("lost", script: "true", task: schedule("* * * * * *", zone: "Nowhere/Town"))
      let refusal = try await agent.serai("job", "run", try scratch.write("lost.nomad.hcl", lost))
      #expect(refusal.code == 1 && refusal.errors.contains("no time zone \"Nowhere/Town\""), "\(refusal)")
      let bad = shellJob("bad", script: "true", task: schedule("0 99 * * * *"))
      let outcome = try await agent.serai("job", "run", try scratch.write("bad.nomad.hcl", bad))
      #expect(outcome.code == 1 && outcome.errors.contains("schedule > cron: start:"), "\(outcome)")
    }
  }

  @Test(arguments: ["batch", "sysbatch"]) func maxRunDurationEndsAnAllocationForGood(_ type: String) async throws {
    try await Agent.withShared { _, agent in
      let job = shellJob(
        "slow", type: type, script: "exec sleep 600", driver: "raw_exec", group: "max_run_duration = \"1s\"")
      try await agent.submit("slow", job)
      let allocation = try await agent.allocation(of: "slow", being: "complete")
      #expect(allocation.json["ClientDescription"]?.stringValue == "allocation exceeded max_run_duration")
      let refusal = try await agent.serai("alloc", "restart", allocation.id).errors
      #expect(refusal.hasPrefix("Failed to restart allocation"), "\(refusal)")
      #expect(refusal.contains("restart of an alloc that should not run"), "\(refusal)")
      try await agent.succeeds("job", "eval", "slow")
      #expect(try await agent.allocations(of: "slow").count == 1)
    }
  }
}
