import Codec
import Linux
import Testing

/// Moves and restarts of services on real nodes. The order of events is read from the tasks' own times.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct MoveTests {
  /// A service that takes a second to stop, and is healthy after half of one.
  private func service(_ name: String, count: Int = 1, migrate: String = "", group: String = "") -> String {
    shellJob(
      name, script: "trap 'sleep 1; exit 0' TERM INT; sleep 86400 & wait",
      group: """
        count = \(count)
        update {
          min_healthy_time = "500ms"
        }
        migrate {
          min_healthy_time = "500ms"
          \(migrate)
        }
        \(group)
        """)
  }

  private func start(_ name: String, _ job: String, on server: Agent) async throws {
    try await server.succeeds("job", "run", try server.scratch.write("\(name).hcl", job))
  }

  private func times(of type: String, in allocation: Allocation) -> [Int64] {
    allocation.task.events.filter { $0["Type"]?.stringValue == type }.compactMap { $0["Time"]?.intValue }
  }

  @Test func twoCopiesRunAtOnceOnlyInAMoveThatOverlaps() async throws {
    try await Scratch.with { scratch in
      let cluster = try await GrowingCluster(scratch)
      try await start("alone", service("alone"), on: cluster.server)
      try await start("twice", service("twice", migrate: "overlap = true"), on: cluster.server)
      try await cluster.grow()

      try await cluster.server.succeeds("node", "drain", "-enable", "-yes", try await cluster.id("first"))
      try await until("both run on the second node") {
        let (alone, twice) = try await (cluster.running("alone", on: "second"), cluster.running("twice", on: "second"))
        return alone.count == 1 && twice.count == 1
      }

      let alone = try await cluster.server.allocations(of: "alone")
      try #require(alone.count == 2)
      let ended = try #require(times(of: "Terminated", in: alone[0]).first)
      #expect(try #require(times(of: "Started", in: alone[1]).first) > ended)

      let twice = try await cluster.server.allocations(of: "twice")
      try #require(twice.count == 2)
      let started = try #require(times(of: "Started", in: twice[1]).first)
      #expect(try #require(times(of: "Killing", in: twice[0]).first) >= started + 500_000_000)
    }
  }

  @Test func rebalancingRestoresASpreadAndThenHasNothingToMove() async throws {
    try await Scratch.with { scratch in
      let cluster = try await GrowingCluster(scratch)
      let spread = "spread {\n attribute = \"${node.unique.name}\"\n}"
      try await start("web", service("web", count: 4, group: spread), on: cluster.server)
      try await cluster.grow()

      let plan = try await cluster.server.succeeds("operator", "rebalance", "-dry-run")
      #expect(plan.contains("Would move 2 allocations"), "\(plan)")
      #expect(try await cluster.server.allocations(of: "web").count == 4)

      try await cluster.server.succeeds("operator", "rebalance")
      #expect(try await cluster.running("web", on: "first").count == 2)
      let moved = try await cluster.running("web", on: "second")
      try #require(moved.count == 2)

      // The second one was stopped only after the first one's replacement had started.
      let stops = try await cluster.server.allocations(of: "web").flatMap { times(of: "Killing", in: $0).prefix(1) }
      let starts = moved.flatMap { times(of: "Started", in: $0) }
      #expect(try #require(stops.max()) > #require(starts.min()))

      #expect(try await cluster.server.succeeds("operator", "rebalance").contains("Nothing to move"))
    }
  }

  @Test func aJobIsRestartedOneInstanceAtATime() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      try await start("web", service("web", count: 2), on: agent)

      try await agent.succeeds("job", "restart", "-yes", "web")
      let restarted = try await eventually("both have restarted") {
        let all = try await agent.allocations(of: "web")
        return all.allSatisfy { times(of: "Started", in: $0).count == 2 } ? all : nil
      }

      let signals = restarted.flatMap { times(of: "Restart Signaled", in: $0) }
      let returns = restarted.compactMap { times(of: "Started", in: $0).last }
      #expect(try #require(signals.max()) > #require(returns.min()))
    }
  }

  @Test func restartsThatFindNoNodeStopOnlyWhatTheBudgetAllows() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      try await start("web", service("web", count: 3), on: agent)
      let node = try #require(try await agent.get("/v1/nodes").arrayValue?.first?["ID"]?.stringValue)
      try await agent.succeeds("node", "eligibility", "-disable", node)

      for expected in ["no replacement could be placed", "it keeps running, because no node has room"] {
        let refused = try await agent.serai("job", "restart", "-reschedule", "-yes", "-on-error=fail", "web")
        #expect(refused.code == 1 && "\(refused)".contains(expected), "\(refused)")
      }
      #expect(try await agent.serving("web").count == 2)
    }
  }
}
