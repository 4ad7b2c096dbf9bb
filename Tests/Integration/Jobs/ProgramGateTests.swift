import Glibc
import Linux
import Testing

private let hasBindHooks: Bool = (try? Proc.mounts().contains { $0.type == "cgroup2" }) == true

/// What an `exec` task reaches of the host, tried on objects and ports of the test's own.
@Suite(.enabled(if: isRoot, needsRoot)) struct ProgramGateTests {
  private static let once: String = "restart { attempts = 0 }\nreschedule { attempts = 0 }\n"

  /// What a batch job prints, and its events.
  private func run(
    _ agent: Agent, _ name: String, _ script: String, config: String, task: String = "", group: String = ""
  ) async throws -> (output: String, events: String) {
    let job: String = shellJob(name, type: "batch", script: script, group: Self.once + group, task: task)
    try await agent.submit(name, job.replacing("command = ", with: config + "\ncommand = "))
    let ended = try await agent.allocation(of: name, "it ends") { ["complete", "failed"].contains($0.status) }
    return (ended.status == "failed" ? "failed" : try await agent.log(ended, name), "\(ended.task.messages)")
  }

  /// A script that says what it reaches of a semaphore and a process of the host's user 4242.
  private func probe(_ scratch: Scratch) async throws -> String {
    let user: [String] = ["--reuid=4242", "--regid=4242", "--clear-groups"]
    let made: Outcome = try await scratch.run("/usr/bin/setpriv", user + ["ipcmk", "-S", "1", "-p", "600"])
    let id: String = made.output.filter(\.isNumber)
    try #require(!id.isEmpty, "\(made)")
    scratch.atEnd { try await scratch.shell("ipcrm -s \(id) || true") }
    let pid: Int32 = try scratch.launch("/usr/bin/setpriv", user + ["sleep", "300"]).pid
    try await until("the process is that user's") { HostProcess.text("/proc/\(pid)/comm") == "sleep\n" }
    return
      "ipcrm -s \(id) && echo IPC; kill -0 \(pid) && echo SIGNAL; ls /proc/\(pid)/root/ >&2 && echo FILES; echo ran"
  }

  @Test func noWayToTheHostsIDsLeadsToItsUsers() async throws {
    try await Scratch.with { scratch in
      let script: String = try await probe(scratch)
      for name in ["volume", "bound"] { try Files.makeDirectories("\(scratch.folder)/\(name)") }
      let agent = try Agent(
        scratch, .development,
        settings: """
          plugin "exec" {
            config {
              allow_caps               = ["ipc_owner", "kill"]
              allow_host_paths         = ["\(scratch.folder)/bound"]
              allow_unconfined_seccomp = true
            }
          }
          """,
        clientSettings: """
          host_volume "plain" { path = "\(scratch.folder)/volume" }
          host_volume "unmappable" { path = "/sys/kernel/mm" }
          """)
      try await agent.start()
      func volume(_ name: String) -> String { "volume \"v\" {\n type = \"host\"\n source = \"\(name)\"\n}" }
      let (user, hostIDs): (String, String) = ("user = \"4242\"\n", "userns = \"host\"\n")
      let mount: String = user + "volume_mount {\n volume = \"v\"\n destination = \"/v\"\n"
      let ways: [(config: String, task: String, group: String, event: String)] = [
        ("", user, "", "Exit Code: 0"), (hostIDs, "", "", "Exit Code: 0"), (hostIDs, user, "", "own ipc namespace"),
        (hostIDs + "seccomp = \"unconfined\"", user, "", "own pid namespace"),
        ("cap_add = [\"ipc_owner\"]", "", "", "keeps ids of its own"),
        ("mount {\n source = \"\(scratch.folder)/bound\"\n target = \"/b\"\n}", user, "", "own ipc namespace"),
        ("", mount + "}", volume("unmappable"), "own ipc namespace"),
        ("", mount + "propagation_mode = \"host-to-task\"\n}", volume("plain"), "own ipc namespace"),
      ]
      let shared: String = "ipc_mode = \"host\"\n pid_mode = \"host\"\n"
      try await withThrowingTaskGroup(of: Void.self) { tasks in
        for (index, way) in ways.enumerated() {
          tasks.addTask {
            let seen = try await run(
              agent, "way\(index)", script, config: shared + way.config, task: way.task, group: way.group)
            #expect(seen.output == "ran\n" && seen.events.contains(way.event), "\(way): \(seen)")
          }
        }
        try await tasks.waitForAll()
      }
      let passwd: String = "template {\n data = \"nobody:x:4242:4242::/:/bin/sh\"\n destination = \"etc/passwd\"\n}"
      let renamed = try await run(agent, "renamed", script, config: shared + hostIDs, task: passwd)
      #expect(renamed.output == "failed" && renamed.events.contains("the id 4242"), "\(renamed)")
      let nobody = try await run(agent, "nobody", "readlink /proc/self/ns/ipc", config: shared + hostIDs)
      #expect(nobody.output == (try Files.readLink("/proc/self/ns/ipc") ?? "") + "\n", "\(nobody)")
    }
  }

  @Test func theOperatorAllowsOneModeAndRefusesTheOther() async throws {
    try await Scratch.with { scratch in
      let script: String = try await probe(scratch)
      let agent = try Agent(
        scratch, .development,
        settings: "plugin \"exec\" {\n config {\n allowed_modes {\n ipc = [\"host\"]\n pid = []\n}\n}\n}")
      try await agent.start()
      let allowed = try await run(
        agent, "ipc", script, config: "ipc_mode = \"host\"\n userns = \"host\"", task: "user = \"4242\"")
      #expect(allowed.output == "IPC\nran\n", "\(allowed)")
      #expect(try await run(agent, "pid", "true", config: "pid_mode = \"host\"").events.contains("allowed_modes"))
    }
  }

  @Test(.enabled(if: hasBindHooks, "it needs cgroup v2")) func noTaskTakesTheAgentsPortsWhileItIsDown() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      try await agent.start()
      let otherPort = try FreePorts.next()
      let program: String = """
        import os, socket, time
        while not os.path.exists("/local/go"): time.sleep(0.05)
        for port in \(agent.httpPort), \(agent.rpcPort), \(otherPort):
            s = socket.socket()
            s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try: s.bind(("127.0.0.1", port)); print("bound", flush=True)
            except PermissionError: print("refused", flush=True)
        time.sleep(600)
        """
      try await agent.submit("early", shellJob("early", script: "exec python3 -c '\n\(program)'"))
      let id = try await agent.allocation(of: "early", being: "running").id
      try await agent.restart()
      try await agent.kill()

      let folder = "\(agent.dataFolder)/alloc/\(id)"
      try Files.replace(folder + "/early/local/go", with: [])
      try await until("the task has tried") {
        HostProcess.text(folder + "/alloc/logs/early.stdout.0") == "refused\nrefused\nbound\n"
      }
      try await agent.start()
    }
  }

  @Test func anAgentThatCannotStartNamesTheTaskOnItsPort() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      try await agent.start()
      // The task holds the port that the agent is configured to use next.
      let port = try FreePorts.next()
      let program: String = """
        import socket, time
        s = socket.socket()
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        s.bind(("127.0.0.1", \(port)))
        s.listen()
        print("listening", flush=True)
        time.sleep(600)
        """
      try await agent.submit("other", shellJob("other", script: "exec sleep 600"))
      try await agent.submit("early", shellJob("early", script: "exec python3 -c '\n\(program)'"))
      _ = try await agent.allocation(of: "other", being: "running")
      let id: String = try await agent.allocation(of: "early", being: "running").id
      try await agent.kill()
      let output: String = "\(agent.dataFolder)/alloc/\(id)/alloc/logs/early.stdout.0"
      try await until("the task has the port") { HostProcess.text(output) == "listening\n" }
      let original: String = HostProcess.text("\(scratch.folder)/agent.hcl")
      try scratch.write("agent.hcl", original.replacing("http = \(agent.httpPort)", with: "http = \(port)"))
      try agent.launch()
      _ = try await agent.waitForEnd()
      let line: Substring = try #require(agent.logText.split(separator: "\n").last { $0.contains("failed to start") })
      let holder: String = "of allocation \(id) listens on the http port \(port)"
      #expect(line.contains(holder) && line.contains("early") && !line.contains("other\\"), "\(line)")
      let doctor: Outcome = try await scratch.run(
        try Programs.path("serai"), ["doctor", "-config", "\(scratch.folder)/agent.hcl"],
        environment: ["NOMAD_ADDR": "http://127.0.0.1:\(agent.rpcPort)"])
      #expect(doctor.output.contains(holder), "\(doctor)")
      let advised: Substring? = line.split(separator: "kill -9 ").last?.prefix(while: \.isNumber)
      let pid: Int32 = try #require(advised.flatMap { Int32($0) })
      try #require(HostProcess.tasks(cgroup: scratch.name).contains { $0.pid == pid })
      kill(pid, SIGKILL)
      try await until("it has ended") { !Files.exists("/proc/\(pid)") }
      try scratch.write("agent.hcl", original)
      try await agent.start()
    }
  }
}
