import Codec
import Explain
import Model
import Scheduler
import State
import Testing

@Suite struct DynamicHostVolumeTests {
  /// Nodes 1 to `count`, each with a ready volume "data" whose id is that of the node plus 100.
  private func cluster(_ count: Int, namespace: String = "default", mode: String = "single-node-writer") throws
    -> Cluster
  {
    var cluster = Cluster()
    var upsert = NamespaceUpsert()
    upsert.namespaces = [Namespace()]
    upsert.namespaces[0].name = "other"
    try cluster.apply(.namespaceUpsert(upsert))
    let nodes = try cluster.addNodes(count) { number, node in
      node.hostVolumes["data"] = HostVolumeInfo()
      node.hostVolumes["data"]?.id = identifier(UInt64(number + 101)).description
    }
    for (number, node) in nodes.enumerated() {
      var volume = DynamicHostVolume()
      (volume.id, volume.nodeID, volume.name, volume.namespace) = (
        identifier(UInt64(number + 101)), node, "data", namespace
      )
      volume.canonicalize(updating: nil)
      (volume.requestedCapabilities[0].accessMode, volume.state) = (mode, DynamicHostVolume.ready)
      var change = HostVolumeChange()
      change.volume = volume
      try cluster.apply(.hostVolumeChange(change))
    }
    return cluster
  }

  private func job(count: Int, mode: String = "", sticky: Bool = false) -> Job {
    makeJob("a", count: count) { job in
      var request = VolumeRequest()
      (request.name, request.type, request.source, request.accessMode, request.sticky) = (
        "data", "host", "data", mode, sticky
      )
      job.taskGroups[0].volumes["data"] = request
    }
  }

  @Test(arguments: [
    ("default", "single-node-writer", "", 2), ("other", "single-node-writer", "", 0),
    ("default", "single-node-writer", "single-node-writer", 2),
    ("default", "single-node-writer", "single-node-multi-writer", 0),
    ("default", "single-node-reader-only", "", 0),
    ("default", "single-node-single-writer", "single-node-single-writer", 1),
  ])
  func namespaceAndCapabilitiesDecide(namespace: String, offered: String, asked: String, placed: Int) throws {
    var cluster = try cluster(1, namespace: namespace, mode: offered)
    try cluster.run(job(count: 2, mode: asked))
    #expect(cluster.running("a").count == placed)
  }

  @Test func eachAllocationReturnsToItsStickyVolume() throws {
    var cluster = try cluster(4, mode: "single-node-single-writer")
    func places() -> [String: Identifier] {
      Dictionary(uniqueKeysWithValues: cluster.running("a").map { ($0.name, $0.nodeID) })
    }
    try cluster.run(job(count: 3, mode: "single-node-single-writer", sticky: true))
    let first = places()
    #expect(first.count == 3)
    for _ in 0..<4 {
      try cluster.stop("a")
      try cluster.settle("a")
      try cluster.run(job(count: 3, mode: "single-node-single-writer", sticky: true))
      #expect(places() == first)
    }

    let claims = cluster.reader.hostVolumeClaims(of: JobKey("default", "a"))
    let claim = try #require(claims.first { $0.allocIndex == 0 })
    try cluster.setStatus(try #require(first["a.web[0]"]), .down)
    try cluster.evaluate("a", .nodeUpdate)
    #expect(places().keys.sorted() == ["a.web[1]", "a.web[2]"], "the fourth node has the name but not the data")
    let why = PlacementExplanation.explain(
      JobKey("default", "a"), cluster.waits)
    #expect(JSON.text(try #require(why)).contains("sticky host volume"))

    var change = HostVolumeChange()
    change.removedClaim = claim.id
    try cluster.apply(.hostVolumeChange(change))
    try cluster.evaluate("a", .nodeUpdate)
    #expect(Set(places().values).count == 3)
    try cluster.stop("a", purge: true)
    #expect(cluster.reader.hostVolumeClaims.isEmpty)
  }
}
