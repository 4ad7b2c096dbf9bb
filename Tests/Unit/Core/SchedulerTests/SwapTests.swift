import Codec
import Model
import State
import Testing

@testable import Scheduler

/// Updates in which two groups need what the other holds.
@Suite struct SwapTests {
  private func job(
    _ release: String, type: JobType = .service, count: Int = 1, _ change: (Int, inout TaskGroup) -> Void
  ) -> Job {
    ServingCluster.job(release, type: type, count: count) { job in
      job.taskGroups.append(job.taskGroups[0])
      job.taskGroups[1].name = "other"
      for index in 0...1 { change(index, &job.taskGroups[index]) }
    }
  }

  private func pinned(_ release: String, to nodes: [UInt64]) -> Job {
    var pinned = job(release) { index, group in
      group.constraints = [makeConstraint("${node.unique.name}", "=", makeNode(nodes[index]).name)]
    }
    pinned.constraints = [makeConstraint("", "distinct_hosts", "true")]
    return pinned
  }

  @Test func groupsSwapTheirNodesUnderDistinctHosts() throws {
    var web = try ServingCluster(pinned("a", to: [1, 2]), nodes: 2)

    #expect(try web.run(pinned("b", to: [2, 1])).evaluation.failedTGAllocs.isEmpty)
    try web.settle()
    #expect(web.releases == ["b", "b"])
  }

  @Test func nothingStopsIfOneReplacementWouldStillNotFit() throws {
    var web = try ServingCluster(pinned("a", to: [1, 2]), nodes: 2)

    var tooLarge = pinned("b", to: [2, 1])
    tooLarge.editTask { $0.resources?.cpu = 100_000 }
    try web.run(tooLarge)
    try web.settle()
    #expect(web.releases == ["a", "a"])
  }

  private func listening(_ release: String, on ports: [Int], type: JobType) -> Job {
    job(release, type: type, count: 3) { index, group in
      group.networks = [NetworkResource()]
      group.networks[0].reservedPorts = [makePort("http", ports[index])]
    }
  }

  @Test func aSwapStopsNothingWhileANeighbourIsStopping() throws {
    var web = try ServingCluster(listening("a", on: [80, 81], type: .system), nodes: 1)
    try web.cluster.run(makeJob("slow", count: 1))
    try web.cluster.stop("slow")

    try web.run(listening("b", on: [81, 80], type: .system))
    #expect(web.releases == ["a", "a"])

    try web.cluster.settle("slow")
    try web.evaluate()
    #expect(web.releases == ["b", "b"])
  }

  @Test(arguments: [JobType.service, .system]) func groupsSwapTheirPortsOneNodeAtATime(type: JobType) throws {
    var web = try ServingCluster(listening("a", on: [80, 81], type: type))

    try web.run(listening("b", on: [81, 80], type: type))
    try web.evaluate()
    #expect(web.releases.sorted() == ["a", "a", "a", "a", "b", "b"])

    for new in web.live where new.clientStatus == .pending {
      let awaited = new.allocation(includingJob: false).startsAfter.compactMap {
        web.cluster.reader.allocation($0)?.value
      }
      #expect(awaited.contains { $0.ports.map(\.value) == new.ports.map(\.value) })
    }

    try web.settle()
    #expect(web.releases == Array(repeating: "b", count: 6))
  }
}
