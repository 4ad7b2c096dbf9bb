import Codec
import Glibc
import HTTP
import Linux
import Testing

/// What the tasks of jobs share with the host and with each other, by namespace, id and process; how they end.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(40))) struct IsolationJobTests {
  private static let once =
    "restart {\n attempts = 0\n mode = \"fail\"\n}\nreschedule {\n attempts = 0\n unlimited = false\n}"
  private static let kinds = ["mnt", "pid", "ipc", "uts", "cgroup", "user", "net"]
  private static let rawExec = "plugin \"raw_exec\" {\n config {\n enabled = true\n }\n}"

  private func task(_ name: String, driver: String = "exec", config: String = "", script: String, more: String = "")
    -> String
  {
    """
    task "\(name)" {
      driver = "\(driver)"
      config {
        command = "/bin/sh"
        args    = ["-c", <<-EOS
    \(script)
        EOS
        ]
        \(config)
      }
      \(more)
      resources {
        cpu    = 50
        memory = 64
      }
    }

    """
  }

  private func job(_ name: String, _ tasks: String, group: String = "") -> String {
    "job \"\(name)\" {\n type = \"batch\"\n group \"g\" {\n \(Self.once)\n \(group)\n \(tasks)\n }\n}\n"
  }

  // MARK: - Namespaces

  private static let links = "for n in \(kinds.joined(separator: " ")); do readlink /proc/self/ns/$n; done"

  private func namespaces(_ log: String) throws -> [String: String] {
    let lines = log.split(separator: "\n").map(String.init)
    try #require(lines.count == Self.kinds.count, "\(log)")
    return Dictionary(uniqueKeysWithValues: zip(Self.kinds, lines))
  }

  @Test(arguments: ["auto", "require", "host"]) func tasksOfJobsHaveNamespacesOfTheirOwn(_ userns: String) async throws
  {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .development, settings: Self.rawExec)
      try await agent.start()
      let directory = try FileDescriptor.open("/proc/self/ns", [.readOnly, .directory])
      let host = try Dictionary(uniqueKeysWithValues: Self.kinds.map { ($0, try directory.readSymbolicLink($0)) })
      let config = "userns = \"\(userns)\""
      // Both run until both have been read: a number that has gone can be another's.
      let script = Self.links + "\nwhile ! test -e /alloc/data/enough; do sleep 0.1; done"
      for name in ["one", "two"] {
        let tasks = ["a", "b"].map { task($0, config: config, script: script) }.joined()
        try await agent.submit(name, job(name, tasks, group: "network {\n mode = \"none\"\n}"))
      }
      var seen: [String: [String: String]] = [:]
      for name in ["one", "two"] {
        let allocation = try await agent.allocation(of: name, being: "running")
        for task in ["a", "b"] {
          try await until("\(name).\(task) has looked") {
            try await agent.log(allocation, task).split(separator: "\n").count == Self.kinds.count
          }
          seen["\(name).\(task)"] = try namespaces(try await agent.log(allocation, task))
        }
        // A command that enters a task is where the task is.
        let entered = try await agent.succeeds(
          "alloc", "exec", "-i=false", "-task", "a", allocation.id, "/bin/sh", "-c", Self.links)
        #expect(try namespaces(entered) == seen["\(name).a"])
      }
      for (task, inside) in seen {
        for kind in Self.kinds {
          let isHosts = kind == "user" && userns == "host"
          #expect((inside[kind] == host[kind]) == isHosts, "\(task) \(kind): \(inside[kind] ?? "none")")
        }
      }
      for kind in Self.kinds where !(kind == "user" && userns == "host") {
        // Of one allocation they share the network, and nothing else; of two, nothing.
        #expect((seen["one.a"]?[kind] == seen["one.b"]?[kind]) == (kind == "net"), "\(kind)")
        #expect(seen["one.a"]?[kind] != seen["two.a"]?[kind] && seen["one.a"]?[kind] != seen["two.b"]?[kind], "\(kind)")
      }
      for name in ["one", "two"] {
        let allocation = try await agent.allocation(of: name, being: "running")
        // The task may end first and take the command with it.
        _ = try await agent.serai(
          "alloc", "exec", "-i=false", "-task", "a", allocation.id, "touch", "/alloc/data/enough")
        _ = try await agent.allocation(of: name, being: "complete")
      }
      // The control: a task without isolation is where the host is.
      try await agent.submit("raw", job("raw", task("a", driver: "raw_exec", script: Self.links)))
      let raw = try await agent.allocation(of: "raw", being: "complete")
      #expect(try namespaces(try await agent.log(raw, "a")) == host)
    }
  }

  // MARK: - Ids

  private struct IDs: Sendable, CustomTestStringConvertible {
    var userns: String
    var user: String
    var testDescription: String { "userns \(userns), user \(user)" }
  }
  private static let ids = ["auto", "require", "host"].flatMap { userns in
    ["nobody", "root"].map { IDs(userns: userns, user: $0) }
  }

  /// Who a task is on the host, who its files belong to on disk, and what its users may do to the host's.
  @Test func usersAreSomebodyElseOnTheHostUnlessAskedOtherwise() async throws {
    try await Scratch.with { scratch in
      let folder = scratch.folder + "/volume"
      try Files.makeDirectories(folder, permissions: 0o755)
      for (name, mode) in [("public", 0o644), ("private", 0o600), ("group", 0o640)] as [(String, UInt32)] {
        try Files.replace("\(folder)/\(name)", with: Array(name.utf8), permissions: mode)
      }
      let agent = try Agent(
        scratch, .development,
        settings: "plugin \"exec\" {\n config {\n allow_host_paths = [\"\(folder)\"]\n }\n}",
        clientSettings: "options = {\n \"user.denylist\" = \"Administrator\"\n}")
      try await agent.start()
      let script = """
        head -1 /proc/self/uid_map | tr -s ' '; id -u; echo mine > /local/mine; echo shared > /alloc/data/shared
        cat /host/public /host/private 2>&1; cat /host/group 2>&1
        unshare --user true 2>&1; cat /proc/sys/user/max_user_namespaces
        echo ready; while :; do sleep 0.1; done
        """
      let bind = "mount {\n source = \"\(folder)\"\n target = \"/host\"\n readonly = true\n}"
      for cell in Self.ids {
        let name = "\(cell.userns)-\(cell.user)"
        try await agent.submit(
          name,
          job(
            name,
            task("t", config: "userns = \"\(cell.userns)\"\n\(bind)", script: script, more: "user = \"\(cell.user)\"")))
        let allocation = try await agent.allocation(of: name, being: "running")
        try await until("\(name) is ready", orSay: { "\((try? await agent.log(allocation, "t")) ?? "")" }) {
          try await agent.log(allocation, "t").hasSuffix("ready\n")
        }
        let lines = try await agent.log(allocation, "t").split(separator: "\n").map(String.init)
        let map = lines[0].split(separator: " ").compactMap { UInt32($0) }
        let inside: UInt32 = cell.user == "root" ? 0 : 65534
        #expect(lines[1] == "\(inside)")
        let isMapped = cell.userns != "host"
        #expect(isMapped ? map.count == 3 && map[1] >= 65536 && map[2] == 65536 : map == [0, 0, .max], "\(lines[0])")
        // The host's view of its processes.
        let processes = HostProcess.tasks(cgroup: scratch.name).filter {
          $0.arguments.contains { $0.contains("echo ready") }
        }
        let pid = try #require(processes.last?.pid, "\(HostProcess.tasks(cgroup: scratch.name))")
        let owner = HostProcess.text("/proc/\(pid)/status").split(separator: "\n").first { $0.hasPrefix("Uid:") } ?? ""
        let expected = (isMapped ? map[1] : 0) + inside
        #expect(
          owner.split(separator: "\t").dropFirst().allSatisfy { UInt32($0) == expected },
          "\(cell.testDescription): \(owner)")
        // On disk they are the ids that the task sees.
        for file in ["t/local/mine", "alloc/data/shared"] {
          let status = try FileStatus.of("\(agent.dataFolder)/alloc/\(allocation.id)/\(file)")
          #expect(status.uid == inside, "\(name) \(file): \(status.uid)")
        }
        // A file of the host's root is readable to root with host ids alone; a public one to all.
        let log = lines.joined(separator: "\n")
        #expect(log.contains("public"))
        let isHostsRoot = cell.user == "root" && !isMapped
        #expect(log.contains("/host/private: Permission denied") != isHostsRoot, "\(name): \(log)")
        #expect(log.contains("/host/group: Permission denied") != isHostsRoot, "\(name): \(log)")
        #expect(log.contains("unshare failed: Operation not permitted"), "\(name): \(log)")
        if isMapped { #expect(lines.suffix(2).first == "0", "\(name): nested user namespaces: \(log)") }
        try await agent.stop(name)
      }
      // A directory of the host that it may write to: reason enough for the host's ids, unless others are required.
      for (userns, isMapped) in [("auto", false), ("require", true)] {
        let name = "writes-\(userns)"
        let config = "userns = \"\(userns)\"\n" + bind.replacing("readonly = true", with: "")
        try await agent.submit(name, job(name, task("t", config: config, script: "tr -s ' ' < /proc/self/uid_map")))
        let done = try await agent.allocation(of: name, being: "complete")
        let map = try await agent.log(done, "t").split(separator: " ").compactMap { UInt32($0) }
        #expect(map.count > 1 && (map[1] >= 65536) == isMapped, "\(name): \(map)")
        #expect(
          done.task.messages.contains { $0.contains("host's user ids: /host") } != isMapped, "\(done.task.messages)")
      }
    }
  }

  /// Who it is by the kernel's word, and what only it may read.
  @Test func aTaskIsNobodyAndItsSecretsAreItsOwn() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      let own = """
        grep -E '^(Uid|Gid|Groups|NoNewPrivs|Seccomp):' /proc/self/status | tr -s '\t ' ' '
        cp /bin/true /secrets/true && chmod 755 /secrets/true; /secrets/true 2>&1 || echo "no program $?"
        head -c 2097152 /dev/zero > /secrets/fill 2>/dev/null || echo full; rm -f /secrets/*
        echo mine > /secrets/key; echo end; while ! test -e /alloc/data/enough; do sleep 0.1; done
        """
      let other = """
        while ! test -e /alloc/data/look; do sleep 0.1; done
        find /alloc /secrets / -maxdepth 3 -name key 2>/dev/null; ls -d /alloc/a /a /alloc/../a 2>/dev/null
        cat /proc/*/root/secrets/key 2>/dev/null; ls /secrets; echo end
        """
      let tasks = task("a", script: own) + task("b", script: other)
      try await agent.submit("secrets", job("secrets", tasks))
      let running = try await agent.allocation(of: "secrets", being: "running")
      try await until("it has written") { try await agent.log(running, "a").hasSuffix("end\n") }
      let log = try await agent.log(running, "a")
      let lines = log.split(separator: "\n").map { $0.last == " " ? $0.dropLast() : $0 }
      for line in [
        "Uid: 65534 65534 65534 65534", "Gid: 65534 65534 65534 65534", "Groups:", "NoNewPrivs: 1", "Seccomp: 2",
        "no program 126", "full",
      ] {
        #expect(lines.contains { $0 == line }, "\(line): \(log)")
      }
      // The control: the file is there, for a command that enters the task.
      let key = try await agent.succeeds("alloc", "exec", "-i=false", "-task", "a", running.id, "cat", "/secrets/key")
      #expect(key == "mine\n")
      try await agent.succeeds("alloc", "exec", "-i=false", "-task", "a", running.id, "touch", "/alloc/data/look")
      try await until("the other has looked") { try await agent.log(running, "b").hasSuffix("end\n") }
      #expect(try await agent.log(running, "b") == "api.sock\nend\n")
      _ = try await agent.serai("alloc", "exec", "-i=false", "-task", "a", running.id, "touch", "/alloc/data/enough")
      _ = try await agent.allocation(of: "secrets", being: "complete")
    }
  }

  // MARK: - Processes of the host

  @Test func aTaskSeesTheHostsProcessesWhereItAsksForThemAndCannotTouchThem() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      // Somebody of the host whom the task could be: the same user, the same rights.
      var request = SpawnRequest(
        path: "/usr/bin/setpriv",
        arguments: ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "sleep", "86400"],
        environment: ["PATH=/usr/bin:/bin", "SECRET=of-the-host"])
      request.newSession = true
      let victim = try request.start()
      scratch.atEnd {
        kill(victim, SIGKILL)
        waitpid(victim, nil, 0)
      }
      let priority = getpriority(__priority_which_t(PRIO_PROCESS.rawValue), UInt32(victim))
      let script = """
        test -d /proc/\(victim) && echo seen
        kill \(victim) 2>/dev/null && echo killed
        tr '\\0' '\\n' < /proc/\(victim)/environ 2>/dev/null | grep SECRET
        readlink /proc/\(victim)/fd/0; readlink /proc/\(victim)/root; ls /proc/\(victim)/root/ 2>/dev/null | head -1
        for f in oom_score_adj coredump_filter clear_refs; do (echo 1 > /proc/\(victim)/$f) 2>/dev/null && echo wrote $f; done
        renice 5 \(victim) >/dev/null 2>&1 && echo reniced
        test -d /proc/\(victim) && renice -n 15 -u nobody >/dev/null 2>&1
        taskset -p 1 \(victim) >/dev/null 2>&1 && echo moved
        prlimit --pid \(victim) --nofile=9:9 2>/dev/null && echo limited
        echo $$ ; sleep 86400 & sleep 86400 & echo end
        """
      for (name, config) in [
        ("auto", "pid_mode = \"host\""), ("ids", "pid_mode = \"host\"\nuserns = \"host\""), ("own", ""),
      ] {
        try await agent.submit(name, job(name, task("t", config: config, script: script)))
        let done = try await agent.allocation(of: name, being: "complete")
        let lines = try await agent.log(done, "t").split(separator: "\n").map(String.init)
        let sees: Bool = name == "auto" || (name == "ids" && Landlock.version ?? 0 >= 6)
        #expect((lines.first == "seen") == sees, "\(name): \(lines)")
        #expect(lines.count == (sees ? 3 : 2) && lines.last == "end", "\(name): \(lines)")
        let limits = HostProcess.text("/proc/\(victim)/limits").split(separator: "\n").first {
          $0.contains("open files")
        }
        #expect(
          limits?.contains(" 9 ") == false && HostProcess.text("/proc/\(victim)/oom_score_adj") == "0\n", "\(name)")
        // With ids of its own the task may well change what runs as its nobody: itself.
        #expect(getpriority(__priority_which_t(PRIO_PROCESS.rawValue), UInt32(victim)) == priority, "\(name)")
        #expect(kill(victim, 0) == 0 && waitpid(victim, nil, WNOHANG) == 0, "the task has killed a process of the host")
        // Those that it left behind have ended with it, although no namespace of theirs did.
        #expect(HostProcess.tasks(cgroup: scratch.name).isEmpty, "\(name)")
      }
    }
  }

  // MARK: - Ends

  @Test func everyWayToEndIsReportedAsItWas() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      func terminated(_ name: String, _ script: String, config: String = "") async throws -> [String: String] {
        try await agent.submit(name, job(name, task("t", config: config, script: script)))
        let ended = try await agent.allocation(of: name, "has ended") { ["complete", "failed"].contains($0.status) }
        let event = try #require(ended.task.events.last { $0["Type"] == "Terminated" }, "\(ended.task.messages)")
        #expect((event["Time"]?.intValue ?? 0) > 0)
        var details: [String: String] = [:]
        for (key, value) in event["Details"]?.objectValue?.members ?? [] { details[key] = value.stringValue }
        return details
      }
      for code in [0, 1, 2, 42, 126, 127, 128, 200, 255] {
        let seen = try await terminated("code-\(code)", "exit \(code)")
        #expect(
          seen["exit_code"] == "\(code)" && seen["signal"] == "0" && seen["oom_killed"] == "false", "\(code): \(seen)")
      }
      for number in [
        SIGHUP, SIGINT, SIGQUIT, SIGILL, SIGTRAP, SIGABRT, SIGBUS, SIGFPE, SIGKILL, SIGUSR1, SIGSEGV, SIGPIPE,
        SIGALRM, SIGTERM, SIGSYS, SIGXCPU,
      ] {
        let seen = try await terminated("signal-\(number)", "kill -\(number) $$; sleep 5")
        #expect(seen["exit_code"] == "\(128 + number)" && seen["signal"] == "\(number)", "signal \(number): \(seen)")
      }
      let memory = try await terminated("memory", "exec tail /dev/zero")
      #expect(memory["oom_killed"] == "true" && memory["exit_code"] == "137" && memory["signal"] == "9", "\(memory)")
      #expect(memory["exit_message"]?.contains("its memory limit of 64 MiB") == true, "\(memory)")
      let core = try await terminated(
        "core", "cd /local; kill -SEGV $$; sleep 5", config: "ulimit {\n core = \"1048576\"\n}")
      #expect(core["signal"] == "11", "\(core)")
      // What cannot be started says which step failed, and where it looked.
      for (name, command, words) in [
        ("absent", "/usr/bin/no-such-program", ["no-such-program", "ENOENT"]),
        ("unknown", "no-such-program", ["/local/no-such-program", "/usr/bin/no-such-program", "in the task's root"]),
        ("unexecutable", "/etc/passwd", ["/etc/passwd", "EACCES"]),
      ] {
        let text = job(name, task("t", script: "true")).replacing(
          "command = \"/bin/sh\"", with: "command = \"\(command)\"")
        try await agent.submit(name, text)
        let failed = try await agent.allocation(of: name, being: "failed")
        let messages = failed.task.messages.joined(separator: "\n")
        for word in words { #expect(messages.contains(word), "\(name): \(messages)") }
      }
    }
  }
}
