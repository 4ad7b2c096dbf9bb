import Glibc
import Linux
import Testing

/// Follows a page of the manual as its reader would, on a development agent with a network of its own.
///
/// - A block that begins with a file's name in a comment is saved as that file.
/// - A line that begins with `$ ` is a shell command. It must succeed, unless it ends with `# exits with N`.
/// - The lines below a command must be in its output, in order. `...` marks where the page leaves lines out.
/// - `<!-- The test runs: COMMAND -->` does what the page asks of its reader in words. `$PAGE` is the page's file.
/// - A block below `<!-- Not run: REASON -->` is skipped.
@Suite(.enabled(if: NetworkHost.isAvailable, NetworkHost.requirement), .timeLimit(.minutes(40)))
struct TutorialTests {
  static let pages: [String] = [
    "README.md", "docs/start/first-job.md", "docs/tutorials/canary.md", "docs/tutorials/nightly.md",
    "docs/tutorials/java.md", "docs/jobs/tasks.md", "docs/jobs/templates.md", "docs/operate/monitoring.md",
    "docs/operate/namespaces.md", "docs/operate/isolation.md", "docs/jobs/drivers.md", "docs/jobs/scheduling.md",
    "docs/jobs/apply.md",
  ]

  /// More pages, which only `make test-long NAME=tutorials` follows, with the agent's settings that each asks for.
  private static let guides: [String: String] = [
    "docs/integrate/api.md": "",
    "docs/integrate/identity.md": "",
    "docs/jobs/commands.md": "",
    "docs/jobs/disks.md": "",
    "docs/jobs/mesh.md": "",
    "docs/jobs/networking.md": "",
    "docs/jobs/volumes.md": "",
    "docs/operate/acl.md": "acl { enabled = true }",
    "docs/operate/autoscaling.md": "server { autoscaler { enabled = true } }",
    "docs/operate/cluster.md": "",
    "docs/operate/notifications.md": #"server { notify "ops" { url = "http://127.0.0.1:9000/cgi-bin/hook" } }"#,
    "docs/operate/security.md": "acl { enabled = true }\naudit { enabled = true }",
    "docs/start/troubleshooting.md": "",
  ]

  /// Pages that need images, programs or devices, and so have a test each.
  private enum SpecialPage: String, CaseIterable {
    case compose = "docs/start/compose.md"
    case containers = "docs/jobs/containers.md"
    case gpus = "docs/jobs/gpus.md"
    case training = "docs/tutorials/gpu-training.md"
    case untrusted = "docs/tutorials/untrusted.md"
    case updates = "docs/jobs/updates.md"
    case webApplication = "docs/tutorials/web-app.md"
  }

  static let allPages: [String] = pages + Array(guides.keys) + SpecialPage.allCases.map(\.rawValue)

  private static let isLong: Bool = getenv("SERAI_TUTORIALS_LONG") != nil
  private static let onlyWhenLong: Comment = "slow: `make test-long NAME=tutorials` runs it"

  /// Commands that only read. The test types faster than a reader, so it repeats them until the cluster has caught up.
  private static let queries: [String] = [
    "curl ", "sh ask.sh ", "serai alloc logs ", "serai job status", "serai job history ", "serai job why ",
    "serai job logs ", "serai job scaling-events ", "cat ", "dig ", "jq ", "serai volume status",
  ]

  @Test(arguments: pages) func everyCommandPrintsWhatThePageShows(page: String) async throws {
    try await Scratch.with { scratch in try await follow(page, in: scratch) }
  }

  @Test(.enabled(if: isLong, onlyWhenLong), arguments: guides.keys.sorted())
  func everyCommandOfAGuideWorks(page: String) async throws {
    let settings = try #require(Self.guides[page])
    try await Scratch.with { scratch in try await follow(page, in: scratch, settings: settings) }
  }

  @Test(.enabled(if: isLong, onlyWhenLong)) func theComposeApplicationKeepsItsData() async throws {
    let script = "\(Programs.packageFolder)/Tests/Support/compose-images.sh"
    try await Scratch.with { scratch in
      try await follow(SpecialPage.compose.rawValue, in: scratch, setUp: ["\(script) postgres", "\(script) adminer"])
    }
  }

  /// The host's busybox stands in for the image on Docker Hub.
  @Test(.enabled(if: Files.exists("/usr/bin/umoci") && Files.exists("/usr/bin/skopeo"), "needs umoci and skopeo"))
  func theContainerServesItsPage() async throws {
    try await Scratch.with { scratch in
      let archive = try await TestImage.busybox(scratch).archive("docker-archive", named: "busybox:1.37")
      try await follow(SpecialPage.containers.rawValue, in: scratch, setUp: ["serai image load \(archive)"])
    }
  }

  @Test(.enabled(if: isLong, onlyWhenLong)) func untrustedCodeKeepsToItsLimits() async throws {
    try await Scratch.with { scratch in
      let archive = try await TestImage.busybox(scratch).archive("docker-archive", named: "busybox:1.37")
      try await follow(SpecialPage.untrusted.rawValue, in: scratch, setUp: ["serai image load \(archive)"])
    }
  }

