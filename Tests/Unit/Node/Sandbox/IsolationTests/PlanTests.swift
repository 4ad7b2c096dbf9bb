import Glibc
import Isolation
import Linux
import Testing

@Suite struct PlanTests {
  var sandbox: Sandbox {
    var sandbox = Sandbox(command: Command("/bin/true"))
    sandbox.root = Root(taskDirectory: "/data/alloc/a/web", layersDirectory: "/data/alloc/a/.layers/web")
    sandbox.mounts = [.bind("/data/alloc/a/alloc", at: "/alloc"), .temporary(at: "/secrets", sizeBytes: 1 << 20)]
    sandbox.hostname = "web"
    return sandbox
  }

  @Test func onlyContainersAndTheirCommandsLeaveTheHostsProfiles() throws {
    #expect(try !Plan(sandbox).steps.contains(.image(.leaveHostProfiles)))

    var container: Sandbox = sandbox
    container.root?.entries = []
    container.root?.image = ImageRoot(layers: ["/layer"])
    let command = try Plan(running: Command("/bin/sh"), in: container, user: nil, terminal: false)
    #expect(try Plan(container).beginning.steps.contains(.image(.leaveHostProfiles)))
    #expect(command.steps.map(\.name).prefix { $0 != .joinTask }.contains(.appArmor))
  }

  @Test func tasksInheritNoMoreThanAMillionOpenFiles() {
    #expect(ResourceLimit.inheritedOpenFiles(ofHardLimit: 1_073_741_816) == 1_048_576)
    #expect(ResourceLimit.inheritedOpenFiles(ofHardLimit: 4096) == 4096)
  }

