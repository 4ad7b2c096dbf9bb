import Codec
import Glibc
import HTTP
import IsolationAttempts
import Linux
import Testing

/// Jobs that take all they can get, and what the job beside them notices of it.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(40))) struct NeighbourTests {
  private static let once =
    "restart {\n attempts = 0\n mode = \"fail\"\n}\nreschedule {\n attempts = 0\n unlimited = false\n}"

  private func agent(_ scratch: Scratch) async throws -> Agent {
    try Files.makeDirectories(scratch.folder + "/probe", permissions: 0o755)
    try Files.replace(scratch.folder + "/probe/hog", with: Probe.tool("hog"), permissions: 0o755)
    let entries = ["/bin", "/etc", "/lib", "/lib64", "/sbin", "/usr"].map { "\"\($0)\" = \"\($0)\"" }
    return try await Agent.development(
      scratch,
      clientSettings: """
        enforce_ephemeral_disk = true
        oom_kills_task = true
        chroot_env {
          \(entries.joined(separator: "\n"))
          "\(scratch.folder)/probe" = "/probe"
        }
        """)
  }

  private func job(_ name: String, _ words: [String], group: String = "", resources: String = "cpu = 100") -> String {
    """
    job "\(name)" {
      type = "batch"
      group "g" {
        \(Self.once)
        \(group)
        task "t" {
          driver = "exec"
          config {
            command = "\(words[0])"
            args    = [\(words.dropFirst().map { "\"\($0)\"" }.joined(separator: ", "))]
            ulimit {
              nofile = "512"
            }
          }
          logs {
            max_files     = 2
            max_file_size = 1
          }
          resources {
            \(resources)
            memory = 64
          }
        }
      }
    }

    """
  }

  /// What the neighbour measured, in microseconds.
  private struct Latency {
    var failed, median, late, worst: Int

    init(_ log: String) throws {
      let fields = log.split(whereSeparator: \.isWhitespace).compactMap { Int($0) }
      try #require(fields.count == 5, "\(log)")
      (failed, median, late, worst) = (fields[1], fields[2], fields[3], fields[4])
    }
  }

  private struct Hog: Sendable {
    var name: String
    var words: [String]
    var group = ""
    /// What the task prints at its limit; nil: it is ended there.
    var prints: [String]?
    /// The event that says why it was ended.
    var event = ""
  }

  private static let hogs: [Hog] = [
    // Every process of the bomb is a bomb; the memory limit ends it.
    Hog(name: "fork", words: ["/probe/hog", "fork"], prints: ["EAGAIN", "ENOMEM"], event: "OOM Killed"),
    Hog(name: "memory", words: ["/probe/hog", "memory"], event: "OOM Killed"),
    Hog(name: "files", words: ["/probe/hog", "files"], prints: ["EMFILE"]),
    Hog(name: "inode-secrets", words: ["/probe/hog", "inode", "/secrets"], prints: ["ENOSPC"], event: "OOM Killed"),
    Hog(name: "disk-secrets", words: ["/probe/hog", "disk", "/secrets"], prints: ["ENOSPC"]),
    Hog(
      name: "disk", words: ["/probe/hog", "disk", "/alloc/data"], group: "ephemeral_disk {\n size = 25\n}",
      prints: ["ENOSPC"]),
    Hog(
      name: "inode", words: ["/probe/hog", "inode", "/alloc/data"], group: "ephemeral_disk {\n size = 25\n}",
      prints: ["ENOSPC"]),
  ]

  @Test func aHogMeetsItsLimitAndItsNeighbourGoesOn() async throws {
    try await Scratch.with { scratch in
      let agent = try await agent(scratch)
      func neighbour(_ name: String, seconds: Int) async throws -> Latency {
        let done = try await agent.allocation(of: name, being: "complete")
        return try Latency(try await agent.log(done, "t"))
      }
      try await agent.submit("idle", job("idle", ["/probe/hog", "latency", "2"]))
      let idle = try await neighbour("idle", seconds: 2)
      print("isolation: a job's neighbour alone: \(idle.median) µs, 99 % \(idle.late) µs, worst \(idle.worst) µs")
      for hog in Self.hogs {
        let beside = "beside-\(hog.name)"
        try await agent.submit(beside, job(beside, ["/probe/hog", "latency", "4"]))
        try await agent.submit(hog.name, job(hog.name, hog.words, group: hog.group))
        let ended = try await agent.allocation(of: hog.name, "has ended") {
          ["complete", "failed"].contains($0.status)
        }
        let latency = try await neighbour(beside, seconds: 4)
        let log = try await agent.log(ended, "t").split(whereSeparator: \.isWhitespace).map(String.init)
        let events = ended.task.messages.joined(separator: "\n")
        let outcome = log.count == 3 ? log.dropFirst().joined(separator: " ") : "ended"
        print(
          "isolation: job \(hog.name): \(outcome); neighbour \(latency.median) µs, 99 % \(latency.late) µs, worst "
            + "\(latency.worst) µs, \(String(latency.median * 10 / max(idle.median, 1))) tenths of alone")
        let isEnded = !hog.event.isEmpty && events.contains(hog.event)
        let isRefused = log.count == 3 && (hog.prints ?? []).contains(log[2])
        #expect(isEnded || isRefused, "\(hog.name): \(log) \(events)")
        #expect(latency.failed == 0, "\(hog.name): something of the neighbour failed")
        // A fork, a file and the processor within this; alone it takes about a millisecond.
        #expect(latency.median < 200_000 && latency.worst < 10_000_000, "\(hog.name): \(latency)")
        // Nothing of the hog is left.
        try await until("\(hog.name) is gone") {
          HostProcess.tasks(cgroup: scratch.name).isEmpty
        }
      }
    }
  }

  /// Two busy tasks on one processor get what their shares say.
  @Test func processorTimeFollowsTheShares() async throws {
    try await Scratch.with { scratch in
      let agent = try await agent(scratch)
      let shares = ["small": 100, "large": 400]
      for (name, cpu) in shares.sorted(by: { $0.key < $1.key }) {
        // The last argument tells the loops apart: the cgroup of a task that took a spare does not name its allocation.
        let loop = "taskset -c 0 sh -c 'while :; do :; done' \(name)"
        try await agent.submit(name, job(name, ["/bin/sh", "-c", loop], resources: "cpu = \(cpu)"))
      }
      func shell(of name: String) async throws -> Int32 {
        _ = try await agent.allocation(of: name, being: "running")
        return try await eventually("\(name) computes") {
          HostProcess.tasks(cgroup: scratch.name).first { $0.arguments.first == "sh" && $0.arguments.last == name }?.pid
        }
      }
      let (small, large) = (try await shell(of: "small"), try await shell(of: "large"))
      func nanoseconds(_ pid: Int32) -> Double {
        HostProcess.text("/proc/\(pid)/schedstat").split(separator: " ").first.flatMap { Double($0) } ?? 0
      }
      // At one moment: between two looks this test may have to wait for the processor, and they go on.
      func both() async throws -> (small: Double, large: Double) {
        try await eventually("both are looked at together") {
          let found = (small: nanoseconds(small), large: nanoseconds(large))
          return nanoseconds(small) - found.small < 1e7 ? found : nil
        }
      }
      let before = try await both()
      // Until the smaller one has had a second and a half, however much others take of the machine.
      try await until("they have computed for a while", within: 120) { nanoseconds(small) - before.small > 1.5e9 }
      let after = try await both()
      let ratio = (after.large - before.large) / (after.small - before.small)
      print("isolation: 400 shares beside 100 got \(ratio) times the processor")
      #expect(ratio > 3.6 && ratio < 4.4, "\(ratio)")
      for name in shares.keys { try await agent.stop(name) }
    }
  }

  /// A task with a core of its own has that one and no other, whatever it starts.
  @Test func aTaskWithCoresStaysOnThem() async throws {
    try await Scratch.with { scratch in
      let agent = try await agent(scratch)
      let script = """
        grep Cpus_allowed_list /proc/self/status | tr -s '\\t ' ' ' | cut -d' ' -f2; nproc
        taskset -p ffff $$ > /dev/null 2>&1; grep Cpus_allowed_list /proc/self/status | tr -s '\\t ' ' ' | cut -d' ' -f2
        """
      try await agent.submit(
        "cores", job("cores", ["/bin/sh", "-c", script.replacing("\n", with: "\\n")], resources: "cores = 1"))
      let done = try await agent.allocation(of: "cores", being: "complete")
      let lines = try await agent.log(done, "t").split(separator: "\n").map(String.init)
      let whole = try await agent.get("/v1/allocation/\(done.id)")
      let cores = whole["AllocatedResources"]?["Tasks"]?["t"]?["Cpu"]?["ReservedCores"]?.arrayValue?.compactMap(
        \.intValue)
      #expect(cores?.count == 1 && lines == ["\(cores?.first ?? -1)", "1", "\(cores?.first ?? -1)"], "\(lines)")
      // The control: one without sees all of them.
      try await agent.submit("shares", job("shares", ["/usr/bin/nproc"]))
      let shared = try await agent.allocation(of: "shares", being: "complete")
      #expect(try await agent.log(shared, "t") == "\(sysconf(Int32(_SC_NPROCESSORS_ONLN)))\n")
    }
  }

  /// While a task has a core for itself, those that only asked for megahertz run on the others.
  @Test(.enabled(if: sysconf(Int32(_SC_NPROCESSORS_ONLN)) > 1, "one core can't be given to two"))
  func nobodyElseRunsOnATasksOwnCore() async throws {
    try await Scratch.with { scratch in
      let agent = try await agent(scratch)
      let all = sysconf(Int32(_SC_NPROCESSORS_ONLN))
      func cores(of allocation: Allocation) async throws -> Int? {
        let outcome = try await agent.serai("alloc", "exec", "-i=false", "-t=false", allocation.id, "nproc")
        return outcome.output.split(separator: "\n").first.flatMap { Int($0) }
      }
      try await agent.submit("early", job("early", ["/bin/sleep", "86400"]))
      let early = try await agent.allocation(of: "early", being: "running")
      #expect(try await cores(of: early) == all)
      try await agent.submit("own", job("own", ["/bin/sleep", "86400"], resources: "cores = 1"))
      let own = try await agent.allocation(of: "own", being: "running")
      try await until("the first has left the core") { try await cores(of: early) == all - 1 }
      #expect(try await cores(of: own) == 1)
      try await agent.submit("late", job("late", ["/bin/sleep", "86400"]))
      let late = try await agent.allocation(of: "late", being: "running")
      #expect(try await cores(of: late) == all - 1)
      try await agent.stop("own")
      for other in [early, late] { try await until("the core is for all again") { try await cores(of: other) == all } }
      for job in ["early", "late"] { try await agent.stop(job) }
    }
  }
}
