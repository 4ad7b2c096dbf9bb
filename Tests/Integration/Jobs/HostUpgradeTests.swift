import Linux
import TestKit
import Testing

/// dpkg upgrades packages under running tasks, in a root of the test's own.
@Suite(.enabled(if: isRoot && Files.exists("/usr/bin/dpkg"), "needs root and dpkg")) struct HostUpgradeTests {
  /// Uses parts of its runtime that it has not opened before /alloc/go exists.
  private static let lateJava: String = """
    public class Late {
      public static void main(String[] arguments) throws Exception {
        System.out.println(new java.io.File(System.getProperty("java.home")).getName());
        while (!new java.io.File("/alloc/go").exists()) Thread.sleep(50);

        System.out.println(java.time.ZoneId.of("Asia/Tokyo"));
        new ProcessBuilder("/bin/cat", arguments[0]).inheritIO().start().waitFor();
      }
    }
    """

  private func install(_ packages: String..., version: Int, _ scratch: Scratch) async throws {
    let command: [String] = ["sh", Programs.packageFolder + "/Tests/Support/Packages/install.sh"]
    for name in packages {
      try await scratch.shell("\(command.joined(separator: " ")) \(name) \(version)")
    }
  }

  /// A `chroot_env` with the packages at `target`.
  private func chroot(_ scratch: Scratch, at target: String, from source: String = "root/opt") -> String {
    let system: [String] = ["/bin", "/etc", "/lib", "/lib64", "/usr"].map { "\"\($0)\" = \"\($0)\"\n" }
    return "chroot_env {\n\(system.joined())\"\(scratch.folder)/\(source)\" = \"\(target)\"\n}"
  }

  /// An agent that copies all of its `chroot_env`, which is only busybox and the packages.
  private func copyingAgent(_ scratch: Scratch, after script: String) async throws -> Agent {
    let settings = """
      chroot_env {
        "\(scratch.folder)/bin" = "/bin"
        "\(scratch.folder)/root/opt" = "/opt"
      }
      copy_large_chroot = true
      disk_free_mb = 1000
      """
    try await scratch.shell(
      "mkdir -m 755 bin; cp /bin/busybox bin; for name in sh ls sleep; do ln -s busybox bin/$name; done")
    let agent = try Agent(
      scratch, .both, clientSettings: settings,
      launcher: ["/usr/bin/unshare", "-m", "sh", "-ec", "cd \(scratch.folder); \(script); exec \"$@\"", "sh"])
    try await agent.start()
    return agent
  }

  @Test func aRunningTaskSeesUpgradesOfItsLibraryAndPython() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both, clientSettings: chroot(scratch, at: "/opt"))
      try await install("library", "python", version: 1, scratch)
      try await agent.start()

      try await agent.submit("app", shellJob("app", script: "exec sleep 987"))
      let running = try await agent.allocation(of: "app", being: "running")

      let both: String = "/opt/bin/demo; PYTHONPATH=/opt/lib /opt/bin/python3 -Bc 'import demo'"
      for version in [1, 2] {
        if version == 2 { try await install("library", "python", version: 2, scratch) }
        let seen = try await agent.succeeds("alloc", "exec", "-i=false", running.id, "/bin/sh", "-c", both)
        #expect(seen == "library \(version)\npython \(version)\n")
      }
    }
  }

  @Test func withCopiesARunningTaskKeepsItsFiles() async throws {
    try await Scratch.with { scratch in
      try await scratch.shell("mkdir -p root/opt; touch root/opt/1")
      let agent = try await copyingAgent(scratch, after: "true")
      try await agent.submit("app", shellJob("app", script: "exec sleep 987"))
      let running = try await agent.allocation(of: "app", being: "running")

      for version in [2, 3] {
        if version == 3 { try await agent.kill() }
        try await scratch.shell("mv root/opt/* root/opt/\(version)")
        if version == 3 { try await agent.start() }

        let name: String = "new\(version)"
        #expect(
          try await agent.output(ofBatchJob: name, shellJob(name, type: "batch", script: "ls /opt")) == "\(version)\n")
      }

      let store: String = agent.dataFolder + "/client/copies"
      try await until("the second snapshot is removed") { try snapshots(in: store, scratch) == 2 }
      #expect(try await agent.succeeds("alloc", "exec", "-i=false", running.id, "/bin/ls", "/opt") == "1\n")

      try await agent.stop("app")
      try await until("the first snapshot is removed") { try snapshots(in: store, scratch) == 1 }
    }
  }

  /// The files are empty, but count as 80 MB.
  @Test(arguments: [(200, false), (800, true)]) func aCopyTakesAtMostAQuarterOfTheFreeSpace(
    megabytes: Int, isKept: Bool
  ) async throws {
    try await Scratch.with { scratch in
      let script = """
        mkdir -p agent root; mount -t tmpfs -o mode=755,size=\(megabytes)m data agent
        mount -t ramfs -o mode=755 packages root; mkdir -m 755 root/opt; \(Self.manyFiles)
        """
      let agent = try await copyingAgent(scratch, after: script)

      try await agent.submit("app", shellJob("app", type: "batch", script: "test -e /opt/20001"))
      let messages = try await agent.allocation(of: "app", being: "complete").task.messages.joined()
      #expect(messages.contains("MiB to copy") == !isKept, "\(messages)")
    }
  }

  private static let manyFiles = "seq -f root/opt/%g 20001 | xargs touch"

  @Test func aJVMKeepsItsRuntimeInADirectoryThatCannotBeBound() async throws {
    try await Scratch.with { scratch in
      let packages = scratch.folder + "/root/opt"
      try await install("jdk", version: 1, scratch)
      try await scratch.shell("javac -d \(packages) \(try scratch.write("Late.java", Self.lateJava))")

      let script = """
        cd \(scratch.folder); mv root disk; mkdir root; mount -t ramfs packages root; cp -a disk/. root
        exec "$@"
        """
      let agent = try Agent(
        scratch, .both, settings: "plugin \"java\" {\n config {\n java_homes = [\"\(packages)/jdk\"]\n}\n}",
        clientSettings: chroot(scratch, at: packages),
        launcher: ["/usr/bin/unshare", "-m", "sh", "-ec", script, "sh"])
      try await agent.start()

      try await agent.submit("app", javaJob("app", packages: packages, own: "/local/own"))
      let running = try await agent.allocation(of: "app", being: "running")
      try await until("the JVM is up") { try await !agent.log(running, "app").isEmpty }

      try await scratch.shell("rm -r /proc/\(try agent.pid)/root\(packages)/jdk-1")
      try Files.replace("\(agent.dataFolder)/alloc/\(running.id)/alloc/go", with: [])
      _ = try await agent.allocation(of: "app", being: "complete")
      #expect(try await agent.log(running, "app") == "jdk-1\nAsia/Tokyo\nchild")
    }
  }

  @Test func theSnapshotOfARemovedMountGoesWithItsLastTask() async throws {
    try await Scratch.with { scratch in
      let inner = scratch.folder + "/root/opt/inner"
      let script = "mkdir -p \(inner); mount -t tmpfs inner \(inner); touch \(inner)/file"
      let agent = try await copyingAgent(scratch, after: script)

      let store = agent.dataFolder + "/client/copies"
      func isKept() throws -> Bool { try fileNames(in: store).contains { Files.exists("\(store)/\($0)/files/file") } }

      try await agent.submit("app", shellJob("app", script: "exec sleep 987"))
      _ = try await agent.allocation(of: "app", being: "running")
      try await scratch.shell("nsenter -m -t \(try agent.pid) umount -l \(inner)")

      #expect(
        try await agent.output(ofBatchJob: "new", shellJob("new", type: "batch", script: "ls -a /opt/inner"))
          == ".\n..\n")
      #expect(try isKept())

      try await agent.stop("app")
      try await until("the snapshot is removed") { try !isKept() }
    }
  }

  /// How many there are of the packages.
  private func snapshots(in store: String, _ scratch: Scratch) throws -> Int {
    try fileNames(in: store).count { (try? Files.readLink("\(store)/\($0)/source")) == scratch.folder + "/root/opt" }
  }

  /// A job that runs `Late`, and puts a template at `own`.
  private func javaJob(_ name: String, packages: String, own: String) -> String {
    """
    job "\(name)" {
      type = "batch"
      task "app" {
        driver = "java"
        config {
          class = "Late"
          args  = ["\(own)"]
        }
        env {
          CLASSPATH = "\(packages)"
          PATH      = "\(packages)/jdk/bin"
        }
        template {
          data        = "child"
          destination = "\(own.dropFirst())"
        }
      }
    }
    """
  }

  @Test(arguments: [false, true])
  func aJVMKeepsItsRuntime(hasOwnDataDisk: Bool) async throws {
    try await Scratch.with { scratch in
      let packages: String = scratch.folder + "/root/opt"
      try await install("jdk", version: 1, scratch)
      try await scratch.shell("mkdir agent; javac -d \(packages) \(try scratch.write("Late.java", Self.lateJava))")

      let mount: String =
        "mount -t tmpfs -o mode=755,noexec data \(scratch.folder)/agent; mount -t tmpfs none /usr/lib/jvm; exec \"$@\""
      let agent = try Agent(
        scratch, .both, settings: "plugin \"java\" {\n config {\n java_homes = [\"\(packages)/jdk\"]\n}\n}",
        clientSettings: chroot(scratch, at: scratch.folder + "/root", from: "root"),
        launcher: hasOwnDataDisk ? ["/usr/bin/unshare", "-m", "sh", "-ec", mount, "sh"] : [])
      try await agent.start()
      let data: String = "/proc/\(try agent.pid)/root\(agent.dataFolder)"

      for version in [1, 2] {
        if version == 2 { try await install("jdk", version: 2, scratch) }
        // The runtime is bound, unless the job puts a file into it.
        let own = !hasOwnDataDisk ? "\(packages)/jdk-\(version)/lib/own" : "/local/own"
        try await agent.submit(
          "v\(version)",
          javaJob("v\(version)", packages: packages, own: own))
        let running: Allocation = try await agent.allocation(of: "v\(version)", being: "running")
        try await until("the JVM is up") { try await !agent.log(running, "app").isEmpty }
      }
      try #require(!Files.exists(packages + "/jdk-1"))

      for version in [1, 2] {
        let running: Allocation = try await agent.allocation(of: "v\(version)", being: "running")
        try Files.replace("\(data)/alloc/\(running.id)/alloc/go", with: [])
        _ = try await agent.allocation(of: "v\(version)", being: "complete")
        #expect(try await agent.log(running, "app") == "jdk-\(version)\nAsia/Tokyo\nchild")
      }
    }
  }
}
