import Codec
import Model
import PlanValidation
import State
import Testing

@testable import Scheduler

/// Where a volume moves, and what it counts for there.
@Suite struct VolumeTargetTests {
  private let site: VolumeSite
  private let data: Identifier

  init() throws {
    site = try VolumeSite()
    data = try site.create("data")
  }

  private func refusal(_ begin: () throws -> VolumeMove) -> String {
    #expect(throws: VolumeSite.Refused.self) { try begin() }?.message ?? ""
  }

  @Test(arguments: [false, true]) func twoMovesDoNotCountOnTheSameMemory(hasStandby: Bool) throws {
    try site.change(node: site.nodes[0]) { $0.nodeResources?.memory.memoryMB = 8000 }
    let queue = try site.create("queue")
    for name in ["data", "queue"] { try site.run(name, with: [name], memory: 3000) }

    let first = try site.begin(data, to: 1)
    if hasStandby { try site.enter(.copying, first) }
    #expect(refusal { try site.begin(queue, to: 1) }.contains("memory"))
    #expect(try site.begin(queue).target == site.nodes[2])
  }

  @Test(arguments: [1, 2], [false, true]) func sharedVolumesGoWhereAllUsersCanRun(node: Int, isStopped: Bool) throws {
    for name in ["log", "archive", "unrelated"] { try site.create(name) }
    try site.run("db", with: ["data", "log"])
    try site.run("shipper", with: ["log", "archive"]) {
      $0.constraints = [makeConstraint("${node.unique.id}", "!=", site.nodes[3 - node].description)]
    }
    for job in ["db", "shipper"] where isStopped {
      try site.cluster.stop(job)
      try site.endStopped(job)
    }

    let move = try site.begin(data)
    #expect(move.volumes.map(\.name) == ["data", "log", "archive"])
    #expect(move.target == site.nodes[node])
  }

  @Test(arguments: [1, 2]) func aNodeThatHasFailedIsTriedLast(node: Int) throws {
    try site.run("db", with: ["data"])
    #expect(try site.begin(data, avoiding: [site.nodes[3 - node]]).target == site.nodes[node])
  }

  @Test(arguments: ["default", "shop"]) func aVolumeWhoseNodeChangedItsPoolMovesInEither(pool: String) throws {
    var volume = try #require(site.reader.hostVolumes[data]).value
    volume.nodePool = "default"
    try site.cluster.apply(.hostVolumeChange(HostVolumeChange(volume, entering: nil)))
    for (node, name) in zip(site.nodes, ["shop", pool, "third"]) { try site.change(node: node) { $0.nodePool = name } }

    #expect(refusal { try site.begin(data, to: 2) }.contains("not in node pool \"default\" or \"shop\""))
    #expect(try site.begin(data).target == site.nodes[1])
  }

  @Test func aJobThatCouldTakeATwinIsNotMoved() throws {
    try site.run("db", with: ["data"]) { $0.taskGroups[0].volumes["data"]?.sticky = false }
    try site.create("data", on: 1)
    #expect(refusal { try site.begin(data) }.contains("sticky = true"))
  }

  @Test func aMoveDisplacesNoVolumeThatTheServersHaveForgotten() throws {
    try site.change(node: site.nodes[1]) { $0.hostVolumes["data", default: HostVolumeInfo()].id = "\(identifier(500))" }
    #expect(refusal { try site.begin(data, to: 1) }.contains("unrecorded"))
  }

  @Test func theValidatorCountsIncomingVolumes() throws {
    let plan = try site.cluster.run(
      makeJob("web", count: 3) { $0.constraints = [makeConstraint("", "distinct_hosts", "true")] }
    ).plan
    var again = plan
    for position in plan.placements.indices { again.placements[position].id = identifier(UInt64(600 + position)) }

    _ = try site.begin(data, megabytes: 3400, to: 1)
    #expect(PlanValidator.problem(of: again, in: site.cluster.state) == nil)
    _ = try site.begin(try site.create("other"), megabytes: 1, to: 1)
    #expect(PlanValidator.problem(of: again, in: site.cluster.state)?.contains("overbooks disk") == true)
  }

  @Test func theVolumeAndItsJobNeedSpaceTogether() throws {
    try site.run("db", with: ["data"])
    #expect(refusal { try site.begin(data, megabytes: 4001) }.contains("2 nodes without 4001 MiB"))
    #expect(refusal { try site.begin(data, megabytes: 3701) }.contains("disk"))

    try site.enter(.copying, try site.begin(data, megabytes: 3700))
    #expect(site.standbys("db").count == 1)
  }

  @Test(arguments: [false, true]) func aVolumeIsBookedUntilItsNodeListsIt(isSeparate: Bool) throws {
    let target = site.nodes[1]
    if isSeparate { try site.change(node: target) { $0.attributes[DiskPolicy.volumeSpaceAttribute] = "5000" } }
    func capacity(_ state: State) -> Int32? { state.columns.slot(of: target).map { state.columns.diskTotal[$0] } }

    let other = try site.create("other")
    let before = site.reader
    let move = try site.begin(data, megabytes: 3000, to: 1)
    #expect(capacity(site.cluster.state) == (isSeparate ? 4000 : 1000))
    #expect(refusal { try site.begin(other, megabytes: 3000, to: 1) }.contains("disk space"))

    var rewound = site.cluster.state
    rewound.rewind(to: before, undoing: [Changes]())
    #expect(capacity(rewound) == 4000)

    try site.enter(.finishing, move)
    try site.list(move.volumes[0], on: target)
    #expect(capacity(site.cluster.state) == 4000)
  }

  @Test func newVolumesOfAnEnforcedSizeDoNotCountOnTheSameSpace() throws {
    var volume = try #require(site.reader.hostVolumes[data]).value
    volume.id = identifier(500)
    volume.name = "first"
    volume.state = DynamicHostVolume.pending
    volume.parameters[DynamicHostVolume.enforceCapacity] = "true"
    volume.requestedCapacityMaxBytes = 2000 << 20
    #expect(try HostVolumePlacement.node(for: volume, state: site.reader, region: "global") == site.nodes[0])
    try site.cluster.apply(.hostVolumeChange(HostVolumeChange(volume, entering: nil)))

    volume.name = "second"
    #expect(throws: HostVolumePlacement.Failure.self) {
      try HostVolumePlacement.node(for: volume, state: site.reader, region: "global")
    }
  }
}
