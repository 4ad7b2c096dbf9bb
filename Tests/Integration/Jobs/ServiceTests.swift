import Codec
import HTTP
import Linux
import Testing

/// Services that the servers keep, their checks, and what deployments and templates make of both.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(20)), .sharesAgent) struct ServiceTests {
  /// A web server that is well as long as the file `local/ill` is not there.
  /// - Parameters:
  ///   - check: more of the check, in HCL.
  ///   - deadline: the seconds within which it must be healthy; generous, for a busy machine.
  private static func job(
    _ name: String = "web", count: Int = 1, tags: String = "\"v1\"", check: String = "", path: String = "/",
    update: String = "", deadline: Int = 60, service: String = "", version: Int = 1
  ) -> String {
    """
    job "\(name)" {
      update {
        min_healthy_time  = "500ms"
        healthy_deadline  = "\(deadline)s"
        progress_deadline = "\(deadline + 2)s"
        \(update)
      }
      group "web" {
        count = \(count)
        network {
          port "http" {}
        }
        restart {
          attempts = 5
          delay    = "0s"
        }
        service {
          name     = "\(name)"
          port     = "http"
          provider = "nomad"
          tags     = [\(tags), "index-${NOMAD_ALLOC_INDEX}"]
          check {
            type     = "http"
            path     = "\(path)"
            interval = "1s"
            timeout  = "10s"
            \(check)
          }
          \(service)
        }
        task "server" {
          driver = "exec"
          env {
            VERSION = "\(version)"
          }
          config {
            command = "/usr/bin/python3"
            args    = ["-c", <<-EOS
              import http.server, os
              class Handler(http.server.BaseHTTPRequestHandler):
                  def do_GET(self):
                      ill = os.path.exists('/local/ill') or self.path == '/ill'
                      self.send_response(503 if ill else 200)
                      self.end_headers()
                      self.wfile.write(b'ill' if ill else b'well')
                  def log_message(self, *_): pass
              http.server.HTTPServer(('', int(os.environ['NOMAD_PORT_http'])), Handler).serve_forever()
            EOS
            ]
          }
          resources {
            cpu    = 50
            memory = 64
          }
        }
      }
    }

    """
  }

  private func registrations(_ name: String, _ agent: Agent) async throws -> [JSONValue] {
    try await agent.get("/v1/service/\(name)").arrayValue ?? []
  }

  @Test func aServiceIsRegisteredWhileItRuns() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      let run = try await agent.succeeds("job", "run", try scratch.write("web.nomad.hcl", Self.job(count: 2)))
      try #require(run.contains("successful"), "\(run)")
      let found = try await registrations("web", agent)
      try #require(found.count == 2)
      let tags = found.compactMap { $0["Tags"]?.arrayValue?.compactMap(\.stringValue) }
      #expect(Set(tags) == [["v1", "index-0"], ["v1", "index-1"]])
      for one in found {
        let (address, port) = (one["Address"]?.stringValue ?? "", one["Port"]?.intValue ?? 0)
        let request = HTTPClientRequest(url: "http://\(address):\(port)/", timeout: .seconds(60))
        #expect(String(decoding: try await HTTPClient().request(request).bytes(), as: UTF8.self) == "well")
      }
      #expect(try await agent.succeeds("service", "list").contains("[index-0,index-1,v1]"))
      let info = try await agent.succeeds("service", "info", "-verbose", "web")
      let id = try #require(found[0]["ID"]?.stringValue)
      #expect(info.contains(id), "\(info)")
      let allocation = try await agent.allocation(of: "web", being: "running")
      let checks = try await agent.succeeds("alloc", "checks", allocation.short)
      #expect(checks.contains("Status     = success") && checks.contains("nomad: http ok"), "\(checks)")
      #expect(try await agent.succeeds("alloc", "status", allocation.short).contains("Nomad Service Checks:"))

      // Changed tags come without a new allocation.
      try await agent.submit("web", Self.job(count: 2, tags: "\"v2\""))
      try await until("the new tags are there") {
        try await registrations("web", agent).filter { $0["Tags"]?.arrayValue?.first == "v2" }.count == 2
      }
      #expect(try await agent.allocations(of: "web").count == 2)

      // An agent that comes back has registered nothing anew, and goes on with the checks.
      let before = try await registrations("web", agent)
      try await agent.kill()
      try await agent.start()
      try await until("the checks go on") {
        let checks = try? await agent.get("/v1/client/allocation/\(allocation.id)/checks")
        return checks?.objectValue?.members.first?.value["Status"] == "success"
      }
      #expect(try await registrations("web", agent) == before)

      try await agent.succeeds("service", "delete", "web", id)
      #expect(try await registrations("web", agent).count == 1)
      try await agent.succeeds("job", "stop", "-detach", "web")
      try await until("nothing is registered any more") { try await registrations("web", agent).isEmpty }
    }
  }

  /// The new version runs and answers, but not well: the deployment fails and the old version is back.
  @Test func aVersionWhoseCheckFailsIsRevertedByItself() async throws {
    try await Agent.withShared { scratch, agent in
      let update = "auto_revert = true"
      let first = try await agent.succeeds(
        "job", "run", try scratch.write("web.nomad.hcl", Self.job(update: update)))
      try #require(first.contains("successful"), "\(first)")
      try await agent.submit("web", Self.job(path: "/ill", update: update, deadline: 6, version: 2))
      let failed = try await agent.allocation(of: "web", "is unhealthy") {
        $0.json["DeploymentStatus"]?["Healthy"] == false && !$0.task.messages("Alloc Unhealthy").isEmpty
      }
      #expect(
        failed.task.messages("Alloc Unhealthy") == ["Services not healthy by deadline"], "\(failed.task.messages)")
      try await until("the first version is back", orSay: { await "\((try? agent.get("/v1/deployments")) ?? .null)" }) {
        let job = try await agent.get("/v1/job/web")
        let running = try await agent.allocations(of: "web").filter { $0.status == "running" }
        return job["Version"] == 2 && running.count == 1 && running[0].id != failed.id
          && running[0].json["DeploymentStatus"]?["Healthy"] == true
      }
      let deployments = try await agent.get("/v1/job/web/deployments").arrayValue ?? []
      let id = try #require(deployments.first { $0["Status"] == "failed" }?["ID"]?.stringValue, "\(deployments)")
      let status = try await agent.succeeds("deployment", "status", id)
      #expect(status.contains("the check of service \"web\" fails\n  Output:\n  | "), "\(status)")
    }
  }

  @Test func checkRestartStartsAnIllTaskAgain() async throws {
    try await Agent.withShared { scratch, agent in
      let restart = "check_restart {\n limit = 2\n grace = \"10s\"\n }"
      let run = try await agent.succeeds(
        "job", "run", try scratch.write("web.nomad.hcl", Self.job(check: restart)))
      try #require(run.contains("successful"), "\(run)")
      let allocation = try await agent.allocation(of: "web", being: "running")
      #expect(allocation.task.restarts == 0)
      try await agent.succeeds("alloc", "exec", allocation.short, "/usr/bin/touch", "/local/ill")
      let restarted = try await agent.allocation(of: "web", "is restarted") { $0.task.restarts > 0 }
      let reasons = restarted.task.messages("Restart Signaled")
      #expect(reasons.first == "healthcheck: check \"service: \"web\" check\" unhealthy", "\(restarted.task.messages)")
    }
  }

  @Test func anInstanceThatFailsIsLeftOutUntilItPasses() async throws {
    try await Agent.withShared { scratch, agent in
      try await agent.succeeds("job", "run", try scratch.write("web.nomad.hcl", Self.job(count: 2)))
      let ill = try await agent.allocation(of: "web", being: "running")
      try await agent.succeeds("alloc", "exec", ill.short, "/usr/bin/touch", "/local/ill")
      try await until("the ill instance is left out") { try await registrations("web", agent).count == 1 }
      #expect(try await !agent.succeeds("service", "info", "web").contains(ill.short))
      #expect(try await agent.succeeds("service", "info", "-all", "web").contains(ill.short))

      try await agent.succeeds("alloc", "exec", ill.short, "/bin/rm", "/local/ill")
      try await until("it is listed again") { try await registrations("web", agent).count == 2 }
    }
  }

  @Test func templatesFollowTheServices() async throws {
    try await Agent.withShared { _, agent in
      try await agent.submit(
        "balancer",
        shellJob(
          "balancer", script: "trap 'cat local/upstreams' HUP; cat local/upstreams; while :; do sleep 0.1; done",
          task: """
            template {
              destination   = "local/upstreams"
              change_mode   = "signal"
              change_signal = "SIGHUP"
              data          = <<-EOT
              {{ range nomadService "web" }}up {{ .Port }} {{ index .Tags 0 }}
              {{ else }}nobody
              {{ end }}{{ range nomadServices }}known {{ .Name }}
              {{ end }}
              EOT
            }
            """))
      let balancer = try await agent.allocation(of: "balancer", being: "running")
      try await until("nobody is there") { try await agent.log(balancer, "balancer").contains("nobody") }
      try await agent.submit("web", Self.job())
      try await until("the service is found", orSay: { await (try? agent.log(balancer, "balancer")) ?? "" }) {
        let log = try await agent.log(balancer, "balancer")
        guard let port = try await registrations("web", agent).first?["Port"]?.intValue else { return false }
        return log.contains("up \(port) index-0") && log.contains("known web")
      }
    }
  }
}
