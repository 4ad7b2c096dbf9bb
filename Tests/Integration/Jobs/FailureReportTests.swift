import Codec
import HTTP
import Linux
import Testing

/// What the command line says when a job fails.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(40))) struct FailureReportTests {
  private static func job(_ script: String, group: String = "") -> String {
    shellJob(
      "web", script: script,
      group: """
        restart { attempts = 0 }
        update {
          min_healthy_time  = "\(script.contains("sleep") ? "100ms" : "1m")"
          progress_deadline = "0s"
          auto_revert       = true
        }
        \(group)
        """)
  }

  @Test func aFailedDeploymentSaysWhyAlsoAfterItsRollback() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      let good = try scratch.write("web.nomad.hcl", Self.job("exec sleep 86400"))
      #expect(try await agent.succeeds("job", "run", good).contains("created"))
      let bad = try scratch.write("web.nomad.hcl", Self.job("echo no such table >&2; exit 7"))
      let run = try await agent.serai("job", "run", bad)
      #expect(run.code == 1 && run.output.contains("task \"web\" exited with status 7"), "\(run)")
      // The new allocation may not be listed: it belongs to the evaluation that starts it, as soon as that has run.
      #expect(!run.output.contains("modified"), "\(run)")

      let deployments = try await agent.get("/v1/job/web/deployments").arrayValue ?? []
      let id = try #require(deployments.first { $0["Status"] == "failed" }?["ID"]?.stringValue)
      try await until("the task's last words are shown") {
        try await agent.succeeds("deployment", "status", id).contains("| no such table")
      }
      let status = try await agent.succeeds("job", "status", "web")
      #expect(status.contains("Version 2 is a rollback") && status.contains("| no such table"), "\(status)")

      let stop = try await agent.request(.delete, "/v1/job/web")
      let evaluation = try #require(try stop.json["EvalID"]?.stringValue)
      try await until("the job is stopped") {
        try await agent.get("/v1/evaluation/\(evaluation)")["Status"] == "complete"
      }
      #expect(try await agent.get("/v1/evaluation/\(evaluation)/allocations") == [])
      try await agent.stop("web")
    }
  }
}
