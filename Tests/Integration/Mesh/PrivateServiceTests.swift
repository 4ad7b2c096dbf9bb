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

  /// Starts a server, the client "far" on the remote machine, and the client that it returns.
  private func startTwoNodes(on host: NetworkHost, _ scratch: Scratch, far: String = "") async throws -> Agent {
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
    try Agent(scratch, .clientOf([leader]), label: "far", settings: far, ownCgroup: true, on: there).launch()
    return agent
  }

  @Test func aServiceFollowsItsNodesAddressInThePrivateNetwork() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try await startTwoNodes(on: host, scratch, far: "advertise { rpc = \"10.215.0.2\" }")
      try await host.output("ip address add 10.215.0.1/24 dev eth0")
      try await agent.submit("db", server("db", text: "db", group: placed(on: "far")))
      try await agent.submit("web", server("web", text: "web", group: placed(on: agent.label) + "uses = [\"db\"]"))
      try await waitForAnswer("db", from: "db", in: "web", agent)

      try await host.output("iptables -t mangle -I FORWARD -d \(NetworkHost.remoteAddress) -p tcp --syn -j DROP")
      try await waitForAnswer(nil, from: "db", in: "web", agent)

      // The network comes late, and with another address than was configured.
      try await host.output("ip address add 10.215.0.22/24 dev eth0", on: .remote)
      try await waitForAnswer("db", from: "db", in: "web", agent)
    }
  }

  @Test func onlyTheGroupsThatUseAServiceReachIt() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try await startTwoNodes(on: host, scratch)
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

      // Programs that read no hosts file find the name too.
      let lookUp = try await agent.succeeds(
        "alloc", "exec", "-i=false", "-task", "web", web.id, "/bin/busybox", "nslookup", "db.")
      #expect(lookUp.contains("127.77.0.2"))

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

  @Test func aConnectionToALostNodeIsReset() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try await startTwoNodes(on: host, scratch)
      let service = "service {\nname = \"db\"\nport = 8000\nprivate = true\n}\n"
      let greeter = "exec /bin/busybox nc -ll -p 8000 -e /bin/sh -c 'echo hello; exec sleep 3600'"
      try await agent.submit("db", shellJob("db", script: greeter, group: service + placed(on: "far")))

      // It waits as start scripts do, and then for an answer that never comes.
      let script = "until (: </dev/tcp/db/8000) 2>/dev/null; do sleep 1; done; cat </dev/tcp/db/8000 2>&1; sleep 3600"
      let group = "uses = [\"db\"]\n" + placed(on: agent.label)
      try await agent.submit("web", shellJob("web", script: "exec bash -c '\(script)'", group: group))
      let web = try await agent.allocation(of: "web", being: "running")
      try await until("it is greeted") { (try? await agent.log(web, "web")) == "hello\n" }

      try await host.output("ip address flush to \(NetworkHost.remoteAddress)/32", on: .remote)
      try await until("it sees an error", orSay: { await agent.proxyLogs() }) {
        (try? await agent.log(web, "web"))?.contains("Connection reset by peer") == true
      }
    }
  }

  /// A private service "db" that listens only on loopback, and logs its callers' addresses.
  private func startLoopbackServer(on host: NetworkHost) async throws -> Agent {
    let agent = try host.agent(settings: "plugin \"raw_exec\" {\n config {\n enabled = true\n }\n}")
    try await agent.start()
    let service = "service {\nname = \"db\"\nport = 8000\nprivate = true\n}\n"
    let script = "echo db >/local/index.html; exec /bin/busybox httpd -f -v -p 127.0.0.1:8000 -h /local"
    try await agent.submit("db", shellJob("db", script: script, group: service + Self.quickUpdate))
    try await until("db is healthy") { try await agent.get("/v1/job/db/health")["Status"] == "healthy" }
    return agent
  }

  @Test func everyStageOfACallerReachesAProgramOnLoopback() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try await startLoopbackServer(on: host)
      let hooks = ["prestart", "poststop"]
      let tasks = hooks.map { hook in
        """
        task "\(hook)" {
          driver = "exec"
          lifecycle { hook = "\(hook)" }
          config {
            command = "curl"
            args    = ["-fsS", "db:8000"]
          }
        }

        """
      }
      let output = try await agent.output(
        ofBatch: "work", script: "curl -fsS db:8000", driver: "raw_exec", group: "uses = [\"db\"]\n" + tasks.joined())
      #expect(output == "db\n")
      let work = try await agent.allocation(of: "work", being: "complete")
      for hook in hooks { #expect(try await agent.log(work, hook) == "db\n") }

      // The program must not take its callers for local ones.
      let callers = try await agent.log(agent.allocation(of: "db", being: "running"), "db", "stderr")
      #expect(callers.contains("response:200") && !callers.contains("127.0.0.1"), "\(callers)")
    }
  }

  @Test(.enabled(if: Files.exists("/usr/bin/javac"), "needs a JDK")) func aJavaTaskCallsAService() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try await startLoopbackServer(on: host)
      // With `--source`, the JDK takes a source file in the place of a class.
      let job = """
        job "jvm" {
          type = "batch"
          group "jvm" {
            uses = ["db"]
            task "jvm" {
              driver = "java"
              config {
                class       = "/local/Call.java"
                jvm_options = ["--source", "11"]
              }
              template {
                destination = "local/Call.java"
                data        = <<-EOT
                  class Call {
                    public static void main(String[] arguments) throws Exception {
                      java.net.URI.create("http://db:8000/").toURL().openStream().transferTo(System.out);
                    }
                  }
                EOT
              }
            }
          }
        }
        """
      try await agent.submit("jvm", job)
      #expect(try await agent.log(agent.allocation(of: "jvm", being: "complete"), "jvm") == "db\n")
    }
  }

  @Test(.enabled(if: Files.exists("/usr/lib/python3/dist-packages/grpc"), "needs python3-grpcio"))
  func aGRPCCheckReachesAPrivatePort() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try host.agent()
      try await agent.start()
      let script = """
        exec /usr/bin/python3 -c "
        import concurrent.futures, grpc
        methods = {'Check': grpc.unary_unary_rpc_method_handler(lambda *_: bytes([8, 1]))}
        handler = grpc.method_handlers_generic_handler('grpc.health.v1.Health', methods)
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(2), [handler])
        server.add_insecure_port('0.0.0.0:8000')
        server.start()
        server.wait_for_termination()"
        """
      let check = "check {\ntype = \"grpc\"\ninterval = \"1s\"\ntimeout = \"5s\"\n}\n"
      let service = "service {\nname = \"rpc\"\nport = 8000\nprivate = true\n\(check)}\n"
      try await agent.submit("rpc", shellJob("rpc", script: script, group: service + Self.quickUpdate, memory: 256))
      try await until("its check passes") { try await agent.get("/v1/job/rpc/health")["Status"] == "healthy" }
    }
  }

  @Test(.enabled(if: Files.exists("/usr/bin/umoci") && Files.exists("/usr/bin/skopeo"), "needs umoci and skopeo"))
  func aContainerCallsAServiceAndATaskOfItsGroupByName() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try host.agent(
        settings: "plugin \"docker\" {\n config {\n volumes {\n enabled = true\n}\n}\n}",
        serverSettings: "mesh { default_intention = \"deny\" }")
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
