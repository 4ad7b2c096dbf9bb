import Codec
import Linux
import Testing

/// The job of docs/jobs/networking.md and the two bridge jobs of docs/examples.
@Suite(
  .enabled(if: NetworkHost.isAvailable, NetworkHost.requirement),
  .enabled(if: Files.exists("/usr/sbin/nginx"), "needs the package nginx"), .timeLimit(.minutes(20)))
struct LoadBalancerTests {
  private static let examples: String = "\(Programs.packageFolder)/docs/examples"
  private static let balancer: String = "http://\(NetworkHost.address):9080/"

  /// The second group of the example, with a check and a rolling update. A backend must outlive its place in nginx's list, so
  /// `shutdown_delay` is many times the second that a client may take to render a template again.
  private static func backends(version: Int) -> String {
    shellJob(
      "http-echo", script: webServerScript(text: "version \(version)", ports: "5678"),
      group: networkBlock("bridge", "port \"http\" { to = 5678 }") + """
        count          = 2
        shutdown_delay = "10s"
        update {
          max_parallel     = 1
          min_healthy_time = "100ms"
        }
        service {
          name     = "http-echo-service"
          port     = "http"
          provider = "nomad"
          check {
            type     = "tcp"
            interval = "1s"
            timeout  = "1s"
          }
        }
        """)
  }

  private func answers(_ host: NetworkHost, requests: Int = 6) async throws -> Set<String> {
    let urls = Array(repeating: Self.balancer, count: requests).joined(separator: " ")
    return Set(try await host.shell("curl -s -m 5 \(urls)", on: .remote).output.split(separator: "\n").map(String.init))
  }

  @Test func nginxBalancesOverAServiceThroughARollingUpdate() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try host.agent(clientSettings: "options = { \"user.denylist\" = \"\" }")
      try await agent.start()
      for name in ["echo-bridge", "load-balancer"] {
        try await agent.succeeds("job", "run", "-detach", "\(Self.examples)/\(name).nomad.hcl")
      }
      let page = try Files.readText("\(Programs.packageFolder)/docs/jobs/networking.md").split(separator: "```")
      try await agent.submit("web", String(try #require(page.first { $0.hasPrefix("hcl\n") }).dropFirst(4)))
      #expect(try await host.answer("http://127.0.0.1:8080/").hasPrefix("Hello from 172.26.64."))

      _ = try await agent.allocation(of: "load-balancer", being: "running")
      let greeting = try await host.answer("http://\(NetworkHost.address):9002/", from: .remote)
      #expect(greeting == "Hello, allocation 0 on port 8080\n")
      try await until("nginx alternates", every: .milliseconds(200)) {
        try await answers(host) == ["Hello, nomad 0", "Hello, nomad 1"]
      }

      // From here on nginx starts as root and gives its workers another user, as Debian runs it.
      let example = try Files.readText("\(Self.examples)/load-balancer.nomad.hcl")
        // The update below is faster than the default splay of five seconds.
        .replacing("template {", with: "template {\nsplay = \"0s\"")
      try await agent.submit("root", example.replacing("driver = \"exec\"", with: "driver = \"exec\"\nuser = \"root\""))
      _ = try await agent.allocation(of: "load-balancer", "its second version runs") {
        $0.json["JobVersion"] == 1 && $0.status == "running"
      }
      try await agent.submit("backends", Self.backends(version: 1))
      try await waitForDeployment(ofVersion: 1, agent)
      try await until("only the first version answers", every: .milliseconds(200)) {
        try await answers(host) == ["version 1"]
      }
      let requests = try host.launch(
        ["/bin/sh", "-c", "while :; do curl -fsS -m 20 \(Self.balancer) || echo FAILED; sleep 0.02; done"], on: .remote)
      try await until("requests are being made") { HostProcess.text(requests.log).contains("version 1") }
      try await agent.submit("backends", Self.backends(version: 2))
      try await waitForDeployment(ofVersion: 2, agent)
      try await until("the second version has answered") { HostProcess.text(requests.log).contains("version 2") }
      #expect(Set(HostProcess.text(requests.log).split(separator: "\n")) == ["version 1", "version 2"])

      try await agent.succeeds("job", "stop", "-detach", "-no-shutdown-delay", "http-echo")
      for name in ["web", "http-echo", "load-balancer"] { try await agent.stop(name) }
      try await host.expectNothingLeft(of: agent)
    }
  }

  private func waitForDeployment(ofVersion version: Int64, _ agent: Agent) async throws {
    try await until("version \(version) is deployed", every: .milliseconds(100)) {
      let deployment = try await agent.get("/v1/job/http-echo/deployment")
      return deployment["JobVersion"]?.intValue == version && deployment["Status"] == "successful"
    }
  }
}
