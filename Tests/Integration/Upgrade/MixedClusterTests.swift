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

      let (first, last) = (group.servers[0], group.servers[2])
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
      // The release and this version word the error differently.
      for error in ["can't be applied", "failed to apply log entry"] {
        #expect(!group.servers.contains { $0.logText.contains(error) })
      }
    }
  }

  /// A server of release 0.1 neither keeps a stopped job's source nor marks a drained batch allocation as finished. The others
  /// must not do so either until it is upgraded. With a later release all do both.
  @Test func whatTheReleaseAppliesDifferentlyWaitsForTheLastServer() async throws {
    try await Scratch.with { scratch in
      let group = try ServerGroup(scratch, 3)
      let (leader, old) = (group.servers[0], group.servers[2])
      old.use(program: "\(try #require(releasedPrograms))/serai")
      try await group.start()
      let client = try Agent(scratch, .clientOf(group.servers), label: "client")
      try await client.start()
      let members = try await old.get("/v1/agent/members")["Members"]?.arrayValue ?? []
      let oldestFormat = members.map { Int($0["Tags"]?["log_format"]?.stringValue ?? "") ?? 1 }.min() ?? 1
      for isUpgraded in [false, true] {
        let allDoBoth = isUpgraded || oldestFormat >= 3
        try await group.lead(by: leader)
        let (stopped, drained) = ("stopped-\(isUpgraded)", "drained-\(isUpgraded)")
        try await leader.submit(stopped, shellJob(stopped, script: "exec sleep 1000"))
        try await leader.succeeds("job", "stop", "-detach", stopped)
        try await leader.submit(drained, shellJob(drained, type: "batch", script: "exec sleep 1000"))
        let allocation = try await leader.allocation(of: drained, being: "running")
        try await client.succeeds("node", "drain", "-self", "-enable", "-force", "-yes", "-detach")
        _ = try await leader.allocation(of: drained, being: "complete")
        try await group.expectAgreement(on: ["jobs", "allocations"])
        for server in group.servers {
          let source = try await server.request(.get, "/v1/job/\(stopped)/submission?version=1&stale")
          let transition = try await server.get("/v1/allocation/\(allocation.id)?stale")["DesiredTransition"]
          #expect((source.status == .ok) == allDoBoth, "\(server.label)")
          #expect((transition?["MigrateDisablePlacement"] == true) == allDoBoth, "\(server.label)")
        }
        if isUpgraded { break }
        try await client.succeeds("node", "drain", "-self", "-disable", "-yes")
        old.use(program: nil)
        try await old.restart()
        try await until("the leader knows of the upgrade") {
          let members = try await leader.get("/v1/agent/members")["Members"]?.arrayValue ?? []
          return Set(members.map { $0["Tags"]?["log_format"]?.stringValue }).count == 1
        }
      }
    }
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
