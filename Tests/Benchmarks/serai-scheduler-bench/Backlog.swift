import Codec
import Model
import Replica
import Scheduler
import State

/// What a backlog of dispatched jobs of `count` tasks costs: memory, and the time from one task's end to the next placement.
func backlog(tasks sizes: [Int], count: Int) async throws {
  let folder = makeTemporaryFolder()
  defer { removeFolder(folder) }
  var (server, random) = (try await SingleServer(logIn: folder), RandomBits(seed: 3))
  let nodes = makeNodes(100, random: &random, cpu: 1_000)
  for node in nodes {
    var registration = NodeRegistration()
    registration.node = node
    try server.propose(.nodeRegistration(registration))
  }
  var parent = JobRegistration()
  parent.job = makeJob("parent", count: count)
  parent.job.parameterizedJob = ParameterizedJobConfig()
  try server.propose(.jobRegistration(parent))
  var dispatched = 0
  for size in sizes {
    // The nodes hold a thousand.
    while dispatched * count < size + max(server.replica.state.reader.allocations.count, 1_000) {
      var launch = ChildJobLaunch()
      (launch.namespace, launch.parentID, launch.childID) = ("default", "parent", "parent/dispatch-\(dispatched)")
      launch.evaluations = [Evaluation(of: parent.job, because: .jobRegister, random: &random)]
      launch.evaluations[0].jobID = launch.childID
      try server.propose(.childJobLaunch(launch))
      try server.turn()
      dispatched += 1
    }
    var times: [Int64] = []
    for round in 0..<500 {
      var updates = AllocationClientUpdates()
      updates.updates = [AllocationStatusChange()]
      updates.updates[0].id = server.replica.state.columns.held[round % nodes.count][0].id
      updates.updates[0].clientStatus = .complete
      let (before, began) = (server.replica.state.reader.allocations.count, threadNanoseconds())
      try server.propose(.allocationClientUpdates(updates))
      while server.replica.state.reader.allocations.count == before {
        guard threadNanoseconds() - began < 10_000_000_000 else { throw BenchError(text: "nothing took the free room") }
        try server.turn()
      }
      times.append(threadNanoseconds() - began)
    }
    print(
      "\(grouped(size)) tasks queued in jobs of \(count): \(milliseconds(times.quantile(0.5))) ms a placement, "
        + "\(statusMB("VmRSS")) MB")
  }
}
