import Linux
import TestKit
import Testing

/// The exit statuses of `job run` and `job restart` follow what the job really does.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct ExitStatusTests {
  @Test func aJobThatCannotStartAgainFailsEveryCommand() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      let group = """
        update { min_healthy_time = "1ms" }
        restart { attempts = 0 }
        reschedule { delay = "30m" }
        """
      let program = scratch.folder + "/program"
      try Files.replace(program, with: Array("#!/bin/sh\nexec sleep 600\n".utf8), permissions: 0o755)
      let job = shellJob("web", script: "", driver: "raw_exec", group: group).replacing("/bin/sh", with: program)
      let run = ["job", "run", try scratch.write("web.hcl", job)]
      let restart = ["job", "restart", "-yes", "web"]

      _ = try await agent.onlyNode()
      let user = Operator(agent: agent)
      for command in [run, restart, run] {
        let outcome = try await user.run(command)
        #expect(outcome.code == 0, "\(outcome)")
      }

      try Files.remove(program)
      for command in [restart, run, restart] {
        let outcome = try await user.run(command)
        #expect(outcome.code == 1 && outcome.errors.contains("could not start"), "\(outcome)")
      }

      // The failed deployment of a new version does not fail the command that repairs the job.
      try scratch.write("web.hcl", job.replacing("delay = \"30m\"", with: "\nattempts = 0\nunlimited = false\n"))
      #expect(try await user.run(run).code == 1)
      try Files.replace(program, with: Array("#!/bin/sh\nexec sleep 600\n".utf8), permissions: 0o755)
      try await agent.succeeds("job", "eval", "-force-reschedule", "web")
    }
  }
}
