import Codec
import HTTP
import Linux
import Testing

@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct AuditTests {
  @Test func changesAndRefusalsAreRecordedWithoutSecrets() async throws {
    try await Scratch.with { scratch in
      let settings = """
        acl { enabled = true }
        audit {
          enabled = true
          filter "gc" { endpoints = ["/v1/system/*"] }
        }
        """
      let server = try Agent(scratch, .server, settings: settings)
      try await server.start()
      let admin = try await Operator.bootstrapping(server)
      try await admin.succeeds("namespace", "apply", "prod")
      try await admin.succeeds("var", "put", "-namespace", "prod", "db", "password=hunter2")
      try await admin.succeeds("job", "run", "-detach", try scratch.write("web.hcl", shellJob("web", script: "true")))
      try await admin.succeeds("job", "status")
      try await admin.succeeds("system", "gc")
      #expect(try await server.request(.get, "/v1/job/web").status == .forbidden)
      let guess = "11111111-1111-1111-1111-111111111111"
      #expect(
        try await Operator(agent: server, token: guess).request(.delete, "/v1/job/web?purge=true").status == .forbidden)

      let foreign = try await server.request(.put, "/v1/namespace/foreign", headers: ["Origin": "http://other.test"])
      #expect(foreign.status == .forbidden)

      let path = server.dataFolder + "/audit/audit.log"
      _ = try? await server.request(.put, "/v1/nothing", body: String(repeating: " ", count: 65 << 20))
      try await until("the refusal of a body is recorded") { try Files.readText(path).contains(#""status_code":413"#) }
      let text = try Files.readText(path)
      #expect(try FileStatus.of(path).permissions == 0o600)
      #expect(![admin.token, guess, "hunter2", "/v1/system/gc"].contains { text.contains($0) })
      let events = try text.split(separator: "\n").compactMap {
        try JSON.decode(JSONValue.self, from: String($0))["payload"]
      }
      func found(_ endpoint: JSONValue) -> [JSONValue] { events.filter { $0["request"]?["endpoint"] == endpoint } }
      let accessor = try await admin.request(.get, "/v1/acl/token/self").json["AccessorID"]
      #expect(found("/v1/acl/bootstrap").last?["response"]?["accessor_id"] == accessor)
      #expect(found("/v1/var/db").last?["request"]?["namespace"]?["id"] == "prod")
      #expect(found("/v1/namespace/foreign").last?["response"]?["status_code"] == 403)
      let run = found("/v1/jobs")
      try #require(run.map { $0["stage"] } == ["OperationReceived", "OperationComplete"], "\(text)")
      #expect(run[0]["request"] == run[1]["request"] && run[0]["request"]?["object"] == "web")
      #expect(run[0]["auth"]?["accessor_id"] == accessor && run[1]["response"]?["status_code"] == 200)
      #expect(run[0]["request"]?["request_meta"]?["remote_address"] == "127.0.0.1")
      let refused = found("/v1/job/web")
      try #require(refused.map { $0["response"]?["status_code"] } == [403, 403], "\(text)")
      #expect(refused[0]["auth"]?["type"] == "anonymous" && refused[1]["request"]?["query"] == "purge=true")
    }
  }

  @Test func aSecretInPlaceOfAnAccessorIsInNoLog() async throws {
    try await Scratch.with { scratch in
      let settings = "acl { enabled = true }\naudit { enabled = true }"
      let server = try Agent(scratch, .server, label: "server", settings: settings)
      try await server.start()
      let admin = try await Operator.bootstrapping(server)
      let client = try Agent(scratch, .client(server: server.rpcPort), label: "client", settings: settings)
      try await client.start()
      let path = "/v1/acl/token/\(admin.token)"
      try await until("the client hands requests on") { try await client.request(.get, path).status == .forbidden }
      for agent in [server, client] {
        #expect(try await Operator(agent: agent, token: admin.token).request(.delete, path).status == .badRequest)
        #expect(try await agent.request(.get, path + "?region=\(admin.token)").status.rawValue >= 500)
        try await until("the failure is logged") { server.logText.contains("request failed") }
        let text = try Files.readText(agent.dataFolder + "/audit/audit.log")
        #expect(text.contains("/v1/acl/token/") && !(text + agent.logText).contains(admin.token))
      }
    }
  }

  @Test(arguments: [("enforced", 503), ("best-effort", 200)])
  func aFullDiskStopsChangesOnlyIfTheLogIsEnforced(guarantee: String, status: Int) async throws {
    try await Scratch.with { scratch in
      let sink = "sink \"file\" {\n path = \"/dev/full\"\n delivery_guarantee = \"\(guarantee)\"\n}"
      let server = try Agent(scratch, .server, settings: "audit {\n enabled = true\n \(sink)\n}")
      try await server.start()
      #expect(await server.makeNamespace("prod")?.status.rawValue == status)
      #expect(try await server.namespaces().contains("prod") == (status == 200))
      try await until("the loss is logged") { server.logText.contains("No space left") }
    }
  }
}
