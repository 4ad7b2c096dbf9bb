import Codec
import HTTP
import Linux
import Testing

/// Agents of the previous release together with this version's.
@Suite(
  .enabled(if: isRoot, needsRoot),
  .enabled(if: releasedPrograms != nil, "part of `make test-long NAME=upgrade`"),
  .timeLimit(.minutes(30)))
struct MixedClusterTests {
  /// Upgrades one server after the other. At each step, both versions lead once and every server takes writes.
  @Test func aRollingUpgradeKeepsAllServersInStep() async throws {
    try await Scratch.with { scratch in
      let released = "\(try #require(releasedPrograms))/serai"
      let group = try ServerGroup(scratch, 3)
      for server in group.servers { server.use(program: released) }
      try await group.start()
      let client = try Agent(scratch, .clientOf(group.servers), label: "client")
      client.use(program: released)
      try await client.start()
      try await client.submit("steady", shellJob("steady", script: "exec sleep 1000"))
      let steady = try await client.allocation(of: "steady", being: "running")

      let first = group.servers[0]
      let last = group.servers[2]
      var round = 0
      for server in group.servers {
        server.use(program: nil)
        try await server.restart()
        for leader in server === last ? [last] : [first, last] {
          round += 1
          try await group.lead(by: leader)
          try await write(round, through: group, client)
        }
        // A snapshot of this version is restored by all servers, those of the release included.
        guard server === first else { continue }
        try await group.lead(by: first)
        let path = "\(scratch.folder)/mixed.snap"
        try await first.succeeds("operator", "snapshot", "save", path)
        try await first.make(namespace: "undone")
        try await first.succeeds("operator", "snapshot", "restore", path)
        try await group.expectAgreement()
        for server in group.servers { #expect(try await !server.ownNamespaces().contains("undone")) }
      }
      #expect(try await client.allocations(of: "steady").filter { $0.status == "running" }.map(\.id) == [steady.id])
      for error in ["failed to apply log entry", "works only with"] {
        #expect(!group.servers.contains { $0.logText.contains(error) })
      }
    }
  }

  /// The refused side waits for longer than a node may be silent, and is then upgraded.
  @Test(arguments: [false, true]) func aPeerBeforeTheReleaseIsRefusedAndLosesNoTask(isClientFirst: Bool) async throws {
    try await Scratch.with { scratch in
      let tooOld = try await programBeforeTheRelease(scratch)
      let timing = "min_heartbeat_ttl = \"4s\"\nheartbeat_grace = \"8s\"\nfailover_heartbeat_ttl = \"10s\""
      let server = try Agent(scratch, .server, label: "server", serverSettings: timing)
      let client = try Agent(scratch, .clientOf([server]), label: "client")
      for agent in [server, client] {
        agent.use(program: tooOld)
        try await agent.start()
      }
      try await server.submit("steady", shellJob("steady", script: "exec sleep 1000"))
      let steady = try await server.allocation(of: "steady", being: "running")
      func nodeStatus() async throws -> JSONValue? { try await server.get("/v1/nodes").arrayValue?.first?["Status"] }

      let (first, last) = isClientFirst ? (client, server) : (server, client)
      first.use(program: nil)
      try await first.terminate()
      try first.launch()
      try await until("the client's log has the upgrade step", orSay: { client.logText }) {
        client.logText.contains("runs Serai 0.0.0, but")
      }
      try await Task.sleep(for: .seconds(25))
      #expect(try await nodeStatus() == "initializing")

      last.use(program: nil)
      try await last.restart()
      try await until("the node is ready") { try await nodeStatus() == "ready" }
      let all = try await server.allocations(of: "steady")
      #expect(all.map(\.id) == [steady.id] && all.first?.status == "running" && all.first?.task.restarts == 0)
    }
  }

  @Test func serversBeforeTheReleaseAreCutOffUntilTheyAreUpgraded() async throws {
    try await Scratch.with { scratch in
      let tooOld = try await programBeforeTheRelease(scratch)
      let group = try ServerGroup(scratch, 3)
      for server in group.servers { server.use(program: tooOld) }
      try await group.start()

      let first = group.servers[0]
      let last = group.servers[2]
      for server in group.servers.prefix(2) {
        server.use(program: nil)
        try await server.terminate()
        try server.launch()
        try await until("its log has the upgrade step") { server.logText.contains("runs Serai 0.0.0, but") }
      }
      try await until("the upgraded servers take a write", orSay: { group.logs }) {
        (try? await first.make(namespace: "new")) != nil
      }
      try await until("the old server has no leader") { try await last.request(.get, "/v1/agent/health").status != .ok }
      #expect(try await !last.ownNamespaces().contains("new"))

      last.use(program: nil)
      try await last.restart()
      try await group.expectAgreement(on: ["namespaces"])
    }
  }

  /// Returns a copy of the release's program that calls itself 0.0.0.
  private func programBeforeTheRelease(_ scratch: Scratch) async throws -> String {
    let released = try #require(releasedPrograms)
    try await scratch.shell(
      #"""
      mkdir old; ln -s \#(released)/serai-* old
      version=$(\#(released)/serai version | sed -n 's/^Serai v//p')
      perl -0777 -pe "s/\Q$version\E\0/0.0.0\0/g" \#(released)/serai >old/serai; chmod 755 old/serai
      """#)
    return scratch.folder + "/old/serai"
  }

  private func write(_ round: Int, through group: ServerGroup, _ client: Agent) async throws {
    for server in group.servers {
      try await server.make(namespace: "n\(round)-\(server.label)")
      try await server.succeeds("var", "put", "-out=none", "v\(round)/\(server.label)", "key=value")
    }
    let (job, purged) = ("work\(round)", "purged\(round)")
    for name in [job, purged] { try await client.submit(name, shellJob(name, type: "batch", script: "true")) }
    for name in [job, purged] { _ = try await client.allocation(of: name, being: "complete") }
    try await client.succeeds("job", "stop", "-detach", "-purge", purged)
    try await group.expectAgreement()
  }
}

extension ServerGroup {
  /// Transfers the leadership.
  func lead(by wanted: Agent) async throws {
    try await until("\(wanted.label) leads", every: .milliseconds(200), orSay: { logs }) {
      let leader = try await self.leader()
      if leader === wanted { return true }
      _ = try? await leader.request(.put, "/v1/operator/raft/transfer-leadership?address=\(wanted.rpcAddress)")
      return false
    }
  }

  /// Waits until each server's own state has the same records at the same indexes.
  func expectAgreement(
    on tables: [String] = ["namespaces", "vars", "jobs", "allocations", "evaluations", "deployments", "nodes"]
  ) async throws {
    for table in tables {
      var states: [Set<String>] = []
      try await until("all servers have the same \(table)", orSay: { "\(states)" }) {
        states = []
        for server in servers {
          let rows = try await server.get("/v1/\(table)?stale").arrayValue ?? []
          states.append(
            Set(rows.map { "\($0["ID"] ?? $0["Path"] ?? $0["Name"] ?? .null) at \($0["ModifyIndex"] ?? .null)" }))
        }
        return Set(states).count == 1 && !states[0].isEmpty
      }
    }
  }
}
