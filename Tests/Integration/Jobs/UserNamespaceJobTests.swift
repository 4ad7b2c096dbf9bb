import Glibc
import Linux
import TestKit
import Testing

/// What a program could notice of its user namespace.
@Suite(.enabled(if: Registry.isAvailable, needsRegistry)) struct UserNamespaceJobTests {
  /// Prints whose ids the task has.
  private static let whose: String = "awk 'NR == 1 { print $2 ? \"own\" : \"host\" }' /proc/self/uid_map"
  private static let volume: String = "volume \"v\" {\n type = \"host\"\n source = \"v\"\n}"
  private static let mount: String = "volume_mount {\n volume = \"v\"\n destination = \"/v\"\n}\n"

  /// An agent with the host volume `v`.
  private static func agent(
    _ scratch: Scratch, plugin: String = "", settings: String = "", client: String = "", launcher: [String] = []
  ) async throws -> Agent {
    try Files.makeDirectories(scratch.folder + "/v")
    let agent = try Agent(
      scratch, .both,
      settings: "plugin \"docker\" {\n config {\n volumes {\n enabled = true\n}\n\(plugin)\n}\n}\n\(settings)",
      clientSettings: "host_volume \"v\" {\n path = \"\(scratch.folder)/v\"\n}\n\(client)", launcher: launcher)
    try await agent.start()
    return agent
  }

  /// Runs a batch job to its end and returns the words that it printed.
  private static func run(_ agent: Agent, _ name: String, _ job: String) async throws -> String {
    try await agent.submit(name, job)
    let allocation = try await agent.allocation(of: name, "it ends") { ["complete", "failed"].contains($0.status) }
    let errors: String = (try? await agent.log(allocation, name, "stderr")) ?? ""
    try #require(allocation.status == "complete", "\(allocation.task.messages) \(errors)")
    return try await agent.log(allocation, name).split(whereSeparator: \.isWhitespace).joined(separator: " ")
  }

  private static func isTold(_ agent: Agent, _ job: String, _ text: String) async throws -> Bool {
    try await agent.allocation(of: job, being: "complete").task.messages.contains { $0.contains(text) }
  }

  @Test func highIDsWorkInTheTasksOwnNamespace() async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(
        scratch,
        layer: "mkdir -p deep/er; echo image > deep/er/f; chmod 600 deep/er/f; chown 718322462:454177323 deep/er/f")
      let agent = try await Self.agent(scratch, settings: "plugin \"nomad-driver-podman\" {}")
      let old: String = try scratch.write("v/old", "volume\n")
      try FileDescriptor.open(old).setOwner(uid: 4_000_000_000, gid: 2_147_483_647)
      try FileDescriptor.open(old).setPermissions(0o600)
      let script: String = """
        \(Self.whose); cat /deep/er/f /v/old; stat -c %u /secrets/key; touch /v/new; chown $((1000 * 1000)):$PUID /v/new
        /bin/setpriv --reuid $PUID --regid 297536 --clear-groups id -u; stat -c %u /alloc/logs/high.stdout.0
        """
      let task: String = """
        env {
          PUID = "1000680000"
        }
        template {
          data        = "key"
          destination = "secrets/key"
          uid         = 1500000000
        }

        """
      #expect(
        try await Self.run(agent, "high", image.job("high", script, task: task + Self.mount, group: Self.volume))
          == "own image volume 1500000000 1000680000 65534")
      let made: FileStatus = try FileStatus.of(scratch.folder + "/v/new")
      #expect((made.uid, made.gid) == (1_000_000, 1_000_680_000))
      let exec: String = shellJob("exec", type: "batch", script: "\(Self.whose); id -u", task: "user = \"1000680000\"")
      #expect(try await Self.run(agent, "exec", exec) == "own 1000680000")

      let kept: String = image.job(
        "kept", "\(Self.whose); id -u; id -g; touch /v/kept; stat -c %u:%g /v/kept", driver: "podman",
        config: "userns = \"keep-id:uid=1000,gid=50\"", task: Self.mount, group: Self.volume)
      #expect(try await Self.run(agent, "kept", kept) == "own 1000 50 1000:50")
      #expect(try FileStatus.of(scratch.folder + "/v/kept").uid == 0)
    }
  }

  @Test func rootBindsLowPortsOfTheHostThatNobodyWasGiven() async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(scratch)
      let agent = try await Self.agent(scratch, settings: "ports {\n dns = 703\n}")
      func bind(_ port: Int) -> String { "httpd -p 127.0.0.9:\(port) 2> /dev/null && echo \(port) || echo no\n" }
      try await agent.submit("early", image.job("early", "\(Self.whose); sleep 600", type: "service"))
      let early = try await agent.allocation(of: "early", being: "running")
      // The ports that the next agent gives away are closed to a task of this one.
      try await agent.restart()
      let group: String = "network {\n port \"p\" {\n static = 702\n}\n}"
      try await agent.submit("holder", image.job("holder", "sleep 600", type: "service", group: group))
      let holder = try await agent.allocation(of: "holder", being: "running")
      func inside(_ allocation: Allocation, _ script: String) async throws -> String {
        try await agent.succeeds("alloc", "exec", "-t=false", allocation.id, "sh", "-c", script)
      }
      let asUser: String = "/bin/setpriv --reuid 1000 " + bind(704)
      #expect(
        try await inside(early, "\(Self.whose)\n" + bind(701) + bind(702) + bind(703) + asUser)
          == "own\n701\nno\nno\nno\n")
      #expect(try await inside(holder, "\(Self.whose)\n" + bind(702)) == "own\n702\n")
      #expect(try await inside(holder, "mknod /tmp/z c 1 5; head -c 1 /tmp/z | wc -c") == "1\n")
      let dropped: String = image.job("dropped", bind(705), config: "cap_drop = [\"net_bind_service\"]")
      #expect(try await Self.run(agent, "dropped", dropped) == "no")
      try await agent.succeeds("alloc", "signal", "-s", "KILL", holder.id)
      try await until("its port is free again") { try await inside(early, bind(702)) == "702\n" }
    }
  }

  @Test func aFileCapabilityAndRootBindLowPortsAsUnderDocker() async throws {
    try await Scratch.with { scratch in
      let layer: String = """
        mkdir opt; cp bin/busybox opt/httpd
        python3 -c 'import os; os.setxattr("opt/httpd", "security.capability", bytes([1, 0, 0, 2, 0, 4]) + bytes(14))'
        """
      let image = try await BusyboxImage(scratch, layer: layer)
      let agent = try await Self.agent(scratch, settings: "ports {\n dns = 723\n}")
      let script: String =
        "\(Self.whose); for port in 721 723; do /opt/httpd -p 127.0.0.9:$port 2> /dev/null && echo $port || echo no; done"
      let restricted: String = "sysctl = { \"net.ipv4.ip_unprivileged_port_start\" = \"1024\" }\n"
      let plain: String = "security_opt = [\"no-new-privileges\"]"
      for (name, network, user, config, words) in [
        ("file", "host", "1000", "", "own 721 no"), ("plain", "host", "1000", plain, "own no no"),
        ("root", "none", "0", restricted + plain, "own 721 723"),
        ("user", "none", "1000", restricted + plain, "own no no"),
      ] {
        let job: String = image.job(name, script, network: network, config: config, task: "user = \"\(user)\"")
        #expect(try await Self.run(agent, name, job) == words, "\(name)")
      }
    }
  }

  @Test func filesOfProcDevicesOutsideDevAndAShareOfTheMemory() async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(scratch)
      let agent = try await Self.agent(scratch)
      let script: String = """
        \(Self.whose); head -c 5 /proc/cpuinfo; echo; head -c 3 /opt/my/zero | wc -c
        awk -v size=$(($(stat -f -c '%b * %S' /t))) '/MemTotal/ { print int(size / $2 / 10.24 + 0.5) }' /proc/meminfo
        """
      // Like lxcfs, procfs cannot map ids.
      let config: String = """
        volumes = ["/proc/version:/proc/cpuinfo:ro"]
        devices = ["/dev/zero:/opt/my/zero"]
        tmpfs   = ["/t:size=10%"]
        """
      let job: String = image.job("odd", script, driver: "podman", network: "podman", config: config)
      #expect(try await Self.run(agent, "odd", job) == "own Linux 3 10")
    }
  }

  @Test func capabilitiesAndFiltersHaveTheirEffect() async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(scratch)
      let agent = try await Self.agent(
        scratch, plugin: "allow_caps = [\"all\"]",
        settings: "plugin \"exec\" {\n config {\n allow_caps = [\"net_raw\"]\n}\n}")
      func tried(_ command: String) -> String { "\(command) > /dev/null 2>&1 && echo yes || echo no\n" }
      let ping: String = "ping -c 1 127.0.0.1"
      let asUser: String = "/bin/setpriv --reuid 1000 --regid 1000 --clear-groups "
      let script: String =
        "\(Self.whose)\n" + tried(ping) + tried(asUser + ping) + tried("unshare -rm mount -t tmpfs none /tmp")
        + tried(asUser + "unshare -r " + ping)
      for (name, config, words) in [
        ("plain", "", "own yes no no no"), ("dropped", "cap_drop = [\"net_raw\"]", "own no no no no"),
        ("open", "security_opt = [\"seccomp=unconfined\", \"no-new-privileges\"]", "own yes no yes no"),
      ] {
        #expect(try await Self.run(agent, name, image.job(name, script, config: config)) == words, "\(name)")
      }
      let packets: String = "python3 -c 'import socket; socket.socket(socket.AF_PACKET, socket.SOCK_RAW)'"
      let exec: String = shellJob("exec", type: "batch", script: tried(packets))
        .replacing("config {", with: "config {\n cap_add = [\"net_raw\"]")
      #expect(try await Self.run(agent, "exec", exec) == "yes")
      #expect(try await Self.isTold(agent, "exec", "host's user ids: cap_add net_raw"))
      let monitor: String = image.job(
        "monitor", Self.whose, network: "none", config: "pid_mode = \"host\"\n userns_mode = \"host\"")
      #expect(try await Self.run(agent, "monitor", monitor) == "host")
    }
  }

  @Test func anExecTaskBindsItsDeclaredLowPortWithItsOwnIDs() async throws {
    try await Scratch.with { scratch in
      let agent = try await Self.agent(scratch, settings: "ports {\n dns = 713\n}")
      let script: String = """
        \(Self.whose); id -un
        for port in 711 712 713; do
          python3 -c "import socket; socket.socket().bind(('127.0.0.9', $port))" 2> /dev/null && echo $port || echo no
        done
        """
      let group: String = "network {\n port \"p\" {\n static = 711\n}\n}"
      let job: String = shellJob("low", type: "batch", script: script, group: group)
      #expect(try await Self.run(agent, "low", job) == "own nobody 711 712 no")
    }
  }

  @Test func aContainerMakesNodesOfItsDevicesWhereItMayWrite() async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(scratch)
      let agent = try await Self.agent(scratch)
      try await scratch.shell("cd \(scratch.folder)/v; mkdir ../outside; ln -s \(scratch.folder)/outside link")
      let script: String = """
        \(Self.whose)
        make() { "$@" 2>&1 | sed 's/.*: //; s/ /-/g' | grep . || echo made; }
        mkdir -p /jail/dev /dev/net; chown 1000 /jail/dev; cd /jail
        for node in /tmp/z dev/z /dev/net/z /v/z /local/z; do mknod $node c 1 5 && head -c 3 $node | wc -c; done
        (umask 027; mknod /tmp/m c 1 3; stat -c %a:%u:%g:%t:%T /tmp/m)
        ln -s /jail /tmp/up; mknod /tmp/up/../../../top c 1 3; ls /top
        make mknod /tmp/z c 1 5
        make mknod /tmp/odd c 60 1
        make mknod /tmp/block b 1 5
        make mknod /v/link/z c 1 5
        make mknod /sys/z c 1 5
        make /bin/setpriv --reuid 1000 mknod /jail/dev/user c 1 5
        """
      #expect(
        try await Self.run(agent, "nodes", image.job("nodes", script, task: Self.mount, group: Self.volume))
          == "own 3 3 3 3 3 640:0:0:1:3 /top File-exists Operation-not-permitted Operation-not-permitted "
          + "No-such-file-or-directory Read-only-file-system Operation-not-permitted")
      #expect(try FileStatus.of(scratch.folder + "/v/z").uid == 0)
      #expect(!Files.exists(scratch.folder + "/outside/z"))

      // Root's capabilities do not reach the files of an owner who has no id in the task.
      let foreign: String = "/dev/shm/nodes-\(UInt32.random(in: .min ... .max))"
      scratch.atEnd { try Files.removeTree(foreign) }
      try await scratch.shell(
        "mkdir -m 755 \(foreign); mkdir -m 700 \(foreign)/shut; mkdir -m 777 \(foreign)/open \(foreign)/shut/open")
      let limited: String = """
        mkdir /theirs; chown 1000 /theirs
        for place in /tmp /theirs \(foreign) \(foreign)/shut/open \(foreign)/open; do
          mknod $place/$NOMAD_JOB_NAME c 1 3 2> /dev/null && echo yes || echo no
        done
        """
      for (name, dropped, words) in [
        ("all", "kill", "yes yes no no yes"), ("meek", "dac_override", "yes no no no yes"),
        ("none", "mknod", "no no no no no"),
      ] {
        let config: String = "ipc_mode = \"host\"\n cap_drop = [\"\(dropped)\"]"
        #expect(try await Self.run(agent, name, image.job(name, limited, config: config)) == words, "\(name)")
      }
    }
  }

  @Test func aDeviceTakesThePlaceOfAStandardOne() async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(scratch)
      let agent = try await Self.agent(scratch)
      let script: String = "\(Self.whose); stat -c %t:%T /dev/random /dev/urandom; head -c 3 /dev/random | wc -c"
      for (name, config) in [
        ("device", "devices = [{ host_path = \"/dev/urandom\", container_path = \"/dev/random\" }]"),
        ("volume", "volumes = [\"/dev/urandom:/dev/random\"]"),
      ] {
        #expect(try await Self.run(agent, name, image.job(name, script, config: config)) == "own 1:9 1:9 3", "\(name)")
      }
    }
  }

  @Test func rawSocketsAndNodesOutliveTheAgentAndTheSupervisor() async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(scratch)
      let agent = try await Self.agent(scratch, plugin: "allow_caps = [\"net_raw\", \"mknod\"]")
      let script: String = "until [ -e /v/go ]; do sleep 0.05; done; ping -c 1 127.0.0.1 && mknod /v/answered c 1 3"
      try await agent.submit("late", image.job("late", script, task: Self.mount, group: Self.volume))
      _ = try await agent.allocation(of: "late", being: "running")
      try await agent.kill()
      Glibc.kill(try #require(agent.supervisor).pid, SIGKILL)
      _ = try scratch.write("v/go", "")
      try await until("the ping is answered") { Files.exists(scratch.folder + "/v/answered") }
      try await agent.start()
    }
  }

  @Test func onlyASocketOfTheHostsBringsTheHostsIDs() async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(scratch)
      let agent = try await Self.agent(scratch)
      let folder: String = scratch.folder + "/v/run"
      try Files.makeDirectories(folder)
      try FileDescriptor.open(folder).setPermissions(0o777)
      func whose(_ name: String) async throws -> String {
        try await Self.run(agent, name, image.job(name, Self.whose, task: Self.mount, group: Self.volume))
      }
      // The sleeps only keep the sockets open until the test kills their processes.
      let plant: String = """
        python3 -c 'import socket, time
        socket.socket(socket.AF_UNIX).bind("/v/run/stale")
        live = socket.socket(socket.AF_UNIX); live.bind("/v/run/live"); live.listen(); time.sleep(600)'
        """
      try await agent.submit("planter", shellJob("planter", script: plant, group: Self.volume, task: Self.mount))
      try await until("the task listens") { Files.exists(folder + "/live") }
      #expect(try await whose("planted") == "own")
      var request = SpawnRequest(
        path: "/usr/bin/unshare",
        arguments: [
          "unshare", "--net", "/usr/bin/python3", "-c",
          "import socket, time; s = socket.socket(socket.AF_UNIX); s.bind('\(folder)/apart'); time.sleep(600)",
        ], environment: [])
      request.newSession = true
      let apart = try request.start()
      scratch.atEnd {
        kill(apart, SIGKILL)
        waitpid(apart, nil, 0)
      }
      try await until("a daemon of another network listens") { Files.exists(folder + "/apart") }
      #expect(try await whose("apart") == "host")
      try Files.remove(folder + "/apart")
      let daemon = try UnixSocket.listen(at: folder + "/daemon")
      #expect(try await whose("served") == "host")
      #expect(try await Self.isTold(agent, "served", "socket \(folder)/daemon"))
      let exec: String = shellJob("exec", type: "batch", script: Self.whose, group: Self.volume, task: Self.mount)
      #expect(try await Self.run(agent, "exec", exec) == "host")
      _ = consume daemon
    }
  }

  @Test func anExecTaskHasTheHostsIDsOnAVolumeThatCannotMapThem() async throws {
    try await Scratch.with { scratch in
      let mounting: String = "mount -t ramfs -o mode=777 none \"$0\" && exec \"$@\""
      let agent = try await Self.agent(
        scratch, launcher: ["/usr/bin/unshare", "--mount", "/bin/sh", "-c", mounting, scratch.folder + "/v"])
      let job: String = shellJob(
        "nas", type: "batch", script: "touch /v/f && \(Self.whose)", group: Self.volume, task: Self.mount)
      #expect(try await Self.run(agent, "nas", job) == "host")
      #expect(try await Self.isTold(agent, "nas", "cannot map ids"))
    }
  }
}
