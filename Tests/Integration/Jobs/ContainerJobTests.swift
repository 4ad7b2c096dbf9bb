import Codec
import Linux
import Testing

/// `docker` and `podman` jobs on the host's network.
@Suite(.enabled(if: Registry.isAvailable, needsRegistry)) struct ContainerJobTests {
  /// Volumes are enabled, so that jobs may name the image's archive by its path.
  private static func agent(_ scratch: Scratch, plugin: String = "", client: String = "") async throws -> Agent {
    let settings: String = """
      plugin "docker" {
        config {
          volumes {
            enabled = true
          }
          \(plugin)
        }
      }
      plugin "nomad-driver-podman" {
        config {
          socket_path = "unix:///run/podman/podman.sock"
        }
      }
      """
    let agent = try Agent(scratch, .both, settings: settings, clientSettings: client)
    try await agent.start()
    return agent
  }

  /// Runs a batch job to its end and returns the lines that it printed.
  private static func run(_ agent: Agent, _ name: String, _ job: String) async throws -> [String] {
    try await agent.submit(name, job)
    let allocation = try await agent.allocation(of: name, "it ends") { ["complete", "failed"].contains($0.status) }
    let errors: String = (try? await agent.log(allocation, name, "stderr")) ?? ""
    try #require(allocation.status == "complete", "\(allocation.task.messages) \(errors)")
    return try await agent.log(allocation, name).split(separator: "\n").map(String.init)
  }

  private static func failure(_ agent: Agent, _ name: String, _ job: String) async throws -> String {
    try await agent.submit(name, job)
    return try await agent.allocation(of: name, being: "failed").task.messages.joined(separator: "\n")
  }

  @Test func journaldGetsEveryLineWithItsTagAndPriority() async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(scratch)
      let listener = """
        import socket, sys
        journal = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        journal.bind(sys.argv[1])
        while True:
            rest, fields = journal.recv(1 << 16), {}
            while rest:
                name, rest = rest.split(b"\\n", 1)
                size = int.from_bytes(rest[:8], "little")
                fields[name], rest = rest[8 : 8 + size].decode(), rest[9 + size :]
            print(fields[b"SYSLOG_IDENTIFIER"], fields[b"PRIORITY"], fields[b"MESSAGE"], flush=True)
        """
      let received = try scratch.launch("/usr/bin/python3", ["-c", listener, scratch.folder + "/socket"]).log
      try await until("the journal listens") { Files.exists(scratch.folder + "/socket") }
      let ownRun = "mount -t tmpfs tmpfs /run && mkdir /run/systemd && ln -s \"$0\" /run/systemd/journal && exec \"$@\""
      let agent = try Agent(
        scratch, .both, settings: "plugin \"docker\" {\n config {\n volumes {\n enabled = true\n}\n}\n}",
        launcher: ["/usr/bin/unshare", "--mount", "/bin/sh", "-c", ownRun, scratch.folder])
      try await agent.start()
      let logging = "logging {\n type = \"journald\"\n config {\n tag = \"web\"\n}\n}"
      _ = try await Self.run(agent, "logs", image.job("logs", "seq 1000; printf last >&2", config: logging))
      let lines = try await eventually("all lines arrive", orSay: { HostProcess.text(received) }) {
        let lines = HostProcess.text(received).split(separator: "\n").map(String.init)
        return lines.count >= 1001 ? lines : nil
      }
      #expect(lines.filter { $0 != "web 3 last" } == (1...1000).map { "web 6 \($0)" })
    }
  }

  @Test func theImageAndTheOptionsDecideWhatTheTaskSees() async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(
        scratch, config: "--config.env=FROM_IMAGE=1", "--config.env=BOTH=image", "--config.workingdir=/work")
      let agent = try await Self.agent(scratch)
      let defaults: String = """
        echo $$ $(id -u) $PWD $FROM_IMAGE $BOTH $HOME $NOMAD_TASK_DIR
        awk '{ print ($2 > 65535); exit }' /proc/self/uid_map; awk '/^CapEff|^NoNewPrivs/ { print $2 }' /proc/self/status
        chown app /data && /bin/setpriv --reuid 1000 --regid 1000 --clear-groups sh -c 'cat /data/seed /secrets/key > /dev/stdout'
        """
      let template: String = "template {\n data = \"key\\n\"\n destination = \"secrets/key\"\n}"
      #expect(
        try await Self.run(
          agent, "defaults", image.job("defaults", defaults, task: "env {\n BOTH = \"job\"\n}\n" + template))
          == ["1 0 /work 1 job /root /local", "1", "00000000a80405fb", "0", "seed", "key"])

      let options: String = """
        work_dir        = "/tmp"
        init            = true
        readonly_rootfs = true
        group_add       = ["staff", 77]
        shm_size        = 1048576
        pids_limit      = 50
        security_opt    = ["no-new-privileges"]
        cap_drop        = ["ALL"]
        ulimit          = [{ nofile = "100:200" }]
        sysctl          = { "kernel.msgmax" = "4321" }
        volumes         = ["secrets/key:/var/run/key:ro", "local/new:/new"]
        labels {
          team = "a"
        }
        mount {
          type   = "tmpfs"
          target = "/scratch"
          tmpfs_options {
            size = 8192
          }
        }
        """
      let script: String = """
        echo $$ $PWD $(id -G) $(ulimit -n) $(cat /proc/sys/kernel/msgmax /run/key); awk '/^CapBnd|^NoNewPrivs/ { print $2 }' /proc/self/status
        df -k /dev/shm /scratch | awk 'NR > 1 { print $2 }'; touch /tmp/f || echo read-only
        cat /sys/fs/cgroup/pids.max /sys/fs/cgroup/pids/pids.max 2> /dev/null; test -d /new
        """
      #expect(
        try await Self.run(
          agent, "options", image.job("options", script, config: options, task: "user = \"app\"\n" + template))
          == ["2 /tmp 1000 50 77 100 4321 key", "0000000000000000", "1", "1024", "8", "read-only", "50"])

      let podman: String =
        "working_dir = \"/etc\"\n tmpfs = [\"/cache\"]\n shm_size = \"2m\"\n devices = [\"/dev/zero:/dev/naught\"]"
      let probe: String =
        "pwd; stat -f -c %T /cache; df -k /dev/shm | awk 'NR > 1 { print $2 }'; head -c 3 /dev/naught | wc -c"
      #expect(
        try await Self.run(agent, "podman", image.job("podman", probe, driver: "podman", config: podman))
          == ["/etc", "tmpfs", "2048", "3"])
    }
  }

  @Test func volumesKeepTheirFilesAndOwners() async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(scratch)
      let shared: String = scratch.folder + "/shared"
      try Files.makeDirectories(shared)
      let agent = try await Self.agent(scratch, client: "host_volume \"shared\" {\n path = \"\(shared)\"\n}")
      let config: String = """
        volumes = ["\(scratch.folder)/made:/made"]
        mounts  = [{ type = "volume", source = "kept", target = "/data" }]
        """
      func job(_ name: String) -> String {
        image.job(
          name, "cat /data/seed; echo \(name) > /data/seed; touch /made/f /shared/f; chown 1000:50 /made/f /shared/f",
          config: config, task: "volume_mount {\n volume = \"v\"\n destination = \"/shared\"\n}",
          group: "volume \"v\" {\n type = \"host\"\n source = \"shared\"\n}")
      }
      #expect(try await Self.run(agent, "first", job("first")) == ["seed"])
      #expect(try await Self.run(agent, "second", job("second")) == ["first"])
      for path in [scratch.folder + "/made/f", shared + "/f"] {
        let status = try FileStatus.of(path)
        #expect((status.uid, status.gid) == (1000, 50), "\(path)")
      }
    }
  }

  @Test func whatNeedsTheHostsIDsGetsThemWhereTheNodeAllowsIt() async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(scratch)
      let agent = try await Self.agent(scratch, plugin: "allow_privileged = true\n allow_caps = [\"all\"]")
      let script: String = "awk '{ print $2 }' /proc/self/uid_map; mount -t tmpfs none /tmp && echo mounted; true"
      let cases: [(name: String, config: String, lines: [String])] = [
        ("privileged", "privileged = true", ["0", "mounted"]),
        ("admin", "cap_add = [\"SYS_ADMIN\"]", ["0", "mounted"]),
        ("host", "userns_mode = \"host\"", ["0"]), ("sys", "volumes = [\"/sys:/host/sys:ro\"]", ["0"]),
      ]
      for (name, config, lines) in cases {
        #expect(try await Self.run(agent, name, image.job(name, script, config: config)) == lines, "\(name)")
      }
      let told = try await agent.allocation(of: "admin", being: "complete").task.messages("Driver")
      #expect(told.contains { $0.contains("host's user ids: cap_add sys_admin") }, "\(told)")
    }
  }

  @Test func aDefaultNodeRefusesWhatNomadsRefuses() async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(scratch)
      let agent = try await Agent.development(scratch)
      for (name, driver, config, advice) in [
        ("privileged", "docker", "privileged = true", "allow_privileged"),
        ("podman", "podman", "privileged = true", "allow_privileged"),
        ("caps", "docker", "cap_add = [\"net_admin\"]", "allow_caps"),
        ("archive", "docker", "", "outside the allocation"),
      ] {
        let events: String = try await Self.failure(
          agent, name, image.job(name, "true", driver: driver, config: config))
        #expect(events.contains(advice), "\(events)")
      }
      for (config, named) in [("runtime = \"kata\"", "kata"), ("volume_driver = \"pxd\"", "pxd")] {
        let file: String = try scratch.write("daemon.nomad.hcl", image.job("daemon", "true", config: config))
        let outcome = try await agent.serai("job", "run", "-detach", file)
        #expect(
          outcome.code == 1 && "\(outcome)".contains(named) && "\(outcome)".contains("container daemon"), "\(outcome)")
      }
    }
  }

  /// An agent that dies right after a start has not stored the task's handle yet.
  @Test(arguments: [true, false])
  func aContainerIsEnteredSignalledAdoptedRestartedAndStopped(isHandleStored: Bool) async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(scratch, config: "--config.stopsignal=SIGUSR2", "--config.env=FROM_IMAGE=yes")
      let agent = try await Self.agent(scratch)
      let script: String = """
        trap 'echo hangup' HUP; trap 'echo stopping; exit 0' USR2
        [ -e /mark ] || echo fresh; touch /mark; while true; do sleep 0.05; done
        """
      try await agent.submit("life", image.job("life", script, type: "service"))
      let allocation = try await agent.allocation(of: "life", being: "running")
      func waitForLog(_ text: String) async throws {
        var log = ""
        try await until("the log is \(text)", orSay: { "but it is \(log)\n\(await agent.events(of: "life"))" }) {
          log = try await agent.log(allocation, "life")
          return log == text
        }
      }
      try await waitForLog("fresh\n")
      try await agent.kill()
      if !isHandleStored { try await agent.forgetAllocations() }
      try await agent.start()
      _ = try await agent.allocation(of: "life", being: "running")
      let inside: String = try await eventually("a command runs in the adopted task") {
        try? await agent.succeeds(
          "alloc", "exec", "-t=false", allocation.id, "sh", "-c", "echo $FROM_IMAGE $(ls /mark)")
      }
      #expect(inside == "yes /mark\n")
      try await agent.succeeds("alloc", "signal", "-s", "HUP", allocation.id)
      try await waitForLog("fresh\nhangup\n")
      try await until("the task's memory is measured") {
        let usage = try await agent.get("/v1/client/allocation/\(allocation.id)/stats")["ResourceUsage"]
        return usage?["MemoryStats"]?["Usage"]?.intValue ?? 0 > 0
      }
      // The new agent knows the image's stop signal either way, and a restart is a new container.
      try await agent.succeeds("alloc", "restart", allocation.id)
      try await waitForLog("fresh\nhangup\nstopping\nfresh\n")
      try await agent.stop("life")
      try await waitForLog("fresh\nhangup\nstopping\nfresh\nstopping\n")
      try await until("the writable layer is removed") {
        !Files.exists("\(agent.dataFolder)/alloc/\(allocation.id)/.layers/life/.containers")
      }
    }
  }
}
