import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Scheduler

/// The `affinity` block as its page of the job specification describes it.
@Suite struct AffinityBehaviourTests {
  struct Row: Behaviour {
    let sentence: String
    let file: Jobfile
    /// The node that is preferred; nil where all are alike.
    let best: Int?
    /// What `node-affinity` is on each of the four nodes.
    let scores: [Double]
    init(_ sentence: String, _ file: Jobfile, best: Int?, _ scores: [Double]) {
      (self.sentence, self.file, self.best, self.scores) = (sentence, file, best, scores)
    }
  }

  private static func block(_ attribute: String, _ value: String, _ more: String = "") -> String {
    "affinity {\nattribute = \"\(attribute)\"\nvalue = \"\(value)\"\n\(more)\n}\n"
  }

  /// Two datacenters with two racks each.
  static let rows = [
    Row(
      "nodes that match are preferred", Jobfile(group: block("${meta.rack}", "r2", "weight = 100")), best: nil,
      [0, 1, 0, 1]),
    Row(
      "the weight is 50 where none is given",
      Jobfile(group: block("${node.unique.name}", "node-2") + block("${node.unique.name}", "node-3", "weight = 100")),
      best: 3,
      [0, 1 / 3, 2 / 3, 0]),
    Row(
      "weights say which of several counts more",
      Jobfile(
        group: block("${node.datacenter}", "dc1", "weight = 100") + block("${meta.rack}", "r2", "weight = 50")),
      best: 2,
      [2 / 3, 1, 0, 1 / 3]),
    Row(
      "a negative weight keeps away", Jobfile(group: block("${node.datacenter}", "dc1", "weight = -100")), best: nil,
      [-1, -1, 0, 0]),
    Row(
      "negative and positive weights are set off against each other",
      Jobfile(
        group: block("${node.datacenter}", "dc1", "weight = -50") + block("${meta.rack}", "r1", "weight = 50")),
      best: 3,
      [0, -0.5, 0.5, 0]),
    Row(
      "where no node matches, the placement is made all the same",
      Jobfile(group: block("${meta.rack}", "r9", "weight = 100")), best: nil, [0, 0, 0, 0]),
    Row(
      "a job's affinity holds for its groups", Jobfile(job: block("${node.unique.name}", "node-4")), best: 4,
      [0, 0, 0, 1]),
    Row(
      "a task's affinity holds for its group", Jobfile(task: block("${node.unique.name}", "node-1")), best: 1,
      [1, 0, 0, 0]),
    Row(
      "affinities of job, group and task are added up",
      Jobfile(
        job: block("${node.datacenter}", "dc2"), group: block("${meta.rack}", "r2"),
        task: block("${meta.size}", "3", "operator = \">\"")), best: 4, [0, 1 / 3, 1 / 3, 1]),
    Row(
      "!= prefers the others", Jobfile(group: block("${meta.rack}", "r1", "operator = \"!=\"")), best: nil,
      [0, 1, 0, 1]),
    Row(
      "regexp prefers what the pattern is found in",
      Jobfile(group: block("${node.unique.name}", "[34]$", "operator = \"regexp\"")), best: nil, [0, 0, 1, 1]),
    Row(
      "set_contains_all wants every element",
      Jobfile(group: block("${meta.tags}", "a,b", "operator = \"set_contains_all\"")), best: nil, [0, 1, 1, 1]),
    Row(
      "set_contains is the same", Jobfile(group: block("${meta.tags}", "c", "operator = \"set_contains\"")), best: nil,
      [0, 0, 1, 1]),
    Row(
      "set_contains_any wants one element",
      Jobfile(group: block("${meta.tags}", "d,e", "operator = \"set_contains_any\"")), best: 4, [0, 0, 0, 1]),
    Row(
      "version prefers what the list admits",
      Jobfile(group: block("${attr.os.version}", ">= 1.1, < 1.4", "operator = \"version\"")), best: nil, [1, 1, 1, 0]),
    Row(
      "version has the pessimistic operator",
      Jobfile(group: block("${attr.os.version}", "~> 1.3", "operator = \"version\"")), best: nil, [0, 0, 1, 1]),
  ]

  @Test(arguments: rows) func anAffinityWeighs(_ row: Row) throws {
    var cluster = Cluster()
    try cluster.addNodes(4) { number, node in
      node.datacenter = number < 2 ? "dc1" : "dc2"
      node.meta = ["rack": number % 2 == 0 ? "r1" : "r2", "size": "\(number + 1)"]
      node.meta["tags"] = ["a", "a,b", "a,b,c", "a,b,c,d"][number]
      node.attributes["os.version"] = "1.\(number + 1).0"
    }
    let result = try cluster.run(row.file)
    let shown = try #require(result.placementMetrics["web"]?.scoreMetaData)
    #expect(shown.count == 4)
    for item in shown {
      let node = try #require((1...4).first { identifier(UInt64($0)) == item.nodeID })
      let score = try #require(item.scores["node-affinity"])
      #expect(abs(score - row.scores[node - 1]) < 1e-9, "node \(node): \(score)")
    }
    let place = try #require(cluster.places("a").first)
    let highest = try #require(row.scores.max())
    #expect(row.scores[place - 1] == highest && row.best ?? place == place, "on node \(place)")
  }

  @Test func anAffinityIsOneScoreAmongOthers() throws {
    var cluster = Cluster()
    try cluster.addNodes(2)
    // The other node has something on it, which packing likes; the affinity outweighs that.
    try cluster.run(
      Jobfile(
        id: "full", job: "constraint {\nattribute = \"${node.unique.name}\"\nvalue = \"node-2\"\n}",
        resources: "cpu = 500\nmemory = 1000"))
    let result = try cluster.run(Jobfile(group: Self.block("${node.unique.name}", "node-1", "weight = 100")))
    #expect(cluster.places("a") == [1])
    for item in try #require(result.placementMetrics["web"]?.scoreMetaData) {
      let (fit, affinity) = (item.scores["binpack"] ?? 0, item.scores["node-affinity"] ?? 0)
      #expect(abs(item.normScore - (affinity == 0 ? fit : (fit + affinity) / 2)) < 1e-9, "the mean of what there is")
    }
    try cluster.run(Jobfile(id: "b"))
    #expect(cluster.places("b") == [2], "without the affinity it is packed")
  }
}
