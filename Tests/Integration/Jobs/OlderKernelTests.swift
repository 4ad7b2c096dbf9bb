import Linux
import TestKit
import Testing

/// Tasks on a kernel that refuses what Linux 5.10 or 5.15 lacks.
@Suite(.enabled(if: Registry.isAvailable, needsRegistry)) struct OlderKernelTests {
  private static let whose: String = "awk 'NR == 1 { print $2 ? \"own\" : \"host\" }' /proc/self/uid_map"
  private static let volume: String = "volume \"v\" {\n type = \"host\"\n source = \"v\"\n}"
  private static let mounts: String = """
    volume_mount {
      volume      = "v"
      destination = "/rw"
    }
    volume_mount {
      volume      = "v"
      destination = "/ro"
      read_only   = true
    }
    template {
      data        = "key\\n"
      destination = "secrets/key"
    }

    """
  /// Says where it can write, and how two of its walls are mounted.
  private static let script: String = """
    \(whose); cat /secrets/key
    for place in /rw /rw/below /ro /ro/below; do touch $place/$NOMAD_TASK_NAME 2>/dev/null && echo $place; done
    awk '$5 == "/proc/sys" || $5 == "/sys/firmware" { print substr($6, 1, 22) }' /proc/self/mountinfo
    """
  private static let walls: String = "ro,nosuid,nodev,noexec ro,nosuid,nodev,noexec"

  /// An agent in a mount namespace of its own, after a shell script has run there in the test's folder.
  private static func agent(
    _ scratch: Scratch, after script: String, on version: String?, docker: String = "volumes {\n enabled = true\n}"
  ) async throws -> Agent {
    try Files.makeDirectories(scratch.folder + "/v/below")
    let imitation: [String] = try version.map { try OlderKernel.launcher($0, in: scratch.folder) } ?? []
    let agent = try Agent(
      scratch, .both, settings: "plugin \"docker\" {\n config {\n\(docker)\n}\n}",
      clientSettings:
        "alloc_dir = \"\(scratch.folder)/alloc\"\nhost_volume \"v\" {\n path = \"\(scratch.folder)/v\"\n}",
      launcher: ["/usr/bin/unshare", "-m", "sh", "-ec", "cd \(scratch.folder); \(script); exec \"$@\"", "sh"]
        + imitation)
    try await agent.start()
    return agent
  }

  /// Runs a batch job to its end: the words that it printed, and its events.
  private static func run(_ agent: Agent, _ name: String, _ job: String) async throws -> (words: String, events: String)
  {
    try await agent.submit(name, job)
    let allocation = try await agent.allocation(of: name, "it ends") { ["complete", "failed"].contains($0.status) }
    let events: String = allocation.task.messages.joined(separator: "\n")
    try #require(allocation.status == "complete", "\(events)")
    return (try await agent.log(allocation, name).split(whereSeparator: \.isWhitespace).joined(separator: " "), events)
  }

  @Test(arguments: [("5.10", "host", "need Linux 5.12"), ("5.15", "own", "Linux 5.19 has them")])
  func tasksRunBehindTheirWalls(version: String, idsOfExec: String, reason: String) async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(scratch)
      let agent = try await Self.agent(scratch, after: "chmod 777 v v/below; mount --bind v/below v/below", on: version)
      let container = try await Self.run(
        agent, "box",
        image.job("box", "echo $$; touch /new; \(Self.script)", task: Self.mounts, group: Self.volume))
      #expect(container.words == "1 host key /rw /rw/below \(Self.walls)")
      #expect(container.events.contains("The task has the host's user ids") && container.events.contains(reason))

      let exec = try await Self.run(
        agent, "exec",
        shellJob("exec", type: "batch", script: "echo $$; \(Self.script)", group: Self.volume, task: Self.mounts))
      #expect(exec.words == "2 \(idsOfExec) key /rw /rw/below \(Self.walls)")
      // With ids of its own it has binds, and misses nothing.
      #expect(exec.events.contains(reason) == (idsOfExec == "host"), "\(exec.events)")
      #expect(try FileStatus.of(scratch.folder + "/v/box").uid == 0)

      let doctor: Outcome = try await scratch.run(
        scratch.folder + "/older-kernel",
        [version, try Programs.path("serai"), "doctor", "-config", scratch.folder + "/agent.hcl"])
      #expect(doctor.output.contains(reason) && doctor.output.contains("Landlock"), "\(doctor)")
    }
  }

  @Test func programsKeepTheOwnersOfTheirFilesWhereLayersCannotBeMapped() async throws {
    try await Scratch.with { scratch in
      let agent = try await Self.agent(scratch, after: "true", on: "5.15", docker: "allow_host_userns = false")
      let template: String = "template {\n data = \"mine\"\n destination = \"etc/app/key\"\n perms = \"600\"\n}"
      let filled = try await Self.run(
        agent, "filled", shellJob("filled", type: "batch", script: "\(Self.whose); cat /etc/app/key", task: template))
      #expect(filled.words == "host mine")
      #expect(filled.events.contains("the job's files in /etc would not be its own"), "\(filled.events)")

      let script: String = "\(Self.whose); stat -c %u /etc/passwd"
      let named = try await Self.run(
        agent, "named", shellJob("named", type: "batch", script: script, task: "user = \"daemon\""))
      #expect(named.words == "host 0")
      let job: String = shellJob("kept", type: "batch", script: script, task: "user = \"daemon\"")
      let kept = try await Self.run(agent, "kept", job.replacing("config {", with: "config {\n userns = \"require\""))
      #expect(kept.words == "own 0")

      // No container could start here, so none is placed.
      let node: Outcome = try await agent.serai("node", "status", "-self", "-verbose")
      #expect(node.output.contains("driver.exec") && !node.output.contains("driver.docker"), "\(node)")
      let doctor: Outcome = try await scratch.run(
        scratch.folder + "/older-kernel",
        ["5.15", try Programs.path("serai"), "doctor", "-config", scratch.folder + "/agent.hcl"])
      #expect(doctor.output.contains("no docker or podman task can run"), "\(doctor)")
    }
  }

  @Test func aStrictUmaskOfTheAgentDoesNotReachTheFilesOfTasks() async throws {
    try await Scratch.with { scratch in
      let agent = try await Self.agent(scratch, after: "umask 077", on: nil)
      let template: String = "template {\n data = \"x\"\n destination = \"local/made/file\"\n}"
      let exec = try await Self.run(
        agent, "exec", shellJob("exec", type: "batch", script: "stat -c %a /local/made", task: template))
      #expect(exec.words == "755")
    }
  }

  @Test func aContainerWritesToMemoryWhereItsDirectoryCannotBeALayer() async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(scratch)
      let overlay: String =
        "mkdir -p lower upper work alloc; mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work none alloc"
      let agent = try await Self.agent(scratch, after: overlay, on: nil)
      let container = try await Self.run(agent, "box", image.job("box", "echo written > /new; rm /bin/ls; cat /new"))
      #expect(container.words == "written")
      #expect(container.events.contains("is kept in memory"), "\(container.events)")
    }
  }
}
