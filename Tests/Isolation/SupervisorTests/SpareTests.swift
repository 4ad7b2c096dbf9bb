import Async
import Glibc
import Isolation
import IsolationAttempts
import Linux
import Supervisor
import TestKit
import Testing

/// Children that are cloned before there is a task for them.
@Suite(.enabled(if: isRoot, needsRoot)) struct SpareTests {
  /// Where a supervisor's children without a task are, by hierarchy.
  func spareGroups(_ fixture: Fixture) throws -> [String] {
    let mounts = Proc.mounts(in: try Files.readText("/proc/self/mountinfo")).filter { $0.type.hasPrefix("cgroup") }
    let ofTasks = try RecordedCgroups(runtimeDirectory: fixture.launcher.runtimeDirectory).paths().values
    return Set(mounts.map(\.target)).flatMap { mount -> [String] in
      let group = "\(mount)/\(fixture.name)/task"
      let entries = (try? FileDescriptor.open(group, [.readOnly, .directory]).entries()) ?? []
      return entries.filter { $0.name.hasPrefix(".spare-") && !ofTasks.contains("\(fixture.name)/task/\($0.name)") }.map
      { "\(group)/\($0.name)" }
    }
  }

  /// The process in them that the supervisor knows: its first.
  func sparePID(_ fixture: Fixture) throws -> Int32? {
    for group in try spareGroups(fixture) {
      let text = (try? Files.readText("\(group)/cgroup.procs")) ?? ""
      if let pid = text.split(separator: "\n").compactMap({ Int32($0) }).min() { return pid }
    }
    return nil
  }

  /// The same, as soon as there is one.
  func nextSparePID(_ fixture: Fixture) async throws -> Int32 {
    var pid: Int32?
    try await until {
      pid = try sparePID(fixture)
      return pid != nil
    }
    return try #require(pid)
  }

  /// What the descriptors of a process are.
  func openFiles(of pid: Int32) throws -> [String] {
    let directory = try FileDescriptor.open("/proc/\(pid)/fd", [.readOnly, .directory])
    var links: [String] = []
    for entry in try directory.entries() {
      // The descriptor of the directory itself has gone.
      if let link = try? directory.readSymbolicLink(entry.name) { links.append(link) }
    }
    return links
  }

  static func holdsNothingButItsOwn(_ links: [String]) -> Bool {
    let foreign = ["/lock", "eventpoll", ".stdout.", "pidfd", "eventfd", "signalfd"]
    return Set(links.filter { $0.hasPrefix("socket:") }).count == 1
      && !links.contains { link in foreign.contains { link.contains($0) } }
  }

  func spareDirectories(_ fixture: Fixture) throws -> [String] {
    try FileDescriptor.open(fixture.launcher.runtimeDirectory + "/tasks", [.readOnly, .directory]).entries()
      .map(\.name).filter { $0.hasPrefix(".spare-") }
  }

  /// All that a task can tell of itself but numbers that nobody shares.
  static let view = """
    grep -vE '^(Pid|PPid|Tgid|Ngid|NSpid|NStgid|NSpgid|NSsid|Vm|Rss|voluntary|nonvoluntary|Cpus|Mems|SigQ|Hugetlb)' \
      /proc/self/status
    sed -E 's/^[0-9]+ [0-9]+ [0-9]+:[0-9]+ //; s#/[^ ]*serai-test[^ ]*##; s/ (master|shared):[0-9]+//; s#/fd/[0-9]+#/fd#g' \\
      /proc/self/mountinfo | sort
    cat /proc/self/cgroup /proc/self/oom_score_adj /proc/self/limits /proc/self/uid_map; ls -ln /dev /proc/self/fd | \
      sed -E 's/^(.{10}) .* ([^ ]+( -> .*)?)$/\\1 \\2/; s/[0-9]{4,}//g; s#/proc/[0-9]+/#/proc/#; s/\\[[0-9]+]/[]/'
    ls /sys/class/net | wc -l; hostname; pwd; echo $$
    for f in /sys/fs/cgroup/*/memory.limit_in_bytes /sys/fs/cgroup/*/pids.max /sys/fs/cgroup/*/cpu.shares \
      /sys/fs/cgroup/memory.max /sys/fs/cgroup/pids.max /sys/fs/cgroup/cpu.weight; do test -r $f && cat $f; done
    cat /proc/sys/net/ipv4/ip_unprivileged_port_start /proc/sys/kernel/msgmni
    """

  @Test(arguments: ["host ids", "own ids", "own network", "root"])
  func aTaskInAChildThatWaitedIsLikeAnother(_ kind: String) async throws {
    try await withSupervisor { fixture, client in
      func change(_ sandbox: inout Sandbox) {
        if kind != "host ids" { sandbox.userNamespace = UserNamespaceChecks.range }
        if kind == "own network" { sandbox.namespaces.insert(.network) }
        if kind == "root" { sandbox.user = "root" }
        sandbox.hostname = "same"
        sandbox.limits.memoryBytes = 48 << 20
        sandbox.limits.cpuShares = 77
        sandbox.limits.pids = 99
        sandbox.oomScoreAdjustment = 7
        sandbox.sysctls = [Sysctl("kernel.msgmni", "123")]
        sandbox.mounts = [.temporary(at: "/secrets", sizeBytes: 1 << 20)]
      }
      let first = try fixture.task("task1", Self.view, change: change)
      let firstStatus = try await client.start(first)
      #expect(try await client.exit(of: first.id).exitCode == 0, "\(fixture.log("task1", "stderr"))")
      // A child goes when anybody mounts something on this host, and another comes: then the next task is the one to look at.
      var name = ""
      var waiting: Int32?
      var status = firstStatus
      for number in 2...9 where waiting == nil || status.pid != waiting {
        try await until {
          try waiting = sparePID(fixture); return waiting != nil
        }
        name = "task\(number)"
        let second = try fixture.task(name, Self.view, change: change)
        status = try await client.start(second)
        #expect(try await client.exit(of: second.id).exitCode == 0, "\(fixture.log(name, "stderr"))")
      }
      // The control: it really was the child that had waited.
      #expect(status.pid == waiting && status.pid != firstStatus.pid)
      #expect(status.notes == firstStatus.notes)
      let (one, two) = (fixture.log("task1"), fixture.log(name).replacing(name, with: "task1"))
      #expect(one.utf8.count > 2000 && one.contains("123\n") && one.contains("50331648") && one.contains("\n99\n"))
      #expect(one == two)
    }
  }

  /// As with a bridge allocation, the namespace is mounted after the child was cloned.
  @Test(arguments: [true, false]) func aChildThatWaitedJoinsANewNetworkNamespace(_ hasIDs: Bool) async throws {
    try await withSupervisor { fixture, client in
      let resolver = fixture.base + "/resolver"
      try Files.replace(resolver, with: Array("nameserver 192.0.2.53\n".utf8), permissions: 0o644)
      var waiting: Int32?
      // Any other mount on this host replaces the child: then the next task is the one to look at.
      for number in 1...9 {
        let path = "\(fixture.base)/network\(number)"
        try Files.replace(path, with: [])
        try Probe.run("/usr/bin/unshare", ["--net=\(path)", "/bin/true"])
        defer {
          umount2(path, Int32(MNT_DETACH))
          unlink(path)
        }
        let script = "readlink /proc/self/ns/net; ls /sys/class/net/*/mtu; cat /etc/resolv.conf"
        let spec = try fixture.task("task\(number)", script) {
          $0.networkNamespace = path
          $0.mounts = [.bind(resolver, at: "/etc/resolv.conf", readOnly: true)]
          if hasIDs { $0.userNamespace = UserNamespaceChecks.range }
        }
        let status = try await client.start(spec)
        #expect(try await client.exit(of: spec.id).exitCode == 0, "\(fixture.log("task\(number)", "stderr"))")
        let expected = "net:[\(try FileStatus.of(path).inode)]\n/sys/class/net/lo/mtu\nnameserver 192.0.2.53\n"
        #expect(fixture.log("task\(number)") == expected)
        if status.pid == waiting { return }
        waiting = try await nextSparePID(fixture)
        // It is ready when its builder is there.
        let children = "/proc/\(waiting ?? 0)/task/\(waiting ?? 0)/children"
        _ = await waitUntil(within: .seconds(60 * timeoutFactor), every: .milliseconds(5)) {
          (try? Files.readText(children))?.isEmpty != true
        }
      }
      Issue.record("no task was started in a child that had waited")
    }
  }

  /// Such a child has no device rules until it gets its task. Only the cgroup can refuse to write to the node.
  @Test(.enabled(if: Files.exists("/dev/fuse"), "needs /dev/fuse"))
  func aTaskInAChildThatWaitedHasItsOwnDeviceRules() async throws {
    try await withSupervisor { fixture, client in
      var wasSpare: Set<Bool> = []
      for number in 1...20 where wasSpare.count < 2 {
        let isReadOnly: Bool = !wasSpare.contains(true)
        let waiting: Int32? = number == 1 ? nil : try await nextSparePID(fixture)
        if let waiting {
          // It is ready when its builder is there.
          _ = await waitUntil(within: .seconds(60 * timeoutFactor), every: .milliseconds(5)) {
            (try? Files.readText("/proc/\(waiting)/task/\(waiting)/children"))?.isEmpty != true
          }
        }
        let spec = try fixture.task("task\(number)", "true < /dev/own && echo read; true > /dev/own && echo written") {
          $0.user = "root"
          $0.devices = [DeviceNode("/dev/fuse", at: "/dev/own", readOnly: isReadOnly)]
        }
        if try await client.start(spec).pid == waiting { wasSpare.insert(isReadOnly) }
        _ = try await client.exit(of: spec.id)
        #expect(fixture.log("task\(number)") == (isReadOnly ? "read\n" : "read\nwritten\n"))
        #expect(fixture.log("task\(number)", "stderr").contains("Operation not permitted") == isReadOnly)
      }
      #expect(wasSpare.count == 2)
    }
  }

  /// The child's group had the limits of the task before, and a name of its own.
  @Test func aTaskInAChildThatWaitedHasItsOwnLimitsAndGroup() async throws {
    try await withSupervisor { fixture, client in
      let script = """
        for f in memory.limit_in_bytes pids.max cpu.shares; do cat /sys/fs/cgroup/*/$f 2>/dev/null; done
        for f in memory.max pids.max cpu.weight; do cat /sys/fs/cgroup/$f 2>/dev/null; done; sleep 60
        """
      for number in UInt64(1)...4 {
        let name = "task\(number)"
        let spec = try fixture.task(name, script) {
          $0.limits.memoryBytes = (64 + number) << 20
          $0.limits.pids = 90 + number
          $0.limits.cpuShares = 1024 * number
        }
        let status = try await client.start(spec)
        let cgroups = try CgroupLayout.ofThisHost().driver
        let isV2 = cgroups.clonesIntoGroup
        let shares = isV2 ? CgroupUnits.weight(shares: 1024 * number) : 1024 * number
        let expected = "\((64 + number) << 20)\n\(90 + number)\n\(shares)\n"
        try await until(orSay: { fixture.log(name) }) { fixture.log(name) == expected }
        let recorded = try RecordedCgroups(runtimeDirectory: fixture.launcher.runtimeDirectory).path(ofTask: spec.id)
        #expect(try cgroups.processes(#require(recorded)).contains(status.pid))
        try await until { try sparePID(fixture) != nil }
      }
    }
  }

  @Test func aChildThatWaitsHoldsNothingOfTheSupervisors() async throws {
    try await withSupervisor { fixture, client in
      let spec = try fixture.task("kind", "exec sleep 60")
      _ = try await client.start(spec)
      // Once it has taken its steps: 0-2, its six, /proc, /sys and parts of them. Another one may come in its place.
      var links: [String] = []
      try await until(orSay: { "\(links)" }) {
        links = try sparePID(fixture).flatMap { try? openFiles(of: $0) } ?? []
        return Self.holdsNothingButItsOwn(links)
      }
      // The control: the supervisor holds what the child must not.
      let supervisor = try openFiles(of: client.pid)
      #expect(!Self.holdsNothingButItsOwn(supervisor))
    }
  }

  @Test func childrenThatWaitEndWithTheirSupervisorHoweverItEnds() async throws {
    try await withSupervisor { fixture, first in
      func prepare(_ client: SupervisorClient, _ id: String) async throws -> Int32 {
        let spec = try fixture.task(id, "true")
        _ = try await client.start(spec)
        _ = try await client.exit(of: spec.id)
        try await client.acknowledge(spec.id)
        return try await nextSparePID(fixture)
      }
      // Killed: the child ends by itself, and the next supervisor takes away what is left.
      let orphan = try await prepare(first, "first")
      let pid = first.pid
      kill(pid, SIGKILL)
      try await until { !Files.exists("/proc/\(orphan)/exe") }
      let second = try await fixture.launcher.connect()
      try await until { try spareGroups(fixture).isEmpty && spareDirectories(fixture).isEmpty }
      // Upgraded: gone before the new program begins.
      let child = try await prepare(second, "second")
      try await second.upgrade(executable: second.executable)
      let third = try await fixture.launcher.connect()
      try await until { try !Files.exists("/proc/\(child)/exe") && spareGroups(fixture).isEmpty }
      #expect(try spareDirectories(fixture).isEmpty)
      // Told to end.
      let last = try await prepare(third, "third")
      try await third.shutdown()
      try await until { try !Files.exists("/proc/\(last)/exe") && spareGroups(fixture).isEmpty }
      #expect(try spareDirectories(fixture).isEmpty)
      second.close()
      third.close()
    }
  }

  /// The kernel never shrinks a process' table of descriptors, and gives a child one as large as its parent's.
  @Test func theInitHasRoomForNoMoreDescriptorsThanAnyProcess() async throws {
    try await withSupervisor { fixture, client in
      func field(_ name: String, of pid: some CustomStringConvertible) throws -> Int {
        let line = try Files.readText("/proc/\(pid)/status").split(separator: "\n").first { $0.hasPrefix(name + ":") }
        return try #require(line?.split(separator: "\t").last.flatMap { Int($0) })
      }

      // The first has a child of its own, the others one that has waited. Each keeps several descriptors open in the supervisor.
      for number in 0..<24 {
        let status = try await client.start(try fixture.task("task\(number)", "exec sleep 60"))
        #expect(try field("FDSize", of: status.pid) == 64)
        try await until { try sparePID(fixture) != nil }
      }
      #expect(try field("FDSize", of: try #require(try sparePID(fixture))) > 64)
    }
  }

  /// Whether nothing of a process is left but, perhaps, its exit status.
  private static func hasEnded(_ pid: Int32) -> Bool {
    guard let text = try? Files.readText("/proc/\(pid)/stat"), let end = text.lastIndex(of: ")") else { return true }
    return text[text.index(after: end)...].first { $0 != " " } == "Z"
  }

  @Test func aKilledChildIsNotMissed() async throws {
    try await withSupervisor { fixture, client in
      for round in 0..<3 {
        let spec = try fixture.task("round\(round)", "echo \(round)")
        _ = try await client.start(spec)
        #expect(try await client.exit(of: spec.id).exitCode == 0)
        #expect(fixture.log("round\(round)") == "\(round)\n")
        let pid = try await nextSparePID(fixture)
        #expect(pid > 1 && kill(pid, SIGKILL) == 0)
        // Not before its descriptors are closed: a plan could still be given to one that is dying, and would die with it.
        try await until { Self.hasEnded(pid) }
      }
    }
  }

  /// It has the supervisor's rights for a while, and is there before and beside tasks of others.
  @Test(arguments: [true, false]) func noTaskReachesAChildThatWaits(_ waitsWithHostIDs: Bool) async throws {
    let aimed = Attempts.all.filter { $0.check == "G23" && $0.name.contains("host-process") }
    try #require(aimed.count > 10)
    try await withSupervisor { fixture, client in
      let targets = try Targets(in: fixture.base + "/targets", name: fixture.name)
      let run = ProbeRun(fixture: fixture, client: client)
      // The child of one kind waits while tasks of the other kind try.
      let range = UserNamespaceChecks.range
      let (waiting, trying) = waitsWithHostIDs ? (nil, range) : (range, nil) as (UserNamespace?, UserNamespace?)
      let first = try fixture.task("first", "true") { $0.userNamespace = waiting }
      _ = try await client.start(first)
      _ = try await client.exit(of: first.id)
      try await client.acknowledge(first.id)
      let pid = try await nextSparePID(fixture)
      for user in ["nobody", "root"] {
        let outcomes = try await run.outcomes(
          "try-\(user)", targets, only: aimed.map(\.name)
        ) {
          $0.userNamespace = trying
          $0.user = user
          $0.command.environment.append("PROBE_PID=\(pid)")
        }
        for attempt in aimed {
          let outcome = outcomes[attempt.name] ?? "not tried"
          #expect(attempt.refusals.contains(outcome), "\(attempt.name) as \(user): \(outcome)")
        }
        #expect(kill(pid, 0) == 0, "it was ended")
      }
      // The control: who is not kept away reaches it.
      let open = try await run.outcomes("open", targets, only: aimed.map(\.name)) {
        $0.takeWallsAway()
        $0.command.environment.append("PROBE_PID=\(pid)")
      }
      #expect(open["signal-host-process"] == "ok" && open["limits-of-host-process"] == "ok", "\(open)")
    }
  }

  @Test func theHostsMountsAreSeenAsTheyAreAndNoneIsKept() async throws {
    try await withSupervisor { fixture, client in
      let volume = fixture.base + "/volume"
      try Files.makeDirectories(volume)
      func output(_ id: String) async throws -> String {
        let spec = try fixture.task(id, "cat /volume/marker 2>/dev/null || echo nothing") {
          $0.mounts = [.bind(volume, at: "/volume")]
        }
        _ = try await client.start(spec)
        _ = try await client.exit(of: spec.id)
        return fixture.log(id)
      }
      /// Whether a child waits, and how often one has the mount.
      func waiting() throws -> (pid: Int32, mounts: Int)? {
        // One that is ending has none any more.
        guard let pid = try sparePID(fixture), let text = try? Files.readText("/proc/\(pid)/mountinfo"), !text.isEmpty
        else { return nil }
        let mounts = text.split(separator: "\n")
        return (pid, mounts.count { $0.contains(" \(volume) ") })
      }
      #expect(try await output("before") == "nothing\n")
      try await until { try waiting() != nil }
      let old = try waiting()?.pid
      try Probe.run("/bin/mount", ["-t", "tmpfs", "tmpfs", volume])
      defer { umount2(volume, Int32(MNT_DETACH)) }
      try Files.replace(volume + "/marker", with: Array("mounted\n".utf8), permissions: 0o644)
      #expect(try await output("mounted") == "mounted\n")
      // The control: one that was cloned since has the mount, and would keep it.
      try await until { try waiting().map { $0.mounts == 1 && $0.pid != old } ?? false }
      try Probe.run("/bin/umount", [volume])
      try await until { try waiting().map { $0.mounts == 0 } ?? false }
      #expect(try await output("unmounted") == "nothing\n")
    }
  }

  /// The supervisor has a UTS namespace of its own here, so that the machine keeps its name.
  @Test func theHostsNameIsSeenAsItIs() async throws {
    let named = try Fixture()
    let program = named.base + "/supervisor"
    let script = "#!/bin/sh\nexec /usr/bin/unshare --uts \(try Fixture.supervisorPath()) \"$@\"\n"
    try Files.replace(program, with: Array(script.utf8), permissions: 0o755)
    let launcher = SupervisorLauncher(
      executable: program, runtimeDirectory: named.launcher.runtimeDirectory, cgroup: named.name,
      logFile: named.base + "/supervisor.log")
    do {
      let client = try await launcher.connect()
      for name in ["first", "second"] {
        try Probe.run("/usr/bin/nsenter", ["--target", "\(client.pid)", "--uts", "/bin/hostname", name])
        let spec = try named.task(name, "hostname")
        _ = try await client.start(spec)
        _ = try await client.exit(of: spec.id)
        #expect(named.log(name) == "\(name)\n")
        try await until { try sparePID(named) != nil }
      }
      client.close()
    } catch {
      Issue.record("\(error); supervisor log: \(named.supervisorLog)")
    }
    await named.cleanUp(nil)
  }
}
