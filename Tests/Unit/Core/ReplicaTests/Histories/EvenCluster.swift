import Codec
import Model
import Scheduler
import State

@testable import Replica

extension PlayedCluster {
  /// Equal nodes, and tasks that do as they are told.
  static func even(nodes: Int, cpu: Int64 = 4_000) -> PlayedCluster {
    var cluster = PlayedCluster(seed: 7)
    cluster.hasFaults = false
    for number in 0..<nodes {
      var random = RandomBits(seed: UInt64(number + 1))
      var node = HistoryDrawing.node(number, &random)
      node.nodeResources?.cpu.cpuShares = cpu
      node.nodeResources?.memory.memoryMB = 8_192
      node.nodeMaxAllocs = 0
      cluster.add(node)
      // Their heartbeats come one after the other.
      cluster.run(for: .milliseconds(300))
    }
    return cluster
  }

  /// What is to run of a job, in the order of its names.
  func running(_ id: String) -> [StoredAllocation] {
    reader.allocations(ofJob: JobKey("default", id)).map(\.value).filter { !$0.isTerminal }
      .sorted { $0.nameIndex < $1.nameIndex }
  }

  func deployment(_ id: String) -> Deployment? { reader.latestDeployment(ofJob: JobKey("default", id))?.value }
}

extension Job {
  /// A service of one small task.
  static func small(_ id: String, count: Int = 1, cpu: Int = 500, _ change: (inout Job) -> Void = { _ in }) -> Job {
    var job = Job()
    (job.id, job.type, job.datacenters) = (id, .service, ["*"])
    var group = TaskGroup()
    (group.name, group.count) = ("main", count)
    var task = JobTask()
    (task.name, task.driver) = ("main", "exec")
    var resources = Resources()
    (resources.cpu, resources.memoryMB) = (cpu, 64)
    task.resources = resources
    group.tasks = [task]
    job.taskGroups = [group]
    change(&job)
    job.canonicalize()
    job.fillRegistrationDefaults()
    return job
  }
}
