import Codec
import Testing

/// Which image a service runs after a push to `latest`.
@Suite(.enabled(if: Registry.isAvailable, needsRegistry), .timeLimit(.minutes(10))) struct MovedTagTests {
  @Test(arguments: ["docker", "podman"]) func podmanKeepsItsImageUntilTheNextVersion(driver: String) async throws {
    try await Scratch.with { scratch in
      let registry = try await Registry(scratch)
      let agent = try await Agent.development(scratch)
      let image = try await TestImage.busybox(scratch, config: "--config.env=RELEASE=first")
      let name = try await registry.push(image, as: "app:latest")

      func submit(version: Int) async throws {
        let text = """
          job "app" {
            group "app" {
              update { min_healthy_time = "1ms" }
              task "app" {
                driver       = "\(driver)"
                kill_timeout = "10ms"
                env { VERSION = "\(version)" }
                config {
                  image        = "\(name)"
                  network_mode = "host"
                  command      = "/bin/sh"
                  args         = ["-c", "echo $RELEASE; exec sleep 86400"]
                }
              }
            }
          }
          """
        try await agent.succeeds("job", "run", try scratch.write("app.hcl", text))
      }

      func running(after previous: String) async throws -> (id: String, release: String) {
        let allocation = try await agent.allocation(of: "app", "is replaced") {
          $0.status == "running" && $0.json["DesiredStatus"] == "run" && $0.id != previous
        }
        try await until("it has printed") { try await !agent.log(allocation, "app").isEmpty }
        return (allocation.id, try await agent.log(allocation, "app"))
      }

      try await submit(version: 0)
      let first = try await running(after: "")
      #expect(first.release == "first\n")

      try await image.configure(["--config.env", "RELEASE=second"])
      try await registry.push(image, as: "app:latest")
      try await agent.succeeds("alloc", "stop", "-detach", first.id)
      let replacement = try await running(after: first.id)
      #expect(replacement.release == (driver == "podman" ? "first\n" : "second\n"))

      try await submit(version: 1)
      #expect(try await running(after: replacement.id).release == "second\n")
      try await agent.stop("app")
    }
  }
}
