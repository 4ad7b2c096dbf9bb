import Codec
import Glibc
import HTTP
import Linux
import Testing

/// The client's database and the agent's descriptors across a restart.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(40))) struct ClientStateTests {
  @Test func anEmptiedLogLosesNothingAfterACleanStopAndAnEmptiedDatabaseIsRefused() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both, launcher: ["/usr/bin/prlimit", "--nofile=512:4096"])
      try await agent.start()
      let limits = HostProcess.text("/proc/\(try agent.pid)/limits").split(separator: "\n")
      #expect(limits.first { $0.hasPrefix("Max open files") }?.split(separator: " ")[3] == "4096")
      try await agent.submit("kept", shellJob("kept", script: "exec sleep 600", group: "count = 2"))
      try await until("both run") { try await agent.allocations(of: "kept").count { $0.status == "running" } == 2 }
      let tasks = Set(HostProcess.tasks(cgroup: agent.cgroup).map(\.pid))
      let node = try await agent.get("/v1/agent/self")["stats"]?["client"]?["node_id"]
      let database = agent.dataFolder + "/client/state.db"

      try await agent.terminate()
      try #require(truncate(database + "-wal", 0) == 0)
      try await agent.start()
      try #require(node != nil)
      #expect(try await agent.get("/v1/agent/self")["stats"]?["client"]?["node_id"] == node)
      #expect(Set(HostProcess.tasks(cgroup: agent.cgroup).map(\.pid)) == tasks)

      try await agent.terminate()
      try #require(truncate(database, 0) == 0)
      for _ in 0..<2 {
        try agent.launch()
        #expect(try await agent.waitForEnd().exitCode == 1)
      }
      #expect(agent.logText.contains("\(database) is empty") && agent.logText.contains("delete both"))
      #expect(Set(HostProcess.tasks(cgroup: agent.cgroup).map(\.pid)) == tasks)

      for file in [database, database + "-wal"] { unlink(file) }
      try await agent.start()
      #expect(agent.logText.contains("this is a new node"))
    }
  }
}
