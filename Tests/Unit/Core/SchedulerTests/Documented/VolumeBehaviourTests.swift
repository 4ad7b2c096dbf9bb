import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Scheduler

/// The `volume` block as its page of the job specification describes it, for volumes of nodes: where a group may run, and
/// how many of its allocations beside each other.
@Suite struct VolumeBehaviourTests {
  struct Row: Behaviour {
    let sentence: String
    let block: String
    /// The nodes of the allocations, one for each.
    let nodes: [Int]
    init(_ sentence: String, _ block: String, _ nodes: [Int]) {
      (self.sentence, self.block, self.nodes) = (sentence, block, nodes)
    }
  }

  private static func volume(_ source: String, _ more: String = "", name: String = "v") -> String {
    "volume \"\(name)\" {\ntype = \"host\"\nsource = \"\(source)\"\n\(more)\n}"
  }

  /// Node 1 has nothing; 2 has data; 3 has data read-only; 4 has data[0], data[1] and scratch; 5 has data[2].
  static let rows = [
    Row("a group runs where its volume is and may be written", volume("data"), [2, 2, 2]),
    Row("a volume that nobody has is waited for", volume("nothing"), []),
    Row("another name of a node's volume is found", volume("scratch"), [4, 4, 4]),
    Row("with per_alloc each allocation has the volume of its number", volume("data", "per_alloc = true"), [4, 4, 5]),
    Row(
      "a single writer has the volume for itself", volume("data", "access_mode = \"single-node-single-writer\""), [2]),
    Row(
      "several writers share it", volume("data", "access_mode = \"single-node-multi-writer\""), [2, 2, 2]),
    Row("all volumes of a group have to be there", volume("data") + "\n" + volume("scratch", name: "w"), []),
  ]

  private func cluster() throws -> Cluster {
    var cluster = Cluster()
    try cluster.addNodes(5) { number, node in
      var volume = HostVolumeInfo()
      volume.path = "/srv"
      volume.readOnly = number == 2
      let names = [[], ["data"], ["data"], ["data[0]", "data[1]", "scratch"], ["data[2]"]][number]
      for name in names { node.hostVolumes[name] = volume }
    }
    return cluster
  }

  @Test(arguments: rows) func aGroupRunsWhereItsVolumesAre(_ row: Row) throws {
    var cluster = try cluster()
    try cluster.run(Jobfile(count: 3, group: row.block, resources: "cpu = 10\nmemory = 10"))
    #expect(cluster.places("a") == row.nodes)
  }

  @Test(arguments: ["read_only = true", "access_mode = \"single-node-reader-only\""])
  func whoOnlyReadsMayHaveAVolumeThatIsReadOnly(_ text: String) throws {
    var cluster = try cluster()
    try cluster.run(Jobfile(type: "system", group: Self.volume("data", text), resources: "cpu = 10\nmemory = 10"))
    #expect(cluster.places("a") == [2, 3])
  }
}
