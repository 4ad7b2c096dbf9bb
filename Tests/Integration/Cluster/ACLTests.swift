import Codec
import Glibc
import HTTP
import Linux
import Testing

/// The command line with some environment.
private struct Shell {
  let scratch: Scratch
  var environment: [String: String]

  func using(_ name: String, _ value: String) -> Shell {
    Shell(scratch: scratch, environment: environment.merging([name: value]) { $1 })
  }

  func run(_ line: String) async throws -> Outcome {
    try await scratch.run(
      try Programs.path("serai"), line.split(separator: " ").map(String.init), environment: environment,
      in: scratch.folder)
  }

  @discardableResult
  func succeeds(_ line: String) async throws -> String {
    let outcome = try await run(line)
    guard outcome.code == 0 else { throw Failure("serai \(line): \(outcome)") }
    return outcome.output
  }

  /// Runs a command that prints a token, and returns a shell with that token.
  func token(from line: String) async throws -> (shell: Shell, secret: String, accessor: String) {
    let token = try JSON.decode(JSONValue.self, from: try await succeeds(line + " -json"))
    let secret = try #require(token["SecretID"]?.stringValue)
    return (using("NOMAD_TOKEN", secret), secret, try #require(token["AccessorID"]?.stringValue))
  }

  func apply(policy name: String, _ rules: String) async throws {
    try await succeeds("acl policy apply \(name) \(try scratch.write("\(name).policy", rules))")
  }
}

@Suite(.timeLimit(.minutes(10))) struct ACLClusterTests {
  private let enabled = "acl { enabled = true }\n"

  @Test func aServerThatHasNotCaughtUpRefusesNoToken() async throws {
    try await Scratch.with { scratch in
      let group = try ServerGroup(scratch, 2, settings: enabled)
      let (first, other) = (group.servers[0], group.servers[1])
      for server in group.servers { try server.launch() }
      let token = try await Operator.bootstrapping(first).token
      let known = Operator(agent: other, token: token)
      let unknown = Operator(agent: other, token: "00000000-0000-4000-8000-000000000001")
      for server in group.servers { try await server.kill() }
      try other.launch()
      let alone = try await eventually("the server has started") {
        (try? await known.request(.get, "/v1/agent/members")).flatMap { $0.text.contains("is starting") ? nil : $0 }
      }
      #expect(alone.status.rawValue >= 500 && alone.text.contains("No cluster leader"), "\(alone)")
      try first.launch()
      let answer = try await eventually("the server has a leader") {
        let answer = try await known.request(.get, "/v1/agent/members")
        return answer.status.rawValue < 500 ? answer : nil
      }
      #expect(answer.status == .ok, "\(answer)")
      try await until("a wrong token is refused") {
        try await unknown.request(.get, "/v1/agent/members").status == .forbidden
      }
    }
  }

  @Test func threeServersGoFromCertificatesToABootstrapAndItsReset() async throws {
    try await Scratch.with { scratch in
      let local = Shell(scratch: scratch, environment: [:])
      for line in ["ca create", "cert create -server -region global", "cert create -client", "cert create -cli"] {
        try await local.succeeds("tls " + line)
      }
      let tls = """
        tls {
          http                   = true
          rpc                    = true
          verify_server_hostname = true
          verify_https_client    = true
          ca_file                = "\(scratch.folder)/nomad-agent-ca.pem"
          cert_file              = "\(scratch.folder)/global-server-nomad.pem"
          key_file               = "\(scratch.folder)/global-server-nomad-key.pem"
        }
        """
      let key = try await local.succeeds("operator gossip keyring generate").filter { !$0.isNewline }
      let group = try ServerGroup(scratch, 3, settings: enabled + tls, serverSettings: "encrypt = \"\(key)\"")
      for server in group.servers { try server.launch() }
      let shells = group.servers.map {
        Shell(
          scratch: scratch,
          environment: [
            "NOMAD_ADDR": "https://127.0.0.1:\($0.httpPort)", "NOMAD_CACERT": "nomad-agent-ca.pem",
            "NOMAD_CLIENT_CERT": "global-cli-nomad.pem", "NOMAD_CLIENT_KEY": "global-cli-nomad-key.pem",
          ])
      }
      for shell in shells {
        try await until("the server knows all", orSay: { group.logs }) {
          let peers = try await shell.run("operator api /v1/status/peers").output
          return try await shell.run("operator api /v1/status/leader").output.contains("127.0.0.1")
            && peers.count { $0 == "," } == 2
        }
      }
      #expect(try await "\(shells[0].run("server members"))".contains("lacks the capability node:read"))
      let root = try await eventually("ACLs are bootstrapped") { try? await shells[0].token(from: "acl bootstrap") }
      for shell in shells {
        let members = try await shell.using("NOMAD_TOKEN", root.secret).succeeds("server status")
        #expect(members.split(separator: "\n").count { $0.contains("alive") } == 3)
      }

      // Followers hand the caller on to the leader.
      try await root.shell.apply(
        policy: "vars", #"namespace "default" { variables { path "app/*" { capabilities = ["write"] } } }"#)
      let writer = try await root.shell.token(from: "acl token create -policy vars")
      for shell in shells.map({ $0.using("NOMAD_TOKEN", writer.secret) }) {
        try await shell.succeeds("var put -force -out=none app/a k=v")
        #expect(try await "\(shell.run("var put -force other k=v"))".contains("variables:write on \"other\""))
      }
      #expect(try await writer.shell.run("acl can variables:write app/a").code == 0)
      #expect(try await writer.shell.run("acl can variables:read app/a").code == 1)

      let refusal = "\(try await shells[1].run("acl bootstrap"))"
      let index = try #require(refusal.firstMatch(of: /reset index: (\d+)/)?.1, "\(refusal)")
      for server in group.servers { _ = try scratch.write("\(server.label)/server/acl-bootstrap-reset", "\(index)\n") }
      let second = try await shells[2].token(from: "acl bootstrap")
      #expect(try await second.shell.succeeds("acl token list").contains(root.accessor))
      let third = try await shells[1].run("acl bootstrap")
      #expect(third.code == 1 && third.errors.contains("reset index: "), "\(third)")
      for server in group.servers {
        #expect(![root.secret, writer.secret, second.secret, "SECURITY"].contains { server.logText.contains($0) })
      }
    }
  }

  /// The client's own configuration never mentions ACLs.
  /// Advisories: CVE-2023-1782.
  @Test(.enabled(if: isRoot, needsRoot)) func turningACLsOnStopsNoTaskAndClientsCheckTokens() async throws {
    try await Scratch.with { scratch in
      let server = try Agent(scratch, .server, label: "server")
      let client = try Agent(scratch, .clientOf([server]), label: "client")
      for agent in [server, client] { try await agent.start() }
      try await server.submit("web", shellJob("web", script: "echo hello; exec sleep 86400"))
      let allocation = try await server.allocation(of: "web", being: "running")
      try await until("the task has written") { (try? await server.log(allocation, "web")) == "hello\n" }
      let tasks = HostProcess.tasks(cgroup: scratch.name).map(\.pid)

      _ = try scratch.write("server.hcl", HostProcess.text("\(scratch.folder)/server.hcl") + enabled)
      try await server.restart()
      let root = try await Shell(scratch: scratch, environment: ["NOMAD_ADDR": server.address]).token(
        from: "acl bootstrap")
      let logs = "/v1/client/fs/logs/\(allocation.id)?task=web&type=stdout&plain=true"
      try await until("the client has learnt of ACLs") { try await client.request(.get, logs).status == .forbidden }
      try await root.shell.apply(policy: "logs", #"namespace "default" { capabilities = ["read-job", "read-logs"] }"#)
      try await root.shell.apply(policy: "exec", #"namespace "default" { capabilities = ["read-job", "alloc-exec"] }"#)
      for agent in [server, client] {
        let reader = try await root.shell.token(from: "acl token create -policy logs")
        let shell = reader.shell.using("NOMAD_ADDR", agent.address)
        #expect(try await shell.succeeds("alloc logs -job web") == "hello\n")
        #expect(try await "\(shell.run("alloc fs \(allocation.id)"))".contains("read-fs"))
        #expect(try await "\(shell.run("alloc exec \(allocation.id) /bin/true"))".contains("alloc-exec"))
        let runner = try await root.shell.token(from: "acl token create -policy exec")
        #expect(try await handshake(agent, allocation, token: reader.secret, "echo ran") == [])
        #expect(try await handshake(agent, allocation, token: "", "echo ran") == [])
        // The session would go on for a day if its token did.
        let session = try await handshake(agent, allocation, token: runner.secret, "echo ran; exec sleep 86400") {
          try await root.shell.succeeds("acl token delete \(runner.accessor)")
        }
        #expect(session.first?.contains("stdout") == true)
        let followed = try await scratch.http.request(
          HTTPClientRequest(
            method: .get, url: agent.address + logs + "&follow=true", headers: ["X-Nomad-Token": reader.secret],
            body: nil, timeout: nil))
        #expect(followed.status == .ok)
        try await root.shell.succeeds("acl token delete \(reader.accessor)")
        _ = try? await followed.bytes()
        #expect(try await agent.request(.get, logs, headers: ["X-Nomad-Token": reader.secret]).status == .forbidden)
      }
      // A client hands a request without a token on as such, and learns of changes long before `token_ttl` is over.
      #expect(try await client.request(.get, "/v1/jobs").status == .forbidden)
      for change in ["acl token delete", "acl token update -policy exec", "acl policy delete logs"] {
        let known = try await root.shell.token(from: "acl token create -policy logs")
        func status() async throws -> HTTPStatus {
          try await client.request(
            .get, "/v1/client/fs/logs/\(allocation.id)?type=none", headers: ["X-Nomad-Token": known.secret]
          ).status
        }
        #expect(try await status() == .badRequest)
        let began = ContinuousClock.now
        try await root.shell.succeeds(change.contains("token") ? "\(change) \(known.accessor)" : change)
        try await until("the client knows of \(change)") { try await status() == .forbidden }
        #expect(began.duration(to: .now) < .seconds(25))
      }
      try await until("only the task is left, as it was") {
        HostProcess.tasks(cgroup: scratch.name).map(\.pid) == tasks
      }
      #expect(!tasks.isEmpty)

      // Without its servers, a client goes on with what they last said.
      let headers: HTTPHeaders = ["X-Nomad-Token": root.secret]
      #expect(try await client.request(.get, logs, headers: headers).text == "hello\n")
      try await server.kill()
      #expect(try await client.request(.get, logs, headers: headers).text == "hello\n")
      #expect(try await client.request(.get, logs).status == .forbidden)
    }
  }

  /// Runs a command as a browser does, with the token in the first message. Returns the messages until the session ends.
  private func handshake(
    _ agent: Agent, _ allocation: Allocation, token: String, _ script: String, afterFirst: () async throws -> Void = {}
  ) async throws -> [String] {
    let command = percentEncoded(JSON.text(["/bin/sh", "-c", script]))
    let url =
      "\(agent.address)/v1/client/allocation/\(allocation.id)/exec?ws_handshake=true&task=web&command=\(command)"
    let socket = try await WebSocket.connect(
      HTTPClientRequest(method: .get, url: url), configuration: HTTPClientConfiguration())
    try await socket.send(.text(#"{"version": 1, "auth_token": "\#(token)"}"#))
    var messages: [String] = []
    while case .text(let text)? = try? await socket.receive() {
      messages.append(text)
      if messages.count == 1 { try await afterFirst() }
    }
    return messages
  }
}
