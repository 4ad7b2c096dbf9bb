import Codec
import HTTP
import Linux
import Testing

/// Whom an agent without an `acl` block takes for an operator, with real processes. `RouteRightsTests` has what each may do.
@Suite(.timeLimit(.minutes(30)), .enabled(if: isRoot && Files.exists("/usr/bin/curl"), "needs root and curl"))
struct ClosedAPITests {
  private static let password: String = "hunter2"
  private static let asUser: String = "setpriv --reuid=4242 --regid=4242 --clear-groups"

  /// An agent with the variable `db`.
  private func start(_ scratch: Scratch, _ role: Agent.Role, settings: String = "", launcher: [String] = [])
    async throws -> Agent
  {
    let agent = try Agent(scratch, role, settings: settings, launcher: launcher)
    try await agent.start()
    try await scratch.shell("install \(try Programs.path("serai")) serai")
    try await scratch.shell("./serai var put -address \(agent.address) db password=\(Self.password)")
    return agent
  }

  /// What a script prints, on both streams.
  private func printed(_ script: String, _ agent: Agent) async throws -> String {
    let outcome = try await agent.scratch.run("/bin/sh", ["-c", script], environment: ["NOMAD_ADDR": agent.address])
    return outcome.output + outcome.errors
  }

  @Test func rootNeedsNoTokenAndOtherUsersDo() async throws {
    try await Scratch.with { scratch in
      let agent = try await start(scratch, .server)
      let curl = "curl -s \(agent.address)/v1/var/db"
      let command = "./serai var get db"
      let token = try #require(try await agent.newManagementToken())

      for script in [curl, command, "NOMAD_TOKEN=\(token) \(Self.asUser) \(command)"] {
        #expect(try await printed(script, agent).contains(Self.password), "\(script)")
      }
      let refused = [
        "\(Self.asUser) \(curl)", "\(Self.asUser) \(command)", "unshare --pid --fork \(curl)",
        "unshare --pid --fork --mount-proc \(command)", "\(curl) -H 'Host: serai.example.com'",
        "\(curl) -H 'X-Forwarded-For: 10.0.0.9'", "\(curl) -H 'Origin: http://example.com'",
        "NOMAD_TOKEN=anything \(command)",
      ]
      for script in refused { #expect(Agent.asksForToken(try await printed(script, agent)), "\(script)") }
    }
  }

  /// Over TCP the first would be refused for its `Host`, and a system service that uses the second for what it is.
  @Test func theCommandFindsTheSocketByOtherNamesOfLoopback() async throws {
    try await Scratch.with { scratch in
      let agent = try await start(scratch, .server)
      for host in ["0.0.0.0", "localhost"] {
        let command = "./serai var get -address \(agent.address.replacing("127.0.0.1", with: host)) db"
        #expect(try await printed(command, agent).contains(Self.password), "\(host)")
        #expect(Agent.asksForToken(try await printed("\(Self.asUser) \(command)", agent)), "\(host)")
      }
    }
  }

  @Test func aRefusalSaysWhatElseRootNeeds() async throws {
    try await Scratch.with { scratch in
      let agent = try await start(scratch, .server)
      #expect(try await printed("NOMAD_TOKEN=anything ./serai var get db", agent).contains("NOMAD_TOKEN unset"))

      let curl = "curl -s -H 'Host: serai.example.com' \(agent.address)/v1/var/db"
      #expect(try await printed(curl, agent).contains("must use 127.0.0.1"))
    }
  }

  @Test func doctorLeavesThePortsOfAnAgentThatRefusesItAlone() async throws {
    try await Scratch.with { scratch in
      let agent = try await start(scratch, .server)
      #expect(try await printed("./serai doctor", agent).contains("an agent is running on \(agent.dataFolder)"))

      let report = try await printed("\(Self.asUser) ./serai doctor", agent)
      #expect(report.contains("does not show its configuration") && !report.contains("http address"), "\(report)")
    }
  }

  /// The manual's commands, on accounts of the test's own. Only the agent sees that group file as /etc/group.
  @Test func theGroupMakesAUserAnOperator() async throws {
    try await Scratch.with { scratch in
      let prefix = "--prefix \(scratch.folder)"
      try await scratch.shell(
        """
        mkdir etc; touch etc/group; echo ada:x:4242:4242::/:/bin/sh >etc/passwd
        /usr/sbin/groupadd \(prefix) -g 4243 -f serai
        /usr/sbin/usermod \(prefix) -aG serai ada
        grep -x serai:.:4243:ada etc/group
        """)
      let mounting = "mount --bind \(scratch.folder)/etc/group /etc/group && exec \"$@\""
      let agent = try await start(
        scratch, .server, launcher: ["/usr/bin/unshare", "--mount", "sh", "-c", mounting, "sh"])

      let asMember = "setpriv --reuid=4242 --regid=4242 --groups=4243"
      for script in ["./serai var get db", "curl -s \(agent.address)/v1/var/db"] {
        #expect(try await printed("\(asMember) \(script)", agent).contains(Self.password), "\(script)")
        #expect(Agent.asksForToken(try await printed("\(Self.asUser) \(script)", agent)), "\(script)")
      }
    }
  }

  @Test(.enabled(if: Registry.isAvailable, needsRegistry)) func noTaskIsAnOperator() async throws {
    try await Scratch.with { scratch in
      // Volumes are enabled, so that a job may name the image's archive by its path.
      let plugins = """
        plugin "raw_exec" {
          config { enabled = true }
        }
        plugin "docker" {
          config {
            volumes { enabled = true }
          }
        }
        """
      let agent = try await start(scratch, .both, settings: plugins)
      let image = try await BusyboxImage(scratch)
      let url = "\(agent.address)/v1/var/db"
      let wget = "busybox wget -O - \(url) 2>&1; true"
      let jobs = [
        "isolated": shellJob("isolated", type: "batch", script: "curl -s \(url)"),
        "raw": shellJob("raw", type: "batch", script: "curl -s \(url)", driver: "raw_exec"),
        "command": shellJob(
          "command", type: "batch", script: "\(scratch.folder)/serai var get -address \(agent.address) db 2>&1; true",
          driver: "raw_exec", memory: 256),
        "container": image.job("container", wget),
        "hostids": image.job("hostids", wget, config: "userns_mode = \"host\""),
      ]
      for (name, text) in jobs { try await agent.submit(name, text) }
      for name in jobs.keys {
        let log = try await agent.log(try await agent.allocation(of: name, being: "complete"), name)
        #expect(Agent.asksForToken(log) || log.contains("403 Forbidden"), "\(name): \(log)")
      }

      // The agent downloads as root, from wherever a job says.
      try await agent.submit("fetch", shellJob("fetch", script: "true", task: "artifact { source = \"\(url)\" }"))
      _ = try await agent.allocation(of: "fetch", "the download is refused") {
        $0.task.messages("Failed Artifact Download").contains { $0.contains("403") }
      }
    }
  }

  @Test func rootOnAClientRunsOnlyThatClient() async throws {
    try await Scratch.with { scratch in
      let server = try await start(scratch, .server)
      let client = try Agent(scratch, .clientOf([server]), label: "client")
      try await client.start()
      try await server.submit("hello", shellJob("hello", type: "batch", script: "echo hello"))
      let allocation = try await server.allocation(of: "hello", being: "complete")

      let logs = "curl -s \"$NOMAD_ADDR/v1/client/fs/logs/\(allocation.id)?task=hello&type=stdout&plain=true\""
      for agent in [server, client] {
        #expect(try await printed(logs, agent) == "hello\n", "\(agent.label)")
        #expect(Agent.asksForToken(try await printed("\(Self.asUser) \(logs)", agent)), "\(agent.label)")
      }
      #expect(Agent.asksForToken(try await printed("./serai var get db", client)))
      #expect(try await client.succeeds("var", "get", "db").contains(Self.password), "with a token")
    }
  }

  @Test func onlyAnOperatorBootstraps() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .server, settings: "acl { enabled = true }")
      try await agent.start()
      let bootstrap = "curl -s -X POST \(agent.address)/v1/acl/bootstrap"
      #expect(try await printed("\(Self.asUser) \(bootstrap)", agent).contains("only an operator may bootstrap"))
      #expect(try await agent.request(.get, "/v1/nodes").status == .forbidden, "an operator needs a token too")
      #expect(try await printed(bootstrap, agent).contains("SecretID"))
    }
  }

  @Test func anOpenAPICanBeAskedFor() async throws {
    try await Scratch.with { scratch in
      let agent = try await start(scratch, .server, settings: "acl { enabled = false }")
      #expect(try await printed("\(Self.asUser) ./serai var get db", agent).contains(Self.password))
      #expect(agent.logText.contains("SECURITY: ACLs ARE OFF"))
    }
  }
}
