import Codec
import Glibc
import HTTP
import Linux
import Testing

/// Starting, reloading and ending an agent in order.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(40))) struct AgentLifeTests {
  @Test func terminatedAgentLeavesItsTasksToTheNext() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      try await agent.start()
      try await agent.submit("stays", shellJob("stays", script: "exec sleep 86400"))
      let allocation = try await agent.allocation(of: "stays", being: "running")
      let node = try await agent.get("/v1/nodes").arrayValue?.first?["ID"]
      let before = try await eventually("the task runs") { sleepers(scratch).first?.pid }
      try #require(try await agent.terminate().exitCode == 0)
      try #require(sleepers(scratch).map(\.pid) == [before])
      try await agent.start()
      let after = try await agent.allocation(of: "stays", being: "running")
      try #require(after.id == allocation.id && after.task.restarts == 0 && sleepers(scratch).map(\.pid) == [before])
      try #require(try await agent.get("/v1/nodes").arrayValue?.map { $0["ID"] } == [node], "the node is the same one")
      try await agent.stop("stays")
      try await until("nothing runs") { HostProcess.tasks(cgroup: scratch.name).isEmpty }
    }
  }

  /// `drain_on_shutdown` goes by the signal: after any other one the next agent takes the tasks back.
  @Test func anAgentThatLeavesDrainsItsNodeFirst() async throws {
    try await Scratch.with { scratch in
      let server = try Agent(scratch, .server, label: "server")
      try await server.start()
      let client = try Agent(
        scratch, .client(server: server.rpcPort), label: "client", settings: "leave_on_terminate = true",
        clientSettings: "drain_on_shutdown {\n force = true\n }")
      try await client.start()
      try await server.submit("work", shellJob("work", type: "batch", script: "exec sleep 86400"))
      _ = try await server.allocation(of: "work", being: "running")
      try await until("the task runs") { sleepers(scratch).count == 1 }
      try client.signal(SIGINT)
      try #require(try await client.waitForEnd().exitCode == 0)
      try #require(sleepers(scratch).count == 1)
      try await client.start()
      try #require(try await client.terminate().exitCode == 0)
      try #require(sleepers(scratch).isEmpty, "\(client.logText)")
      let node = try #require(try await server.get("/v1/nodes").arrayValue?.first)
      try #require(
        node["SchedulingEligibility"] == "ineligible" && node["LastDrain"]?["Status"] == "complete",
        "\(JSON.text(node))")
      try await server.stop("work")

      try await client.start()
      try await until("the node takes work again") {
        try await server.get("/v1/nodes").arrayValue?.first?["SchedulingEligibility"] == "eligible"
      }
    }
  }

  @Test func aClientThatFindsNoServerEndsAfterAsManyAttemptsAsItMayMake() async throws {
    try await Scratch.with { scratch in
      let closed = try FreePorts.next()
      let client = try Agent(
        scratch, .client(server: closed),
        clientSettings: """
          server_join {
            retry_join     = ["127.0.0.1:\(closed)"]
            retry_max      = 2
            retry_interval = "500ms"
          }
          """)
      try client.launch()
      try #require(try await client.waitForEnd().exitCode == 1)
      try #require(client.logText.contains("retry_join reached no server in 2 attempts"), "\(client.logText)")
    }
  }

  /// timeout(1), sudo and whoever else passes signals on send two at once; only a later one means "stop now".
  @Test func twoSignalsAtOnceAreOne() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .server)
      try await agent.start()
      // Both are there when it goes on: nothing can come between them.
      for number in [SIGSTOP, SIGTERM, SIGINT, SIGCONT] { try agent.signal(number) }
      try #require(try await agent.waitForEnd().exitCode == 0)
    }
  }

  @Test func hangUpReloadsTheLogLevelAndNamesWhatWaitsForARestart() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .server)
      let path = "\(scratch.folder)/agent.hcl"
      let text = try Files.readText(path)
      func configure(_ level: String, _ more: String = "") throws {
        try scratch.write("agent.hcl", text.replacing("\"DEBUG\"", with: "\"\(level)\"") + more)
      }
      try configure("WARN")
      try await agent.start()
      try #require(!agent.logText.contains("[INFO]"), "\(agent.logText)")
      try configure("INFO", "\ndatacenter = \"dc9\"\n")
      Glibc.kill(try agent.pid, SIGHUP)
      try await until("a line of the new level is logged") { agent.logText.contains("configuration reloaded") }
      try #require(
        agent.logText.contains("require a restart") && agent.logText.contains("options=datacenter"),
        "\(agent.logText)")
      // A mistake leaves everything as it was.
      try configure("ERROR", "\nunknown_key = 1\n")
      Glibc.kill(try agent.pid, SIGHUP)
      try await until("the mistake is logged") { agent.logText.contains("unknown_key") }
      try configure("INFO")
      let before = agent.logText.split(separator: "\n").count { $0.contains("configuration reloaded") }
      Glibc.kill(try agent.pid, SIGHUP)
      try await until("the level is still the one of before") {
        agent.logText.split(separator: "\n").count { $0.contains("configuration reloaded") } > before
      }
      try #require(try await agent.request(.get, "/v1/agent/health").status == .ok)
    }
  }

  @Test func configurationIsMergedFromFilesAndFoldersAndFlagsWin() async throws {
    try await Scratch.with { scratch in
      let (http, rpc) = (try FreePorts.next(), try FreePorts.next())
      try Files.makeDirectories(scratch.folder + "/conf.d")
      // JSON without an extension, then a folder whose files are read in the order of their names.
      let base = try scratch.write(
        "base",
        "{\"name\": \"base\", \"bind_addr\": \"127.0.0.1\", \"data_dir\": \"\(scratch.folder)/data\", \"server\": {\"enabled\": true}}"
      )
      try scratch.write(
        "conf.d/10-ports.hcl", "ports {\n http = \(http)\n rpc = 1\n}\nname = \"ten\"\ndatacenter = \"dc7\"\n")
      try scratch.write("conf.d/20-ports.json", "{\"ports\": {\"rpc\": \(rpc)}, \"name\": \"twenty\"}")
      try scratch.write("conf.d/ignored.txt", "this is no configuration")
      let log = try FileDescriptor.open("\(scratch.folder)/flags.log", [.writeOnly, .create], permissions: 0o600)
      let program = try Programs.path("serai")
      var request = SpawnRequest(
        path: program,
        arguments: [program, "agent", "-config", base, "--config=\(scratch.folder)/conf.d", "-node", "flag"],
        environment: Scratch.environment())
      request.streams = [nil, log.number, log.number]
      let pid = try request.start()
      scratch.atEnd {
        Glibc.kill(pid, SIGKILL)
        var status: Int32 = 0
        waitpid(pid, &status, 0)
      }
      let url = "http://127.0.0.1:\(http)/v1/agent/self"
      let answer = try await eventually("the agent answers", orSay: { HostProcess.text("\(scratch.folder)/flags.log") })
      {
        () -> JSONValue? in
        guard let response = try? await scratch.http.request(HTTPClientRequest(url: url, timeout: .seconds(5))),
          response.status == .ok, let bytes = try? await response.bytes()
        else { return nil }
        return try JSON.decode(JSONValue.self, from: bytes)
      }
      try #require(answer["config"]?["Datacenter"] == "dc7", "\(JSON.text(answer))")
      try #require(answer["member"]?["Name"] == "flag.global", "\(JSON.text(answer))")
    }
  }

  /// Agents that name no control group have one each: neither takes the other's tasks for leftovers.
  @Test func twoDevelopmentAgentsOnOneHostLeaveEachOtherAlone() async throws {
    try await Scratch.with { scratch in
      let marker = "8660.\(UInt32.random(in: 100_000...999_999))"
      func copies() -> Int { HostProcess.mentioning(marker).count { $0.arguments.first == "sleep" } }
      let agents = try ["first", "second"].map { try Agent(scratch, .development, label: $0, namesCgroup: false) }
      var groups: [String] = []
      for (number, agent) in agents.enumerated() {
        try await agent.start()
        let supervisor = try await eventually("the supervisor is found") { agent.supervisor?.pid }
        // Under systemd the group is a scope in serai.slice.
        let group = HostProcess.text("/proc/\(supervisor)/cgroup").split(separator: "\n")
          .map { $0.split(separator: "/").dropFirst().dropLast().joined(separator: "/") }
          .first { $0.hasPrefix("serai-") || $0.hasPrefix("serai.slice/serai-") }
        groups.append(try #require(group))
        try await agent.submit("stays", shellJob("stays", script: "exec sleep \(marker)"))
        _ = try await agent.allocation(of: "stays", being: "running")
        try await until("\(number + 1) run") { copies() == number + 1 }
      }
      try #require(Set(groups).count == 2)
      try await agents[0].terminate()
      try await until("the first agent's task has ended") { copies() == 1 }
      let other = try await agents[1].allocation(of: "stays", being: "running")
      try #require(other.task.restarts == 0, "\(other.task.messages)")
      try await agents[1].terminate()
      try await until("nothing runs") { copies() == 0 }
      for group in groups {
        let left = AgentCgroups(name: group)
        // systemd removes a scope a moment after its last process has ended.
        try await until("the agent's control groups are gone", orSay: { "\(left.places)" }) { left.places.isEmpty }
      }
    }
  }

  private func sleepers(_ scratch: Scratch) -> [HostProcess] {
    HostProcess.tasks(cgroup: scratch.name).filter { $0.arguments.first == "sleep" }
  }
}
