import Codec
import Testing

/// Which image a job runs after a push to its tag.
@Suite(.enabled(if: Registry.isAvailable, needsRegistry), .timeLimit(.minutes(10))) struct MovedTagTests {
  /// A job whose task prints the release of its image.
  private struct App {
    let registry: Registry
    let agent: Agent
    let image: TestImage
    let tag: String
    let driver: String

    init(_ scratch: Scratch, tag: String, driver: String = "docker") async throws {
      registry = try await Registry(scratch)
      agent = try await Agent.development(scratch)
      image = try await TestImage.busybox(scratch)
      self.tag = tag
      self.driver = driver
      try await push("first")
    }

    func push(_ release: String) async throws {
      try await image.configure(["--config.env", "RELEASE=\(release)"])
      try await registry.push(image, as: "app:\(tag)")
    }

    func submit(version: Int, isBatch: Bool = false) async throws {
      let text = """
        job "app" {
          \(isBatch ? "type = \"batch\"\nparameterized {}" : "update { min_healthy_time = \"1ms\" }")
          group "app" {
            task "app" {
              driver       = "\(driver)"
              kill_timeout = "10ms"
              env { VERSION = "\(version)" }
              config {
                image        = "\(registry.address)/app:\(tag)"
                network_mode = "host"
                command      = "/bin/sh"
                args         = ["-c", "echo $RELEASE; exec sleep 86400"]
              }
            }
          }
        }
        """
      try await agent.submit("app", text)
    }

    /// The allocation that starts next, and its release.
    func next(after seen: inout [String]) async throws -> String {
      let known = seen
      let allocation = try await eventually("a new allocation runs", orSay: { await agent.events(of: "app") }) {
        try await agent.get("/v1/allocations").arrayValue?.map(Allocation.init)
          .first { $0.status == "running" && !known.contains($0.id) }
      }
      seen.append(allocation.id)
      try await until("it has printed") { try await !agent.log(allocation, "app").isEmpty }
      return String(try await agent.log(allocation, "app").dropLast())
    }

    func waitForDeployment() async throws {
      try await until("it has succeeded") { try await agent.get("/v1/job/app/deployment")["Status"] == "successful" }
    }
  }

  @Test(arguments: [("docker", "latest", "second"), ("podman", "latest", "first"), ("docker", "prod", "first")])
  func aNewVersionGetsWhatTheTagNamesNow(driver: String, tag: String, replacement: String) async throws {
    try await Scratch.with { scratch in
      let app = try await App(scratch, tag: tag, driver: driver)
      var seen: [String] = []
      try await app.submit(version: 0)
      #expect(try await app.next(after: &seen) == "first")
      try await app.waitForDeployment()

      try await app.push("second")
      try await app.agent.succeeds("alloc", "stop", "-detach", seen[0])
      #expect(try await app.next(after: &seen) == replacement)

      try await app.submit(version: 1)
      #expect(try await app.next(after: &seen) == "second")
      try await app.agent.stop("app")
    }
  }

  @Test func aSilentRegistryHoldsUpOnlyANewVersion() async throws {
    try await Scratch.with { scratch in
      let app = try await App(scratch, tag: "prod")
      let agent = app.agent
      var seen: [String] = []
      try await app.submit(version: 0)
      #expect(try await app.next(after: &seen) == "first")
      try await app.waitForDeployment()
      try await app.push("second")
      try await app.registry.setSilent(true)

      try await agent.succeeds("alloc", "stop", "-detach", seen[0])
      #expect(try await app.next(after: &seen) == "first", "a replacement")
      try await agent.stop("app")
      try await app.submit(version: 0)
      #expect(try await app.next(after: &seen) == "first", "a start after a stop")
      try await app.waitForDeployment()

      try await app.submit(version: 1)
      _ = try await agent.allocation(of: "app", being: "pending")
      #expect(try await agent.allocation(of: "app", being: "running").id == seen.last)
      try await app.registry.setSilent(false)
      #expect(try await app.next(after: &seen) == "second", "a new version")
      try await app.waitForDeployment()

      try await app.registry.setSilent(true)
      try await agent.succeeds("job", "revert", "-detach", "app", "0")
      #expect(try await app.next(after: &seen) == "first", "a revert")
      try await app.waitForDeployment()
      try await agent.succeeds("job", "scale", "-detach", "app", "2")
      #expect(try await app.next(after: &seen) == "first", "a higher count")
      try await agent.succeeds("job", "stop", "-detach", "-purge", "app")
      try await app.submit(version: 2)
      #expect(["first", "second"].contains(try await app.next(after: &seen)), "a new job")
      try await agent.stop("app")
    }
  }

  @Test func theLaunchesOfOneVersionAskTheRegistryOnce() async throws {
    try await Scratch.with { scratch in
      let app = try await App(scratch, tag: "prod")
      var seen: [String] = []
      func launch() async throws -> String {
        try await app.agent.succeeds("job", "dispatch", "-detach", "app")
        return try await app.next(after: &seen)
      }

      try await app.submit(version: 0, isBatch: true)
      #expect(try await launch() == "first")
      try await app.push("second")
      #expect(try await launch() == "first")
      try await app.submit(version: 1, isBatch: true)
      #expect(try await launch() == "second")
      try await app.registry.setSilent(true)
      #expect(try await launch() == "second")
      for id in seen {
        let job = try await app.agent.get("/v1/allocation/\(id)")["JobID"]?.stringValue
        try await app.agent.succeeds("job", "stop", "-detach", try #require(job))
      }
    }
  }
}
