import Codec
import Glibc
import HTTP
import IsolationAttempts
import Linux
import Testing

/// What a job's `config` block changes of how its tasks are isolated, and what the node's settings allow of it.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(40))) struct IsolationOptionsTests {
  private static let once =
    "restart {\n attempts = 0\n mode = \"fail\"\n}\nreschedule {\n attempts = 0\n unlimited = false\n}"

  private func job(
    _ name: String, driver: String = "exec", script: String, config: String = "", group: String = "", task: String = ""
  ) -> String {
    shellJob(name, type: "batch", script: script, driver: driver, group: Self.once + "\n" + group, task: task)
      .replacing("command = \"/bin/sh\"", with: "command = \"/bin/sh\"\n" + config)
  }

  private func output(_ agent: Agent, _ name: String, script: String, config: String = "", task: String = "")
    async throws -> String
  {
    try await agent.submit(name, job(name, script: script, config: config, task: task))
    let done = try await agent.allocation(of: name, being: "complete")
    return try await agent.log(done, name)
  }

  private func refusal(_ agent: Agent, _ name: String, config: String, task: String = "") async throws -> String {
    try await agent.submit(name, job(name, script: "true", config: config, task: task))
    let failed = try await agent.allocation(of: name, being: "failed")
    return failed.task.messages.joined(separator: "\n")
  }

  private func agentWithRoot(_ scratch: Scratch) async throws -> Agent {
    let agent = try Agent(
      scratch, .development, clientSettings: "options = {\n \"user.denylist\" = \"Administrator\"\n}")
    try await agent.start()
    return agent
  }

  @Test func whatTheNodeAllowsIsGiven() async throws {
    try await Scratch.with { scratch in
      try Files.makeDirectories(scratch.folder + "/profiles")
      try scratch.write(
        "profiles/no-mkdir.json",
        """
        {"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [
          {"names": ["mkdir", "mkdirat"], "action": "SCMP_ACT_ERRNO", "errnoRet": 13}]}
        """)
      let agent = try Agent(
        scratch, .development,
        settings: """
          plugin "exec" {
            config {
              allow_unconfined_seccomp = true
              allow_new_privileges     = true
              allow_seccomp_log        = true
              allow_caps               = ["net_bind_service", "net_raw", "kill"]
              seccomp_profile_dir      = "\(scratch.folder)/profiles"
            }
          }
          """)
      try await agent.start()
      let flags = "grep -E '^(NoNewPrivs|Seccomp|CapBnd|CapEff):' /proc/self/status | tr -d '\\t\\n'"
      // 1 << 5 is kill, 1 << 10 net_bind_service, 1 << 13 net_raw.
      #expect(
        try await output(agent, "plain", script: flags)
          == "CapEff:0000000000000400CapBnd:0000000000000420NoNewPrivs:1Seccomp:2")
      #expect(
        try await output(agent, "open", script: flags, config: "seccomp = \"unconfined\"")
          == "CapEff:0000000000000400CapBnd:0000000000000420NoNewPrivs:1Seccomp:0")
      #expect(
        try await output(
          agent, "privileged", script: flags, config: "seccomp = \"unconfined\"\nno_new_privileges = false")
          == "CapEff:0000000000000400CapBnd:0000000000000420NoNewPrivs:0Seccomp:0")
      #expect(
        try await output(agent, "more", script: flags, config: "cap_add = [\"net_raw\"]\ncap_drop = [\"kill\"]")
          == "CapEff:0000000000002400CapBnd:0000000000002400NoNewPrivs:1Seccomp:2")
      #expect(
        try await output(agent, "less", script: flags, config: "cap_drop = [\"all\"]")
          == "CapEff:0000000000000000CapBnd:0000000000000000NoNewPrivs:1Seccomp:2")
      #expect(
        try await output(
          agent, "profile", script: "mkdir /local/x 2>&1 || echo refused; touch /local/y && echo touched",
          config: "seccomp = \"no-mkdir.json\"")
          == "mkdir: cannot create directory ‘/local/x’: Permission denied\nrefused\ntouched\n")
      let host = try FileDescriptor.open("/proc/self/ns", [.readOnly, .directory]).readSymbolicLink("ipc")
      let inside = "readlink /proc/self/ns/ipc"
      #expect(try await output(agent, "ipc", script: inside, config: "ipc_mode = \"host\"") == host + "\n")
      #expect(try await output(agent, "own-ipc", script: inside) != host + "\n")
      // More than the node allows.
      let refused = try await refusal(agent, "most", config: "cap_add = [\"sys_admin\"]")
      #expect(refused.contains("allow_caps: kill, net_bind_service, net_raw"), "\(refused)")
    }
  }

  @Test func aNodeMayAllowEveryCapability() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(
        scratch, .development, settings: "plugin \"exec\" {\n config {\n allow_caps = [\"all\"]\n }\n}")
      try await agent.start()
      // 1 << 25 is sys_time, 1 << 10 net_bind_service.
      let script = "grep CapEff /proc/self/status | tr -d '\\t\\n'"
      #expect(
        try await output(agent, "time", script: script, config: "cap_add = [\"CAP_SYS_TIME\"]")
          == "CapEff:0000000002000400")
    }
  }

  /// The kernel's log has what the audit log has, where nobody fetches it from there.
  @Test(.enabled(if: !Files.exists("/run/auditd.pid"), "an audit daemon takes the records"))
  func
    refusedCallsAreInTheAuditLogWhereAJobAsksForIt() async throws
  {
    try await Scratch.with { scratch in
      let agent = try Agent(
        scratch, .development, settings: "plugin \"exec\" {\n config {\n allow_seccomp_log = true\n }\n}")
      try await agent.start()
      // The record has the first 15 letters of the program's name.
      let name = "r" + scratch.name.suffix(10)
      func records(of name: String) async throws -> Bool {
        try await scratch.run("/usr/bin/dmesg", []).output.split(separator: "\n").contains {
          $0.contains("type=1326") && $0.contains("comm=\"\(name)\"")
        }
      }
      // The kernel drops records that come in a crowd, so both tasks go on being refused.
      func refuse(_ letter: String, _ id: String, _ config: String) async throws {
        let script = """
          cp /usr/bin/unshare /local/\(letter)\(name)
          while true; do /local/\(letter)\(name) -m true || echo refused; sleep 0.2; done
          """
        try await agent.submit(id, job(id, script: script, config: config))
        let running = try await agent.allocation(of: id, being: "running")
        try await until("\(id) is refused") { try await agent.log(running, id).contains("refused") }
      }

      try await refuse("q", "quiet", "")
      try await refuse("l", "logged", "seccomp_log = true")
      try await until("the refused call is in the log") { try await records(of: "l" + name) }
      #expect(try await !records(of: "q" + name))
    }
  }

  /// Whatever a task is among ids of its own, the host's files are as closed to it as to its user there.
  @Test func rightsOfRootReadNoFileThatIsClosedOnTheHost() async throws {
    try await Scratch.with { scratch in
      let folder = scratch.folder + "/laid-in"
      try Files.makeDirectories(folder)
      for (name, owner, permissions) in [("all", 0, 0o644), ("daemon", 1, 0o600), ("root", 0, 0o600)]
        as [(
          String, UInt32, UInt32
        )]
      {
        let file = try FileDescriptor.open("\(folder)/\(name)", [.writeOnly, .create])
        try file.writeAll(Array("\(name)\n".utf8))
        try file.setOwner(uid: owner, gid: owner)
        try file.setPermissions(permissions)
      }
      let entries = ["/bin", "/etc", "/lib", "/lib64", "/usr"].map { "\"\($0)\" = \"\($0)\"" }
      let agent = try await Agent.development(
        scratch,
        clientSettings: """
          options    = { "user.denylist" = "" }
          chroot_env = { \(entries.joined(separator: ", ")), "\(folder)" = "/laid-in" }
          """)
      let read = "cat /laid-in/all /laid-in/daemon /laid-in/root /etc/shadow 2>/dev/null; true"
      let become = "python3 -c 'import os; os.setuid(0); os.execv(\"/bin/sh\", [\"sh\", \"-c\", \"\(read)\"])'"
      #expect(try await output(agent, "plain", script: read) == "all\n")
      #expect(try await output(agent, "override", script: read, config: "cap_add = [\"dac_override\"]") == "all\n")
      #expect(try await output(agent, "setuid", script: become, config: "cap_add = [\"setuid\"]") == "all\n")
      #expect(try await output(agent, "daemon", script: read, task: "user = \"daemon\"") == "all\ndaemon\n")
      // Root has all it needs to change its private copy.
      let change = "\(read); echo more >>/laid-in/all; rm /laid-in/root; echo own >/laid-in/root; cat /laid-in/*"
      let writable = "writable_dirs = [\"/laid-in\"]"
      #expect(
        try await output(
          agent, "root", script: change + " 2>/dev/null; true", config: writable, task: "user = \"root\"")
          == "all\nall\nmore\nown\n")
      #expect(try Files.read("\(folder)/root") == Array("root\n".utf8))
    }
  }

  /// They would stay on the host for good, and belong to whichever allocation gets these ids next.
  @Test func sharedObjectsOfTheHostEndWithTheAllocation() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      let script = """
        ipcmk -M 4096 | sed 's/.*: /shm /'
        ipcmk -Q | sed 's/.*: /msg /'
        ipcmk -S 1 | sed 's/.*: /sem /'
        """
      let made = try await output(agent, "left", script: script, config: "ipc_mode = \"host\"")
        .split(separator: "\n").map { $0.split(separator: " ") }
      try #require(made.count == 3 && made.allSatisfy { $0.count == 2 }, "\(made)")
      func isLeft(_ object: [Substring]) throws -> Bool {
        let list = String(decoding: try Files.read("/proc/sysvipc/\(object[0])"), as: UTF8.self)
        return list.split(separator: "\n").contains { $0.split(separator: " ")[1] == object[1] }
      }
      try await until("the task's objects are gone") { try !made.contains(where: isLeft) }
    }
  }

  @Test func whatTheNodeDoesNotAllowIsRefusedByName() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(
        scratch, .development, settings: "plugin \"exec\" {\n config {\n allow_host_userns = false\n }\n}")
      try await agent.start()
      for (name, config, words) in [
        ("seccomp", "seccomp = \"unconfined\"", "allow_unconfined_seccomp = true"),
        ("profile", "seccomp = \"other.json\"", "seccomp_profile_dir"),
        ("audit", "seccomp_log = true", "allow_seccomp_log = true"),
        ("privileges", "no_new_privileges = false\nseccomp = \"unconfined\"", "allow_new_privileges = true"),
        ("capability", "cap_add = [\"net_admin\"]", "allow_caps"),
        ("ids", "userns = \"host\"", "allow_host_userns = false"),
      ] {
        let refused = try await refusal(agent, name, config: config)
        #expect(refused.contains(words), "\(name): \(refused)")
      }
      // What no node allows is not registered.
      for (name, config, words) in [
        ("pids", "pid_mode = \"host\"\ninit = true", "init = true needs pid_mode"),
        ("sysctl", "sysctl = { \"kernel.core_pattern\" = \"x\" }", "is the whole host's"),
      ] {
        let file = try scratch.write("\(name).nomad.hcl", job(name, script: "true", config: config))
        let refused = try await agent.serai("job", "run", file)
        #expect(refused.code == 1 && refused.errors.contains(words), "\(refused)")
      }
      let root = try await refusal(agent, "root", config: "", task: "user = \"root\"")
      #expect(root.contains("user.denylist"), "\(root)")
    }
  }

  /// A 32-bit program writes its line, or dies of its first system call where the node forbids such programs.
  @Test(arguments: [true, false]) func programsOf32BitsRunUnlessTheNodeForbidsThem(_ isAllowed: Bool) async throws {
    try await Scratch.with { scratch in
      let source = """
        void _start(void) {
          static const char text[] = "thirty-two\\n";
          long result;
          __asm__ volatile("int $0x80" : "=a"(result) : "a"(4), "b"(1), "c"(text), "d"(sizeof text - 1));
          __asm__ volatile("int $0x80" : "=a"(result) : "a"(1), "b"(0));
        }

        """
      let file = try scratch.write("program.c", source)
      // No header and no library: what every x86 compiler brings is enough.
      try Probe.run(
        "/usr/bin/cc",
        ["-m32", "-O1", "-static", "-nostdlib", "-ffreestanding", "-fno-pie", "-no-pie", "-o"]
          + ["\(scratch.folder)/program", file])
      let server = try FileServer(scratch, ["/program": try Files.read("\(scratch.folder)/program")])
      let agent = try Agent(
        scratch, .development,
        settings: isAllowed ? "" : "plugin \"exec\" {\n config {\n allow_32bit_programs = false\n }\n}")
      try await agent.start()
      let artifact = "artifact {\n source = \"\(server.address)/program\"\n destination = \"local/\"\n}"
      let text = job("small", script: "cp /local/program /tmp/p && chmod 755 /tmp/p && exec /tmp/p", task: artifact)
      try await agent.submit("small", text)
      if isAllowed {
        let done = try await agent.allocation(of: "small", being: "complete")
        #expect(try await agent.log(done, "small") == "thirty-two\n")
        #expect(!done.task.messages.contains { $0.contains("socketcall") })
        let direct: String = job("direct", script: "", task: artifact)
          .replacing(/command\s*= "[^"]*"/, with: "command = \"program\"")
        try await agent.submit("direct", direct)
        let told = try await agent.allocation(of: "direct", being: "complete")
        #expect(told.task.messages.contains { $0.contains("socketcall") }, "\(told.task.messages)")
      } else {
        let failed = try await agent.allocation(of: "small", being: "failed")
        #expect(
          failed.task.messages.contains { $0.contains("Signal: 31") && $0.contains("allow_32bit_programs") },
          "\(failed.task.messages)")
      }
    }
  }

  @Test func usersAreTheAllocationsOwnOrTheHosts() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      let map = "tr -s ' ' < /proc/self/uid_map"
      func first(_ text: String) -> UInt32? { text.split(separator: " ").dropFirst().first.flatMap { UInt32($0) } }
      let automatic = first(try await output(agent, "auto", script: map))
      let required = first(try await output(agent, "require", script: map, config: "userns = \"require\""))
      let host = first(try await output(agent, "host", script: map, config: "userns = \"host\""))
      #expect((automatic ?? 0) >= 65536 && (required ?? 0) >= 65536 && host == 0)
      #expect(automatic != required, "two allocations share their ids")
    }
  }

  /// A task's ids are added to those of its range: the highest ones must not end the agent, nor the child that starts the task.
  @Test func idsThatNoTaskCanHaveAreRefusedOrNobodys() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      let user = try await refusal(agent, "user", config: "", task: "user = \"2147483646\"")
      #expect(user.contains("the task's user namespace has no id 2147483646"), "\(user)")
      #expect(try await output(agent, "last", script: "id -u", task: "user = \"4294967294\"") == "4294967294\n")
      let template = """
        template {
          data        = "x"
          destination = "secrets/file"
          uid         = 2147483646
          gid         = 7
        }
        """
      let owner = try await output(agent, "template", script: "stat -c '%u %g' /secrets/file", task: template)
      #expect(owner == "65534 7\n")
      let host = try await output(
        agent, "host", script: "id -u; stat -c %u /secrets", config: "userns = \"host\"", task: "user = \"4294967294\"")
      #expect(host == "4294967294\n4294967294\n")
    }
  }

  @Test func aMountMayLieInADirectoryOfTheHosts() async throws {
    try await Scratch.with { scratch in
      let agent = try await agentWithRoot(scratch)
      for (name, config) in [("plain", ""), ("closed", "readonly_root = true\n")] {
        let seen = try await output(
          agent, name, script: "echo x >/etc/app/conf/x && echo mine; (echo x >/etc/x) 2>/dev/null || echo closed",
          config: config + "mount {\n type = \"tmpfs\"\n target = \"/etc/app/conf\"\n}")
        #expect(seen == "mine\nclosed\n", "\(name)")
        #expect(!Files.exists("/etc/app"))
      }
      let root = try await output(
        agent, "root", script: "(echo x >/etc/x) 2>/dev/null || echo closed",
        config: "readonly_root = true\nmount {\n type = \"tmpfs\"\n target = \"/etc/app\"\n}", task: "user = \"root\"")
      #expect(root == "closed\n")
    }
  }

  /// As documented for drivers that build a root for their tasks.
  @Test func aTemplateMayLieAmongTheHostsFiles() async throws {
    try await Scratch.with { scratch in
      let agent = try await agentWithRoot(scratch)
      let template = "template {\n data = \"mine\"\n destination = \"etc/app/conf\"\n}"
      for (name, user, config) in [
        ("nobody", "nobody", ""), ("root", "root", ""), ("host", "root", "userns = \"host\""),
        ("closed", "nobody", "readonly_root = true"),
      ] {
        let seen = try await output(
          agent, name, script: "cat /etc/app/conf; test -f /etc/passwd && echo; ls /etc/app", config: config,
          task: template + "\nuser = \"\(user)\"")
        #expect(seen == "mine\nconf\n", "\(name)")
      }
    }
  }

  @Test func limitsAreTheKernels() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      // Both layouts of cgroups: what one does not have is left out.
      let read = """
        cd /sys/fs/cgroup
        for f in memory/memory.limit_in_bytes memory/memory.memsw.limit_in_bytes memory/memory.swappiness \
          cpu/cpu.shares pids/pids.max memory.max memory.swap.max memory.oom.group cpu.weight pids.max; do
          test -r $f && echo "$f $(cat $f)"
        done; true
        """
      let seen = try await output(agent, "limits", script: read)
      let lines = Set(seen.split(separator: "\n").map(String.init))
      let memory = 64 << 20
      let threads = Int(HostProcess.text("/proc/sys/kernel/threads-max").filter(\.isNumber)) ?? 0
      let pids = min(max(threads / 2, 4096), 1 << 21)
      // The task is batch work, which an out-of-memory kill ends as a whole.
      let expected: Set<String> =
        Files.exists("/sys/fs/cgroup/cgroup.controllers")
        ? ["memory.max \(memory)", "memory.swap.max 0", "memory.oom.group 1", "pids.max \(pids)"]
        : [
          "memory/memory.limit_in_bytes \(memory)", "memory/memory.memsw.limit_in_bytes \(memory)",
          "memory/memory.swappiness 0", "cpu/cpu.shares 50", "pids/pids.max \(pids)",
        ]
      #expect(lines.isSuperset(of: expected), "\(seen)")
    }
  }

  @Test func rawExecIsOffUntilTheNodeSaysOtherwiseAndKeepsToItsSettings() async throws {
    try await Scratch.with { scratch in
      let off = try Agent(scratch, .both, label: "off")
      try await off.start()
      let file = try scratch.write("raw.nomad.hcl", job("raw", driver: "raw_exec", script: "true"))
      let outcome = try await off.serai("job", "run", file)
      #expect(outcome.code == 2 && outcome.output.contains("missing drivers"), "\(outcome)")
      try await off.terminate()

      let on = try Agent(
        scratch, .development, label: "on",
        settings: """
          plugin "raw_exec" {
            config {
              enabled          = true
              denied_host_uids = "33"
            }
          }
          """)
      try await on.start()
      try await on.submit(
        "user",
        job(
          "user", driver: "raw_exec",
          script: "id -u; cat /proc/self/oom_score_adj; grep -o '/task/[^ ]*' /proc/self/cgroup | sort -u | wc -l",
          config: "oom_score_adj = 7", task: "user = \"nobody\""))
      let done = try await on.allocation(of: "user", being: "complete")
      #expect(try await on.log(done, "user") == "65534\n7\n1\n")
      try await on.submit("denied", job("denied", driver: "raw_exec", script: "true", task: "user = \"www-data\""))
      let denied = try await on.allocation(of: "denied", being: "failed")
      #expect(denied.task.messages.contains { $0.contains("which this client denies") }, "\(denied.task.messages)")
    }
  }

  /// Groups of the host's, made by whoever runs it: what they limit holds for the task, and they stay when it has gone.
  @Test func rawExecEntersGroupsThatTheOperatorHasMade() async throws {
    try await Scratch.with { scratch in
      let isUnified = Files.exists("/sys/fs/cgroup/cgroup.controllers")
      let group = "\(scratch.name)-host/inner"
      let places = isUnified ? ["/sys/fs/cgroup"] : ["/sys/fs/cgroup/pids", "/sys/fs/cgroup/memory"]
      for place in places {
        try Files.makeDirectories("\(place)/\(group)")
        scratch.atEnd {
          rmdir("\(place)/\(group)")
          rmdir("\(place)/\(scratch.name)-host")
        }
      }
      let config =
        isUnified
        ? "cgroup_v2_override = \"\(group)\""
        : "cgroup_v1_override = {\n pids = \"\(group)\"\n memory = \"/sys/fs/cgroup/memory/\(group)\"\n}"
      let agent = try await Agent.development(scratch)
      let script = "cat /proc/self/cgroup; sleep 86400 & sleep 86400 & echo ready; wait"
      for (name, config) in [("plain", ""), ("inside", config)] {
        try await agent.submit(name, job(name, driver: "raw_exec", script: script, config: config))
        let running = try await agent.allocation(of: name, being: "running")
        try await until("\(name) is ready") { try await agent.log(running, name).hasSuffix("ready\n") }
        let log = try await agent.log(running, name)
        let lines = log.split(separator: "\n").filter { $0.contains("/\(group)") }
        #expect(lines.count == (name == "plain" ? 0 : places.count), "\(name): \(log)")
        if !isUnified && name == "inside" {
          #expect(lines.allSatisfy { $0.hasSuffix("/\(group)") }, "\(log)")
          #expect(HostProcess.text("\(places[0])/\(group)/tasks").split(separator: "\n").count >= 3)
        }
        // A command that enters is there too, and everything ends with the task.
        let entered = try await agent.succeeds("alloc", "exec", "-i=false", running.id, "cat", "/proc/self/cgroup")
        #expect(entered.split(separator: "\n").count { $0.contains("/\(group)") } == lines.count, "\(entered)")
        try await agent.stop(name)
        #expect(HostProcess.inside(cgroup: group).isEmpty && HostProcess.tasks(cgroup: scratch.name).isEmpty, "\(name)")
      }
      #expect(places.allSatisfy { Files.exists("\($0)/\(group)/cgroup.procs") }, "the operator's group was removed")
      let inner = try FileDescriptor.open("\(places[0])/\(group)", [.readOnly, .directory]).entries()
      #expect(!inner.contains { $0.kind == .directory }, "a group was left in the operator's")
      let missing = config.replacing("/inner", with: "/none")
      for (name, config, words) in [
        ("missing", missing, "there is no such group"),
        (
          "other", isUnified ? "cgroup_v1_override = { pids = \"x\" }" : "cgroup_v2_override = \"x\"",
          isUnified ? "this host has cgroup v2" : "this host has cgroup v1"
        ),
      ] {
        try await agent.submit(name, job(name, driver: "raw_exec", script: "true", config: config))
        let failed = try await agent.allocation(of: name, being: "failed")
        #expect(failed.task.messages.contains { $0.contains(words) }, "\(failed.task.messages)")
      }
    }
  }

  /// What this node's kernel cannot limit: its attributes say why, and the job is not placed there.
  @Test func aJobThatNeedsALimitGoesWhereTheKernelHasIt() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      let node = try #require(try await agent.get("/v1/nodes").arrayValue?.first?["ID"]?.stringValue)
      let attributes = try await agent.get("/v1/node/\(node)")["Attributes"]
      for (option, config) in [
        ("io_weight", "io_weight = 300"), ("hugepages", "hugepages = { \"2MB\" = 4 }"),
        ("cpu_hard_limit", "cpu_hard_limit = true"),
      ] {
        let name = option.replacing("_", with: "-")
        let words = try #require(attributes?["os.cgroups.limit.\(option)"]?.stringValue, "\(option)")
        if words == "true" {
          let read =
            "cat /sys/fs/cgroup/*/cpu.cfs_quota_us /sys/fs/cgroup/{io.weight,hugetlb.2MB.max,cpu.max} 2>/dev/null"
          _ = try await output(agent, name, script: read + "; true", config: config)
        } else {
          #expect(words.contains("controller") || words.contains("kernel"), "\(option): \(words)")
          let file = try scratch.write("\(name).nomad.hcl", job(name, script: "true", config: config))
          let outcome = try await agent.serai("job", "run", file)
          #expect(outcome.code == 2 && outcome.output.contains("os.cgroups.limit.\(option)"), "\(outcome)")
        }
      }
    }
  }

  /// A task's /secrets is in memory, and only the agent that made it has it open: the next agent must find it.
  @Test func aTemplateInSecretsIsRenderedAgainByTheNextAgent() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      try await agent.start()
      try await agent.submit(
        "secret",
        shellJob(
          "secret", script: "echo one > /alloc/data/in; while true; do cat /secrets/out; sleep 0.1; done",
          task: """
            template {
              destination = "secrets/out"
              data        = "{{ file \\"/alloc/data/in\\" }}"
              change_mode = "noop"
              splay       = "10ms"
            }
            """
        ).replacing(
          "task \"secret\" {",
          with: """
            task "first" {
              lifecycle {
                hook = "prestart"
              }
              driver = "exec"
              config {
                command = "/bin/sh"
                args    = ["-c", "echo one > /alloc/data/in"]
              }
            }
            task "secret" {
            """))
      let allocation = try await agent.allocation(of: "secret", being: "running")
      func write(_ text: String) async throws {
        try await agent.succeeds(
          "exec", "-i=false", "-task", "secret", allocation.short, "sh", "-c", "echo \(text) > /alloc/data/in")
      }
      func said(_ text: String) async throws -> Bool {
        try await agent.log(allocation, "secret").split(separator: "\n").contains(Substring(text))
      }
      try await until("the first text is there") { try await said("one") }
      try await write("two")
      try await until("it is rendered again") { try await said("two") }
      try await agent.kill()
      try await agent.start()
      try await write("three")
      try await until("the next agent renders it again") { try await said("three") }
      let now = try await agent.allocation(of: "secret", being: "running")
      #expect(now.id == allocation.id && now.tasks["secret"]?.restarts == 0)
      // Still in memory alone.
      #expect(HostProcess.text("\(agent.dataFolder)/alloc/\(allocation.id)/secret/secrets/out") == "")
    }
  }
}
