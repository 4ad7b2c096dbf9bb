import Codec
import Glibc
import HTTP
import Linux
import Testing

/// Agents and supervisors that are killed, and what becomes of the tasks.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(40))) struct RecoveryTests {
  /// Counts into its log; ends with exit code 9 once the file `data/end` is there.
  private static func counter(_ name: String) -> String {
    shellJob(
      name,
      script: """
        echo "begin $$"
        i=0; while [ ! -e /alloc/data/end ]; do i=$((i+1)); echo "tick $i"; sleep 0.1; done
        echo end; exit 9
        """,
      group: "restart {\n attempts = 0\n mode = \"fail\"\n}\nreschedule {\n attempts = 0\n unlimited = false\n}")
  }

  /// The shells that count. Each `sleep` of theirs looks like another one until it is executed.
  private func shells(of agent: Agent) -> [HostProcess] {
    let all = HostProcess.tasks(cgroup: agent.scratch.name).filter { $0.arguments.first == "/bin/sh" }
    let pids = Set(all.map(\.pid))
    return all.filter { process in
      let status = HostProcess.text("/proc/\(process.pid)/status").split(separator: "\n")
      let parent = status.first { $0.hasPrefix("PPid:") }?.split(separator: "\t").last.flatMap { Int32($0) }
      return parent.map { !pids.contains($0) } ?? false
    }
  }

  /// How often the counter has counted.
  private func ticks(_ agent: Agent, _ allocation: Allocation) async throws -> Int {
    try await agent.log(allocation, allocation.tasks.keys.first ?? "").split(separator: "\n").count {
      $0.hasPrefix("tick")
    }
  }

  @Test func killedAgentTakesItsTasksBack() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      try await agent.start()
      try await agent.submit("stays", Self.counter("stays"))
      try await agent.submit("ends", Self.counter("ends"))
      let stays = try await agent.allocation(of: "stays", being: "running")
      let ends = try await agent.allocation(of: "ends", being: "running")
      let before = try await eventually("both tasks run") { () -> Set<Int32>? in
        let found = Set(shells(of: agent).map(\.pid))
        return found.count == 2 ? found : nil
      }
      let counted = try await ticks(agent, stays)

      try await agent.kill()
      // While no agent runs, one task ends and the other writes on.
      let folder = "\(agent.dataFolder)/alloc"
      try Files.replace("\(folder)/\(ends.id)/alloc/data/end", with: [], permissions: 0o644)
      try await until("one of the tasks has ended") { shells(of: agent).count == 1 }
      let log = "\(folder)/\(stays.id)/alloc/logs/stays.stdout.0"
      try await until("the log grows without an agent") {
        HostProcess.text(log).split(separator: "\n").count > counted + 10
      }
      try await agent.start()

      let ended = try await agent.allocation(of: "ends", being: "failed")
      try #require(ended.id == ends.id)
      try #require(ended.task.messages("Terminated") == ["Exit Code: 9"], "\(ended.task.messages)")
      let after = Set(shells(of: agent).map(\.pid))
      try #require(after.count == 1 && after.isSubset(of: before), "the same process: \(before), \(after)")
      let running = try await agent.allocation(of: "stays", being: "running")
      try #require(running.id == stays.id && running.task.restarts == 0, "\(running.task.messages)")
      try #require(running.task.messages("Started").count == 1)
      let now = try await ticks(agent, stays)
      try await until("the log goes on") { try await ticks(agent, stays) > now }
      let text = try await agent.log(stays, "stays").split(separator: "\n").map(String.init)
      try #require(text.filter { $0.hasPrefix("begin") }.count == 1)
      let numbers = text.filter { $0.hasPrefix("tick") }.compactMap { Int($0.dropFirst(5)) }
      try #require(numbers == Array(1...numbers.count), "no line is lost or doubled")
      try await agent.stop("stays")
      try await until("nothing runs") { HostProcess.tasks(cgroup: scratch.name).isEmpty }
    }
  }

  @Test func killedSupervisorHurtsNoTask() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      try await agent.start()
      try await agent.submit("stays", Self.counter("stays"))
      let allocation = try await agent.allocation(of: "stays", being: "running")
      let before = try await eventually("the task runs") { shells(of: agent).first?.pid }
      let supervisor = try await eventually("the supervisor is found") { agent.supervisor?.pid }
      Glibc.kill(supervisor, SIGKILL)
      try await until("another supervisor runs") { agent.supervisor.map { $0.pid != supervisor } ?? false }
      let counted = try await ticks(agent, allocation)
      try await until("the log goes on") { try await ticks(agent, allocation) > counted }
      try #require(shells(of: agent).map(\.pid) == [before])
      try Files.replace("\(agent.dataFolder)/alloc/\(allocation.id)/alloc/data/end", with: [], permissions: 0o644)
      let ended = try await agent.allocation(of: "stays", "has ended") {
        $0.status == "failed" || $0.status == "complete"
      }
      try #require(ended.id == allocation.id && ended.task.messages("Terminated").count == 1, "\(ended.task.messages)")
      try await until("nothing runs") { HostProcess.tasks(cgroup: scratch.name).isEmpty }
    }
  }

  @Test func agentAndSupervisorKilledTogether() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      try await agent.start()
      try await agent.submit("stays", Self.counter("stays"))
      let allocation = try await agent.allocation(of: "stays", being: "running")
      let before = try await eventually("the task runs") { shells(of: agent).first?.pid }
      let supervisor = try await eventually("the supervisor is found") { agent.supervisor?.pid }
      try await agent.kill()
      Glibc.kill(supervisor, SIGKILL)
      try await agent.start()
      let counted = try await ticks(agent, allocation)
      try await until("the log goes on") { try await ticks(agent, allocation) > counted }
      try #require(shells(of: agent).map(\.pid) == [before])
      try await agent.stop("stays")
      try await until("nothing runs") { HostProcess.tasks(cgroup: scratch.name).isEmpty }
    }
  }

  /// Without the record, the agent could give the task's user ids to another allocation.
  @Test func aDamagedTaskRecordStopsTheAgentAndItsAdviceHelps() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      try await agent.start()
      try await agent.submit("stays", Self.counter("stays"))
      _ = try await agent.allocation(of: "stays", being: "running")
      let kept = try await eventually("the task runs") { shells(of: agent).first?.pid }
      try await agent.submit("damaged", Self.counter("damaged"))
      let allocation = try await agent.allocation(of: "damaged", being: "running")
      let ended = try await eventually("both tasks run") { shells(of: agent).first { $0.pid != kept }?.pid }
      let supervisor = try #require(agent.supervisor)
      try await agent.kill()

      let tasks = try #require(supervisor.arguments.drop { $0 != "-runtime" }.dropFirst().first) + "/tasks"
      let entries = try FileDescriptor.open(tasks, .directory).entries()
      let record = "\(tasks)/\(try #require(entries.first { $0.name.hasPrefix(allocation.id) }).name)/record"
      try Files.replace(record, with: Array(try Files.read(record).prefix(100)))

      try agent.launch()
      #expect(try await agent.waitForEnd().exitCode == 1)
      #expect(agent.logText.contains(record) && agent.logText.contains("Kill serai-supervisor"), "\(agent.logText)")

      Glibc.kill(supervisor.pid, SIGTERM)
      try await until("the supervisor has ended") { agent.supervisor == nil }
      try await agent.start()
      try await until("the task without a record has ended") { !shells(of: agent).contains { $0.pid == ended } }
      #expect(shells(of: agent).contains { $0.pid == kept })
    }
  }

  /// As when the host is restarted. What ran goes on, although its job allows no restart: it has not failed.
  @Test func whatEndedWithTheHostBeginsAgain() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      try await agent.start()
      try await agent.submit("stays", Self.counter("stays"))
      let allocation = try await agent.allocation(of: "stays", being: "running")
      try await until("it counts") { try await ticks(agent, allocation) > 0 }
      try await agent.kill()
      // Nobody is left who could see how the others end.
      let all =
        "all=$(find /sys/fs/cgroup/*/\(scratch.name) /sys/fs/cgroup/\(scratch.name) -name cgroup.procs -exec cat {} + | sort -u)"
      // The supervisor last: stopped children that it leaves behind are woken by the kernel, with a SIGHUP (setpgid(2)).
      let last = try #require(agent.supervisor).pid
      let script = "\(all); kill -STOP $all; kill -KILL $(echo \"$all\" | grep -vx \(last)) \(last); echo $all"
      let killed = try await scratch.run("/bin/sh", ["-c", script])
      let pids = killed.output.split { $0 == " " || $0 == "\n" }
      try await until("the host has forgotten them", orSay: { "\(killed)" }) {
        !pids.isEmpty && pids.allSatisfy { !Files.exists("/proc/\($0)") }
      }
      try await agent.start()
      let again = try await agent.allocation(of: "stays", "runs again") {
        $0.status == "running" && $0.task.messages("Started").count == 2
      }
      try #require(again.id == allocation.id && !again.task.failed, "\(again.task.messages)")
      try await until("it counts again") { shells(of: agent).count == 1 }
      try await agent.stop("stays")
    }
  }

  /// The agent dies at another moment of the start each time: before the job is stored, while the task's directory is
  /// made, while the supervisor starts it, just after.
  @Test func agentKilledDuringStartsRunsTheTaskOnce() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      try await agent.start()
      for round in 0..<8 {
        let name = "round-\(round)"
        let marker = "8640\(round).\(UInt32.random(in: 100_000...999_999))"
        let job = shellJob(name, script: "echo begin; exec sleep \(marker)")
        let body: JSONValue = ["JobHCL": .string(job), "Canonicalize": true]
        let parsed = try await agent.request(.post, "/v1/jobs/parse", body: JSON.text(body))
        try #require(parsed.status == .ok, "\(parsed)")
        let registered = try await agent.request(.put, "/v1/jobs", body: "{\"Job\": \(parsed.text)}")
        try #require(registered.status == .ok, "\(registered)")
        // Not a wait for something: the moment of the crash is what varies.
        try await Task.sleep(for: .milliseconds(round * 12 + Int.random(in: 0...12)))
        try await agent.kill()
        try await agent.start()

        _ = try await agent.allocation(of: name, being: "running")
        func copies() -> [HostProcess] { HostProcess.mentioning(marker).filter { $0.arguments.first == "sleep" } }
        try await until("\(name) runs", orSay: { "\(copies())" }) { copies().count == 1 }
        let all = try await agent.allocations(of: name)
        try #require(all.filter { $0.status == "running" }.count == 1, "\(all.map(\.status))")
        try await agent.stop(name)
        try await until("nothing of \(name) is left", orSay: { "\(HostProcess.tasks(cgroup: scratch.name))" }) {
          copies().isEmpty && HostProcess.tasks(cgroup: scratch.name).isEmpty
        }
      }
    }
  }
}
