import Codec
import Model
import Testing

@testable import State

@Suite struct LaunchSnapshotTests {
  private static let programBytes: Int = 50_000
  private static let launches: Int = 20

  /// A parent with a large program and a large default, and the jobs that were launched from it.
  private func sweep(isUpgraded: Bool) throws -> Cluster {
    var cluster = Cluster()
    if isUpgraded { try cluster.apply(.clusterNaming(ClusterNaming())) }

    var parent = makeJob("parent", type: .batch)
    parent.parameterizedJob = ParameterizedJobConfig()
    parent.meta = ["default": String(repeating: "d", count: Self.programBytes), "accent": "\u{E9}"]
    parent.taskGroups[0].tasks[0].env = ["program": String(repeating: "p", count: Self.programBytes)]
    try cluster.register(parent)

    for number in 0..<Self.launches {
      var launch = ChildJobLaunch()
      launch.namespace = "default"
      launch.parentID = "parent"
      launch.childID = "parent/dispatch-\(number)"
      launch.meta = number == 1 ? ["accent": "e\u{301}"] : ["row-\(number)": "\(number)"]
      launch.payload = Blob([UInt8(number)])
      launch.priority = 60 + number
      try cluster.apply(.childJobLaunch(launch))
    }
    return cluster
  }

  private func size(_ encoder: StateEncoder) -> Int {
    var encoder = encoder
    var bytes: Int = 0
    while let piece = encoder.next() { bytes += piece.count }
    return bytes
  }

  private func specifications(of state: State) -> [[UInt8]] {
    state.reader.jobs.map { Binary.encode($0.value.spec.value) }
  }

  @Test(arguments: [false, true]) func aLaunchIsAReferenceEvenWithoutItsParent(isPurged: Bool) throws {
    var cluster = try sweep(isUpgraded: true)
    if isPurged {
      var purge = JobDeregistration()
      purge.namespace = "default"
      purge.jobID = "parent"
      purge.purge = true
      try cluster.apply(.jobDeregistration(purge))
    }

    #expect(cluster.state.reader.jobs.count >= Self.launches)
    #expect(size(StateEncoder(cluster.state.reader)) < 3 * Self.programBytes)
    #expect(specifications(of: try roundTrip(cluster.state, pieces: 4096)) == specifications(of: cluster.state))
  }

  @Test func olderReadersGetWholeJobs() throws {
    let reader: StateReader = try sweep(isUpgraded: false).state.reader
    #expect(size(StateEncoder(reader)) > 2 * Self.launches * Self.programBytes)
    #expect(size(StateEncoder(reader, readersFormat: 7)) < 3 * Self.programBytes)
  }

  @Test(arguments: [false, true]) func launchesShareTheirMemoryWhenTheyAreRead(isUpgraded: Bool) throws {
    let state: State = try sweep(isUpgraded: isUpgraded).state
    let restored: State = try roundTrip(state, pieces: 4096)
    let jobs: [Job] = restored.reader.jobs.map { $0.value.spec.value }
    #expect(specifications(of: restored) == specifications(of: state))

    let groups = jobs.map { $0.taskGroups.withUnsafeBufferPointer { Int(bitPattern: $0.baseAddress) } }
    let defaults = jobs.map {
      $0.meta["default"]?.utf8.withContiguousStorageIfAvailable { Int(bitPattern: $0.baseAddress) }
    }
    #expect(Set(groups).count == 1 && Set(defaults).count == 1 && defaults[0] != nil)
  }
}
