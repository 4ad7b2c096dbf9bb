import Codec
import Glibc
import HTTP
import Linux
import TestKit
import Testing

/// Commands that look into an agent or steer it.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct AgentControlTests {
  @Test func aClientIsAdmittedRenewedReloadedAndInspected() async throws {
    try await Scratch.with { scratch in
      let server = try Agent(scratch, .server, label: "server")
      try await server.start()
      // A stand-in that shows its arguments.
      chmod(try scratch.write("journalctl", "#!/bin/sh\necho \"journal $*\"\n[ $2 = --unit=serai ]\n"), 0o755)
      let client = try Agent(
        scratch, .clientOf([server]), label: "client",
        settings: "log_file = \"\(scratch.folder)/own.log\"\nplugin \"raw_exec\" { config { enabled = true } }",
        clientSettings: "default_ineligible = true", environment: ["PATH": "\(scratch.folder):/usr/sbin:/usr/bin:/bin"])
      try await client.start()
      func node() async throws -> JSONValue? { try await server.get("/v1/nodes").arrayValue?.first }
      try await until("the node is registered") { try await node() != nil }
      let id = try #require(try await node()?["ID"]?.stringValue)
      #expect(try await node()?["SchedulingEligibility"] == "ineligible")
      try await server.succeeds("node", "eligibility", "-enable", id)
      for agent in [server, client] { try await agent.succeeds("check") }

      func claims() async throws -> JSONValue {
        try JSON.decode(JSONValue.self, from: try await server.succeeds("node", "identity", "get", "-json", id))
      }
      let before = try await claims()
      try await server.succeeds("node", "identity", "renew", "client")
      #expect(before["nomad_node_id"] == .string(id) && before["nomad_node_pool"] == "default")
      #expect(try await claims()["jti"] != before["jti"])
      #expect(try await node()?["SchedulingEligibility"] == "eligible")

      #expect(try await server.succeeds("monitor", "export", "-node-id", id, "-on-disk").contains("client started"))
      let journal = try await server.succeeds("monitor", "export", "-node-id", id, "-service-name", "serai")
      #expect(journal.hasPrefix("journal --no-pager --unit=serai --since=@"))
      let broken = try await server.serai("monitor", "export", "-node-id", id, "-service-name", "nomad")
      #expect(broken.code == 1 && broken.output.hasPrefix("journal"), "\(broken)")

      let file = try Files.readText("\(scratch.folder)/client.hcl")
      try scratch.write("client.hcl", file + "hunter2 = 1\n")
      let refused = try await client.request(.put, "/v1/agent/reload")
      #expect(refused.status == .internalServerError && !refused.text.contains("hunter2"))
      try scratch.write("client.hcl", file.replacing("default_ineligible = true", with: "meta { rack = \"r1\" }"))
      #expect(try await client.request(.put, "/v1/agent/reload").status == .ok)
      #expect(try await client.get("/v1/client/metadata")["Meta"]?["rack"] == "r1")

      let job = """
        job "exit" {
          type = "batch"
          parameterized { meta_required = ["code"] }
          group "g" {
            restart { attempts = 0 }
            reschedule { attempts = 0 }
            task "main" {
              driver = "raw_exec"
              config {
                command = "/bin/sh"
                args    = ["-c", "exit $NOMAD_META_code"]
              }
            }
          }
        }
        """
      try await server.succeeds("job", "run", try scratch.write("exit.hcl", job))
      #expect(try await server.succeeds("job", "dispatch", "-wait", "-meta", "code=0", "exit").contains("completed"))
      let failed = try await server.serai("job", "dispatch", "-wait", "-meta", "code=3", "exit")
      #expect(failed.code == 3 && failed.output.contains("failed"), "\(failed)")

      // The stream never ends, so its beginning is read from a pipe.
      let listen =
        "mkfifo pipe; $0 operator api '/v1/event/stream?index=1' >pipe & grep -m 1 Events pipe; kill $! 2>/dev/null"
      let streamed = try await scratch.run(
        "/bin/sh", ["-c", listen, try Programs.path("serai")], environment: ["NOMAD_ADDR": server.address])
      #expect(streamed.output.contains("\"Events\""), "\(streamed)")

      let saved = scratch.folder + "/saved.snap"
      try await server.succeeds("operator", "snapshot", "save", saved)
      let state = try JSON.decode(
        JSONValue.self,
        from: try await server.succeeds("operator", "snapshot", "state", "-filter", "ID == \"exit\"", saved))
      #expect(state["Jobs"]?.arrayValue?.count == 1 && state["Nodes"] == [], "\(JSON.text(state))")

      try await server.succeeds(
        "operator", "debug", "-duration=1s", "-log-file-export", "-event-topic=Job", "-event-index=1", "-output=debug",
        in: scratch.folder)
      let capture = try #require(try FileDescriptor.open(scratch.folder + "/debug", [.directory]).entries().first?.name)
      #expect(
        HostProcess.text("\(scratch.folder)/debug/\(capture)/client/\(id)/monitor_export.log").contains(
          "client started"))
      #expect(Files.exists("\(scratch.folder)/debug/\(capture)/cluster/eventstream.json"))
      try await server.succeeds(
        "operator", "debug", "-duration=0s", "-log-lookback=1h", "-output=back", in: scratch.folder)
      let second = try #require(try FileDescriptor.open(scratch.folder + "/back", [.directory]).entries().first?.name)
      let exported = HostProcess.text("\(scratch.folder)/back/\(second)/client/\(id)/monitor_export.log")
      let since = try #require(exported.firstMatch(of: /--since=@(\d+)/).flatMap { Int($0.1) }, "\(exported)")
      #expect((3600..<4200).contains(time(nil) - since))

      try await client.terminate()
      let stored = try JSON.decode(
        JSONValue.self, from: try await server.succeeds("operator", "client-state", client.dataFolder))
      let tasks = stored["Allocations"]?.objectValue?.members.map {
        $0.value["Tasks"]?["main"]?["RemoteState"]?["State"]
      }
      #expect(stored["NodeID"] == .string(id) && tasks == ["dead", "dead"])
      try await server.terminate()
      let plain = try await client.succeeds("operator", "raft", "logs", server.dataFolder)
      let pretty = try await client.succeeds("operator", "raft", "logs", "-pretty", server.dataFolder)
      #expect(try JSON.decode(JSONValue.self, from: plain) == JSON.decode(JSONValue.self, from: pretty))
      #expect(plain.utf8.count < pretty.utf8.count)
    }
  }

  @Test func aPrepublishedKeyIsKeptThroughAnElectionAndActivatedAtItsTime() async throws {
    try await Scratch.with { scratch in
      let group = try ServerGroup(scratch, 3)
      try await group.start()
      let leader = try await group.leader()
      let others = group.others(than: leader)
      func ids(_ state: String) async throws -> [String] {
        let keys = try await others[0].get("/v1/operator/keyring/keys").arrayValue ?? []
        return keys.filter { $0["State"] == .string(state) }.compactMap { $0["KeyID"]?.stringValue }
      }
      try await leader.succeeds("var", "put", "-out=none", "app", "a=b")
      let first = try await ids("active")
      try await leader.succeeds("operator", "root", "keyring", "rotate", "-prepublish=24h")
      let late = try #require(try await ids("prepublished").first)
      let published = try await leader.get("/.well-known/jwks.json")["keys"]?.arrayValue ?? []
      #expect(Set(published.compactMap { $0["kid"]?.stringValue }) == Set(first + [late]))
      #expect(published.first?["x"] != published.last?["x"])
      #expect(try await ids("active") == first)

      try await leader.succeeds("operator", "root", "keyring", "rotate", "-prepublish=2s")
      try await leader.kill()
      _ = try await group.leader(among: others)
      try await until("the earlier key is active") { try await ids("active") != first }
      #expect(try await ids("prepublished") == [late])
      let keys = try await others[0].get("/v1/operator/keyring/keys").arrayValue ?? []
      let made = Set(keys.compactMap { $0["CreateTime"]?.intValue })
      #expect(made.count == 3 && !made.contains(0), "the inactive, active and prepublished keys have times: \(keys)")
      #expect(try await others[1].succeeds("var", "get", "-item=a", "app") == "b")
      #expect(try Files.readText(others[1].dataFolder + "/server/variables.key").contains(late))
    }
  }
}
