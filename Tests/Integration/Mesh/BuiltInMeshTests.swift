import Codec
import Glibc
import Linux
import Testing

/// The mesh without Consul: the servers sign certificates and keep the intentions.
@Suite(.enabled(if: NetworkHost.isAvailable, NetworkHost.requirement), .timeLimit(.minutes(15)))
struct BuiltInMeshTests {
  private static let isLong = getenv("SERAI_MESH_LONG") != nil
  private static let long: Comment = "part of `make test-long NAME=mesh`"
  private static let api = "http://127.0.0.1:9001/"

  private func waitForAnswer(_ text: String?, at url: String = api, _ host: NetworkHost, _ agent: Agent) async throws {
    try await until("\(url) gives \(text ?? "nothing")", orSay: { await agent.proxyLogs() }) {
      try await host.fetch(url, timeout: text == nil ? 1 : 10) == text.map { $0 + "\n" }
    }
  }

  private func expectAnswer(_ text: String, _ host: NetworkHost, sourceLocation: SourceLocation = #_sourceLocation)
    async throws
  {
    let answer = try await host.fetch(Self.api, timeout: 30)
    #expect(answer == text + "\n", sourceLocation: sourceLocation)
  }

  /// The serial number and the issuer of the certificate that a sidecar shows.
  private func certificate(of job: String, _ host: NetworkHost, _ agent: Agent) async throws -> [Substring] {
    let port = try await agent.hostPort(
      "connect-proxy-\(job)", of: try await agent.allocation(of: job, being: "running"))
    return try await host.output(
      "openssl s_client -connect \(NetworkHost.address):\(port) </dev/null 2>/dev/null | openssl x509 -noout -serial -issuer"
    ).split(separator: "\n")
  }

  @Test func intentionsDecideAndTheAuthorityRotates() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try host.agent(serverSettings: "mesh { default_intention = \"deny\" }")
      try await agent.start()
      let check =
        "check {\n expose = true\n type = \"http\"\n path = \"/health\"\n interval = \"1s\"\n timeout = \"5s\"\n}"
      try await agent.submit("api", meshServerJob("the-api", service: check))
      try await agent.submit("web", meshCallerJob("web", upstreams: ["the-api": 9001]))
      let (api, web) = (
        try await agent.allocation(of: "the-api", being: "running"),
        try await agent.allocation(of: "web", being: "running")
      )
      try await until("the callee logs the refusal", orSay: { await agent.proxyLogs() }) {
        #expect(try await host.fetch(Self.api, timeout: 1) == nil)
        return try await agent.log(api, "connect-proxy-the-api", "stderr").contains("reason=intention")
      }
      try await until("the caller has printed its upstream", orSay: { (try? await agent.log(web, "web")) ?? "" }) {
        try await agent.log(web, "web").contains("NOMAD_UPSTREAM_ADDR_the_api=127.0.0.1:9001")
      }

      let denied = try await agent.serai("intention", "check", "web", "the-api")
      #expect(denied.code == 2 && denied.output.contains("the default is deny"), "\(denied)")
      #expect(try await agent.succeeds("intention", "create", "*", "the-api") == "Created: * => the-api (allow)\n")
      try await waitForAnswer("the-api", host, agent)
      try await agent.succeeds("intention", "create", "-deny", "-description", "for now", "web", "the-api")
      try await waitForAnswer(nil, host, agent)
      #expect(try await agent.serai("intention", "create", "web", "the-api").errors.contains("-replace"))
      let rows = try await agent.succeeds("intention", "list").split(separator: "\n").map { $0.split(separator: " ") }
      #expect(
        rows.dropFirst() == [["web", "the-api", "deny", "9", "for", "now"], ["*", "the-api", "allow", "8", "<none>"]])
      try await agent.succeeds("intention", "delete", "web", "the-api")
      #expect(try await agent.succeeds("intention", "check", "web", "the-api").hasPrefix("Allowed"))
      try await waitForAnswer("the-api", host, agent)

