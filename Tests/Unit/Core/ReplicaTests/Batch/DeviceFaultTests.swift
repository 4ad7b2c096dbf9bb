import Codec
import Model
import Scheduler
import State
import TestJobfiles
import Testing

@testable import Replica

/// How often the fault of a device excuses the work that ran on it.
@Suite struct DeviceFaultTests {
  private func training(count: Int = 1, attempts: Int = 0, gang: Bool = false) -> Jobfile {
    let policy = "reschedule {\nattempts = \(attempts)\ninterval = \"24h\"\ndelay = \"5s\"\nunlimited = false\n}"
    return work("train", count: count, seconds: 90_000, job: "gang = \(gang)", group: policy)
  }

  private func cluster(running job: Jobfile) throws -> PlayedCluster {
    var cluster = PlayedCluster.batch(nodes: 3)
    try cluster.submit(job)
    cluster.run(for: .seconds(10))
    return cluster
  }

  /// Reports, as their nodes would, that these instances have lost their devices.
  private func breakDevices(
    of indexes: [UInt32], hasStarted: Bool = true, cause: String = "xid", severity: String = "fatal",
    afterPeer peer: StoredAllocation? = nil, in cluster: inout PlayedCluster
  ) throws {
    var task = TaskState()
    task.state = .dead
    task.finishedAt = cluster.now
    let details = ["device_error": "XID 120", "device_cause": cause, "device_severity": severity]
    task.events = [TaskEvent(.driver, time: 0, message: "", details: details)]
    if hasStarted { task.startedAt = cluster.now }

    let broken = try indexes.map { index in try #require(cluster.running("train").first { $0.nameIndex == index }) }
    if let peer {
      // The servers stop the others, whose nodes have not reported anything yet.
      for allocation in broken { cluster.clients[allocation.nodeID]?.runs[allocation.id]?.phase = .stopping }
      cluster.end(peer.id, on: peer.nodeID, failed: true)
      cluster.run(for: .seconds(2))
    }

    var batch = AllocationUpdateBatch()
    for allocation in broken {
      var change = AllocationStatusChange()
      change.id = allocation.id
      change.clientStatus = peer == nil ? .lost : .complete
      change.endCause = peer == nil ? .interrupted : .stopped
      change.taskStates = ["task": task]
      cluster.clients[allocation.nodeID]?.runs[allocation.id]?.phase = .ended
      batch.add([change], from: allocation.nodeID, cluster.reader)
    }

    cluster.propose(.allocationClientUpdates(batch.entry(cluster.reader, random: &cluster.random)))
    cluster.run(for: .seconds(60))
  }

  @Test(arguments: [0, 1]) func afterTwoExcusesAttemptsCount(attempts: Int) throws {
    var cluster = try cluster(running: training(attempts: attempts))
    for _ in 0..<3 + attempts { try breakDevices(of: [0], in: &cluster) }

    let failures: [EndCause?] = Array(repeating: .failed, count: attempts + 1)
    #expect(cluster.placed.map(\.endCause) == [.interrupted, .interrupted] + failures)

    let reason = try #require(cluster.placed.last.flatMap { TaskFailure(of: $0) }).reason
    #expect(reason.hasPrefix("the fault follows the job") && reason.hasSuffix("XID 120"))
  }

  @Test(arguments: [false, true]) func onlyAGangSharesItsExcuses(gang: Bool) throws {
    var cluster = try cluster(running: training(count: 2, gang: gang))
    for indexes: [UInt32] in [[0, 1], [0], [1]] { try breakDevices(of: indexes, in: &cluster) }

    #expect(cluster.running("train").count == (gang ? 0 : 2))
  }

  @Test func aGangIsExcusedTwiceAlthoughAPeerFailsFirst() throws {
    let job = work("train", slots: 3, count: 2, seconds: 90_000, job: "gang = true\nreschedule { attempts = 0 }")
    var cluster = try cluster(running: job)

    for runningAfterwards in [2, 2, 0] {
      let peer = try #require(cluster.running("train").first { $0.nameIndex == 1 })
      try breakDevices(of: [0], afterPeer: peer, in: &cluster)
      #expect(cluster.running("train").count == runningAfterwards)
    }
  }

  @Test func aTaskThatNeverStartedNeedsNoExcuse() throws {
    var cluster = try cluster(running: training())
    for hasStarted in [false, true, true, false] { try breakDevices(of: [0], hasStarted: hasStarted, in: &cluster) }

    #expect(cluster.running("train").count == 1)
  }

  @Test func aDisabledDeviceNeedsNoExcuse() throws {
    var cluster = try cluster(running: training())
    for cause in ["disabled", "xid", "xid", "disabled"] { try breakDevices(of: [0], cause: cause, in: &cluster) }

    #expect(cluster.running("train").count == 1)
  }

  /// A job with the default, unlimited attempts, whose third fault has been held against it.
  private func clusterAfterBlame(type: String) throws -> PlayedCluster {
    var cluster = PlayedCluster.batch()
    try cluster.submit(Jobfile(id: "train", type: type))
    cluster.run(for: .seconds(60))

    for _ in 0..<3 { try breakDevices(of: [0], in: &cluster) }
    return cluster
  }

  @Test(arguments: ["service", "system"]) func unlimitedAttemptsEndWhenEachCostsADevice(type: String) throws {
    var cluster = try clusterAfterBlame(type: type)
    try breakDevices(of: [0], in: &cluster)
    cluster.run(for: .minutes(3))

    #expect(cluster.running("train").isEmpty)
    #expect(cluster.placed.count == 4)
  }

  @Test(arguments: [("unresponsive", "faulty", 0), ("xid", "withdrawn", 0), ("xid", "fatal", 1)])
  func aServiceOutlastsPassingAndRareFaults(cause: String, severity: String, hoursLater: Int) throws {
    var cluster = try clusterAfterBlame(type: "service")
    for _ in 0..<hoursLater { cluster.run(for: .hours(1)) }
    try breakDevices(of: [0], cause: cause, severity: severity, in: &cluster)
    cluster.run(for: .minutes(3))

    #expect(cluster.running("train").count == 1)
  }

  @Test func excusesAreRememberedUntilTheNextVersion() throws {
    var cluster = try cluster(running: training())
    for _ in 0..<2 { try breakDevices(of: [0], in: &cluster) }
    let first = try #require(cluster.placed.first)
    #expect(Evidence(in: cluster.reader).includes(first))

    try cluster.submit(training(count: 2))
    cluster.run(for: .seconds(10))
    try breakDevices(of: [0], in: &cluster)
    #expect(cluster.running("train").count == 2)
    #expect(!Evidence(in: cluster.reader).includes(first))
  }
}
