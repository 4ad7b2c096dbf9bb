import Codec
import HTTP
import TestKit
import Testing

/// `job run -wait`.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10)), .sharesAgent) struct JobWaitTests {
  private static let once: String = "restart { attempts = 0 }\nreschedule { attempts = 0 }\n"

  private func job(_ name: String, _ script: String, group: String = once) -> String {
    shellJob(name, type: "batch", script: script, group: group)
  }

  private func wait(for job: String, as user: Operator) async throws -> Outcome {
    try await user.run(["job", "run", "-wait", try user.agent.scratch.write("job.hcl", job)])
  }

  @Test func itPrintsTheOutputAndExitsWithTheTasksStatus() async throws {
    try await Agent.withShared { _, agent in
      let user = Operator(agent: agent)
      let failed = try await wait(for: job("one", "echo first; echo oops >&2; exit 9"), as: user)
      #expect(failed.code == 9 && failed.output.contains("\nfirst\n") && failed.errors.contains("oops\n"), "\(failed)")
      for _ in 1...2 {
        let mended = try await wait(for: job("one", "echo second"), as: user)
        #expect(
          mended.code == 0 && mended.output.contains("\nsecond\n") && !mended.output.contains("first"), "\(mended)")
      }
      #expect(!failed.errors.contains("may be missing"))
      #expect(try await user.request(.put, "/v1/client/gc").status == .ok)
      #expect(try await wait(for: job("one", "echo second"), as: user).errors.contains("1 allocation may be missing"))
      #expect(try await wait(for: job("signal", "kill -TERM $$"), as: user).code == 143)
      let many = try await wait(
        for: job("many", "echo is $NOMAD_ALLOC_INDEX; exit $((NOMAD_ALLOC_INDEX * 5))", group: Self.once + "count = 2"),
        as: user)
      #expect(many.code == 5 && many.output.contains("many] is 0") && many.output.contains("many] is 1"), "\(many)")
      let late = try await wait(for: job("late", "exec sleep 600", group: "max_run_duration = \"1s\""), as: user)
      #expect(late.code == 1 && late.errors.contains("max_run_duration"), "\(late)")
      #expect(try await user.succeeds("job", "status", "late").contains("exceeded max_run_duration"))
      let timed = """
        gang = true
        group "timed" {
          max_run_duration = "1s"
          task "sleep" {
            driver = "exec"
            config {
              command = "/bin/sleep"
              args    = ["6000"]
            }
          }
        }
        group "gang" {
        """
      let gang = try await wait(
        for: job("gang", "exec sleep 6000").replacing("group \"gang\" {", with: timed), as: user)
      #expect(gang.code == 1 && gang.errors.contains("exceeded its max_run_duration"), "\(gang)")
      let dependency = "dependency {\n timeout = \"1s\"\n job { name = \"absent\" }\n}"
      let held = try await wait(for: job("held", "true", group: dependency), as: user)
      #expect(held.code == 1 && (held.output + held.errors).contains("timed out"), "\(held)")
      let never = try await wait(for: job("never", "true").replacing("/bin/sh", with: "/missing"), as: user)
      #expect(never.code == 1 && never.errors.contains("/missing"), "\(never)")
      #expect(try await wait(for: shellJob("service", script: "true"), as: user).errors.contains("batch"))
      #expect(try await user.request(.get, "/v1/job/service").status == .notFound)
    }
  }

  @Test func itOutlastsRestartsReschedulesAndTheWaitForRoom() async throws {
    try await Agent.withShared { _, agent in
      let user = Operator(agent: agent)
      let restart: String = "restart {\n attempts = 1\n delay = \"10ms\"\n}"
      #expect(try await wait(for: job("again", "! mkdir /local/seen", group: restart), as: user).code == 0)
      let reschedule: String = "restart { attempts = 0 }\nreschedule {\n attempts = 1\n delay = \"5s\"\n}"
      let twice = try await wait(for: job("twice", "echo try; exit 3", group: reschedule), as: user)
      #expect(twice.code == 3 && twice.output.contains("try\ntry\n"), "\(twice)")

      let constraint: String = "constraint {\n attribute = \"${meta.open}\"\n value = \"yes\"\n}"
      let cases: [(name: String, action: String, code: Int32)] = [
        ("stopped", "job stop stopped", 1), ("placed", "node meta apply open=yes", 0),
      ]
      for (name, action, code) in cases {
        async let outcome: Outcome = wait(for: job(name, "true", group: constraint), as: user)
        try await until("it waits") {
          try await user.request(.get, "/v1/job/\(name)/evaluations").text.contains("\"blocked\"")
        }
        try await user.expect("serai " + action)
        let ended: Outcome = try await outcome
        #expect(ended.code == code, "\(ended)")
      }
    }
  }

  @Test func workThatIsScaledAwayHasNotCompleted() async throws {
    try await Agent.withShared { scratch, agent in
      let user = Operator(agent: agent)
      let file = try scratch.write("job.hcl", job("long", "echo begun; exec sleep 600"))
      try await user.expect(
        "serai job run -wait \(file) | { grep -q ^begun; serai job scale -detach long 0; cat; }", code: 1,
        says: "did not finish")
      let large =
        "group \"large\" {\ntask \"t\" {\ndriver = \"exec\"\nconfig { command = \"true\" }\nresources { memory = 9999999 }\n}\n}\n"
      try scratch.write(
        "job.hcl", job("two", "echo begun").replacing("group ", with: large + "group ", maxReplacements: 1))
      try await user.expect(
        "serai job run -wait \(file) | { grep -q begun; serai job scale -detach two large 0; cat; }", code: 1,
        says: "was scaled to 0 before")
    }
  }

  @Test func theStatusNeedsNoRightToReadLogs() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .development, settings: "acl { enabled = true }")
      try await agent.start()
      let admin = try await Operator.bootstrapping(agent)
      let blind = try await wait(for: job("a", "echo private; exit 4"), as: admin.granting("submit-job", "read-job"))
      #expect(blind.code == 4 && !blind.output.contains("private") && blind.errors.contains("not shown"), "\(blind)")
      let seeing = try await wait(
        for: job("b", "echo private; exit 4"), as: admin.granting("submit-job", "read-job", "read-logs"))
      #expect(seeing.code == 4 && seeing.output.contains("private"), "\(seeing)")
    }
  }
}