  @Test func theOrderIsTheOneThatProtects() throws {
    let names = try Plan(sandbox).steps.map(\.name)
    func position(_ name: StepName) throws -> Int { try #require(names.firstIndex(of: name), "\(name)") }
    // Charged from the first step, in the group before its namespace, private before the first mount.
    #expect(try position(.cgroup) < position(.cgroupNamespace))
    #expect(try position(.mountPropagation) < position(.rootDirectory))
    #expect(try position(.mountProc) < position(.maskPath))
    #expect(try position(.mount) < position(.pivot))
    // The user is looked up in the task's root; the bounding set needs CAP_SETPCAP, which goes with the user id.
    #expect(try position(.pivot) < position(.user))
    #expect(try position(.capabilities) < position(.identity))
    #expect(try position(.identity) < position(.workingDirectory))
    #expect(try position(.gate) < position(.execute))
    #expect(Array(names.suffix(2)) == [.descriptors, .execute])
  }

  /// Who is not root on the host is refused a filter when tasks have used up the kernel's room for them.
  @Test func theFilterIsInstalledWithTheHostsRightsUnlessTheJobWroteIt() throws {
    var sandbox = sandbox
    sandbox.userNamespace = UserNamespace(firstID: 1 << 20, count: 1 << 16)
    let steps = try Plan(sandbox).steps
    let filter = try #require(steps.firstIndex { $0.name == .seccomp })
    #expect(steps[filter + 1] == .enterUserNamespace(allowsOthers: false))
    #expect(steps[..<filter].allSatisfy { ![.identity, .capabilities].contains($0.name) })
    // What a profile forbids is not known here: nothing but execve may follow.
    sandbox.seccomp = .profile(#"{"defaultAction": "SCMP_ACT_ALLOW"}"#)
    #expect(try Plan(sandbox).steps.suffix(3).map(\.name) == [.descriptors, .seccomp, .execute])
  }

  /// Nobody needs no upper layer over the host's directories, as long as nobody is all that the task can be.
  @Test func whoeverMayWriteHasAnUpperLayer() throws {
    func isWritable(_ change: (inout Sandbox) -> Void) throws -> Bool {
      var sandbox = sandbox
      change(&sandbox)
      return try Plan(sandbox).steps.allSatisfy {
        if case .chrootEntry(_, _, let readOnly, _) = $0 { !readOnly } else { true }
      }
    }
    #expect(try !isWritable { $0.user = "nobody" })
    #expect(try !isWritable { ($0.user, $0.ambientCapabilities) = ("65534", ["CAP_NET_BIND_SERVICE"]) })
    #expect(try isWritable { $0.user = "root" })
    #expect(try isWritable { ($0.user, $0.ambientCapabilities) = ("nobody", ["dac_override"]) })
    #expect(try isWritable { ($0.user, $0.noNewPrivileges, $0.seccomp) = ("nobody", false, .unconfined) })
    #expect(try !isWritable { ($0.user, $0.isRootReadOnly) = ("root", true) })
  }

  @Test func aMountBelowADirectoryOfTheHostsHasALayerForItsPlace() throws {
    var sandbox = sandbox
    sandbox.user = "nobody"
    sandbox.mounts.append(.temporary(at: "/etc/app", sizeBytes: 1 << 20))
    let writable = try Plan(sandbox).steps.compactMap { step in
      if case .chrootEntry(let entry, _, readOnly: false, _) = step { entry.target } else { nil }
    }
    #expect(writable == ["/etc"])
  }

  /// With a limit of a few open files, or of files' sizes, a sandbox could not be built.
  @Test func limitsAreForTheTaskAndNotForBuildingIt() throws {
    var sandbox = sandbox
    (sandbox.user, sandbox.resourceLimits) = ("nobody", [ResourceLimit(.openFiles, soft: 64, hard: 64)])
    let names = try Plan(sandbox).steps.map(\.name)
    let limit = try #require(names.firstIndex(of: .resourceLimit))
    #expect(try limit > #require(names.firstIndex(of: .streams)))
    // Only root can raise one.
    #expect(try limit < #require(names.firstIndex(of: .identity)))
  }

  /// What a waiting child makes ahead for ids of a task's own is of no use, and no one's, where the host's ids are wanted.
  @Test func childrenThatWaitForOwnIDsAreForTasksWithOwnIDs() throws {
    var mapped = sandbox
    mapped.userNamespace = UserNamespace(firstID: 1 << 20, count: 1 << 16)
    var other = sandbox
    other.userNamespace = UserNamespace(firstID: 1 << 21, count: 1 << 16)
    #expect(try Plan(other).canGoOn(from: Plan(mapped).beginning))
    #expect(try !Plan(sandbox).canGoOn(from: Plan(mapped).beginning))
    #expect(try !Plan(mapped).canGoOn(from: Plan(sandbox).beginning))
    // It has its filter for system calls already.
    for (policy, isLogged) in [(SeccompPolicy.unconfined, false), (.standard, true)] {
      var other = mapped
      (other.seccomp, other.logsRefusedCalls) = (policy, isLogged)
      #expect(try !Plan(other).canGoOn(from: Plan(mapped).beginning))
    }
  }

  @Test func volumesInTheHostsTreeAreMountedForTheTaskAloneWithoutARoot() throws {
    var sandbox = Sandbox.unconfined(Command("/bin/true"))
    sandbox.mounts = [.bind("/srv/data", at: "/srv/place")]
    #expect(throws: SandboxError.self) { try Plan(sandbox) }
    sandbox.namespaces = [.mount]
    let plan = try Plan(sandbox)
    #expect(!plan.hasOwnRoot)
    let separate = try #require(plan.steps.firstIndex(of: .mountPropagation(slave: true)))
    #expect(try separate < #require(plan.steps.firstIndex(of: .mount(sandbox.mounts[0]))))
    #expect(plan.steps.allSatisfy { $0.name != .pivot })
  }

  @Test func onlyATaskWithoutARootStaysAPeerOfTheHost() throws {
    var onHost = Sandbox.unconfined(Command("/bin/true"))
    onHost.namespaces = [.mount]
    onHost.mounts = [.bind("/srv/resolv.conf", at: "/etc/resolv.conf")]
    #expect(try !Plan(onHost).sharesMounts)
    onHost.sharesMounts = true
    #expect(try Plan(onHost).sharesMounts)

    var isolated = sandbox
    isolated.sharesMounts = true
    #expect(try !Plan(isolated).sharesMounts)
  }

  @Test func onlyTasksWithHostIDsShareMountsWithTheHost() throws {
    var sandbox = sandbox
    var mount = Mount.bind("/srv/data", at: "/data")
    mount.propagation = .shared
    sandbox.mounts = [mount]
    sandbox.userNamespace = nil
    _ = try Plan(sandbox)
    sandbox.userNamespace = UserNamespace(firstID: 1 << 20)
    let error = #expect(throws: SandboxError.self) { try Plan(sandbox) }
    #expect(error?.field == "mounts[0].propagation")
  }

  @Test func thePlanForNothingIsolatesNothing() throws {
    let plan = try Plan(Sandbox.unconfined(Command("/bin/true")))
    #expect(plan.cloneNamespaces == [] && !plan.usesInit)
    #expect(plan.steps.allSatisfy { ![.pivot, .seccomp, .noNewPrivileges, .identity, .mountProc].contains($0.name) })
    #expect(plan.steps.contains { $0.name == .cgroup })
  }

  @Test(
    arguments: [
      ("relative target", { @Sendable (s: inout Sandbox) in s.mounts = [.bind("/x", at: "alloc")] }),
      ("target leaves the root", { s in s.mounts = [.bind("/x", at: "/a/../../b")] }),
      ("target in /proc", { s in s.mounts = [.bind("/x", at: "/proc/sys")] }),
      ("target in /proc by a detour", { s in s.mounts = [.bind("/x", at: "/./proc/sys")] }),
      ("target in /dev", { s in s.mounts = [.temporary(at: "/dev/pts", sizeBytes: 1)] }),
      ("target beside /dev/shm", { s in s.mounts = [.temporary(at: "/dev/shmem", sizeBytes: 1)] }),
      ("target through /dev/shm", { s in s.mounts = [.temporary(at: "/dev/shm/../pts", sizeBytes: 1)] }),
      ("target is the root", { s in s.mounts = [.bind("/x", at: "/")] }),
      ("layers inside the task", { s in s.root?.layersDirectory = "/data/alloc/a/web/.layers" }),
      ("unknown capability", { s in s.capabilities = ["net_raw", "fly"] }),
      ("user namespace", { s in s.namespaces.insert(.user) }),
      ("init without a pid namespace", { s in s.namespaces.remove(.pid) }),
      ("root without a mount namespace", { s in s.namespaces.remove(.mount) }),
      ("NUL in an argument", { s in s.command.arguments = ["a\0b"] }),
      ("environment without a name", { s in s.command.environment = ["=x"] }),
      ("host name too long", { s in s.hostname = String(repeating: "x", count: 65) }),
      ("protected from the OOM killer", { s in s.oomScoreAdjustment = -1 }),
      ("filter without no_new_privs", { s in s.noNewPrivileges = false }),
      ("no memory", { s in s.limits.memoryBytes = 1 }),
    ] as [(String, @Sendable (inout Sandbox) -> Void)])
  func refusesWhatItCannotEnforce(_ name: String, _ change: @Sendable (inout Sandbox) -> Void) throws {
    _ = try Plan(sandbox)
    var changed = sandbox
    change(&changed)
    #expect(throws: SandboxError.self, "\(name)") { _ = try Plan(changed) }
  }
}

@Suite struct CapabilityTests {
  @Test func namesAreLibcapsNumbersAreTheKernels() {
    // capabilities(7), linux/capability.h.
    #expect(Capability.number(of: "chown") == 0 && Capability.number(of: "CAP_SYS_ADMIN") == 21)
    #expect(Capability.number(of: "net_bind_service") == 10)
    for bad in ["", "fly", "21", "cap_", "chown ", "chown,kill", "all"] {
      #expect(Capability.number(of: bad) == nil, "\(bad)")
    }
  }

  @Test func addAndDropActOnTheDefaultSet() throws {
    #expect(Capability.defaultNames.count == 13)
    #expect(try Capability.names(add: ["NET_RAW"], drop: ["cap_chown"]).contains("net_raw"))
    #expect(try !Capability.names(add: ["NET_RAW"], drop: ["cap_chown"]).contains("chown"))
    #expect(try Capability.names(add: ["kill"], drop: ["all"]) == ["kill"])
    #expect(try Capability.names(add: ["all"], drop: []).count >= 41)
    #expect(throws: SandboxError.self) { _ = try Capability.names(add: ["fly"], drop: []) }
    #expect(try Capability.mask(of: ["chown", "kill"]) == 0b100001)
  }
}

@Suite struct AccountTests {
  let accounts = Accounts(
    passwd: """
      root:x:0:0:root:/root:/bin/bash
      nobody:x:65534:65534:nobody:/nonexistent:/usr/sbin/nologin
      app:x:1000:100::/home/app:/bin/sh
      broken:x:abc:100::/:/bin/sh
      short:x:5
      """,
    group: "root:x:0:\nusers:x:100:app\nvideo:x:44:app,other\naudio:x:29:other\ndocker:x:999:app\n")

  @Test func namesAndIDsAreFoundWithTheirGroups() {
    let app = Account(name: "app", uid: 1000, gid: 100, groups: [44, 999], home: "/home/app")
    #expect(accounts.account("app") == app)
    #expect(accounts.account("1000") == app)
    #expect(accounts.account("0")?.name == "root")
    #expect(accounts.account("nobody")?.gid == 65534)
    #expect(accounts.account("4242") == Account(name: "4242", uid: 4242, gid: 65534, groups: [], home: "/"))
  }

  @Test(arguments: [
    "", "ro", "root ", "+0", "-1", "00", "1000:0", "4294967295", "99999999999", "broken", "short", "٠", "root:x",
  ])
  func whatIsNoUserIsRefused(_ name: String) { #expect(accounts.account(name) == nil) }

  /// The files of a task with the host's ids may be the job's.
  @Test func theHostSaysWhoIsInItsGroups() {
    func confirmed(_ uid: UInt32, _ gid: UInt32, _ groups: [UInt32]) -> [UInt32] {
      let account = accounts.confirmed(Account(name: "x", uid: uid, gid: gid, groups: groups, home: "/"))
      return [account.gid] + account.groups
    }
    // Those that it has, and 4242, which the host does not know.
    #expect(confirmed(1000, 100, [44, 29, 999, 4242]) == [100, 44, 999, 4242])
    #expect(confirmed(1000, 29, [44]) == [100, 44])
    // A user that the host does not know is in none that it knows.
    #expect(confirmed(4242, 999, [0, 44, 5000]) == [65534, 5000])
    #expect(confirmed(4242, 5000, [65534]) == [5000, 65534])
    // Root may be in any.
    #expect(confirmed(0, 999, [44]) == [999, 44])
  }

  @Test func nobodyIsKnownWithoutAPasswdFile() {
    #expect(Accounts(passwd: "", group: "").account("nobody")?.uid == 65534)
    #expect(Accounts(passwd: "", group: "").account("root") == nil)
  }
}

@Suite struct ReportTests {
  @Test func reportsSurviveTheSocket() {
    let report = Report(isFailure: true, step: .mountProc, errno: .busy, object: "/proc")
    #expect(Report(decoding: report.encoded) == report)
    // What serai_init.c writes: kind 0, step 255, two zero bytes, errno, path.
    #expect(
      Report(decoding: [0, 255, 0, 0, 2, 0, 0, 0] + Array("/x".utf8))
        == Report(isFailure: true, step: .execute, errno: .noSuchFile, object: "/x"))
    // "No such file" of a script that is there would send its reader the wrong way.
    let script = Report(isFailure: true, step: .execute, errno: .noSuchFile, object: "/x")
    #expect(script.description.contains("interpreter"))
    let text = Report(isFailure: true, step: .execute, errno: .notExecutable, object: "/x")
    #expect(text.description.contains("no script whose first line is #!"))
    #expect(Report(decoding: []) == nil && Report(decoding: [0, 99, 0, 0, 0, 0, 0, 0]) == nil)
  }
}

@Suite struct SeccompTests {
  @Test func theFilterCompilesAndFits() throws {
    let filter = try SeccompFilter.standard()
    #expect(!filter.programs.isEmpty)
    // seccomp(2): at most 4,096 instructions of 8 bytes.
    for program in filter.programs { #expect(program.count % 8 == 0 && (1...4096).contains(program.count / 8)) }
  }
}

@Suite struct IDRangePoolTests {
  @Test func everyAllocationHasARangeOfItsOwnAndKeepsIt() throws {
    var pool = try IDRangePool(firstID: 100_000, count: 3)
    let first = pool.range(for: "a")
    #expect(first == UserNamespace(firstID: 100_000, count: 65536))
    #expect(pool.range(for: "b")?.firstID == 165_536 && pool.range(for: "a") == first)
    // What was given back rests until the others are taken.
    pool.release("a")
    #expect(pool.range(for: "c")?.firstID == 231_072)
    #expect(pool.range(for: "d")?.firstID == 100_000)
    #expect(pool.range(for: "e") == nil)
    // After a restart.
    var again = try IDRangePool(firstID: 100_000, count: 3, taken: pool.taken)
    #expect(again.range(for: "b")?.firstID == 165_536 && again.range(for: "e") == nil)
    again.release("nobody")
    #expect(again.taken == pool.taken)
  }

  private func drain(_ pool: inout IDRangePool) -> [UserNamespace] {
    var all: [UserNamespace] = []
    while let range = pool.range(for: "\(all.count)") { all.append(range) }
    let ranges = pool.taken.values.flatMap(\.hostRanges).sorted { $0.lowerBound < $1.lowerBound }
    #expect(zip(ranges, ranges.dropFirst()).allSatisfy { $0.upperBound <= $1.lowerBound })
    return all
  }

  @Test func highRangesCostNoRangeOfThePoolWhereThereIsRoomOutside() throws {
    var pool = try IDRangePool(count: 40)
    pool.highIDs = IDRangePool.upperHalf
    // An allocation of release 0.2 keeps its range, and gets a high one with its next start.
    pool.taken["old"] = UserNamespace(firstID: IDRangePool.defaultFirstID)
    #expect(pool.range(for: "old") == UserNamespace(firstID: IDRangePool.defaultFirstID, firstHighID: 1 << 31))
    let all = drain(&pool)
    #expect(all.count == 39 && all.allSatisfy { $0.firstHighID > 1 << 31 })
  }

  @Test func aConfiguredPoolIsNeverLeftAndHalfOfItStaysForOrdinaryRanges() throws {
    var pool = try IDRangePool(firstID: 100_000, count: 100)
    let all = drain(&pool)
    #expect(all.count { $0.firstHighID != 0 } == 2 && all.count == 68)
    #expect(all.flatMap(\.hostRanges).allSatisfy { $0.clamped(to: pool.ids) == $0 })
  }

  @Test func subordinateIDsOfTheHostsUsersAreAvoided() throws {
    var pool = try IDRangePool(firstID: 100_000, count: 3)
    pool.highIDs = IDRangePool.upperHalf
    pool.foreignIDs = IDRangePool.subordinateIDs(
      in: "ann:100000:65536\nserai:165536:65536\nbad\nx:1:99999999999\ncontainers:2147483647:2147483648\n")
    let all = drain(&pool)
    #expect(all.map(\.firstID) == [165_536, 231_072, 100_000] && all.allSatisfy { $0.firstHighID == 0 })
  }

  @Test func namedIDsAreMappedWithinTheHighRange() {
    var ids = UserNamespace(firstID: 100_000, firstHighID: 1 << 31)
    #expect(ids.hostID(1_000_000) != nil && ids.hostID(1_000_680_000) == nil)
    let named: [UInt32] = [1_000_680_000, .max - 1, 0x7FFF_FFFF] + (1...125).map { 4_000_000_000 + $0 << 16 }
    ids.include(named + [.max, UserNamespace.reservedID, 5_000_000])
    for id in named { #expect(ids.hostID(id).flatMap(ids.extents.id(ofHost:)) == id) }
    for id in [.max, UserNamespace.reservedID, 5_000_000] { #expect(ids.hostID(id) == nil) }
    #expect(ids.extents.dropFirst().allSatisfy { $0.hostID >= 1 << 31 && $0.hostID + $0.count <= 1 << 31 + 1 << 20 })
    #expect(ids.extents.map { "\($0.id) \($0.hostID) \($0.count)\n" }.joined().utf8.count < 4096)
  }

  @Test func theHostsOwnIDsAreRefused() {
    for (first, count) in [(0, 1), (65535, 1), (65536, 0), (4_294_900_000, 2)] as [(UInt32, Int)] {
      #expect(throws: SandboxError.self) { _ = try IDRangePool(firstID: first, count: count) }
    }
  }

  @Test(.enabled(if: geteuid() == 0, "makes a user namespace: needs root"))
  func theProbeSaysWhatIsMissing() {
    #expect(UserNamespace.problem(below: "/var/tmp") == nil)
    // procfs cannot map ids.
    #expect(UserNamespace.problem(below: "/proc")?.contains("EINVAL") == true)
  }
}
