import Glibc
import Isolation
import Linux
import Supervisor
import TestKit
import Testing

/// A command in a task can debug the task's processes, and is confined as they are.
@Suite(.enabled(if: isRoot, needsRoot)) struct InspectionTests {
  enum Kind: CaseIterable {
    case hostIDs, ownIDs, ownNetwork, hostPIDs, profile

    func apply(to sandbox: inout Sandbox) {
      if self != .hostIDs { sandbox.userNamespace = UserNamespaceChecks.range }
      if self == .ownNetwork { sandbox.namespaces.insert(.network) }
      if self == .profile { sandbox.seccomp = .profile(#"{"defaultAction": "SCMP_ACT_ALLOW"}"#) }
      if self == .hostPIDs {
        sandbox.namespaces.remove(.pid)
        sandbox.usesInit = false
      }
    }
  }

  /// Listens on an abstract socket, lets its user trace it also under Yama, and prints its pid.
  private static let target: String = """
    import ctypes, os, socket, sys, time
    PR_SET_PTRACER, ANY = 0x59616d61, ctypes.c_long(-1)
    ctypes.CDLL(None).prctl(PR_SET_PTRACER, ANY, 0, 0, 0)
    server = socket.socket(socket.AF_UNIX)
    server.bind('\\0' + sys.argv[1])
    server.listen()
    print(os.getpid(), flush=True)
    # It stays to be inspected until the test ends it.
    time.sleep(300)
    """

  /// Prints what it can do with such a process.
  private static let inspector: String = """
    import ctypes, os, socket, sys
    PTRACE_SEIZE, pid = 0x4206, int(sys.argv[2])
    libc = ctypes.CDLL(None)
    can = {
        'find': os.access(f'/proc/{pid}', os.F_OK),
        'read': libc.open(f'/proc/{pid}/mem'.encode(), os.O_RDONLY) >= 0,
        'trace': libc.ptrace(PTRACE_SEIZE, pid, None, None) == 0,
        'signal': libc.kill(pid, 0) == 0,
        'connect': socket.socket(socket.AF_UNIX).connect_ex('\\0' + sys.argv[1]) == 0,
    }
    print(*[name for name in can if can[name]])
    """

  private func startTarget(
    _ name: String, _ fixture: Fixture, _ client: SupervisorClient, change: (inout Sandbox) -> Void
  ) async throws -> (id: String, inspection: Command) {
    let socket: String = fixture.name + name
    let spec = try fixture.spec(
      name, Command("/usr/bin/python3", arguments: ["-c", Self.target, socket]), change: change)
    _ = try await client.start(spec)
    try await until { fixture.log(name).hasSuffix("\n") }
    return (spec.id, Command("/usr/bin/python3", arguments: ["-c", Self.inspector, socket, fixture.log(name)]))
  }

  private func output(of command: Command, in id: String, _ client: SupervisorClient) async throws -> String {
    let file = try FileDescriptor.memory(name: "output")
    let exit = try await client.execute(command, in: id, streams: [file.number, file.number, file.number])
    let text = String(decoding: try file.read(upTo: 4096, at: 0), as: UTF8.self)
    #expect(exit.exitCode == 0, "\(text)")
    return text
  }

  @Test(arguments: Kind.allCases) func aCommandReachesItsTaskAndNoOther(_ kind: Kind) async throws {
    try await withSupervisor { fixture, client in
      let own = try await startTarget("own", fixture, client, change: kind.apply)
      #expect(try await output(of: own.inspection, in: own.id, client) == "find read trace signal connect\n")

      // Older kernels do not scope signals and abstract sockets.
      guard Landlock.version ?? 0 >= 6 else { return }
      let other = try await startTarget("other", fixture, client, change: Kind.hostPIDs.apply)
      #expect(try await output(of: other.inspection, in: own.id, client) == (kind == .hostPIDs ? "find\n" : "\n"))
    }
  }

  @Test func aCommandReachesATaskOnATerminalButNotItsInit() async throws {
    try await withSupervisor { fixture, client in
      var spec: TaskSpec = try fixture.task("attached", "exec sleep 300")
      spec.logs = nil
      spec.isAttached = true
      spec.terminal = TerminalSize(rows: 24, columns: 80)

      // The terminal's master stays in this socket, unread.
      let pair: (first: Int32, second: Int32) = try UnixSocket.pair()
      defer { for end in [pair.first, pair.second] { close(end) } }
      _ = try await client.start(spec, mounts: [pair.first, pair.first, pair.first])

      let script: String = "for pid in 1 2; do readlink /proc/$pid/fd/1 || echo closed; done"
      let seen: String = try await output(of: Command("sh", arguments: ["-c", script]), in: spec.id, client)
      #expect(seen == "closed\n/dev/pts/0\n")
    }
  }

  @Test func theNextSupervisorsCommandsReachTheTaskToo() async throws {
    try await withSupervisor { fixture, client in
      let own = try await startTarget("own", fixture, client, change: Kind.ownIDs.apply)
      let pid: Int32 = try UnixSocket.connect(to: fixture.launcher.runtimeDirectory + "/supervisor.sock").peer().pid
      let supervisor = try ProcessHandle.open(pid: pid)
      try supervisor.signal(SIGKILL)
      _ = try poll(supervisor.descriptor, .readable, timeoutMilliseconds: 10_000)

      let next = try await fixture.launcher.connect()
      defer { next.close() }
      #expect(try await output(of: own.inspection, in: own.id, next) == "find read trace signal connect\n")
    }
  }

  @Test func aProfileThatForbidsTheInitsCallsStillRunsCommands() async throws {
    try await withSupervisor { fixture, client in
      let profile: String = """
        {"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [{"names": ["accept4"], "action": "SCMP_ACT_KILL_PROCESS"}]}
        """
      let spec = try fixture.task("strict", "exec sleep 60") { $0.seccomp = .profile(profile) }
      _ = try await client.start(spec)
      #expect(try await output(of: Command("echo", arguments: ["runs"]), in: spec.id, client) == "runs\n")
    }
  }

  @Test func longArgumentsArriveOrAreRefusedWithTheReason() async throws {
    try await withSupervisor { fixture, client in
      let spec = try fixture.task("long", "exec sleep 60")
      _ = try await client.start(spec)
      func measure(_ length: Int) async throws -> String {
        let arguments: [String] = ["-c", "echo ${#1} ${#2}", "sh", "", String(repeating: "x", count: length)]
        return try await output(of: Command("sh", arguments: arguments), in: spec.id, client)
      }

      let error = await #expect(throws: SupervisorError.self) { try await measure(140_000) }
      #expect(error?.message.contains("128 KiB") == true)
      #expect(try await measure(100_000) == "0 100000\n")
    }
  }

  @Test func theParentOfACommandIsAsClosedAsTheInit() async throws {
    try await withSupervisor { fixture, client in
      let spec = try fixture.task("closed", "exec sleep 60")
      _ = try await client.start(spec)
      let script: String =
        "for pid in 1 $PPID $$; do readlink /proc/$pid/fd/1 >/dev/null && echo open || echo closed; done"
      let seen: String = try await output(of: Command("sh", arguments: ["-c", script]), in: spec.id, client)
      #expect(seen == "closed\nclosed\nopen\n")
    }
  }
}
