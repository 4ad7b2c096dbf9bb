import Codec
import Glibc
import Linux
import Testing

/// What is mounted in containers, and what lies below volumes.
@Suite(.enabled(if: Registry.isAvailable, needsRegistry)) struct ContainerMountTests {
  private static func agent(_ scratch: Scratch, client: String = "") async throws -> Agent {
    let settings: String = ["docker", "podman"].map {
      "plugin \"\($0)\" {\n config {\n volumes {\n enabled = true\n}\n}\n}\n"
    }
    .joined()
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

  private static func mount(_ type: String, at path: String, _ scratch: Scratch) throws {
    try Files.makeDirectories(path)
    try #require(Glibc.mount(type, path, type, 0, "mode=777") == 0)
    scratch.atEnd { umount2(path, Int32(MNT_DETACH)) }
  }

  private static func local(_ name: String, _ options: String) -> String {
    "mount {\n source = \"\(name)\"\n target = \"/\(name)\"\n"
      + "volume_options {\n driver_config {\n name = \"local\"\n options = { \(options) }\n}\n}\n}\n"
  }

  private static let ownIDs: String = "awk '{ print ($2 > 65535); exit }' /proc/self/uid_map"

  @Test func fileSystemsBelowVolumesAreSeen() async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(scratch)
      let (media, odd) = (scratch.folder + "/media", scratch.folder + "/odd")
      try Self.mount("tmpfs", at: media + "/disk", scratch)
      // It cannot map ids.
      try Self.mount("ramfs", at: odd + "/disk", scratch)
      try await scratch.shell("echo film | tee media/disk/film odd/disk/film; chown 1000 media/disk/film odd/disk/film")
      let agent = try await Self.agent(scratch, client: "host_volume \"media\" {\n path = \"\(media)\"\n}")
      let group: String = "volume \"v\" {\n type = \"host\"\n source = \"media\"\n}"
      let mounts: String = ["/rw\"", "/ro\"\n read_only = true"].map {
        "volume_mount {\n volume = \"v\"\n destination = \"\($0)\n}\n"
      }.joined()
      func script(_ name: String) -> String {
        "\(Self.ownIDs); stat -c %u /ro/disk/film; touch /rw/disk/\(name); touch /ro/disk/x || echo read-only"
      }
      let jobs: [(String, String)] = [
        ("box", image.job("box", script("box"), task: mounts, group: group)),
        ("bind", image.job("bind", script("bind"), config: "volumes = [\"\(media):/rw\", \"\(media):/ro:ro\"]")),
        ("plain", shellJob("plain", type: "batch", script: script("plain"), group: group, task: mounts)),
      ]
      for (name, job) in jobs {
        #expect(try await Self.run(agent, name, job) == ["1", "1000", "read-only"], "\(name)")
        #expect(try FileStatus.of("\(media)/disk/\(name)").uid == (name == "plain" ? 65534 : 0))
      }
      let unmapped: String = image.job("odd", "stat -c %u /o/disk/film", config: "volumes = [\"\(odd):/o\"]")
      #expect(try await Self.run(agent, "odd", unmapped) == ["1000"])
    }
  }

  @Test func aBindAroundTheDataDirectoryFollowsTheHostsMounts() async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(scratch)
      let top: String = scratch.folder
      try #require(Glibc.mount(top, top, nil, UInt(MS_BIND), nil) == 0)
      scratch.atEnd { umount2(top, Int32(MNT_DETACH)) }
      try #require(Glibc.mount("none", top, nil, UInt(1 << 20), nil) == 0)
      try Self.mount("tmpfs", at: top + "/beside/disk", scratch)
      try await scratch.shell("touch beside/disk/mark; ln -s . link")
      let agent = try await Self.agent(scratch)
      let script: String = """
        ls /around/beside/disk; touch /around/started; until [ -e /around/unmounted ]; do sleep 0.05; done
        echo around $(ls /around/beside/disk) beside $(ls /beside/disk)
        """
      let config: String = "volumes = [\"\(top)/link:/around\", \"\(top)/beside:/beside\"]"
      async let lines: [String] = Self.run(agent, "root", image.job("root", script, config: config))
      try await until("the task runs") { Files.exists(top + "/started") }
      try await scratch.shell("umount beside/disk; touch unmounted")
      #expect(try await lines == ["mark", "around beside mark"])
    }
  }

  @Test func dockersAndPodmansConventionsHold() async throws {
    try await Scratch.with { scratch in
      let layer: String = """
        mkdir -p app/modules kept/sub; echo module > app/modules/m; echo one > kept/one; ln kept/one kept/sub/two
        mkfifo kept/pipe; chown 1000 kept/one; touch -d @1000000 kept/one kept/sub kept
        mkdir -p run; chmod 1777 run
        """
      let image = try await BusyboxImage(scratch, layer: layer)
      let agent = try await Self.agent(scratch)
      let template: String = "template {\n data = \"key\\n\"\n destination = \"secrets/key\"\n}"
      let docker: String = """
        ls /.dockerenv; readlink /etc/mtab; cat /data/seed /app/secrets/key /app/modules/m /all/docker/secrets/key
        [ $(stat -f -c %T /data) != overlayfs ] && [ $(stat -f -c %b /cache) -gt 0 ] && [ -p /kept/pipe ] &&
          ! grep -q ' /data .*nosuid' /proc/mounts && echo real
        stat -c '%h %u %Y' /kept/sub/two; stat -c %Y /kept/sub /kept
        ls -A /all/.layers; mv /all/alloc /all/a || mv /all/alloc/logs /all/alloc/l || touch /all/alloc/data/f /four/f
        ls /alloc/data /local/f
        """
      let config: String = """
        volumes = [".:/app", "/app/modules", "..:/all", "local:/four:rw:rprivate"]
        mounts  = [{ type = "tmpfs", target = "/cache" }, { source = "kept", target = "/kept" }]
        """
      #expect(
        try await Self.run(agent, "docker", image.job("docker", docker, config: config, task: template)) == [
          "/.dockerenv", "/proc/mounts", "seed", "key", "module", "key", "real", "2 1000 1000000", "1000000", "1000000",
          "/local/f", "/alloc/data:", "f",
        ])

      try await scratch.shell(
        "mkdir -p lower given/sub; echo old > lower/f; touch given/sub/f other; ln -s ../other given/l")
      let podman: String = """
        ls /run/.containerenv; cat /data/seed; cp /bin/busybox /run/true && /run/true && echo runs
        echo new > /lower/f; cat /lower/f; stat -c %u /given/sub/f
        """
      let options: String = """
        tmpfs   = ["/run", "/data"]
        volumes = ["\(scratch.folder)/lower:/lower:O,U", "\(scratch.folder)/given:/given:U,ro"]
        """
      #expect(
        try await Self.run(
          agent, "podman", image.job("podman", podman, driver: "podman", config: options, task: "user = \"app\""))
          == ["/run/.containerenv", "seed", "runs", "new", "1000"])
      #expect(try await scratch.shell("cat lower/f; stat -c %u lower/f other given/sub/f") == "old\n0\n0\n1000\n")
    }
  }

  @Test func localVolumesAreMountedInTheTaskAloneAndHideTheirPasswords() async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(scratch)
      try await scratch.shell("mkdir bound")
      let agent = try await Self.agent(scratch)
      let config: String =
        Self.local("memory", "type = \"tmpfs\", device = \"tmpfs\", o = \"size=64k,uid=1000,noexec\"")
        + Self.local("ram", "type = \"ramfs\", device = \"none\"")
        + Self.local("data", "type = \"none\", device = \"\(scratch.folder)/bound\", o = \"bind\"")
      let script: String = "df -k /memory | awk 'NR > 1 { print $2 }'; stat -c %u /memory; stat -f -c %t /ram"
      #expect(
        try await Self.run(agent, "local", image.job("local", script, config: config)) == ["64", "1000", "858458f6"])
      #expect(HostProcess.text(scratch.folder + "/bound/seed") == "seed\n")
      #expect(try !Proc.mounts().contains { $0.target.hasPrefix(scratch.folder) })
      let mapped: String = Self.local("data", "type = \"tmpfs\", device = \"tmpfs\", o = \"uid=1000\"")
      let filled: String = image.job("mapped", "\(Self.ownIDs); stat -c '%u %s' /data/seed", config: mapped)
      #expect(try await Self.run(agent, "mapped", filled) == ["1", "0 5"])

      let wrong: String = Self.local("share", "type = \"tmpfs\", device = \"tmpfs\", o = \"size=1m,password=hunter2\"")
      try await agent.submit("wrong", image.job("wrong", "true", config: wrong))
      let events: String = try await agent.allocation(of: "wrong", being: "failed").task.messages.joined()
      #expect(events.contains("the option password") && !events.contains("hunter2"), "\(events)")

      let file: String = try scratch.write(
        "odd.nomad.hcl", image.job("odd", "true", config: "volumes = [\"a:/b:odd\"]"))
      let refused = try await agent.serai("job", "run", "-detach", file)
      #expect(refused.code == 1 && refused.errors.contains("unknown option \"odd\""), "\(refused)")
    }
  }
}
