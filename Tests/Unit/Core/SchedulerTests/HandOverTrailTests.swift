import Codec
import Model
import Scheduler
import State
import Testing

/// Which copy counts after a restore. The record has the data on node 0.
@Suite struct HandOverTrailTests {
  private static let restoredAt: UInt64 = 50
  private var cluster: Cluster = .init()
  private var volume: DynamicHostVolume = .init()
  private let nodes: [Identifier]

  init() throws {
    nodes = try cluster.addNodes(3) { number, node in node.name = "n\(number)" }
    volume.id = identifier(100)
    volume.name = "data"
    volume.nodeID = nodes[0]
  }

  private func answer(_ node: Int, _ condition: DataCopy.Condition, sentTo target: Int? = nil) -> DataCopy {
    var copy = DataCopy(volume.id, condition)
    copy.nodeID = nodes[node]
    copy.nodeName = "n\(node)"
    copy.handOver = target.map { HandOver(of: volume.id, to: volume.id, on: nodes[$0]) }
    return copy
  }

  private func follow(_ start: HandOverTrail, _ answers: [DataCopy]) throws -> HandOverTrail {
    var trail = start
    while let place = trail.next { trail.add(try #require(answers.first { $0.nodeID == place.node })) }
    return trail
  }

  private func adopted(_ answers: DataCopy...) throws -> String? {
    try follow(HandOverTrail(of: volume), answers).adoptableCopy(of: volume, cluster.reader)?.nodeName
  }

  private func source(required: Bool, _ answers: DataCopy...) throws -> HandOverTrail.DiskSource {
    var disk = InstanceDisk()
    disk.allocID = volume.id
    disk.nodeID = nodes[0]

    let trail = HandOverTrail(of: disk, for: identifier(200), restoredAt: Self.restoredAt)
    return try follow(trail, answers).diskSource(isRequired: required, cluster.reader)
  }

  @Test func aVolumeIsAdoptedOnlyAtTheEndOfConfirmedHandOvers() throws {
    let sender = answer(0, .absent, sentTo: 1)
    #expect(try adopted(sender, answer(1, .complete)) == "n1")
    #expect(try adopted(sender, answer(1, .withdrawn, sentTo: 2), answer(2, .complete)) == "n2")

    for condition in [DataCopy.Condition.unknown, .absent, .partial, .unusable] {
      #expect(try adopted(answer(0, condition), answer(1, .complete)) == nil, "no node claims it on its own word")
      #expect(try adopted(sender, answer(1, condition), answer(2, .complete)) == nil)
    }
    #expect(try adopted(sender, answer(1, .complete, sentTo: 0)) == nil)
  }

  @Test func aMoveThatWasCutShortInItsLastCopyFallsBackToItsSource() throws {
    func inMove(_ number: UInt64, _ answer: DataCopy) -> DataCopy {
      var copy = answer
      copy.volume = volume
      copy.volume?.move = HostVolumeMove()
      copy.volume?.move?.id = Identifier(high: 1, low: number)
      return copy
    }

    let source = inMove(1, answer(0, .withdrawn, sentTo: 1))
    #expect(try adopted(source, inMove(1, answer(1, .partial))) == "n0")
    #expect(try adopted(source, inMove(2, answer(1, .partial))) == nil, "the target may have had newer data")
  }

  @Test mutating func aSecondOfferedCopyLeavesTheChoiceToAnOperator() throws {
    var rival = try #require(cluster.reader.node(nodes[2])?.value)
    rival.hostVolumes["data"] = HostVolumeInfo()
    rival.hostVolumes["data"]?.id = volume.id.description
    try cluster.add(rival)

    #expect(try adopted(answer(0, .absent, sentTo: 1), answer(1, .complete)) == nil)
    #expect(try adopted(answer(0, .absent, sentTo: 2), answer(2, .complete)) == "n2")
  }

  @Test mutating func aRequiredDiskNeverResumesFromACopyThatWasHandedOn() throws {
    let old = answer(0, .inAllocation, sentTo: 1)
    #expect(try source(required: true, old, answer(1, .complete)) == .copy(answer(1, .complete)))
    #expect(try source(required: true, old, answer(1, .inAllocation)) == .awaited(nodeName: "n1"))
    #expect(try source(required: true, old, answer(1, .absent)) == .gone(nodeName: "n1"))
    #expect(try source(required: false, old, answer(1, .absent)) == .copy(old))

    try cluster.setStatus(nodes[1], .down)
    #expect(try source(required: true, old, answer(1, .unknown)) == .awaited(nodeName: "n1"))
    #expect(try source(required: false, old, answer(1, .unknown)) == .copy(old))
  }

  @Test mutating func aFailedTransferLeavesTheDiskWithItsSender() throws {
    var sender = answer(0, .inAllocation, sentTo: 1)
    #expect(try source(required: true, sender, answer(1, .partial)) == .copy(sender))

    sender.handOver?.restoredAt = Self.restoredAt
    #expect(try source(required: true, sender, answer(1, .unknown)) == .awaited(nodeName: "n1"))

    try cluster.setStatus(nodes[1], .down)
    for condition in [DataCopy.Condition.partial, .absent, .unknown] {
      #expect(try source(required: true, sender, answer(1, condition)) == .copy(sender))
    }
  }

  @Test func aReceiverThatHasTheDataCountsBeforeTheServersKnow() throws {
    var rescued = answer(1, .complete, sentTo: 2)
    rescued.handOver?.restoredAt = Self.restoredAt

    let newest = answer(2, .complete)
    #expect(try source(required: true, answer(0, .absent, sentTo: 1), rescued, newest) == .copy(newest))
  }
}
