import Codec
import HTTP
import TestKit
import Testing

@Suite(.timeLimit(.minutes(10))) struct HealthRouteTests {
  /// What a stream sends until it has named the job "marker".
  private func events(_ query: String, _ api: SecuredAPI, as secret: String, until end: String = "marker") async throws
    -> String
  {
    let response = try await api.open(.get, "/v1/event/stream?namespace=*&index=1" + query, as: secret)
    guard case .stream(let produce) = response.body else { throw Failure("\(response.status)") }
    let seen = Locked("")
    try? await produce(
      HTTPBodyWriter(forwardingTo: { bytes in
        seen.withLock { $0 += String(decoding: bytes, as: UTF8.self) }
        if seen.withLock({ $0.contains(end) }) { throw Failure("enough") }
      }))
    return seen.withLock { $0 }
  }

  @Test func aWaitingJobHasAnEventWhenItsReasonChangesWithoutIt() async throws {
    try await SecuredAPI.with { api in
      try await api.manage(.put, "/v1/jobs", job("marker"))
      _ = try await events("&topic=JobHealth", api, as: api.root, until: #""Status":"blocked""#)

      try await api.manage(.put, "/v1/operator/scheduler/configuration", #"{"PauseEvalBroker": true}"#)
      let reason = "the scheduler is paused"
      #expect(try await events("&topic=JobHealth", api, as: api.root, until: reason).contains(reason))
    }
  }

  @Test func healthGoesToThoseWhoMayReadTheJobAndAskForIt() async throws {
    try await SecuredAPI.with { api in
      let token = try await api.token("dev", everything(in: "dev"))
      try await api.manage(.put, "/v1/jobs", job("hidden"))
      try await api.manage(.put, "/v1/jobs?namespace=dev", job("marker"))
      let own: String = try await events("&topic=JobHealth", api, as: token.secret)
      #expect(own.contains(#""Type":"JobHealthChanged","Key":"marker""#) && own.contains(#""Payload":{"JobHealth":{"#))
      #expect(!own.contains("hidden"))
      #expect(try await events("&topic=JobHealth", api, as: api.root).contains("hidden"))
      #expect(try await !events("", api, as: api.root).contains("JobHealth"))

      let list = try await Answer(api.open(.get, "/v1/jobs/health?namespace=*", as: token.secret))
      #expect(list.text.contains("marker") && !list.text.contains("hidden"))
      for (path, status) in [
        ("hidden/health", 403), ("marker/health?namespace=dev", 200), ("x/health?namespace=dev", 404),
      ] {
        #expect(try await api.open(.get, "/v1/job/" + path, as: token.secret).status.rawValue == status, "\(path)")
      }

      try await api.manage(.delete, "/v1/job/marker?namespace=dev&purge=true")
      let stopped: String = #""Status":"stopped""#
      #expect(try await events("&topic=JobHealth", api, as: token.secret, until: stopped).contains(stopped))
    }
  }
}
