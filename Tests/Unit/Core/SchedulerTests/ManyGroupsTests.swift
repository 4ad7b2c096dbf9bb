import Codec
import Model
import Scheduler
import State
import Testing

@Suite struct ManyGroupsTests {
  /// A copy for each report would take memory in proportion to the square of the number of groups.
  @Test func oneEntryOfHealthReportsStoresTheDeploymentOnce() throws {
    var cluster = Cluster()
    try cluster.addNodes(2)
    try cluster.run(
      makeJob("wide", count: 1, cpu: 10, memory: 10) { job in
        job.update = UpdateStrategy()
        job.taskGroups = (0..<50).map { number in
          var group = job.taskGroups[0]
          group.name = "g\(number)"
          return group
        }
      })
    var reports = AllocationClientUpdates()
    reports.updates = cluster.running("wide").map { allocation in
      var update = AllocationStatusChange()
      (update.id, update.clientStatus, update.deploymentStatus) = (allocation.id, .running, AllocDeploymentStatus())
      update.deploymentStatus?.healthy = true
      return update
    }
    let changes = try cluster.apply(.allocationClientUpdates(reports))
    #expect(changes.records.count { if case .deployment = $0 { true } else { false } } == 1)
    #expect(cluster.deployment("wide")?.taskGroups.values.map(\.healthyAllocs) == Array(repeating: 1, count: 50))
  }
}
