import Codec
import Explain
import Model
import State
import Testing

@testable import Scheduler

/// The servers were restored from a snapshot that has the volume on node 0.
@Suite struct DoubtedVolumeTests {
  private let site: VolumeSite
  private let volume: DynamicHostVolume

  init() throws {
    site = try VolumeSite()
    let id = try site.create("data")
    volume = try #require(site.reader.hostVolumes[id]).value
    for node in site.nodes { try site.change(node: node) { $0.attributes[BackupManifest.attribute] = "true" } }
    try offer(on: 0, since: 100)

    var encoder = StateEncoder(site.reader)
    var end = RestoreEnd()
    while let bytes = encoder.next() {
      var piece = RestorePiece()
      piece.number = end.pieces
      piece.bytes = Blob(bytes)
      try site.cluster.apply(.restorePiece(piece))
      end.pieces += 1
    }
    try site.cluster.apply(.restoreEnd(end))
  }

  private func offer(on node: Int, since: Int) throws {
    try site.list(volume, on: site.nodes[node])
    try site.change(node: site.nodes[node]) { $0.attributes[Node.sinceAttribute(ofVolume: "data")] = String(since) }
  }

  private func hear(_ nodes: Int...) throws {
    let index = String(site.reader.restoredAt)
    for node in nodes {
      try site.change(node: site.nodes[node]) { $0.attributes[DataCopyRequest.restoreAttribute] = index }
    }
  }

  /// The nodes on which a job with the volume runs, once it is evaluated.
  private func nodesOfJob(_ type: JobType) throws -> [Identifier] {
    var request = VolumeRequest()
    request.type = "host"
    request.source = "data"
    try site.cluster.run(makeJob("db", type: type, count: 1) { $0.taskGroups[0].volumes["data"] = request })
    return site.live("db").map(\.nodeID)
  }

  @Test(arguments: [JobType.service, .system]) func aJobWaitsUntilEveryNodeHasBeenHeard(type: JobType) throws {
    try hear(0, 1)
    #expect(site.reader.doubt(about: volume) == .unheard(site.nodes[2]))
    #expect(try nodesOfJob(type).isEmpty)

    try site.cluster.setStatus(site.nodes[2], .initializing)
    #expect(try nodesOfJob(type).isEmpty)

    try site.cluster.setStatus(site.nodes[2], .down)
    #expect(try nodesOfJob(type) == [site.nodes[0]])
  }

  @Test(arguments: [JobType.service, .system]) func aNewerCopyHoldsTheJobUntilOneIsChosen(type: JobType) throws {
    try hear(0, 1, 2)
    try offer(on: 1, since: 200)
    #expect(try nodesOfJob(type).isEmpty)

    let advice = volume.advice(about: [DataCopy(volume.id, .complete), DataCopy(volume.id, .complete)], site.reader)
    #expect(advice.first?.contains("has a newer copy") == true && advice.count == 3)

    try offer(on: 0, since: 300)
    #expect(try nodesOfJob(type) == [site.nodes[0]])
  }

  @Test func anOlderCopyIsNoObstacle() throws {
    try hear(0, 1, 2)
    try offer(on: 1, since: 50)
    #expect(try nodesOfJob(.service) == [site.nodes[0]])
  }

  @Test func anOutdatedCopyIsNotBackedUpOverTheGoodBackups() throws {
    var scheduled = volume
    scheduled.backup = VolumeBackupPolicy()
    scheduled.canonicalize(updating: nil)
    let later = site.cluster.now + .hours(24)

    try hear(0, 1, 2)
    #expect(site.reader.isBackupDue(scheduled, at: later))
    try offer(on: 1, since: 200)
    #expect(!site.reader.isBackupDue(scheduled, at: later))
  }
}
