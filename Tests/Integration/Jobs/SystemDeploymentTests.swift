import Codec
import HTTP
import Linux
import Testing

/// A new version of a system job goes over real nodes, one after the other.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct SystemDeploymentTests {
  private func job(_ script: String, _ update: String) -> String {
    shellJob(
      "everywhere", type: "system", script: script,
      group: """
        restart {
          attempts = 0
          mode     = "fail"
        }
        update {
          min_healthy_time  = "200ms"
          healthy_deadline  = "20s"
          stagger           = "100ms"
          \(update)
        }
        """, task: "kill_timeout = \"2s\"")
  }

  private func withNodes(_ body: (Agent, [Agent]) async throws -> Void) async throws {
    try await Scratch.with { scratch in
      let server = try Agent(scratch, .server, label: "server")
      try await server.start()
      let clients = try ["first", "second", "third"].map {
        try Agent(scratch, .client(server: server.rpcPort), label: $0, ownCgroup: true)
      }
      for client in clients { try await client.start() }
      try await until("three nodes are ready") {
        (try await server.get("/v1/nodes").arrayValue ?? []).filter { $0["Status"] == "ready" }.count == 3
      }
      try await server.submit("everywhere", job("exec sleep 86400", "max_parallel = 1"))
      try await until("one on each node") { try await running(server, version: 0).count == 3 }
      try await until("the first deployment is done") { try await deployment(server)["Status"] == "successful" }
      try await body(server, clients)
      try await server.stop("everywhere")
    }
  }

  private func running(_ server: Agent, version: Int64) async throws -> Set<String> {
    let found = try await server.allocations(of: "everywhere").filter {
      $0.status == "running" && $0.json["JobVersion"]?.intValue == version && $0.json["DesiredStatus"] == "run"
    }
    return Set(found.compactMap { $0.json["NodeID"]?.stringValue })
  }

  private func deployment(_ server: Agent) async throws -> JSONValue {
    try await server.get("/v1/job/everywhere/deployment")
  }

  @Test func nodeAfterNodeGetsTheNewVersion() async throws {
    try await withNodes { server, _ in
      try await server.submit("everywhere", job("exec sleep 86401", "max_parallel = 1"))
      var most = 0
      try await until("the new version is everywhere") {
        let all = try await server.allocations(of: "everywhere").filter { $0.json["JobVersion"]?.intValue == 1 }
        // Of the new version, those that are not healthy yet: never more than the update allows at once.
        most = max(most, all.filter { $0.json["DeploymentStatus"]?["Healthy"]?.boolValue != true }.count)
        return try await running(server, version: 1).count == 3
      }
      try #require(most <= 1, "\(most) nodes at a time")
      try await until("the deployment is done") { try await deployment(server)["Status"] == "successful" }
      let states = try await deployment(server)["TaskGroups"]?["everywhere"]
      try #require(
        states?["DesiredTotal"]?.intValue == 3 && states?["HealthyAllocs"]?.intValue == 3, "\(states ?? .null)")
    }
  }

  @Test func aVersionThatFailsGoesBackToTheOneBefore() async throws {
    try await withNodes { server, _ in
      try await server.submit(
        "everywhere", job("exit 3", "max_parallel = 1\nauto_revert = true\nprogress_deadline = \"0s\""))
      try await until("the failing version is taken back") {
        let versions = try await server.get("/v1/job/everywhere")["Version"]?.intValue
        let good = try await running(server, version: 2).union(try await running(server, version: 0))
        return versions == 2 && good.count == 3
      }
      // It has been tried on one node only.
      let tried = Set(
        try await server.allocations(of: "everywhere").filter { $0.json["JobVersion"]?.intValue == 1 }.compactMap {
          $0.json["NodeID"]?.stringValue
        })
      try #require(tried.count == 1, "\(tried)")
    }
  }

  @Test func aCanaryWaitsForItsPromotion() async throws {
    try await withNodes { server, _ in
      try await server.submit("everywhere", job("exec sleep 86402", "max_parallel = 3\ncanary = 34"))
      try await until("canaries run and are healthy") {
        // The deployment before has none.
        let state = try await deployment(server)["TaskGroups"]?["everywhere"]
        guard let wanted = state?["DesiredCanaries"]?.intValue, wanted > 0 else { return false }
        return state?["HealthyAllocs"]?.intValue == wanted
      }
      let canaries = try await running(server, version: 1)
      try #require(!canaries.isEmpty && canaries.count < 3, "\(canaries)")
      let id = try #require(try await deployment(server)["ID"]?.stringValue)
      let promotion = try await server.serai("deployment", "promote", "-detach", id)
      try #require(promotion.code == 0, "\(promotion)")
      try await until("the new version is everywhere") { try await running(server, version: 1).count == 3 }
      try await until("the deployment is done") { try await deployment(server)["Status"] == "successful" }
    }
  }
}
