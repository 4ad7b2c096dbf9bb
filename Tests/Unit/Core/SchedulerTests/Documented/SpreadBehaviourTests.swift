import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Scheduler

/// The `spread` block as its page of the job specification describes it.
@Suite struct SpreadBehaviourTests {
  struct Row: Behaviour {
    let sentence: String
    let file: Jobfile
    /// The datacenter and the rack of each node.
    let nodes: [(datacenter: String, rack: String)]
    /// How many of the group are to be where: by datacenter, by rack, or by both as `dc/rack`.
    let expected: [String: Int]
    init(
      _ sentence: String, _ file: Jobfile, _ nodes: [(datacenter: String, rack: String)], _ expected: [String: Int]
    ) {
      (self.sentence, self.file, self.nodes, self.expected) = (sentence, file, nodes, expected)
    }
  }

  private static func nodes(_ datacenters: [String], racks: [String] = ["r1"], each: Int = 3) -> [(String, String)] {
    datacenters.flatMap { datacenter in
      racks.flatMap { rack in Array(repeating: (datacenter, rack), count: each) }
    }
  }
  private static let two = nodes(["us-east1", "us-west1"])
  private static func spread(_ attribute: String, _ more: String = "") -> String {
    "spread {\nattribute = \"\(attribute)\"\n\(more)\n}\n"
  }
  private static func file(_ count: Int, _ blocks: String) -> Jobfile {
    Jobfile(count: count, group: blocks, resources: "cpu = 100\nmemory = 64")
  }

  static let rows = [
    Row(
      "without targets every value gets as many", file(10, spread("${node.datacenter}", "weight = 100")), two,
      ["us-east1": 5, "us-west1": 5]),
    Row(
      "without a weight a spread counts as well", file(10, spread("${node.datacenter}")), two,
      ["us-east1": 5, "us-west1": 5]),
    Row(
      "metadata can be spread over", file(6, spread("${meta.rack}")), nodes(["dc1"], racks: ["r1", "r2", "r3"]),
      ["r1": 2, "r2": 2, "r3": 2]),
    Row(
      "one target gets its share, the other values the rest between them",
      file(10, spread("${node.datacenter}", "weight = 100\ntarget \"us-east1\" { percent = 50 }")),
      nodes(["us-east1", "us-east2", "us-west1"]), ["us-east1": 5, "us-east2|us-west1": 5]),
    Row(
      "targets get their shares",
      file(
        10,
        spread(
          "${node.datacenter}",
          "weight = 100\ntarget \"us-east1\" { percent = 60 }\ntarget \"us-west1\" { percent = 40 }")),
      two, ["us-east1": 6, "us-west1": 4]),
    Row(
      "several spreads hold together",
      file(12, spread("${node.datacenter}", "weight = 50") + spread("${meta.rack}", "weight = 50")),
      nodes(["us-east1", "us-west1"], racks: ["r1", "r2"]),
      ["us-east1/r1": 3, "us-east1/r2": 3, "us-west1/r1": 3, "us-west1/r2": 3]),
    Row(
      "a spread that no node meets hinders nothing",
      file(4, spread("${meta.nothing}", "weight = 100")), two, ["us-east1|us-west1": 4]),
    Row(
      "a target that no node has leaves the placement possible",
      file(4, spread("${node.datacenter}", "target \"mars\" { percent = 100 }")), two, ["us-east1|us-west1": 4]),
    Row(
      "without room at its target an allocation goes elsewhere",
      Jobfile(
        count: 8, group: spread("${node.datacenter}", "target \"us-east1\" { percent = 100 }"),
        resources: "cpu = 2000\nmemory = 64"), two, ["us-east1": 6, "us-west1": 2]),
  ]

  @Test(arguments: rows) func allocationsAreSpread(_ row: Row) throws {
    var cluster = Cluster()
    try cluster.addNodes(row.nodes.count) { number, node in
      node.datacenter = row.nodes[number].datacenter
      node.meta["rack"] = row.nodes[number].rack
    }
    try cluster.run(row.file)
    let places = cluster.counts("a") { "\($0.datacenter)/\($0.meta["rack"] ?? "")" }
    for (names, count) in row.expected {
      let wanted = names.split(separator: "|")
      let found = places.filter { place in
        wanted.contains { $0 == place.key || place.key.split(separator: "/").contains($0) }
      }
      #expect(found.values.reduce(0, +) == count, "\(names): \(places)")
    }
    #expect(places.values.reduce(0, +) == row.file.count)
  }

  @Test func theRestBesideATargetIsEven() throws {
    var cluster = Cluster()
    try cluster.addNodes(9) { number, node in node.datacenter = "dc\(number % 3)" }
    try cluster.run(Self.file(12, Self.spread("${node.datacenter}", "target \"dc0\" { percent = 50 }")))
    #expect(cluster.counts("a") { $0.datacenter } == ["dc0": 6, "dc1": 3, "dc2": 3])
  }

  @Test func aJobsSpreadHoldsForEachOfItsGroups() throws {
    var cluster = Cluster()
    try cluster.addNodes(4) { number, node in node.datacenter = "dc\(number % 2)" }
    try cluster.run(
      Jobfile(
        count: 4, job: Self.spread("${node.datacenter}"), resources: "cpu = 100\nmemory = 64",
        more: Jobfile.group("db", count: 2)))
    #expect(cluster.counts("a", group: "web") { $0.datacenter } == ["dc0": 2, "dc1": 2])
    #expect(cluster.counts("a", group: "db") { $0.datacenter } == ["dc0": 1, "dc1": 1])
  }

  @Test func withoutASpreadAllocationsOfAJobGoToDifferentNodesAndJobsAreFilledInTogether() throws {
    var cluster = Cluster()
    try cluster.addNodes(3)
    try cluster.run(Jobfile(count: 3))
    #expect(cluster.places("a") == [1, 2, 3])
    var packed = Cluster()
    try packed.addNodes(3)
    for id in ["a", "b", "c"] { try packed.run(Jobfile(id: id)) }
    #expect(Set(["a", "b", "c"].flatMap { packed.places($0) }).count == 1)
  }
}