  /// Tasks find Traefik where the page installs it, and the host's own directory stays as it is.
  @Test(.enabled(if: isLong, onlyWhenLong)) func theWebApplicationIsRestoredFromItsBackup() async throws {
    let roots = ["/bin", "/etc", "/lib", "/lib64", "/usr"].map { "\"\($0)\" = \"\($0)\"" }
    let settings = """
      chroot_env {
        \(roots.joined(separator: "\n"))
        "\(Files.parent(of: traefik))" = "/usr/local/bin"
      }
      """

    try await Scratch.with { scratch in
      try await follow(SpecialPage.webApplication.rawValue, in: scratch, clientSettings: settings)
    }
  }

  @Test(.enabled(if: isLong, onlyWhenLong)) func trainingResumesAfterADrain() async throws {
    try await Scratch.with { scratch in
      let gpus = try await StandInGPUs(scratch, ["gpu uuid=GPU-1 name=A100 minor=0 memory=40960"])
      let launcher: [String] = ["\(StandInGPUs.sources)/enter.sh", gpus.folder]
      try await follow(SpecialPage.training.rawValue, in: scratch, launcher: launcher)
    }
  }

  @Test(.enabled(if: isLong, onlyWhenLong)) func aTaskGetsOneOfTwoGPUs() async throws {
    let devices = [
      "gpu uuid=GPU-fef8089b-4820 name=A100 minor=0 memory=40960",
      "gpu uuid=GPU-0c5d21aa-9f13 name=A100 minor=1 memory=40960",
    ]

    try await Scratch.with { scratch in
      let gpus = try await StandInGPUs(scratch, devices)
      let launcher = ["\(StandInGPUs.sources)/enter.sh", gpus.folder]
      try await follow(SpecialPage.gpus.rawValue, in: scratch, launcher: launcher)
    }
  }

  @Test(.enabled(if: isLong, onlyWhenLong)) func anUpdateCompletesAndABadValueHalts() async throws {
    try await Scratch.with { scratch in
      let image = try await TestImage.busybox(scratch)
      let old = try await image.archive("docker-archive", named: "busybox:latest")
      let new = try await image.archive("docker-archive", named: "busybox:1.37")

      let loadImages = ["serai image load \(old)", "serai image load \(new)"]
      try await follow(SpecialPage.updates.rawValue, in: scratch, setUp: loadImages)
    }
  }

  /// - Parameter setUp: commands that provide what the page expects its reader to have.
  private func follow(
    _ page: String, in scratch: Scratch, settings: String = "", clientSettings: String = "", setUp: [String] = [],
    launcher: [String] = []
  ) async throws {
    let sections = try Manual(pages: [page]).sections
    let steps = sections.flatMap { $0.transcript(after: "$ ") }
    try #require(steps.contains { !$0.output.isEmpty })

    let host = try await NetworkHost(scratch)
    let agent = try host.agent(.development, settings: settings, clientSettings: clientSettings, launcher: launcher)
    try await agent.start()

    for block in sections.flatMap(\.codeBlocks) {
      guard let name = block.fileName else { continue }
      try Files.makeDirectories(Files.parent(of: "\(scratch.folder)/\(name)"))
      try scratch.write(name, block.lines.joined(separator: "\n") + "\n")
    }

    // Each command gets a new shell, so a file carries the variables from one to the next.
    let programs = Files.parent(of: try Programs.path("serai"))
    let variables = try scratch.write(
      "variables.sh", "PATH=\(programs):$PATH NOMAD_ADDR=\(agent.address) PAGE=\(Programs.packageFolder)/\(page)\n")
    let prelude = """
      exec 2>&1 </dev/null; cd \(scratch.folder)
      set -a; . \(variables); trap 'export -p >\(variables)' EXIT

      """

    for command in setUp { try await host.output(prelude + command) }
    for var step in steps {
      step.command.replace("http://127.0.0.1:4646", with: agent.address)
      step.command.replace("/var/lib/serai", with: agent.dataFolder)
      try await perform(step, after: prelude, on: host)
    }
  }

  private func perform(_ step: Manual.Shown, after prelude: String, on host: NetworkHost) async throws {
    let script = prelude + step.command
    if step.command.hasSuffix("&") {
      try host.launch(["/bin/sh", "-c", script + " trap - EXIT; wait"])
      return
    }

    var problem = mismatch(between: step, and: try await host.shell(script))
    if problem != nil, Self.queries.contains(where: { step.command.hasPrefix($0) }) {
      try await until(step.command, every: .milliseconds(200), orSay: { problem ?? "" }) {
        problem = mismatch(between: step, and: try await host.shell(script))
        return problem == nil
      }
    }
    if let problem { throw Failure("\(step.command): \(problem)") }
  }

  /// How a command's result differs from the page; nil if it does not.
  private func mismatch(between step: Manual.Shown, and outcome: Outcome) -> String? {
    let status = step.command.firstMatch(of: /# exits with (\d+)/).flatMap { Int32($0.1) } ?? 0
    guard outcome.code == status else { return "expected exit status \(status): \(outcome)" }

    let lines = step.output.filter { $0 != "..." }
    return Manual.missing(lines, in: outcome.output).map { "no line like \"\($0)\" in:\n\(outcome.output)" }
  }
}
