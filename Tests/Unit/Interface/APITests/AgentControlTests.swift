import Codec
import HTTP
import Testing

@testable import API
@testable import Server

@Suite(.timeLimit(.minutes(10))) struct AgentControlTests {
  @Test func schedulerWorkersAreKeptWithAWarning() async throws {
    let test = try await TestAPI()
    let path = "/v1/agent/schedulers/config"
    let answer = try await test.ask(.put, path, #"{"num_schedulers": 4, "enabled_schedulers": ["_core"]}"#).json
    #expect(answer["Warnings"]?.stringValue?.contains("no effect") == true)
    for body in [#"{"num_schedulers": -1}"#, #"{"num_schedulers": 1, "enabled_schedulers": ["other"]}"#] {
      #expect(try await test.ask(.put, path, body).status == 400)
    }
    #expect(try await test.get(path).json["num_schedulers"] == 4)
    try await test.remove()
  }

  @Test func anExportNamesOneSourceOfTheAgentsOwn() async throws {
    let test = try await TestAPI()
    for (query, says) in [
      ("", "either"), ("on_disk=true&service_name=serai", "either"), ("on_disk=true", "log_file"),
      ("on_disk=true&follow=true", "followed"), ("service_name=sshd", "service_name"),
      ("service_name=serai*", "service_name"), ("service_name=serai&logs_since=-1h", "logs_since"),
    ] {
      let answer = try await test.get("/v1/agent/monitor/export?" + query)
      #expect(answer.status == 400 && answer.text.contains(says), "\(query): \(answer.text)")
    }
    try await test.remove()
  }

  @Test func aClientTokenIsUploadedWithItsIDs() async throws {
    try await SecuredAPI.with { api in
      try await api.policy("nodes", #"node { policy = "read" }"#)
      let (accessor, secret) = ("\(Identifier.random())", "\(Identifier.random())")
      func upload(_ secret: String, _ rest: String = #""Type": "client", "Policies": ["nodes"]"#) async throws -> Int {
        let body = #"{"AccessorID": "\#(accessor)", "SecretID": "\#(secret)", \#(rest)}"#
        return try await api.ask(.put, "/v1/acl/token/\(accessor)", body, as: api.root).status
      }
      for refused in ["", accessor, api.root] { #expect(try await upload(refused) == 400) }
      #expect(try await upload(secret, #""Type": "management""#) == 400)
      #expect(try await upload(secret) == 200)
      #expect(try await api.ask(.get, "/v1/acl/token/self", as: secret).json["AccessorID"] == .string(accessor))
      #expect(try await api.ask(.get, "/v1/nodes", as: secret).status == 200)
    }
  }
}
