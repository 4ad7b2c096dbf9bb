import Codec
import Glibc
import Linux
import Testing

/// What systemd asks of an agent, without systemd. `make test-long NAME=install` has the real one.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct ServiceManagerTests {
  private static let listener = """
    import socket, sys
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    listener.bind(sys.argv[1].replace("@", "\\0"))
    print("bound", flush=True)
    while True: print(listener.recv(4096).decode(), flush=True)
    """

  @Test(arguments: [false, true]) func theAgentReportsItsStates(isAbstract: Bool) async throws {
    try await Scratch.with { scratch in
      let socket = isAbstract ? "@" + scratch.name : scratch.folder + "/notify"
      let log = try scratch.launch("/usr/bin/python3", ["-c", Self.listener, socket]).log
      func lines() -> [Substring] { HostProcess.text(log).split(separator: "\n") }
      func states() -> [Substring] { lines().filter { $0.hasSuffix("=1") && $0 != "WATCHDOG=1" } }
      try await until("the socket is bound") { lines().contains("bound") }
      let agent = try Agent(scratch, .server, environment: ["NOTIFY_SOCKET": socket, "WATCHDOG_USEC": "150000"])
      try agent.launch()
      try await until("the agent is ready") { states() == ["READY=1"] }
      _ = try await agent.get("/v1/agent/self")
      try await until("the watchdog is fed") { lines().count { $0 == "WATCHDOG=1" } >= 3 }
      try agent.signal(SIGUSR1)
      try await until("the metrics are printed") { agent.logText.contains("nomad_nomad_raft_applied_index") }
      try agent.signal(SIGHUP)
      try await until("it has reloaded") { states().count == 3 }
      try scratch.write("agent.hcl", "nonsense {")
      try agent.signal(SIGHUP)
      try await until("a failed reload ends too") { states().count == 5 }
      #expect(try await agent.terminate().exitCode == 0)
      try await until("it has said that it stops") { states().count == 6 }
      #expect(states() == ["READY=1", "RELOADING=1", "READY=1", "RELOADING=1", "READY=1", "STOPPING=1"])
    }
  }

  @Test func aStalledAgentSaysSoStarvesTheWatchdogAndObeysSIGTERM() async throws {
    try await Scratch.with { scratch in
      let socket = "@" + scratch.name
      let log = try scratch.launch("/usr/bin/python3", ["-c", Self.listener, socket]).log
      func feedings() -> Int { HostProcess.text(log).split(separator: "\n").count { $0 == "WATCHDOG=1" } }
      try await until("the socket is bound") { HostProcess.text(log).contains("bound") }
      let agent = try Agent(scratch, .server, environment: ["NOTIFY_SOCKET": socket, "WATCHDOG_USEC": "600000"])
      try await agent.start()
      try await until("the watchdog is fed") { feedings() >= 3 }
      #expect(!agent.logText.contains("stalled"))

      try await scratch.stallCore(of: agent)
      try await until("the agent reports its stall", every: .milliseconds(200)) {
        agent.logText.contains("the agent has stalled")
      }
      let before = feedings()
      // An agent that responds would feed the watchdog five times in this second.
      try await Task.sleep(for: .seconds(1))
      #expect(feedings() == before)
      #expect(try await agent.terminate().exitCode == 1)
    }
  }

  @Test func aServerRunsWithoutRootAndUnderTheNameNomad() async throws {
    try await Scratch.with { scratch in
      // The build folder may be closed to other users.
      let prepare = "mkdir -m 777 agent && install \"$0\" serai && ln -s serai nomad"
      try #require(try await scratch.run("/bin/sh", ["-c", prepare, try Programs.path("serai")]).code == 0)
      let agent = try Agent(
        scratch, .server, dataFolder: scratch.folder + "/agent/data",
        launcher: ["/usr/bin/setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"])
      agent.use(program: scratch.folder + "/nomad")
      try await agent.start()
      let job = try scratch.write("job.hcl", shellJob("waits", script: "true"))
      let run = try await scratch.run(
        scratch.folder + "/nomad", ["job", "run", "-detach", "-address", agent.address, job])
      try #require(run.code == 0, "\(run)")
      try await agent.restart()
      #expect(try await agent.get("/v1/job/waits")["Status"] == "pending")
      #expect(try FileStatus.of(agent.dataFolder + "/server").uid == 65534)
    }
  }

  /// A stand-in for the agent's unit is a group in every hierarchy. All in it are killed, as with KillMode=control-group.
  @Test func tasksOutliveTheAgentsUnitInACgroupParentThatIsAPath() async throws {
    try await Scratch.with { scratch in
      let unit = scratch.name + "/unit"
      let hierarchies = Proc.mounts(in: HostProcess.text("/proc/self/mountinfo"))
        .filter { $0.type == "cgroup2" || $0.superOptions.contains("name=systemd") }.map(\.target)
      let enter = hierarchies.map { "mkdir -p \($0)/\(unit) && echo 0 >\($0)/\(unit)/cgroup.procs && " }.joined()
      let agent = try Agent(
        scratch, .both, clientSettings: "cgroup_parent = \"/\(scratch.name)/first\"", namesCgroup: false,
        launcher: ["/bin/sh", "-c", enter + "exec \"$@\"", "sh"])
      try await agent.start()
      try await agent.submit("stays", shellJob("stays", script: "exec sleep 1000"))
      _ = try await agent.allocation(of: "stays", being: "running")
      func tasks() -> Set<Int32> { Set(HostProcess.tasks(cgroup: scratch.name + "/first").map(\.pid)) }
      try await until("the task runs") { tasks().count == 1 }
      let (before, supervisor) = (tasks(), try #require(agent.supervisor))
      for process in HostProcess.inside(cgroup: unit) { kill(process.pid, SIGKILL) }
      _ = try await agent.waitForEnd()
      // Running tasks keep their group when the option changes.
      try scratch.write(
        "agent.hcl", HostProcess.text(scratch.folder + "/agent.hcl").replacing("/first", with: "/second"))
      try await agent.start()
      #expect(tasks() == before && agent.supervisor == supervisor)
      #expect(agent.logText.contains("cgroup=\(scratch.name)/first next=\(scratch.name)/second"))
      try await agent.stop("stays")
    }
  }

  @Test func aReloadChangesWhatTheNodeOffers() async throws {
    try await Scratch.with { scratch in
      for folder in ["volume", "cni"] { try Files.makeDirectories("\(scratch.folder)/\(folder)") }
      try scratch.write("volume/file", "from the volume\n")
      let agent = try Agent(
        scratch, .both, clientSettings: "cni_config_dir = \"\(scratch.folder)/cni\"\nmeta {\n old = \"1\"\n}")
      try await agent.start()
      try await agent.succeeds("node", "meta", "apply", "dynamic=kept")
      let group = """
        volume "data" {
          type   = "host"
          source = "data"
        }
        network {
          port "p" { host_network = "inner" }
        }
        """
      let mount = "volume_mount {\n volume = \"data\"\n destination = \"/data\"\n}\nenv {\n RACK = \"${meta.rack}\"\n}"
      try await agent.submit(
        "reads",
        shellJob("reads", type: "batch", script: "echo $(cat /data/file) $RACK $NOMAD_IP_p", group: group, task: mount))
      let original = HostProcess.text(scratch.folder + "/agent.hcl")
      func reload(volume: String, until logged: String) async throws {
        let more = """
          client {
            host_volume "data" { path = "\(scratch.folder)/\(volume)" }
            host_network "inner" { cidr = "127.0.0.0/8" }
          }
          """
        try scratch.write("agent.hcl", original.replacing("old = \"1\"", with: "rack = \"r7\"") + more)
        try agent.signal(SIGHUP)
        try await until(logged, orSay: { agent.logText }) { agent.logText.contains(logged) }
      }
      try await reload(volume: "missing", until: "failed to reload")
      #expect(try await agent.get("/v1/client/metadata")["Meta"]?["old"] == "1")
      try scratch.write(
        "cni/new.conflist", #"{"cniVersion": "1.0.0", "name": "new", "plugins": [{"type": "loopback"}]}"#)
      try await reload(volume: "volume", until: "configuration reloaded")
      #expect(!agent.logText.contains("require a restart"))
      let allocation = try await agent.allocation(of: "reads", being: "complete")
      #expect(try await agent.log(allocation, "reads") == "from the volume r7 127.0.0.1\n")
      let path = "/v1/node/\(allocation.json["NodeID"]?.stringValue ?? "")"
      let meta = try await agent.get(path)["Meta"]
      #expect(meta?["old"] == nil && meta?["dynamic"] == "kept")
      try await until("the node offers the new network") {
        try await agent.get(path)["NodeResources"]?["Networks"]?.arrayValue?.contains { $0["Mode"] == "cni/new" }
          == true
      }
    }
  }
}
