import Codec
import Glibc
import HTTP
import Linux
import Testing

/// Limits that a task meets without being ended, and a disk that is full for a while.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct SoftLimitTests {
  private static let once = "restart { attempts = 0 }\nreschedule {\n attempts = 0\n unlimited = false\n}\n"

  private func small(_ name: String, _ script: String, type: String = "service") -> String {
    shellJob(
      name, type: type, script: script, group: Self.once + "ephemeral_disk {\n size = 10\n}",
      task: "logs {\n max_files = 2\n max_file_size = 1\n}", memory: 256)
  }

  /// A server and client in one, on a file system of its own.
  private func agent(_ scratch: Scratch, megabytes: Int) async throws -> (Agent, disk: String) {
    let disk = scratch.folder + "/disk"
    try Files.makeDirectories(disk)
    try #require(mount("tmpfs", disk, "tmpfs", 0, "size=\(megabytes)m") == 0, "errno \(errno)")
    scratch.atEnd { _ = umount2(disk, Int32(MNT_DETACH)) }
    let agent = try Agent(scratch, .both, dataFolder: disk + "/data")
    try await agent.start()
    try await until("there is a reserve") { Files.exists(disk + "/data/client/state.db-reserve/7") }
    return (agent, disk)
  }

  private func fill(_ disk: String) throws {
    let file = try FileDescriptor.open(disk + "/filler", [.writeOnly, .create, .append], permissions: 0o600)
    for size in [1 << 20, 4096] {
      let chunk = [UInt8](repeating: 1, count: size)
      while (try? file.write(chunk, from: 0)) == size {}
    }
  }

  @Test func aProcessOverTheMemoryLimitDiesAlone() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      try await agent.submit("master", shellJob("master", script: "tail /dev/zero; exec sleep 86400", memory: 32))
      try await agent.submit(
        "batch",
        shellJob(
          "batch", type: "batch", script: "tail /dev/zero; true", group: Self.once, task: "survives_oom_kills = true",
          memory: 32))
      try await agent.submit(
        "backup", shellJob("backup", type: "batch", script: "tail /dev/zero | cat", group: Self.once, memory: 32))
      let master = try await agent.allocation(of: "master", "has lost a process") {
        $0.task.messages("Process OOM Killed").last?.contains("a process") == true
      }
      let command = try await agent.serai("alloc", "exec", "-i=false", "-t=false", master.id, "tail", "/dev/zero")
      #expect(command.code == 137, "\(command)")
      let after = try await agent.allocation(of: "master", "has lost another") {
        $0.task.messages("Process OOM Killed").last?.contains("2 processes") == true
      }
      #expect(after.id == master.id && after.status == "running" && after.task.restarts == 0)
      let done = try await agent.allocation(of: "batch", being: "complete")
      #expect(done.task.messages("Process OOM Killed").count == 1, "\(done.task.messages)")
      #expect(!done.task.events.contains { $0["Details"]?["oom_killed"] == "true" })

      let backup = try await agent.allocation(of: "backup", being: "failed")
      #expect(backup.task.events.contains { $0["Details"]?["oom_killed"] == "true" })
    }
  }

  @Test func anExcessIsMarkedAndOnlyWhatFillsTheDiskIsStopped() async throws {
    try await Scratch.with { scratch in
      let (agent, _) = try await agent(scratch, megabytes: 100)
      try await agent.submit("modest", small("modest", "head -c 14000000 /dev/zero >/local/x; exec sleep 86400"))
      let modest = try await agent.allocation(of: "modest", "is marked") {
        $0.json["ClientDescription"]?.stringValue?.contains("exceeds its ephemeral_disk of 10 MiB") == true
      }
      #expect(modest.task.messages("Disk Resources Exceeded").count == 1)
      let status = try await agent.serai("job", "status", "modest")
      #expect("\(status)".contains("exceeds its ephemeral_disk"), "\(status)")
      let metrics = try await agent.request(.get, "/v1/metrics?format=prometheus").text.split(separator: "\n")
      #expect(metrics.contains { $0.hasPrefix("nomad_client_allocs_disk_exceeded{") && $0.hasSuffix(" 1") })

      try await agent.submit("hog", small("hog", "cat /dev/zero >/local/x; exec sleep 86400"))
      let hog = try await agent.allocation(of: "hog", being: "failed")
      #expect(
        hog.task.messages("Disk Resources Exceeded").last?.contains("nearly filled") == true, "\(hog.task.messages)")
      #expect(try await agent.allocation(of: "modest", being: "running").id == modest.id)
      try await agent.stop("modest")
    }
  }

  @Test func aWriterThatIgnoresItsStopIsKilledBeforeTheDiskIsFull() async throws {
    try await Scratch.with { scratch in
      let (agent, disk) = try await agent(scratch, megabytes: 100)
      let script = "trap '' INT TERM; while :; do head -c 1M /dev/zero >>/local/x; sleep 0.05; done"
      try await agent.submit("hog", small("hog", script))

      let hog = try await agent.allocation(of: "hog", being: "failed")
      #expect(
        hog.task.messages("Disk Resources Exceeded").last?.contains("nearly filled") == true, "\(hog.task.messages)")
      #expect(try FileDescriptor.open(disk, .directory).fileSystem().availableBytes > 1 << 20)
    }
  }

  @Test func allocationsThatAFullDiskFailsDoNotRunOnTheReserveAndStayFailed() async throws {
    try await Scratch.with { scratch in
      let (agent, disk) = try await agent(scratch, megabytes: 100)
      let template =
        "template {\n destination = \"local/big\"\n data = \"{{ range loop 20000 }}0123456789{{ end }}\"\n}"
      func job(_ name: String) -> String {
        shellJob(
          name, type: "batch", script: "true", group: Self.once + "ephemeral_disk {\n size = 10\n}",
          task: template + "\nlogs {\n max_files = 2\n max_file_size = 1\n}")
      }
      try fill(disk)
      for name in ["first", "second"] {
        try await agent.submit(name, job(name))
        _ = try await agent.allocation(of: name, being: "failed")
      }
      try await agent.kill()
      unlink(disk + "/filler")
      try await agent.start()
      try await agent.submit("new", job("new"))
      _ = try await agent.allocation(of: "new", being: "complete")
      for name in ["first", "second"] { #expect(try await agent.allocations(of: name).map(\.status) == ["failed"]) }
    }
  }

  @Test func onAFullDiskAnAgentStartsAndStopsJobsAndLaterTakesWorkAgain() async throws {
    try await Scratch.with { scratch in
      let (agent, disk) = try await agent(scratch, megabytes: 100)
      try await agent.submit("old", small("old", "exec sleep 86400"))
      _ = try await agent.allocation(of: "old", being: "running")
      try await agent.kill()
      try fill(disk)
      try await agent.start()
      try fill(disk)
      // Until the log has used up its preallocated files.
      let body = "{\"Items\": {\"a\": \"\(String(repeating: "x", count: 60_000))\"}}"
      var answer = try await agent.request(.put, "/v1/var/x", body: body)
      for _ in 0..<400 where answer.status == .ok { answer = try await agent.request(.put, "/v1/var/x", body: body) }
      try #require(answer.text.contains("its reserve is kept"), "\(answer.status)")
      try fill(disk)
      let purge = try await agent.request(.delete, "/v1/job/old?purge=true")
      try #require(purge.status == .ok, "\(purge)")
      try await until("its task has ended", orSay: { agent.logText }) {
        HostProcess.tasks(cgroup: scratch.name).isEmpty
      }
      #expect(try await agent.get("/v1/jobs").arrayValue?.isEmpty == true)

      unlink(disk + "/filler")
      try await agent.submit("new", small("new", "true", type: "batch"))
      _ = try await agent.allocation(of: "new", being: "complete")
    }
  }
}
