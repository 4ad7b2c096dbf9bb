import Codec
import Model
import State
import Testing

@testable import Replica

/// Nothing fails here: all that an update or a drain takes away is what its block allows.
@Suite struct AvailabilityTests {
  struct Row: Sendable, CustomStringConvertible {
    let description: String
    var updateParallel = 0
    var migrateParallel = 0
    var nodesDrained = 0
    /// How many of six may be missing at any time.
    let missing: Int
  }

  static let rows = [
    Row(description: "an update takes max_parallel at a time", updateParallel: 1, missing: 1),
    Row(description: "two of them", updateParallel: 2, missing: 2),
    Row(description: "a drain takes one at a time", nodesDrained: 1, missing: 1),
    Row(description: "a drain takes max_parallel of migrate", migrateParallel: 2, nodesDrained: 1, missing: 2),
    Row(description: "two drains together take no more", migrateParallel: 2, nodesDrained: 2, missing: 2),
    Row(description: "an update beside a drain", updateParallel: 1, nodesDrained: 1, missing: 2),
  ]

  @Test(arguments: rows) func asManyRunAsTheBlocksAllow(_ row: Row) {
    var cluster = PlayedCluster.even(nodes: 4)
    var job = Job.small("web", count: 6) { job in
      var update = UpdateStrategy()
      update.maxParallel = max(row.updateParallel, 1)
      job.update = update
      if row.migrateParallel > 0 {
        var migrate = MigrateStrategy()
        migrate.maxParallel = row.migrateParallel
        job.taskGroups[0].migrate = migrate
      }
    }
    cluster.register(job)
    cluster.run(for: .minutes(5))
    #expect(healthy(cluster) == 6)
    let drained = cluster.clients.keys.sorted().prefix(row.nodesDrained)
    for node in drained {
      var drain = NodeDrainUpdate()
      drain.node = node
      drain.strategy = DrainStrategy()
      cluster.propose(.nodeDrainUpdate(drain))
    }
    if row.updateParallel > 0 {
      job.taskGroups[0].tasks[0].env["V"] = "2"
      cluster.register(job)
    }
    var lowest = 6
    for _ in 0..<3_000 {
      cluster.run(for: .milliseconds(200))
      lowest = min(lowest, healthy(cluster))
    }
    #expect(lowest >= 6 - row.missing, "only \(lowest) of 6 ran")
    #expect(healthy(cluster) == 6)
    #expect(cluster.running("web").allSatisfy { !drained.contains($0.nodeID) })
    if row.updateParallel > 0 { #expect(cluster.running("web").allSatisfy { $0.job.value.version == 1 }) }
    #expect(cluster.violations.isEmpty, "\(cluster.violations)")
  }

  private func healthy(_ cluster: PlayedCluster) -> Int {
    cluster.running("web").count { $0.clientStatus == .running && $0.deploymentStatus?.healthy == true }
  }
}
