import Codec
import HTTP
import Linux
import Testing

/// One judgement of a job in the API, the command line, metrics and events.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(20))) struct JobHealthTests {
  private static func job(_ provider: String) -> String {
    shellJob(
      provider, script: "touch /local/ok; exec sleep 86400", group: "update { min_healthy_time = \"100ms\" }",
      task: """
        service {
          name     = "\(provider)-web"
          provider = "\(provider)"
          check {
            name     = "alive"
            type     = "script"
            command  = "/bin/sh"
            args     = ["-c", "test -e /local/ok || { echo out of order; exit 2; }"]
            interval = "1s"
            timeout  = "60s"
          }
        }
        """)
  }

  private func wait(_ agent: Agent, for job: String, toBe status: String, because reason: String = "") async throws {
    try await until("\(job) is \(status)", every: .milliseconds(100)) {
      let health: JSONValue = try await agent.get("/v1/job/\(job)/health")
      return health["Status"] == .string(status) && health["Reason"] == .string(reason)
    }
  }

  private func failure(_ provider: String) -> String {
    "check \"alive\" of service \"\(provider)-web\" fails: out of order"
  }

  @Test func aFailingCheckOfEitherProviderIsShownEverywhere() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      let jobs: [String] = ["consul", "nomad"]
      for name in jobs { try await agent.submit(name, Self.job(name)) }
      for name in jobs { try await wait(agent, for: name, toBe: "healthy") }
      #expect(try await agent.succeeds("job", "status", "nomad").contains("Health        = healthy (1 of 1 passing)"))

      let index: String = try await agent.request(.get, "/v1/job/nomad/health").headers["X-Nomad-Index"] ?? ""
      async let woken: JSONValue = agent.get("/v1/job/nomad/health?wait=10m&index=\(index)")
      for name in jobs {
        try Files.remove(agent.localFile(try await agent.allocation(of: name, being: "running"), "ok"))
      }
      _ = try await woken
      for name in jobs { try await wait(agent, for: name, toBe: "failing", because: failure(name)) }

      let all: [JSONValue] = try await agent.get("/v1/jobs/health").arrayValue ?? []
      let statuses: [JSONValue] = try await agent.get("/v1/jobs/statuses").arrayValue ?? []
      #expect(all.count == 2 && all.allSatisfy { health in statuses.contains { $0["Health"] == health } })
      let services: [JSONValue] = try await agent.get("/v1/services/health").arrayValue ?? []
      #expect(services.map { $0["Provider"] } == ["consul", "nomad"])
      #expect(services.allSatisfy { $0["Status"] == "critical" && $0["Passing"] == 0 && $0["Total"] == 1 })
      #expect(services.map { $0["Instances"]?.arrayValue?.first?["Reason"]?.stringValue } == jobs.map(failure))

      let rows = try await agent.succeeds("job", "status").split(separator: "\n").map { $0.split(separator: " ") }
      #expect(
        rows.dropFirst().map { [$0[0], $0[3]] + $0.suffix(2) } == jobs.map { [$0[...], "running", "failing", "0/1"] })
      #expect(try await agent.succeeds("job", "status", "nomad").contains("Reason        = " + failure("nomad")))
      let scrape = try await agent.scrape()
      #expect(scrape.sum("nomad_nomad_job_health_status", "status=\"failing\"") == 2)
      #expect(["wanted", "running", "passing"].map { scrape.sum("nomad_nomad_job_health_" + $0) } == [2, 2, 0])

      try Files.replace(
        agent.localFile(try await agent.allocation(of: "nomad", being: "running"), "ok"), with: [], permissions: 0o644)
      try await wait(agent, for: "nomad", toBe: "healthy")
      for name in jobs { try await agent.stop(name) }
    }
  }

  @Test(.enabled(if: RealConsul.isAvailable, "needs root and `make peers`"))
  func nothingPassesThatConsulDoesNotVouchFor() async throws {
    try await Scratch.with { scratch in
      let consul = try await RealConsul(scratch)
      let agent = try await Agent.withConsul(scratch, at: consul.address)
      try await agent.submit("consul", Self.job("consul"))
      try await wait(agent, for: "consul", toBe: "healthy")
      let file: String = agent.localFile(try await agent.allocation(of: "consul", being: "running"), "ok")
      try Files.remove(file)
      try await wait(agent, for: "consul", toBe: "failing", because: failure("consul"))
      try Files.replace(file, with: [], permissions: 0o644)
      try await wait(agent, for: "consul", toBe: "healthy")
      try await consul.kill()
      let doubt: String = "check \"alive\" of service \"consul-web\" is not known to pass: Consul does not answer"
      try await wait(agent, for: "consul", toBe: "degraded", because: doubt)
      try await agent.stop("consul")
    }
  }
}
