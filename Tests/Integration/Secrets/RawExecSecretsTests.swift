import Glibc
import Linux
import Testing

/// The secrets of a task that sees the host's file system.
@Suite(.enabled(if: geteuid() == 0, "needs root"), .timeLimit(.minutes(5)))
struct RawExecSecretsTests {
  @Test func theyAreInMemoryOutliveTheAgentAndEndWithTheAllocation() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both, settings: "plugin \"raw_exec\" {\n config {\n enabled = true\n}\n}")
      try await agent.start()
      try await agent.succeeds("var", "put", "nomad/jobs/raw", "password=first-hunter2")
      let text = #"{{ with nomadVar "nomad/jobs/raw" }}{{ .password }}{{ end }}"#
      let task = "identity { file = true }\n" + secretTemplate("password", text)
      try await agent.submit("raw", shellJob("raw", script: "exec sleep 600", driver: "raw_exec", task: task))
      let running = try await RunningTask("raw", on: agent)
      #expect(try await running.output("cat secrets/password") == "first-hunter2")
      #expect(try await running.output("stat -f -c %T $NOMAD_SECRETS_DIR/") == "tmpfs")
      #expect(try await running.output("ls $NOMAD_SECRETS_DIR/") == "api.sock\nnomad_token\npassword")
      #expect(
        try await running.output("realpath secrets/../local secrets/../../alloc")
          == running.output("realpath $NOMAD_TASK_DIR $NOMAD_ALLOC_DIR"))
      #expect(try await running.output("grep -rl hunter2 .. | wc -l") == "0")
      let place = try await running.output("realpath secrets")
      #expect(try await scratch.run("/sbin/runuser", ["-u", "nobody", "--", "/bin/ls", place]).code != 0)
      #expect(try await agent.serai("alloc", "fs", running.allocation.id, "raw/secrets/password").code != 0)

      try await agent.restart()
      try await agent.succeeds("var", "put", "-force", "nomad/jobs/raw", "password=second")
      #expect(try await running.change(of: "cat secrets/password", from: "first-hunter2") == "second")
      try await agent.stop("raw")
      try await until("the secrets are gone") { !Files.exists(Files.parent(of: Files.parent(of: place))) }
    }
  }
}
