import Linux
import Testing

/// What a client does about the state that a host keeps only in memory.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct HostMemoryTests {
  private static let rawExec = "plugin \"raw_exec\" {\n config { enabled = true }\n}"

  @Test func aPrestartTaskRunsAgainAfterARebootButNotAtARestart() async throws {
    try await Scratch.with { scratch in
      let disk = try await LoopDisk(scratch, type: "ext4")
      let agent = try Agent(
        scratch, .both, settings: Self.rawExec, clientSettings: "disk_free_mb = 100000",
        dataFolder: disk.folder + "/data", launcher: disk.launcher)
      try await agent.start()

      let starts = try scratch.write("starts", "")
      let group = """
        restart { delay = "100ms" }
        task "prepare" {
          driver = "raw_exec"
          lifecycle { hook = "prestart" }
          config {
            command = "/bin/sh"
            args    = ["-c", "echo prepare >>\(starts)"]
          }
          resources { cpu = 20 }
        }
        """
      let script = "echo main >>\(starts); exec sleep 86400"
      try await agent.submit("web", shellJob("web", script: script, driver: "raw_exec", group: group))
      func order(afterMainStarts count: Int) async throws -> [String] {
        try await eventually("the main task has started \(count) times") {
          let names = try Files.readText(starts).split(separator: "\n").map(String.init)
          return names.count { $0 == "main" } >= count ? names : nil
        }
      }
      #expect(try await order(afterMainStarts: 1) == ["prepare", "main"])

      let allocation = try await agent.allocation(of: "web", being: "running")
      try await agent.succeeds("alloc", "restart", "-task", "web", allocation.id)
      #expect(try await order(afterMainStarts: 2) == ["prepare", "main", "main"])

      // Files that are not known to be synced would be another reason to run the task again.
      try await Task.sleep(for: .seconds(2))
      try await scratch.shell("sync -f \(disk.folder)")
      try await disk.cutPower(of: agent)
      try await agent.start()
      #expect(try await order(afterMainStarts: 3) == ["prepare", "main", "main", "prepare", "main"])
      try await agent.stop("web")
    }
  }

  @Test func aSecretIsNotWrittenToDiskForWantOfMemory() async throws {
    try await Scratch.with { scratch in
      let mounts = """
        mount -t tmpfs -o mode=755 run /run && mkdir /run/serai-tasks-0 &&
        mount -t tmpfs -o ro,mode=711 none /run/serai-tasks-0 && exec "$@"
        """
      let agent = try Agent(
        scratch, .both, settings: Self.rawExec,
        launcher: ["/usr/bin/unshare", "--mount", "/bin/sh", "-c", mounts, "sh"])
      try await agent.start()

      for folder in ["local", "secrets"] {
        let job = shellJob(
          folder, type: "batch", script: "cat \(folder)/password", driver: "raw_exec",
          group: "restart { attempts = 0 }\nreschedule { attempts = 0 }",
          task: "template {\n data = \"a\"\n destination = \"\(folder)/password\"\n}")
        try await agent.submit(folder, job)
      }
      _ = try await agent.allocation(of: "local", being: "complete")
      let refused = try await agent.allocation(of: "secrets", being: "failed")
      #expect(await agent.events(of: "secrets").contains("make a place in memory"))
      #expect(!Files.exists("\(agent.dataFolder)/alloc/\(refused.id)/secrets/secrets/password"))
    }
  }
}
