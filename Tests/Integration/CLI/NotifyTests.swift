import Codec
import HTTP
import Synchronization
import TestKit
import Testing

/// The `notify` block, with a webhook on loopback.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(5))) struct NotifyTests {
  private final class Receiver: Sendable {
    let refusals = Mutex(0)
    let events = Mutex<[JSONValue]>([])

    func answer(_ request: HTTPRequest) -> HTTPResponse {
      let isRefused = refusals.withLock { left in
        left -= 1
        return left >= 0
      }
      if isRefused { return HTTPResponse(status: .serviceUnavailable, headers: [:], bytes: []) }
      let body = try? JSON.decode(JSONValue.self, from: request.body)
      events.withLock { $0 += body?["Events"]?.arrayValue ?? [] }
      return HTTPResponse()
    }

    func events(of name: JSONValue) -> [JSONValue] { events.withLock { $0.filter { $0["Name"] == name } } }
  }

  private static let jobs = [
    "web": """
    job "web" {
      group "g" {
        update { max_parallel = 0 }
        service {
          name = "web"
          check {
            type     = "script"
            task     = "t"
            command  = "/bin/sh"
            args     = ["-c", "echo password; exit 2"]
            interval = "1s"
            timeout  = "30s"
          }
        }
        task "t" {
          driver = "exec"
          config {
            command = "sleep"
            args    = ["600"]
          }
        }
      }
    }
    """,
    "nightly": """
    job "nightly" {
      type = "batch"
      periodic { crons = ["0 0 29 2 *"] }
      group "g" {
        restart { attempts = 0 }
        reschedule { attempts = 0 }
        task "t" {
          driver = "exec"
          config { command = "false" }
        }
      }
    }
    """,
  ]

  @Test func problemsAreToldOnceAndWithoutSecrets() async throws {
    try await Scratch.with { scratch in
      let receiver = Receiver()
      let http = try HTTPServer(configuration: .init(addresses: [.tcp(host: "127.0.0.1", port: 0)])) {
        receiver.answer($0)
      }
      scratch.atEnd { await http.stop(drain: .zero) }
      let address = try #require(try http.start().first)
      let agent = try Agent(
        scratch, .both,
        serverSettings: """
          notify "ops" {
            url           = "http://\(address)/password"
            alert_after   = "0s"
            recover_after = "0s"
            group_wait    = "0s"
          }
          notify "dead" {
            url    = "http://127.0.0.1:1/password"
            topics = ["certificate"]
          }
          """)
      try await agent.start()

      try await agent.succeeds("operator", "notify", "test", "ops")
      let all = try await agent.serai("operator", "notify", "test")
      #expect(all.code == 1 && all.errors.contains("\"dead\" failed") && !all.errors.contains("password"), "\(all)")
      #expect(try await agent.serai("operator", "notify", "test", "other").errors.contains("no notify \"other\" block"))
      #expect(!JSON.text(try await agent.get("/v1/agent/self")).contains("/password"))

      _ = try await agent.onlyNode()
      receiver.refusals.withLock { $0 = 1 }
      for (name, text) in Self.jobs { try await agent.succeeds("job", "run", "-detach", try scratch.write(name, text)) }
      try await agent.succeeds("job", "periodic", "force", "-detach", "nightly")
      try await until("both are told") {
        !receiver.events(of: "web").isEmpty && !receiver.events(of: "nightly").isEmpty
      }
      try await until("that is recorded") {
        let record = try await agent.serai("var", "get", "-item", "delivered", "serai/notify/ops")
        return record.output.split(separator: " ").count == 2
      }

      try await agent.restart()
      try await agent.succeeds("job", "stop", "-detach", "web")
      try await until("the end is told") { receiver.events(of: "web").last?["Status"] == "resolved" }

      #expect(receiver.events(of: "web").map { $0["Status"] } == ["firing", "resolved"])
      #expect(receiver.events(of: "nightly").map { $0["Status"] } == ["failed"])
      #expect(receiver.events(of: "nightly").first?["Cause"]?.stringValue?.contains("exited with status 1") == true)
      #expect(receiver.events(of: "web").first?["Cause"]?.stringValue?.contains("of service \"web\" fails") == true)
      #expect(receiver.events(of: "web").first?["Link"]?.stringValue == "\(agent.address)/ui/jobs/web@default")
      #expect(!JSON.text(JSONValue.array(receiver.events.withLock { $0 })).contains("password"))
    }
  }

  @Test func aServerThatGossipHasForgottenIsStillLost() async throws {
    try await Scratch.with { scratch in
      let receiver = Receiver()
      let http = try HTTPServer(configuration: .init(addresses: [.tcp(host: "127.0.0.1", port: 0)])) {
        receiver.answer($0)
      }
      scratch.atEnd { await http.stop(drain: .zero) }
      let address = try #require(try http.start().first)
      let block = """
        notify "ops" {
          url           = "http://\(address)/"
          alert_after   = "0s"
          recover_after = "0s"
          group_wait    = "0s"
        }
        """
      let group = try ServerGroup(scratch, 3, serverSettings: block)
      try await group.start()
      let lost = group.servers[2]
      let others = group.others(than: lost)
      try await until("the others could elect a leader alone") {
        for server in others where try await server.peers().count(where: { $0["Voter"] == true }) < 3 { return false }
        return true
      }

      // After a power cut, one server stays away. The others have only its address.
      for server in group.servers { try await server.kill() }
      for server in others { try server.launch() }
      let alert = try await eventually("it is reported", orSay: { group.logs }) {
        // On a busy host it may have been reported by its name before, and is then not reported again.
        (receiver.events(of: .string(lost.rpcAddress)) + receiver.events(of: .string("\(lost.label).global"))).first
      }
      #expect(alert["Status"] == "firing")

      let id = try #require(alert["ID"]?.stringValue)
      try await until("another leader would know of it") {
        try await others[0].serai("var", "get", "-item", "delivered", "serai/notify/ops").output.contains(id)
      }

      try await lost.start()
      try await until("the same alert is resolved", orSay: { group.logs }) {
        receiver.events.withLock { $0.contains { $0["ID"] == alert["ID"] && $0["Status"] == "resolved" } }
      }
    }
  }
}