      let first = try #require(try await agent.get("/v1/mesh/roots")["Roots"]?.arrayValue?.first)
      try await agent.succeeds("operator", "root", "keyring", "rotate", "-full", "-now")
      let active = try #require(try await agent.get("/v1/mesh/roots")["ActiveRootID"]?.stringValue)
      #expect(.string(active) != first["ID"])
      for job in ["the-api", "web"] {
        try await until("\(job) has a certificate of the new authority") {
          try await expectAnswer("the-api", host)
          return try await certificate(of: job, host, agent).last?.contains(active) == true
        }
      }
      try await agent.succeeds("operator", "root", "keyring", "remove", "-force", first["RootKeyID"]?.stringValue ?? "")
      #expect(try await agent.get("/v1/mesh/roots")["Roots"]?.arrayValue?.count == 1)
      try await expectAnswer("the-api", host)

      // A failing check takes the instance out of the mesh.
      _ = try await agent.inside(api, task: "the-api", "rm /local/health")
      try await waitForAnswer(nil, host, agent)
    }
  }

  @Test(.enabled(if: isLong, long)) func certificatesAreRenewedAndOutagesStopNothing() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      var place = Agent.Host()
      (place.ip, place.namespace) = (host.managementAddress, host.namespace)
      let server = try Agent(
        scratch, .server, label: "server", serverSettings: "mesh { certificate_ttl = \"90s\" }", on: place)
      let client = try host.agent(.clientOf([server]))
      try await server.start()
      try await client.start()
      try await server.submit("api", meshServerJob("api"))
      try await server.submit("web", meshCallerJob("web", upstreams: ["api": 9001]))
      try await waitForAnswer("api", host, client)
      let first = [try await certificate(of: "api", host, server), try await certificate(of: "web", host, server)]
      for (job, old) in zip(["api", "web"], first) {
        try await until("the certificate of \(job) is renewed", every: .milliseconds(200)) {
          try await expectAnswer("api", host)
          return try await certificate(of: job, host, server) != old
        }
      }

      try await server.kill()
      try await until("the client has tried for a while") {
        try await expectAnswer("api", host)
        return client.logText.split(separator: "no server is reachable").count > 5
      }
      try await client.kill()
      try await expectAnswer("api", host)
      try client.launch()
      try await until("the next agent has taken over") {
        try await expectAnswer("api", host)
        return (try? await client.get("/v1/agent/self")) != nil
      }
      try await server.start()
      try await server.succeeds("intention", "create", "-deny", "web", "api")
      try await waitForAnswer(nil, host, client)
      try await server.succeeds("intention", "create", "-replace", "web", "api")
      try await waitForAnswer("api", host, client)
    }
  }

  @Test(.enabled(if: isLong, long)) func theMeshSpansNodesAndOutlivesItsLeader() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      try await host.output("ip route add default via \(NetworkHost.address)", on: .remote)
      var (here, there) = (Agent.Host(), Agent.Host())
      (here.ip, here.namespace) = (host.managementAddress, host.namespace)
      (there.ip, there.namespace) = (NetworkHost.remoteAddress, host.remoteNamespace)
      var servers: [Agent] = []
      for number in 1...3 {
        let others = servers.map { "\"\($0.serfAddress)\"" }.joined(separator: ", ")
        let join = "server_join {\n retry_join = [\(others)]\n retry_interval = \"200ms\"\n}"
        servers.append(try Agent(scratch, .server, label: "s\(number)", serverSettings: join, expect: 3, on: here))
      }
      let group = ServerGroup(servers)
      try await group.start()
      let near = try host.agent(.clientOf(servers))
      try await near.start()
      try Agent(scratch, .clientOf(servers), label: "far", ownCgroup: true, on: there).launch()
      func submit(_ job: String, _ text: String, on node: String) async throws {
        let constraint = "constraint {\n attribute = \"${node.unique.name}\"\n value = \"\(node)\"\n}\n"
        try await near.submit(job, text.replacing("type = ", with: constraint + "type = ", maxReplacements: 1))
      }
      try await submit("api", meshServerJob("api"), on: "far")
      try await submit("web", meshCallerJob("web", upstreams: ["api": 9001, "late": 9002]), on: near.label)
      try await waitForAnswer("api", host, near)

      let leader = try await group.leader()
      try await leader.kill()
      try await expectAnswer("api", host)
      _ = try await group.leader(among: group.others(than: leader))
      // The new leader signs with the same authority, so the old caller trusts the new callee.
      try await submit("late", meshServerJob("late"), on: "far")
      try await waitForAnswer("late", at: "http://127.0.0.1:9002/", host, near)
      try await near.succeeds("intention", "create", "-deny", "web", "api")
      try await waitForAnswer(nil, host, near)
    }
  }

  @Test(.enabled(if: isLong, long)) func gatewaysLeadIntoAndOutOfTheMesh() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try host.agent()
      try await agent.start()
      try await agent.submit("api", meshServerJob("api"))
      let plain =
        networkBlock("bridge", "port \"http\" { to = 80 }") + "service {\n name = \"old\"\n port = \"http\"\n}"
      try await agent.submit(
        "old",
        shellJob("old", script: webServerScript(text: "old", ports: "8000"), group: plain.replacing("80", with: "8000"))
      )
      let page = try Files.readText("\(Programs.packageFolder)/docs/jobs/mesh.md").split(separator: "```")
      let gateways = try #require(page.first { $0.hasPrefix("hcl\njob \"gateways\"") })
      try await agent.submit("gateways", String(gateways.dropFirst(4)))
      try await waitForAnswer("api", at: "http://127.0.0.1:8080/", host, agent)
      try await waitForAnswer("old", at: "http://127.0.0.1:8081/", host, agent)
      try await agent.succeeds("intention", "create", "-deny", "edge", "old")
      try await waitForAnswer(nil, at: "http://127.0.0.1:8081/", host, agent)
      #expect(try await host.fetch("http://127.0.0.1:8080/", timeout: 30) == "api\n")
    }
  }

  /// `consul connect proxy` is a program that joins the mesh through Consul's own library.
  @Test(.enabled(if: isLong, long), .enabled(if: RealConsul.isAvailable, "needs the Consul that `make peers` unpacks"))
  func aNativeServiceCallsAndIsCalled() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try host.agent(settings: "plugin \"raw_exec\" {\n config { enabled = true }\n}")
      try await agent.start()
      try await agent.submit("api", meshServerJob("api"))
      try await agent.submit("web", meshCallerJob("web", upstreams: ["native": 9001]))
      let script = """
        cd local; echo native >index.html
        /bin/busybox httpd -f -p 127.0.0.1:8000 &
        cd ../secrets; test "$CONSUL_HTTP_ADDR" = "unix://$NOMAD_SECRETS_DIR/consul.sock" || exit 1
        CONSUL_HTTP_ADDR=unix://consul.sock exec \(RealConsul.program) connect proxy -service native \
        -service-addr 127.0.0.1:8000 -listen :$NOMAD_PORT_mesh -upstream api:9002
        """
      let group =
        networkBlock("host", "port \"mesh\" {}")
        + "service {\n name = \"native\"\n port = \"mesh\"\n connect { native = true }\n}"
      try await agent.submit(
        "native", shellJob("native", script: script, driver: "raw_exec", group: group, memory: 256))
      try await waitForAnswer("native", host, agent)
      try await waitForAnswer("api", at: "http://127.0.0.1:9002/", host, agent)
      let allocation = try await agent.allocation(of: "native", being: "running")
      let stolen = try await agent.inside(
        allocation, task: "native",
        "cd $NOMAD_SECRETS_DIR; curl -s --unix-socket consul.sock http://consul/v1/agent/connect/ca/leaf/api")
      #expect(stolen.output.contains("has no service \"api\""), "\(stolen)")
      try await agent.succeeds("intention", "create", "-deny", "*", "*")
      try await waitForAnswer(nil, host, agent)
      try await waitForAnswer(nil, at: "http://127.0.0.1:9002/", host, agent)
    }
  }
}
