import Codec
import Linux
import Testing

/// `private = true` and `uses`, between two nodes.
@Suite(.enabled(if: NetworkHost.isAvailable, NetworkHost.requirement), .timeLimit(.minutes(15)))
struct PrivateServiceTests {
  private static let quickUpdate: String = "update { min_healthy_time = \"1s\" }\n"

  private func placed(on node: String) -> String {
    "constraint {\n attribute = \"${node.unique.name}\"\n value = \"\(node)\"\n}\n" + Self.quickUpdate
  }

  /// A private service on port 8000 of all addresses, which answers with `text`.
  private func server(_ name: String, text: String, check: String = "type = \"tcp\"", group: String) -> String {
    let service = """
      service {
        name    = "\(name)"
        port    = 8000
        private = true
        check {
          \(check)
          interval = "1s"
          timeout  = "5s"
        }
      }

      """
    return shellJob(name, script: webServerScript(text: text, ports: "8000"), group: service + group)
  }

  private func waitForAnswer(_ text: String?, from name: String, in job: String, _ agent: Agent) async throws {
    try await until("\(name) gives \(job) \(text ?? "nothing")", orSay: { await agent.proxyLogs() }) {
      let caller = try await agent.allocation(of: job, being: "running")
      return try await agent.fetch("http://\(name):8000/", inside: caller, task: job) == text.map { $0 + "\n" }
    }
  }

  @Test func onlyTheGroupsThatUseAServiceReachIt() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      try await host.output("ip route add default via \(NetworkHost.address)", on: .remote)
      var here = Agent.Host()
      here.ip = host.managementAddress
      here.namespace = host.namespace
      var there = Agent.Host()
      there.ip = NetworkHost.remoteAddress
      there.namespace = host.remoteNamespace

      let leader = try Agent(
        scratch, .server, label: "server", serverSettings: "mesh { default_intention = \"allow\" }", on: here)
      try await leader.start()
      let agent = try host.agent(.clientOf([leader]))
      try await agent.start()
      try Agent(scratch, .clientOf([leader]), label: "far", ownCgroup: true, on: there).launch()
      let near = placed(on: agent.label)

      // All have the same port, the caller too. The `db` of another namespace is not the one that `web` uses.
      try await agent.succeeds("namespace", "apply", "other")
      let foreign = server("db", text: "foreign", group: near).replacing(
        "type = ", with: "namespace = \"other\"\ntype = ", maxReplacements: 1)
      try await agent.submit("foreign", foreign)
      try await agent.submit("web", server("web", text: "web", group: near + "uses = [\"db\", \"cache\"]"))
      try await agent.submit(
        "cache", server("cache", text: "cache", check: "type = \"http\"\npath = \"/\"", group: near))
      try await waitForAnswer("cache", from: "cache", in: "web", agent)
      try await until("the health names what is missing") {
        let health = try await agent.get("/v1/job/web/health")
        return health["Status"] == "degraded" && health["Reason"]?.stringValue?.contains("it uses \"db\",") == true
      }

      try await agent.submit("db", server("db", text: "db", group: placed(on: "far")))
      try await waitForAnswer("db", from: "db", in: "web", agent)
      try await until("web is healthy") { try await agent.get("/v1/job/web/health")["Status"] == "healthy" }

      // Neither a neighbour on the bridge nor the host gets past the proxy.
      let cache = try await agent.allocation(of: "cache", being: "running")
      let web = try await agent.allocation(of: "web", being: "running")
      let address = try #require(
        try await agent.get("/v1/allocation/\(cache.id)")["NetworkStatus"]?["Address"]?.stringValue)
      #expect(try await agent.fetch("http://\(address):8000/", inside: cache, task: "cache") == "cache\n")
      #expect(try await agent.fetch("http://\(address):8000/", inside: web, task: "web") == nil)
      #expect(try await host.fetch("http://\(address):8000/") == nil)

      // What `job inspect` prints is the same job.
      let inspected = try scratch.write("web.json", try await agent.succeeds("job", "inspect", "web"))
      try await agent.succeeds("job", "run", "-detach", "-json", inspected)
      #expect(try await agent.get("/v1/job/web")["Version"] == 0)

      try await agent.submit("web", server("web", text: "web", group: near + "uses = [\"cache\"]"))
      _ = try await agent.allocation(of: "web", "a new one runs") { $0.id != web.id && $0.status == "running" }
      try await waitForAnswer("cache", from: "cache", in: "web", agent)
      try await waitForAnswer(nil, from: "db", in: "web", agent)
      try await agent.succeeds("job", "revert", "-detach", "web", "0")
      try await waitForAnswer("db", from: "db", in: "web", agent)
    }
  }

  @Test(.enabled(if: Files.exists("/usr/bin/umoci") && Files.exists("/usr/bin/skopeo"), "needs umoci and skopeo"))
  func aContainerCallsAServiceAndATaskOfItsGroupByName() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try host.agent(serverSettings: "mesh { default_intention = \"deny\" }")
      try await agent.start()
      try await agent.submit("db", server("db", text: "db", group: Self.quickUpdate))

      let peer = """
        uses = ["db"]
        task "peer" {
          driver = "exec"
          config {
            command = "/bin/sh"
            args    = ["-c", "echo peer >/local/index.html; exec /bin/busybox httpd -f -p 8000 -h /local"]
          }
        }
        """
      let script = "for name in db peer; do until wget -qO- $name:8000; do sleep 1; done; done; exec sleep 3600"
      let image = try await BusyboxImage(scratch)
      try await agent.submit("box", image.job("box", script, type: "service", network: nil, group: peer))

      let box = try await agent.allocation(of: "box", being: "running")
      try await until("the container has both answers", orSay: { await agent.proxyLogs() }) {
        (try? await agent.log(box, "box")) == "db\npeer\n"
      }
    }
  }
}
