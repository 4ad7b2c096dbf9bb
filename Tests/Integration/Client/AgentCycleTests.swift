import Codec
import Glibc
import HTTP
import Linux
import Testing

/// Many tasks that start and end under an agent, with the agent and its supervisor killed at moments that nobody chose:
/// afterwards the host is as before.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(60))) struct AgentCycleTests {
  /// Tasks in a test run; SERAI_LEAK_CYCLES asks for more (`make test-long NAME=leak`: 5,000).
  private static let tasks = getenv("SERAI_LEAK_CYCLES").flatMap { Int(String(cString: $0)) } ?? 60
  private static let perRound = 20

  /// What tasks could leave behind on the host.
  private struct Left: Equatable, CustomStringConvertible {
    var mounts: [Substring]
    var groups: [String]
    var processes: [HostProcess]
    var records: [String]

    init(_ agent: Agent) {
      let scratch = agent.scratch
      mounts = HostProcess.text("/proc/self/mountinfo").split(separator: "\n").filter { $0.contains(scratch.name) }
      groups = AgentCgroups(name: scratch.name).ofTasks
      processes = HostProcess.tasks(cgroup: scratch.name)
      let runtime = try? FileDescriptor.open("\(agent.dataFolder)/client/supervisor/tasks", [.directory])
      records = ((try? runtime?.entries()) ?? []).map(\.name).filter { !$0.hasPrefix(".spare-") }.sorted()
    }
    var isNothing: Bool { mounts.isEmpty && groups.isEmpty && processes.isEmpty && records.isEmpty }
    var description: String { "mounts \(mounts), groups \(groups), processes \(processes), records \(records)" }
  }

  private func job(_ name: String, _ script: String, network: Bool) -> String {
    shellJob(
      name, type: "batch", script: script,
      group: """
        count = \(Self.perRound)
        restart {
          attempts = 2
          delay    = "100ms"
          interval = "10m"
        }
        reschedule {
          attempts  = 0
          unlimited = false
        }
        ephemeral_disk {
          size = 10
        }
        \(network ? "network {\n mode = \"none\"\n}" : "")
        """, task: "logs {\n max_files = 1\n max_file_size = 1\n}\nkill_timeout = \"1s\"", memory: 16
    ).replacing("cpu    = 50", with: "cpu    = 10")
  }

  @Test func nothingIsLeftOfManyTasksHoweverAgentAndSupervisorEnd() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      try await agent.start()
      var random = SystemRandomNumberGenerator()
      var kills = (agent: 0, supervisor: 0)
      let rounds = max(Self.tasks / Self.perRound, 2)
      for round in 0..<rounds {
        let name = "round-\(round)"
        // Half of them end by themselves, half are stopped.
        let endsByItself = round % 2 == 0
        let script = endsByItself ? "sleep 0.05" : "trap '' INT; sleep 86400 & exec sleep 86400"
        try await agent.submit(name, job(name, script, network: round % 3 == 2))
        if !endsByItself {
          // The control: what is counted below can be seen.
          try await until("tasks of \(name) run") { !HostProcess.tasks(cgroup: scratch.name).isEmpty }
          let seen = Left(agent)
          try #require(!seen.groups.isEmpty && !seen.records.isEmpty, "\(seen)")
        }
        // At a moment that nobody chose: nothing is waited for by this sleep.
        try await Task.sleep(for: .milliseconds(Int.random(in: 0..<800, using: &random)))
        let victim = Int.random(in: 0..<4, using: &random)
        if victim % 2 == 0, let supervisor = agent.supervisor {
          kill(supervisor.pid, SIGKILL)
          kills.supervisor += 1
        }
        if victim >= 2 {
          try await agent.kill()
          kills.agent += 1
          try await agent.start()
        }
        if !endsByItself { try await agent.succeeds("job", "stop", "-detach", name) }
        try await until("everything of \(name) has ended", orSay: { "\(Left(agent))" }) {
          let all = try await agent.allocations(of: name)
          return all.count >= Self.perRound
            && all.allSatisfy { ["complete", "failed", "lost"].contains($0.status) }
            && HostProcess.tasks(cgroup: scratch.name).isEmpty
        }
        try await agent.succeeds("job", "stop", "-purge", "-detach", name)
      }
      try await until("nothing is left", orSay: { "\(Left(agent))" }) { Left(agent).isNothing }

      // The descriptors that a supervisor holds are counted by the cycles without an agent (`CycleTests`).
      let worn = try await eventually("the supervisor that follows the last one killed runs") { agent.supervisor }
      kill(worn.pid, SIGKILL)
      try await until("no child of the killed one is left", orSay: { "\(Left(agent))" }) { Left(agent).isNothing }
      print(
        "isolation: \(rounds * Self.perRound) tasks under an agent, \(kills.agent) kills of the agent, "
          + "\(kills.supervisor) of the supervisor: nothing left")
    }
  }

  /// What an agent and its supervisor hold themselves, before and after many tasks that they have started, listed, entered
  /// and ended, with nobody killed.
  @Test func agentAndSupervisorHoldNoMoreAfterManyTasksThanBefore() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      try await agent.start()
      func run(_ name: String, rounds: Int) async throws {
        for round in 0..<rounds {
          let job = "\(name)-\(round)"
          try await agent.submit(job, self.job(job, "echo x", network: round % 2 == 1))
          try await until("everything of \(job) has ended", orSay: { "\(Left(agent))" }) {
            let all = try await agent.allocations(of: job)
            return all.count >= Self.perRound && all.allSatisfy { $0.status == "complete" }
          }
          try await agent.succeeds("job", "stop", "-purge", "-detach", job)
          try await agent.succeeds("system", "gc")
        }
        try await until("nothing is left", orSay: { "\(Left(agent))" }) { Left(agent).isNothing }
      }
      /// Open descriptors, network namespaces that some process of the agent's is in or has open, and memory in KiB.
      struct Held: CustomStringConvertible {
        var descriptors: [String: [String]] = [:]
        var networks = Set<String>()
        var memory: [String: Int] = [:]
        var description: String { "\(descriptors.mapValues(\.count)) \(networks.count) networks \(memory)" }
      }
      func look() throws -> Held {
        var held = Held()
        let supervisor = (try #require(agent.supervisor)).pid
        let itself = try agent.pid
        for (name, pid) in [("agent", itself), ("supervisor", supervisor)] {
          let directory = try FileDescriptor.open("/proc/\(pid)/fd", [.readOnly, .directory])
          held.descriptors[name] = try directory.entries().compactMap { try? directory.readSymbolicLink($0.name) }
            .sorted()
          for file in held.descriptors[name] ?? [] where file.hasPrefix("net:") { held.networks.insert(file) }
          let line = HostProcess.text("/proc/\(pid)/status").split(separator: "\n").first { $0.hasPrefix("RssAnon:") }
          held.memory[name] = line?.split(whereSeparator: \.isWhitespace).dropFirst().first.flatMap { Int($0) } ?? 0
        }
        return held
      }
      // Caches fill and connections are made in the first ones.
      try await run("first", rounds: 2)
      let before = try look()
      let rounds = max(Self.tasks / Self.perRound, 2)
      try await run("then", rounds: rounds)
      // An HTTP connection may still be open, and a child that waits for a task may come and go.
      var after = try look()
      try await until("descriptors are given back", within: 30, orSay: { "\(before) then \(after)" }) {
        after = try look()
        return after.networks.isEmpty
          && (after.descriptors["agent"]?.count ?? 0) <= (before.descriptors["agent"]?.count ?? 0) + 2
          && (after.descriptors["supervisor"]?.count ?? 0) <= (before.descriptors["supervisor"]?.count ?? 0) + 4
      }
      print("isolation: \(rounds * Self.perRound) tasks under an agent: \(before) then \(after)")
      // Less than a kilobyte for each task that there was, and what the allocator keeps.
      let most = 4096 + rounds * Self.perRound
      for name in ["agent", "supervisor"] {
        #expect((after.memory[name] ?? 0) <= (before.memory[name] ?? 0) + most, "\(name): \(before) then \(after)")
      }
    }
  }
}
