import Codec
import Model
import Testing

@testable import State

@Suite struct ImageHistoryTests {
  private var cluster = Cluster()
  private var job: Job = makeJob("web")
  private var allocations: UInt64 = 0

  init() throws {
    job.edition = Job.newestEdition
    try cluster.addNodes(1...1)
  }

  /// What a node learns with a new allocation.
  private mutating func place(_ id: String = "web") throws -> ImageHistory? {
    allocations += 1
    try cluster.place(id, allocations...allocations, node: 1)
    return try lastHistory()
  }

  private func lastHistory() throws -> ImageHistory? {
    let allocation = try #require(cluster.state.reader.allocation(identifier(allocations)))
    return cluster.state.reader.imageHistory(of: allocation.value)
  }

  private mutating func runFirstVersion() throws {
    try cluster.register(job)
    let history = try place()
    #expect(history == nil)

    var condition = AllocationCondition()
    condition.images = ["app:prod": "first"]
    var update = AllocationStatusChange()
    update.id = identifier(allocations)
    update.clientStatus = .running
    update.condition = condition
    var payload = AllocationClientUpdates()
    payload.updates = [update]
    try cluster.apply(.allocationClientUpdates(payload))
  }

  @Test mutating func onlyTheSameOrARepeatedVersionInheritsDigests() throws {
    try runFirstVersion()
    let same = try place()
    #expect(same?.digests == ["app:prod": "first"] && same?.isRepeated == false)

    job.taskGroups[0].count = 9
    try cluster.register(job)
    let scaled = try place()
    #expect(scaled?.digests == ["app:prod": "first"] && scaled?.isRepeated == true)

    job.taskGroups[0].tasks[0].env["V"] = "2"
    try cluster.register(job)
    let changed = try place()
    #expect(changed == nil)
  }

  @Test mutating func theFirstEditionHasNoHistory() throws {
    job.edition = 0
    try runFirstVersion()
    let history = try place()
    #expect(history == nil)
  }

  @Test mutating func aLaunchNamesItsParentsCurrentVersion() throws {
    job.type = .batch
    job.parameterizedJob = ParameterizedJobConfig()
    try cluster.register(job)
    let index = cluster.index

    var launch = ChildJobLaunch()
    launch.namespace = "default"
    launch.parentID = "web"
    launch.childID = "web/dispatch-1"
    try cluster.apply(.childJobLaunch(launch))
    let history = try place(launch.childID)
    #expect(history?.parentIndex == index)

    job.taskGroups[0].tasks[0].env["V"] = "2"
    try cluster.register(job)
    #expect(try lastHistory()?.parentIndex == cluster.index)
  }
}
