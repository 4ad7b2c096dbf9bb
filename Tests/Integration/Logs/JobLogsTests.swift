import Glibc
import Linux
import Testing

@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(20))) struct JobLogsTests {
  private static func follow(_ agent: Agent, _ arguments: String) throws -> String {
    let script = "\"$0\" job logs -address \(agent.address) -f \(arguments); echo exit $?"
    return try agent.scratch.launch("/bin/sh", ["-c", script, try Programs.path("serai")]).log
  }

  @Test func followingTakesUpLaterAllocationsSurvivesARestartAndEndsWithTheJob() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      try await agent.start()
      let script = "trap 'printf bye; exit' INT TERM; seq 3; echo oops >&2; while :; do sleep 0.1; done"
      try await agent.submit("web", shellJob("web", script: script, group: "update {\n max_parallel = 0\n}"))
      let first = try await agent.allocation(of: "web", being: "running")
      try await until("the task has written") { try await agent.log(first, "web", "stderr") == "oops\n" }
      let once = try await agent.serai("job", "logs", "-tail", "-n", "2", "-stdout", "web")
      #expect(once.output == "[\(first.short) web] 2\n[\(first.short) web] 3\n", "\(once)")
      #expect(try await agent.serai("job", "logs", "-task", "db", "web").code == 1)

      let output = try Self.follow(agent, "-tail -n 1 web")
      func lines(_ allocation: Allocation) -> [String] {
        let prefix = "[\(allocation.short) web] "
        return HostProcess.text(output).split(separator: "\n").filter { $0.hasPrefix(prefix) }
          .map { String($0.dropFirst(prefix.count)) }.sorted()
      }
      try await until("the tail is printed", orSay: { HostProcess.text(output) }) { lines(first) == ["3", "oops"] }
      try await agent.restart()
      try await agent.succeeds("job", "scale", "-detach", "web", "2")
      let second = try await agent.allocation(of: "web", "a second one") { $0.id != first.id }
      try await until("the second one is followed", orSay: { HostProcess.text(output) }) { lines(second).count == 4 }
      try await agent.stop("web")
      try await until("it ends", orSay: { HostProcess.text(output) }) { HostProcess.text(output).hasSuffix("exit 0\n") }
      #expect(lines(first) == ["3", "bye", "oops"])
      #expect(lines(second) == ["1", "2", "3", "bye", "oops"])

      let parameterized = shellJob("each", type: "batch", script: "echo launched")
        .replacing("type = \"batch\"", with: "type = \"batch\"\n parameterized {}")
      try await agent.submit("each", parameterized)
      try await agent.succeeds("job", "dispatch", "-detach", "each")
      try await until("a parent shows its launches", every: .milliseconds(200)) {
        try await agent.succeeds("job", "logs", "-no-prefix", "each") == "launched\n"
      }

      let launches = try Self.follow(agent, "-no-prefix each")
      try await until("the first launch is printed") { HostProcess.text(launches) == "launched\n" }
      try await agent.succeeds("job", "dispatch", "-detach", "each")
      try await until("a later launch is followed") { HostProcess.text(launches) == "launched\nlaunched\n" }
      try await agent.succeeds("job", "stop", "-detach", "each")
      try await until("it ends with the parent") { HostProcess.text(launches).hasSuffix("exit 0\n") }
    }
  }

  @Test func linesThatRotateAwayUnreadAreReported() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both, serverSettings: "heartbeat_grace = \"10m\"")
      try await agent.start()
      // The first step fills one file, and each other three.
      let script = """
        echo step0; n=0
        for size in 1100 3300 3300; do
          n=$((n + 1)); until [ -e /local/$n ]; do sleep 0.05; done
          yes $(printf %01000d 0) | head -n $size; echo step$n
        done; exec sleep 86400
        """
      try await agent.submit(
        "web", shellJob("web", script: script, task: "logs {\n max_files = 2\n max_file_size = 1\n}"))
      let folder = "\(agent.dataFolder)/alloc/\(try await agent.allocation(of: "web", being: "running").id)"
      let outputs = try ["web", "-grep step web"].map { try Self.follow(agent, $0) }

      func write(step: Int) async throws {
        try await scratch.shell("cd \(folder); touch web/local/\(step)")
        try await until("step \(step) is written") {
          try await scratch.run("/bin/grep", ["-rq", "step\(step)", "\(folder)/alloc/logs"]).code == 0
        }
      }
      func expect(gaps: Int, after step: Int) async throws {
        for output in outputs {
          try await until("step \(step) is printed") {
            try await scratch.run("/bin/grep", ["-q", "step\(step)", output]).code == 0
          }
          #expect(try await scratch.run("/bin/grep", ["-c", "rotated away", output]).output == "\(gaps)\n")
        }
      }

      try await expect(gaps: 0, after: 0)
      try await write(step: 1)
      try await expect(gaps: 0, after: 1)

      // Within a request.
      try agent.signal(SIGSTOP)
      try await write(step: 2)
      try agent.signal(SIGCONT)
      try await expect(gaps: 1, after: 2)

      // Between two requests.
      try await agent.kill()
      try await write(step: 3)
      try await agent.start()
      try await expect(gaps: 2, after: 3)
    }
  }
}
