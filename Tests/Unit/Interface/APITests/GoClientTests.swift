import Codec
import HTTP
import Model
import State
import Testing

@testable import Server

/// Answers that Nomad's Go client relies on. The expected values are those of Nomad 1.11.3.
@Suite struct GoClientTests {
  @Test func aPoolKeepsItsIdentityTTL() async throws {
    try await SecuredAPI.with { api in
      let (hour, standard): (Int64, Int64) = (3_600_000_000_000, 86_400_000_000_000)
      #expect(try await api.manage(.get, "/v1/node/pool/default").json["NodeIdentityTTL"] == .int(standard))
      for (given, shown) in [
        (#""720h0m0s""#, 720 * hour), (#""""#, standard), ("\(hour)", hour), ("\(standard)", standard),
      ] {
        try await api.manage(.put, "/v1/node/pools", #"{"Name": "p", "NodeIdentityTTL": \#(given)}"#)
        #expect(try await api.manage(.get, "/v1/node/pool/p").json["NodeIdentityTTL"] == .int(shown))
      }
      for wrong in [#""-1h""#, #""soon""#] {
        #expect(
          try await api.ask(.put, "/v1/node/pool/p", #"{"NodeIdentityTTL": \#(wrong)}"#, as: api.root).status == 400)
      }
    }
  }

  @Test func aRenewalDoesNotChangeTheVariable() async throws {
    try await SecuredAPI.with { api in
      let held = try await api.manage(.put, "/v1/var/l?lock-acquire", #"{"Items": {"a": "old"}}"#)
      let written = try await api.manage(.put, "/v1/var/l", held.text.replacing("\"old\"", with: "\"new\"")).json
      let before = try await api.manage(.get, "/v1/vars")
      let renewed = try await api.manage(.put, "/v1/var/l?lock-renew", held.text).json
      #expect(renewed == written && renewed["Items"] == ["a": "new"])
      #expect(try renewed["Lock"] == held.json["Lock"])
      let after = try await api.manage(.get, "/v1/vars")
      #expect(after.text == before.text && after.headers["X-Nomad-Index"] == before.headers["X-Nomad-Index"])
    }
  }

  @Test func aLockIsAcquiredAgainWithItsLastID() async throws {
    try await SecuredAPI.with { api in
      let held = try await api.manage(.put, "/v1/var/l?lock-acquire", #"{"Items": {"a": "b"}}"#)
      let lock = try #require(try held.json["Lock"])
      #expect(try await api.manage(.put, "/v1/var/l?lock-acquire", held.text).json["Lock"] == lock)
      let released = try await api.manage(.put, "/v1/var/l?lock-release", JSON.text(["Lock": lock] as JSONValue)).json
      #expect(released["Lock"] == nil && released["Items"] == [:])
      let next = try await api.manage(.put, "/v1/var/l?lock-acquire", held.text).json
      #expect(next["Lock"]?["ID"] != lock["ID"] && next["Items"] == ["a": "b"])
      #expect(try await api.ask(.put, "/v1/var/l?lock-acquire", held.text, as: api.root).status == 409)
    }
  }

  @Test func onlyManagementTokensSeeALocksID() async throws {
    try await SecuredAPI.with { api in
      let id = try await api.manage(.put, "/v1/var/l?lock-acquire", "{}").json["Lock"]?["ID"]
      let other = try await api.token("all", everything(in: "default")).secret
      for (secret, shown) in [(api.root, id), (other, "")] {
        let listed = try await api.ask(.get, "/v1/vars", as: secret).json.arrayValue?.first?["Lock"]
        #expect(listed?["ID"] == shown && listed?["TTL"] == "15s")
        #expect(try await api.ask(.get, "/v1/var/l", as: secret).json["Lock"] == listed)
      }
      #expect(try await api.manage(.get, "/v1/vars?namespace=prod").json.arrayValue?.map { $0["Lock"] } == [nil])
    }
  }

  @Test func aStopRecordsThatItIsToBeRescheduled() async throws {
    try await SecuredAPI.with { api in
      let path = "/v1/allocation/\(try api.allocation.id)"
      try await api.manage(.put, "\(path)/stop?reschedule=true&namespace=prod")
      let transition = try await api.manage(.get, "\(path)?namespace=prod").json["DesiredTransition"]
      #expect(transition?["Reschedule"] == true && transition?["Migrate"] == true)
    }
  }

  @Test func plansTopicsAndUnknownNodes() async throws {
    try await SecuredAPI.with { api in
      let plan = try await api.manage(.put, "/v1/job/a/plan", job("a"))
      #expect(Int(plan.headers["X-Nomad-Index"] ?? "") ?? 0 > 1)
      for node in ["nope", "12345678-abcd-efab-cdef-123456789abc"] {
        #expect(try await api.manage(.get, "/v1/node/\(node)/allocations").json == [])
      }
      for (topic, status) in [("Evaluation:::*", 400), ("Job:a:b", 400), (":a", 400), ("Job:a", 200), ("Job", 200)] {
        #expect(try await api.open(.get, "/v1/event/stream?topic=\(topic)", as: api.root).status.rawValue == status)
      }
    }
  }

  @Test func listsOfEvaluationsAndAllocationsBeginAtIndexZero() async throws {
    let test = try await TestAPI()
    let unknown = "evaluation/12345678-abcd-efab-cdef-123456789abc/allocations"
    for path in ["evaluations", "allocations", "job/a/evaluations", "job/a/allocations", unknown] {
      #expect(try await test.get("/v1/\(path)").headers["X-Nomad-Index"] == "0")
    }
    try await test.register("a")
    #expect(try await test.get("/v1/evaluations?index=1").headers["X-Nomad-Index"] != "0")
    try await test.remove()
  }

  @Test func aNodesSecretIsAnEmptyText() async throws {
    try await SecuredAPI.with { api in
      let node = try await api.manage(.get, "/v1/node/\(api.node.id)")
      #expect(try node.json["SecretID"] == "" && !node.text.contains("\(api.node.secretID)"))
    }
  }

  @Test func validationRefusesAJobThatDoesNotFitIntoTheLog() async throws {
    let test = try await TestAPI()
    var request = try JSON.decode(JobValidateRequest.self, from: job("large"))
    #expect(test.server.admission.validate(request, namespace: "default").error == "")
    request.job?.meta = ["text": String(repeating: "x", count: 32 << 20)]
    #expect(test.server.admission.validate(request, namespace: "default").error.contains("bytes in the log"))
    try await test.remove()
  }
}
