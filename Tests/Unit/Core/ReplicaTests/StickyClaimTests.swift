import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Replica

@Suite struct StickyClaimTests {
  @Test(arguments: [true, false]) func aStoppedServiceIsCollectedOnlyWithoutClaims(isSticky: Bool) throws {
    var cluster = PlayedCluster.batch(nodes: 1)
    var node = try #require(cluster.reader.nodes.map(\.value.value).first)

    var volume = DynamicHostVolume()
    volume.id = Identifier(high: 1, low: 1)
    volume.nodeID = node.id
    volume.name = "data"
    volume.namespace = "default"
    volume.canonicalize(updating: nil)
    volume.state = DynamicHostVolume.ready

    node.hostVolumes["data"] = HostVolumeInfo()
    node.hostVolumes["data"]?.id = volume.id.description
    cluster.add(node)

    var change = HostVolumeChange()
    change.volume = volume
    cluster.propose(.hostVolumeChange(change))

    let request = "volume \"data\" {\ntype = \"host\"\nsource = \"data\"\nsticky = \(isSticky)\n}"
    try cluster.submit(Jobfile(id: "db", type: "service", group: request))
    cluster.run(for: .minutes(1))
    try #require(cluster.running("db").count == 1)

    cluster.stop("db")
    cluster.run(for: .minutes(1))
    cluster.duties.garbage.force()
    cluster.work()

    let key = JobKey("default", "db")
    #expect((cluster.reader.job(key) != nil) == isSticky)
    #expect(cluster.reader.hostVolumeClaims(of: key).count == (isSticky ? 1 : 0))
  }
}
