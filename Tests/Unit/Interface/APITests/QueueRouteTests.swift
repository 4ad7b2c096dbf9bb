import Codec
import HTTP
import Model
import Testing

@Suite(.timeLimit(.minutes(10))) struct QueueRouteTests {
  @Test func theQueueShowsOnlyWhatTheCallerMayRead() async throws {
    try await SecuredAPI.with { api in
      let constraint = #""Constraints":[{"LTarget":"${attr.kernel.name}","Operand":"=","RTarget":"plan9"}],"#
      let picky = job("picky").replacing(#""TaskGroups""#, with: constraint + #""TaskGroups""#)
      try await api.manage(.put, "/v1/jobs?namespace=prod", picky)
      for namespace in ["prod", "default"] {
        let token = try await api.token(
          "of-" + namespace, #"namespace "\#(namespace)" { capabilities = ["read-job"] }"#)
        let jobs = try await api.ask(.get, "/v1/queue/jobs?namespace=*", as: token.secret).text
        let tenants = try await api.ask(.get, "/v1/queue/tenants?namespace=*", as: token.secret).text
        #expect(jobs.contains("picky") == (namespace == "prod"), "\(jobs)")
        #expect(tenants.contains("prod") == (namespace == "prod"), "\(tenants)")
      }
    }
  }

  @Test func aToolThatDoesNotKnowTheQueueLeavesItAlone() async throws {
    try await SecuredAPI.with { api in
      let path = "/v1/operator/scheduler/configuration"
      try await api.manage(.put, path, #"{"BatchQueue": {"Type": "fifo"}}"#)
      try await api.manage(.put, path, #"{"SchedulerAlgorithm": "spread"}"#)
      let text = try await api.ask(.get, path, as: api.root).text
      #expect(text.contains("fifo") && text.contains("spread"))
    }
  }
}
