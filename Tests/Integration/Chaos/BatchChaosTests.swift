import Codec
import Glibc
import HTTP
import Linux
import SeededRandom
import TestKit
import Testing

/// The promise of docs/reference/tasks.md#results, checked against a witness outside the cluster.
@Suite(.timeLimit(.minutes(60)), .enabled(if: isRoot, needsRoot)) struct BatchChaosTests {
  private static let seconds = getenv("SERAI_CHAOS_SECONDS").flatMap { Int64(String(cString: $0)) } ?? 0

  /// What happens while the tasks end.
  private enum Fault: CaseIterable {
    case supervisorKilled, agentAndSupervisorKilled, collectionWithoutServers, recordsLost, hostRestarted
  }

  @Test func aTaskRunsOnceAndIsCompleteOnlyAfterItsSuccess() async throws {
    try await Scratch.with { scratch in
      let (witness, image) = (try Witness(scratch), try await BusyboxImage(scratch))
      let server = try Agent(scratch, .server, label: "server")
      let client = try Agent(
        scratch, .clientOf([server]), label: "client",
        settings: "plugin \"raw_exec\" {\n config { enabled = true }\n}\n"
          + "plugin \"docker\" {\n config {\n volumes { enabled = true }\n}\n}")
      try await server.start()
      try await client.start()
      var random = SeededGenerator(seed: 45)
      let deadline = Clock.monotonicNanoseconds + Self.seconds * 1_000_000_000
      var round = 0
      repeat {
        for fault in Fault.allCases.shuffled(using: &random) {
          round += 1
          var codes: [String: Int] = [:]
          witness.isHolding.withLock { $0 = true }
          for (index, driver) in ["docker", "raw_exec", "exec"].enumerated() {
            let (name, code) = ("\(driver)-\(round)", (round + index) % 3 == 0 ? 7 : 0)
            codes[name] = code
            try await server.submit(name, Self.job(name, driver, code: code, image, witness))
          }
          for name in codes.keys {
            _ = try await server.allocation(of: name, being: "running")
            try await until("\(name) has begun") { witness.count("begin", of: name) > 0 }
          }
          try await Self.harm(fault, server: server, client: client) {
            witness.isHolding.withLock { $0 = false }
            try await until("the tasks have ended") { HostProcess.tasks(cgroup: client.cgroup).isEmpty }
          }
          for (name, code) in codes {
            let ended = try await server.allocation(of: name, "has ended") { $0.task.state == "dead" }
            let story: Comment = "\(fault), \(name): \(ended.status), \(ended.task.messages)"
            #expect(witness.count("begin", of: name) == 1, story)
            let isLost = fault == .hostRestarted
            #expect(witness.count("end", of: name) == (isLost ? 0 : 1), story)
            #expect(ended.status == (code == 0 && !isLost ? "complete" : "failed"), story)
            let said = ended.task.messages("Terminated").joined()
            #expect(isLost ? said.contains("exit status is unknown") : said == "Exit Code: \(code)", story)
          }
        }
      } while Clock.monotonicNanoseconds < deadline
    }
  }

  private static func job(_ name: String, _ driver: String, code: Int, _ image: BusyboxImage, _ witness: Witness)
    -> String
  {
    let tell = "busybox wget -q -O /dev/null \(witness.address)"
    let script = "\(tell)/begin/\(name); \(tell)/end/\(name); exit \(code)"
    if driver == "docker" { return image.job(name, script) }
    let once = "restart {\n attempts = 0\n mode = \"fail\"\n}\nreschedule {\n attempts = 0\n unlimited = false\n}"
    return shellJob(name, type: "batch", script: script, driver: driver, group: once)
  }

  private static func harm(_ fault: Fault, server: Agent, client: Agent, endTasks: () async throws -> Void) async throws
  {
    let supervisor = try await eventually("the supervisor is found") { client.supervisor?.pid }
    switch fault {
    case .supervisorKilled:
      kill(supervisor, SIGKILL)
      try await until("another supervisor runs") { client.supervisor.map { $0.pid != supervisor } ?? false }
      try await endTasks()
    case .agentAndSupervisorKilled:
      try await client.kill()
      kill(supervisor, SIGKILL)
      try await endTasks()
      try await client.start()
    case .collectionWithoutServers:
      try await server.kill()
      try await endTasks()
      let records = "\(client.dataFolder)/client/supervisor/tasks"
      try await until("the client has stored the results") {
        try FileDescriptor.open(records, [.directory]).entries().allSatisfy { $0.name.hasPrefix(".") }
      }
      _ = try await client.request(.get, "/v1/client/gc")
      try await server.start()
    case .recordsLost:
      // As when the disk was full, or an older database is put back.
      try await client.kill()
      try await client.forgetAllocations()
      try await endTasks()
      try await client.start()
    case .hostRestarted:
      try await client.kill()
      kill(supervisor, SIGKILL)
      // Those who write down a status go first.
      let killed = try await client.scratch.run(
        "/bin/sh",
        [
          "-c",
          """
          all=$(find /sys/fs/cgroup/*/\(client.cgroup) /sys/fs/cgroup/\(client.cgroup) -name cgroup.procs -exec cat {} + | sort -u)
          for pid in $all; do grep -q ^serai- /proc/$pid/comm && kill -KILL $pid; done; kill -KILL $all; echo $all
          """,
        ])
      let pids = killed.output.split(whereSeparator: \.isWhitespace)
      try await until("the host has forgotten them", orSay: { "\(killed)" }) {
        !pids.isEmpty && pids.allSatisfy { !Files.exists("/proc/\($0)") }
      }
      try await client.start()
    }
  }
}
