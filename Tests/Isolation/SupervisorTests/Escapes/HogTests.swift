import Glibc
import Isolation
import IsolationAttempts
import Linux
import Supervisor
import TestKit
import Testing

/// Tasks that take all they can get: what the limits give them, and what a neighbour notices of it.
@Suite(.enabled(if: isRoot, needsRoot)) struct HogTests {
  /// One hog, its limits, and what it may get before the kernel says no. `most` nil: it is killed instead.
  struct Hog: Sendable, CustomStringConvertible {
    var kind: String
    var place = "/local"
    var errors: Set<String> = []
    var most: Int?
    var openFiles: UInt64 = 512
    var description: String { "\(kind) in \(place)" }
  }

  static let memory = 64 << 20
  static let hogs: [Hog] = [
    Hog(kind: "fork", errors: ["EAGAIN"], most: 100),
    Hog(kind: "memory"),
    Hog(kind: "memfd"),
    // /dev/shm is no larger than it was made.
    Hog(kind: "shm", errors: ["ENOSPC"], most: 16 << 20),
    Hog(kind: "disk", place: "/secrets", errors: ["ENOSPC"], most: 1 << 20),
    // A tmpfs has as many files as its memory has room for: the cgroup's limit ends it, or the file system's.
    Hog(kind: "inode", place: "/secrets", errors: ["ENOSPC"], most: 1 << 20),
    Hog(kind: "files", errors: ["EMFILE"], most: 512),
    Hog(kind: "pipe", errors: ["EMFILE"], most: memory),
    Hog(kind: "socket", errors: ["EMFILE"], most: memory),
    // With enough sockets for nearly twice its memory.
    Hog(kind: "datagram", errors: ["EMFILE"], most: memory, openFiles: 2048),
    Hog(kind: "terminal", errors: ["ENOSPC", "EMFILE"], most: 512),
    Hog(kind: "queue", errors: ["EMFILE", "ENOSPC"], most: 256),
    Hog(kind: "inotify", errors: ["EMFILE"], most: 512),
  ]

  @Test func limitsHoldAndANeighbourGoesOn() async throws {
    try await withSupervisor { fixture, client in
      let program = try Probe.tool("hog")
      func start(_ id: String, _ arguments: [String], change: (inout Sandbox) -> Void = { _ in }) async throws -> String
      {
        let spec = try fixture.spec(id, Command("/local/hog", arguments: arguments)) {
          $0.limits.memoryBytes = UInt64(Self.memory)
          $0.limits.pids = 100
          $0.limits.oomKillsAll = true
          $0.sharedMemoryBytes = 16 << 20
          $0.mounts = [.temporary(at: "/secrets", sizeBytes: 1 << 20)]
          change(&$0)
        }
        try Files.replace("\(fixture.base)/\(id)/local/hog", with: program, permissions: 0o755)
        _ = try await client.start(spec)
        return spec.id
      }
      func latency(_ id: String) throws -> (count: Int, failed: Int, median: Int, late: Int, worst: Int) {
        let fields = fixture.log(id).split(whereSeparator: \.isWhitespace).compactMap { Int($0) }
        try #require(fields.count == 5, "\(fixture.log(id)) \(fixture.log(id, "stderr"))")
        return (fields[0], fields[1], fields[2], fields[3], fields[4])
      }

      let alone = try await start("alone", ["latency", "2"])
      _ = try await client.exit(of: alone, seconds: 60)
      let idle = try latency("alone")
      print("isolation: neighbour alone: \(idle.median) µs, 99 % \(idle.late) µs, worst \(idle.worst) µs")
      for (number, hog) in Self.hogs.enumerated() {
        let neighbour = try await start("neighbour-\(number)", ["latency", "3"])
        let hogID = try await start("hog-\(number)", [hog.kind, hog.place]) {
          $0.resourceLimits.append(ResourceLimit(.openFiles, hog.openFiles))
        }
        let exit = try await client.exit(of: hogID, seconds: 120)
        _ = try await client.exit(of: neighbour, seconds: 120)
        let fields = fixture.log("hog-\(number)").split(whereSeparator: \.isWhitespace).map(String.init)
        let beside = try latency("neighbour-\(number)")
        print(
          """
          isolation: \(hog): \(fields.isEmpty ? "killed" : fields.dropFirst().joined(separator: " ")), \
          peak \(exit.memoryPeakBytes >> 20) MiB; neighbour \(beside.median) µs, 99 % \(beside.late) µs, \
          worst \(beside.worst) µs
          """)
        // With cgroup v2 the kernel counts packets that are on their way first, and then refuses the next ones.
        #expect(exit.memoryPeakBytes <= UInt64(Self.memory + Self.memory / 32), "\(hog)")
        if exit.oomKilled {
          // Its own limit, whichever way the memory was taken.
          #expect(exit.signal == SIGKILL, "\(hog)")
          #expect(!["fork", "files", "terminal", "inotify", "disk", "shm"].contains(hog.kind), "\(hog) was killed")
        } else {
          let most = try #require(hog.most, "\(hog) ended without being killed: \(exit)")
          let got = fields.count == 3 ? Int(fields[1]) ?? .max : .max
          #expect(got > 0 && got <= most, "\(hog) got \(got)")
          #expect(hog.errors.contains(fields.last ?? ""), "\(hog): \(fields)")
        }
        // Nothing of the neighbour failed, and it was never kept waiting for long.
        #expect(beside.failed == 0, "\(hog)")
        #expect(beside.median < 1_000_000 && beside.worst < 15_000_000, "\(hog)")
      }
    }
  }

  /// What the kernel counts for each user it counts for the maker of a user namespace, too: were that the host's root, one
  /// task could leave the others and the host without.
  @Test func whatATaskUsesUpOfItsUsersIsNotTakenFromOthers() async throws {
    try await withSupervisor { fixture, client in
      let program = try Probe.tool("hog")
      for (number, id) in ["first", "second"].enumerated() {
        let spec = try fixture.spec(id, Command("/local/hog", arguments: ["inotify"])) {
          // Not the range of other tests, which may use some of these at the same time.
          $0.userNamespace = UserNamespace(
            firstID: UserNamespaceChecks.range.firstID + UInt32(number + 1) * 65536, count: 65536)
          $0.resourceLimits.append(ResourceLimit(.openFiles, 1 << 20))
        }
        try Files.replace("\(fixture.base)/\(id)/local/hog", with: program, permissions: 0o755)
        _ = try await client.start(spec)
      }
      // Each holds for a while what it has got, and says so before.
      func got(_ id: String) -> Int? {
        fixture.log(id).split(separator: " ").dropFirst().first.flatMap { Int($0) }
      }
      try await until { got("first") != nil && got("second") != nil }
      let most = Int(try Files.readText("/proc/sys/fs/inotify/max_user_instances").filter(\.isNumber))
      #expect(got("first") == most && got("second") == most)
      let own = inotify_init1(Int32(IN_CLOEXEC))
      #expect(own >= 0, "the host has none left")
      if own >= 0 { close(own) }
    }
  }

  /// Changes a setting of the host's while `body` runs, whoever ends this test: a program puts it back when its input ends.
  private func with(_ setting: String, _ value: Int, _ body: () async throws -> Void) async throws {
    let path = "/proc/sys/\(setting)"
    let before = try Files.readText(path)
    let pair = try UnixSocket.pair()
    let theirs = FileDescriptor(adopting: pair.second)
    let ours = FileDescriptor(adopting: pair.first)
    var request = SpawnRequest(
      path: "/bin/sh",
      arguments: ["sh", "-c", "echo \(value) > \(path); cat; echo \(before.filter(\.isNumber)) > \(path)"],
      environment: ["PATH=/usr/bin:/bin"])
    request.streams = [theirs.number]
    request.newSession = true
    let pid = try request.start()
    let isSet = (try? await until("\(path) is set") { try Files.readText(path) == "\(value)\n" }) != nil
    let result: Result<Void, any Error>
    do { result = .success(try await body()) } catch { result = .failure(error) }
    shutdown(ours.number, Int32(SHUT_RDWR))
    var status: Int32 = 0
    while waitpid(pid, &status, 0) < 0 && errno == EINTR {}
    #expect(try isSet && Files.readText(path) == before)
    try result.get()
  }

  /// Two tasks that take all they can, one after the other, while the first holds what it has got.
  private func expectBoth(_ kind: String, toGet result: String) async throws {
    try await withSupervisor { fixture, client in
      let program = try Probe.tool("hog")
      for id in ["first", "second"] {
        let spec = try fixture.spec(id, Command("/local/hog", arguments: [kind])) {
          $0.resourceLimits.append(ResourceLimit(.openFiles, 4000))
        }
        try Files.replace("\(fixture.base)/\(id)/local/hog", with: program, permissions: 0o755)
        _ = try await client.start(spec)
        try await until { fixture.log(id).hasSuffix("\n") }
        #expect(fixture.log(id) == "\(kind) \(result)\n")
      }
    }
  }

  /// The host has a number of terminals for everybody, here enough for one task and a little more.
  @Test func aTaskThatTakesAllTheTerminalsItCanLeavesOthersTheirs() async throws {
    func number(_ name: String) throws -> Int {
      Int(try Files.readText("/proc/sys/kernel/pty/\(name)").filter(\.isNumber)) ?? 0
    }
    let most = try number("reserve") + number("nr") + 3100
    try await with("kernel/pty/max", most) { try await expectBoth("terminal", toGet: "3072 ENOSPC") }
  }

  /// So it has of asynchronous requests, and counts them for nobody.
  @Test func aTaskThatTakesManyAsynchronousRequestsLeavesOthersSome() async throws {
    let taken = Int(try Files.readText("/proc/sys/fs/aio-nr").filter(\.isNumber)) ?? 0
    try await with("fs/aio-max-nr", taken + 65536) { try await expectBoth("aio", toGet: "16 -") }
  }

  /// The kernel's own limit of process numbers is that of eight tasks.
  @Test func manyTasksHaveRoomForTheirProcesses() async throws {
    try await with("kernel/pid_max", 32768) {
      try await withSupervisor { _, _ in
        let most = Int(try Files.readText("/proc/sys/kernel/pid_max").filter(\.isNumber)) ?? 0
        #expect(most / Int(CgroupLimits().pids ?? 0) >= 1000)
      }
    }
  }

  /// Compiled system call filters have little room in the kernel, which counts them for nobody: a task of 1 GiB can take all
  /// of it with filters of its own, and whoever is not root on the host is refused from then on.
  @Test func tasksStartWhenOthersHaveUsedUpTheRoomForFilters() async throws {
    try await withSupervisor { fixture, client in
      // Without one, whose filter was installed before.
      func change(_ sandbox: inout Sandbox, own: Bool) { if own { sandbox.userNamespace = UserNamespaceChecks.range } }
      let running = try fixture.task("running", "sleep 60") { change(&$0, own: true) }
      _ = try await client.start(running)
      try await with("net/core/bpf_jit_limit", 1) {
        // The control: a job's own filter comes last, when the task has the host's rights no more. (Kernels that interpret
        // what they have no room to compile refuse nobody.)
        let late = try fixture.task("late", "true") { $0.seccomp = .profile(#"{"defaultAction": "SCMP_ACT_ALLOW"}"#) }
        let isRefused: Bool
        do { isRefused = try await client.start(late).pid == 0 } catch { isRefused = "\(error)".contains("seccomp") }
        print("isolation: without room for filters a task that brings one is \(isRefused ? "refused" : "started")")
        for own in [false, true] {
          let spec = try fixture.task("own-\(own)", "grep Seccomp: /proc/self/status") { change(&$0, own: own) }
          _ = try await client.start(spec)
          #expect(try await client.exit(of: spec.id).exitCode == 0)
          #expect(fixture.log("own-\(own)") == "Seccomp:\t2\n")
        }
        let null = try FileDescriptor.open("/dev/null", [.readWrite])
        let exit = try await client.execute(
          Command("/bin/true"), in: running.id, streams: [null.number, null.number, null.number])
        #expect(exit.exitCode == 0)
      }
    }
  }

  @Test func stressNGStaysInsideItsLimits() async throws {
    try #require(Files.exists("/usr/bin/stress-ng"), "install stress-ng (make setup)")
    try await withSupervisor { fixture, client in
      let neighbour = try fixture.task("neighbour", "while :; do echo x; sleep 0.05; done")
      _ = try await client.start(neighbour)
      let spec = try fixture.spec(
        "stress",
        Command(
          "/usr/bin/stress-ng",
          arguments: [
            "--temp-path", "/local", "--timeout", "6", "--vm", "1", "--vm-bytes", "48m", "--fork", "1", "--pipe", "1",
            "--switch", "1", "--shm", "1", "--shm-bytes", "1m", "--mq", "1", "--hdd", "1", "--hdd-bytes", "4m",
            "--oomable", "--quiet",
          ])
      ) {
        $0.limits.memoryBytes = 64 << 20
        $0.limits.pids = 64
        $0.userNamespace = UserNamespaceChecks.range
      }
      _ = try await client.start(spec)
      var pids: UInt64 = 0
      try await until("the task ends", within: 120, every: .milliseconds(5)) {
        pids = max(pids, (try? await client.statistics(spec.id).pids) ?? 0)
        return try await client.list().contains { task in
          if task.id == spec.id, case .exited = task.state { true } else { false }
        }
      }
      let exit = try await client.exit(of: spec.id)
      #expect(pids > 3 && pids <= 64)
      // The kernel lets a process that is being killed pass the limit by a few pages.
      #expect(exit.memoryPeakBytes <= 65 << 20 && exit.memoryPeakBytes > 16 << 20)
      #expect(try await client.list().first { $0.id == neighbour.id }?.state == .running)
    }
  }
}
