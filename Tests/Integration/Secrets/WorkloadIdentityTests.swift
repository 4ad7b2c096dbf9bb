import BaseEncoding
import Codec
import HTTP
import Linux
import Testing

@Suite(.enabled(if: isRoot, needsRoot)) struct WorkloadIdentityTests {
  static let python = Programs.packageFolder + "/.build/pyjwt/bin/python"
  static let hasPyJWT = Files.exists(python)

  /// The claims, as PyJWT finds them with nothing but the issuer's address.
  private func verified(
    _ token: String, audience: String, algorithm: String, _ agent: Agent
  ) async throws -> JSONValue {
    let script = """
      import json, sys, urllib.request, jwt
      issuer, token, audience, algorithm = sys.argv[1:]
      document = json.load(urllib.request.urlopen(issuer + "/.well-known/openid-configuration"))
      key = jwt.PyJWKClient(document["jwks_uri"]).get_signing_key_from_jwt(token)
      print(json.dumps(jwt.decode(token, key.key, [algorithm], audience=audience, issuer=issuer)))
      """
    let outcome = try await agent.scratch.run(Self.python, ["-c", script, agent.address, token, audience, algorithm])
    try #require(outcome.code == 0, "\(outcome)")
    return try JSON.decode(JSONValue.self, from: outcome.output)
  }

  private func keyIDs(_ agent: Agent) async throws -> [String] {
    try await agent.get("/.well-known/jwks.json")["keys"]?.arrayValue?.compactMap { $0["kid"]?.stringValue } ?? []
  }

  /// The status and the body of a request to the Task API.
  private func ask(_ task: RunningTask, _ path: String, token: String) async throws -> String {
    try await task.output(
      "curl -s -w ' %{http_code}' --unix-socket /secrets/api.sock -H \"X-Nomad-Token: \(token)\" localhost\(path)")
  }

  @Test(.enabled(if: hasPyJWT, "needs PyJWT: make peers"), arguments: ["RS256", "EdDSA"])
  func tokensAreVerifiedByPyJWTThroughRenewalAndRotation(algorithm: String) async throws {
    try await Scratch.with { scratch in
      let ports = (http: try FreePorts.next(), rpc: try FreePorts.next())
      let agent = try Agent(
        scratch, .both,
        serverSettings: "oidc_issuer = \"http://127.0.0.1:\(ports.http)\"\nidentity_algorithm = \"\(algorithm)\"",
        ports: ports)
      try await agent.start()
      let identities = """
        identity {
          env  = true
          file = true
        }
        identity {
          name     = "cloud"
          aud      = ["a.example", "b.example"]
          ttl      = "1h"
          env      = true
          file     = true
          filepath = "local/cloud.jwt"
        }
        identity {
          name          = "short"
          aud           = ["short"]
          ttl           = "2s"
          file          = true
          change_mode   = "signal"
          change_signal = "SIGHUP"
        }
        """
      let script = "trap 'echo x >>/local/signals' HUP; while :; do sleep 0.1; done"
      try await agent.submit("web", shellJob("web", script: script, task: identities))
      let task = try await RunningTask("web", on: agent)
      let own = try await task.output("cat /secrets/nomad_token")
      #expect(try await task.output("echo $NOMAD_TOKEN") == own)
      let claims = try await verified(own, audience: "nomadproject.io", algorithm: algorithm, agent)
      #expect(claims["sub"] == "global:default:web:web:web:default" && claims["exp"] == nil)
      #expect(claims["nomad_allocation_id"] == .string(task.allocation.id) && claims["nomad_task"] == "web")
      let cloud = try await task.output("cat /local/cloud.jwt")
      #expect(try await task.output("echo $NOMAD_TOKEN_cloud") == cloud)
      let named = try await verified(cloud, audience: "b.example", algorithm: algorithm, agent)
      #expect((3600...3601).contains((named["exp"]?.intValue ?? 0) - (named["iat"]?.intValue ?? 0)))

      // A new agent goes on renewing and serving the socket, and replaces no token that is still good.
      try await agent.kill()
      try await agent.start()
      let short = try await task.output("cat /secrets/nomad_short.jwt")
      _ = try await task.change(of: "cat /secrets/nomad_short.jwt", from: short)
      _ = try await task.change(of: "cat /local/signals", from: "")
      #expect(try await task.output("cat /local/cloud.jwt") == cloud)
      #expect(try await ask(task, "/v1/services", token: own).hasSuffix(" 200"))
      #expect(try await ask(task, "/v1/jobs", token: own).hasSuffix(" 403"), "listing jobs needs a policy")
      #expect(try await ask(task, "/v1/services", token: "").hasSuffix("Unauthorized 401"))
      #expect(try await ask(task, "/v1/services", token: "no.such.token").hasSuffix("Forbidden 403"))
      #expect(try await ask(task, "/v1/services", token: cloud).contains("audience"))
      try await until("the short token has expired") {
        try await ask(task, "/v1/services", token: short).contains("expired")
      }

      // The old key stays published for the tokens that it has signed, unless it is removed by force.
      let old = try #require(try await keyIDs(agent).first)
      try await agent.succeeds("operator", "root", "keyring", "rotate", "-now")
      let active = try await agent.get("/v1/operator/keyring/keys").arrayValue?.first?["KeyID"]?.stringValue
      #expect(try await keyIDs(agent) == [active, old])
      if algorithm == "RS256" {
        try await agent.succeeds("operator", "root", "keyring", "remove", old)
        _ = try await verified(own, audience: "nomadproject.io", algorithm: algorithm, agent)
      } else {
        try await agent.succeeds("operator", "root", "keyring", "remove", "-force", old)
        #expect(try await keyIDs(agent) == [active])
        #expect(try await ask(task, "/v1/services", token: own).hasSuffix(" 403"))
      }
      #expect(try await task.report.restarts == 0)
      try await agent.stop("web")
    }
  }

  @Test func withACLsATaskReadsWhatItsIdentityMay() async throws {
    try await Scratch.with { scratch in
      let acl = "acl { enabled = true }"
      let server = try Agent(scratch, .server, label: "server", settings: acl)
      let client = try Agent(scratch, .clientOf([server]), label: "client", settings: acl)
      try await server.start()
      try await client.start()
      let root = try #require(try await server.request(.post, "/v1/acl/bootstrap").json["SecretID"]?.stringValue)
      @discardableResult func serai(_ arguments: String...) async throws -> String {
        let outcome = try await scratch.run(
          try Programs.path("serai"), arguments, environment: ["NOMAD_ADDR": server.address, "NOMAD_TOKEN": root])
        guard outcome.code == 0 else { throw Failure("\(arguments): \(outcome)") }
        return outcome.output
      }
      func allocation() async throws -> Allocation {
        let list = try await server.request(.get, "/v1/job/app/allocations", headers: ["X-Nomad-Token": root])
        return Allocation(try list.json.arrayValue?.first ?? .null)
      }
      func wait(for text: String) async throws {
        try await until("an event says \(text)", orSay: { "\((try? await allocation().task.messages) ?? [])" }) {
          try await allocation().task.messages.contains { $0.contains(text) }
        }
      }
      for path in ["nomad/jobs/app/app/app", "nomad/jobs/other", "shared/db"] {
        try await serai("var", "put", path, "value=of \(path)")
      }
      let blocks =
        """
        identity { file = true }
        secret "own" {
          provider = "nomad"
          path     = "nomad/jobs/app"
        }
        env { PASSWORD = "${secret.own.password}" }

        """
        + secretTemplate("a", #"{{ with nomadVar "nomad/jobs/app/app/app" }}{{ .value }}{{ end }}"#)
        + secretTemplate("b", #"{{ with nomadVar "shared/db" }}{{ .value }}{{ end }}"#)
      try await serai(
        "job", "run", "-detach", try scratch.write("app.hcl", shellJob("app", script: "sleep 600", task: blocks)))
      try await wait(for: "Waiting for secret \"own\"")
      try await serai("var", "put", "nomad/jobs/app", "password=hunter2")
      try await wait(for: "may not read variable shared/db@default")
      let policy = "namespace \"default\" {\n variables {\n path \"shared/*\" { capabilities = [\"read\"] }\n }\n}\n"
      try await serai(
        "acl", "policy", "apply", "-namespace", "default", "-job", "app", "db", try scratch.write("p.hcl", policy))
      try await wait(for: "Task started")
      let id = try await allocation().id
      func inTask(_ script: String) async throws -> String {
        try await serai("alloc", "exec", "-i=false", "-t=false", id, "/bin/sh", "-c", script)
      }
      #expect(
        try await inTask("echo $PASSWORD; cat /secrets/a /secrets/b")
          == "hunter2\nof nomad/jobs/app/app/app\nof shared/db\n")
      let token = try await inTask("cat /secrets/nomad_token")
      for (path, status) in [("nomad/jobs/app", "200"), ("shared/db", "200"), ("nomad/jobs/other", "403")] {
        let command =
          "curl -s -o /dev/null -w '%{http_code}' --unix-socket ${NOMAD_UNIX_ADDR#unix://} localhost/v1/var/\(path)"
        #expect(try await inTask(command + " -H 'Authorization: Bearer \(token)'") == status, "\(path)")
      }

      func refusal(_ token: String) async throws -> String {
        try await client.request(.get, "/v1/var/nomad/jobs/app", headers: ["X-Nomad-Token": token]).description
      }
      let parts = token.split(separator: ".").map(String.init)
      func encoded(_ text: String) -> String { Base64.text(text.utf8, .url, padded: false) }
      #expect(try await refusal("\(encoded(#"{"alg":"none"}"#)).\(parts[1]).").contains("\"none\" is not supported"))
      #expect(try await refusal("\(parts[0]).\(encoded("{}")).\(parts[2])").contains("signature is invalid"))
      try await serai("job", "stop", "-detach", "app")
      try await until("the token has ended with its allocation") { try await refusal(token).contains("has ended") }
      #expect(!(server.logText + client.logText).contains(parts[2]) && !client.logText.contains("hunter2"))
    }
  }

  @Test func errorsDoNotQuoteASecretBlocksValue() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      try await agent.succeeds("var", "put", "app", "user=hunter2")
      let blocks = "user = \"${secret.s.user}\"\nsecret \"s\" {\n provider = \"nomad\"\n path = \"app\"\n}"
      try await agent.submit("app", shellJob("app", script: "true", task: blocks))
      let failed = try await agent.event(of: "app", containing: "[redacted]")
      #expect(!JSON.text(failed.json).contains("hunter2") && !agent.logText.contains("hunter2"))
      try await agent.stop("app")
    }
  }
}
