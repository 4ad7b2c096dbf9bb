import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Scheduler

/// The `constraint` block as its page of the job specification describes it.
@Suite struct ConstraintBehaviourTests {
  // MARK: Operators

  /// A constraint of a system job, and the nodes that it leaves.
  struct Operation: Behaviour {
    let sentence: String
    let block: String
    let nodes: [Int]
    init(_ sentence: String, _ block: String, _ nodes: [Int]) {
      (self.sentence, self.block, self.nodes) = (sentence, block, nodes)
    }
  }

  /// Four nodes that differ in everything that the constraints ask about; the fourth lacks all of it.
  private func cluster() throws -> Cluster {
    var cluster = Cluster()
    try cluster.addNodes(4) { number, node in
      guard number < 3 else { return }
      node.datacenter = ["dc1", "dc2", "dc2"][number]
      node.nodeClass = ["small", "large", "large"][number]
      node.attributes["os.version"] = ["1.6.0-beta", "1.6.0", "2.1.0"][number]
      node.attributes["os.name"] = ["ubuntu", "debian", "debian"][number]
      node.attributes["kernel.version"] = ["3.18.140", "6.1.0-18-amd64", "6.10.7-200.fc40.x86_64"][number]
      node.meta["rack"] = ["r1", "r2", "b-r1"][number]
      node.meta["size"] = ["9", "10", "100"][number]
      node.meta["load"] = ["0.5", "2.25", "10.0"][number]
      node.meta["grade"] = ["9a", "10a", "a"][number]
      node.meta["cached"] = ["redis,cypress,nginx", "redis, nginx", "redis"][number]
      node.meta["wanted"] = ["ubuntu", "ubuntu", "debian"][number]
    }
    return cluster
  }

  static let operations = [
    Operation("without an operator both sides have to be equal", "attribute = \"${meta.rack}\"\nvalue = \"r1\"", [1]),
    Operation("= wants equal sides", "attribute = \"${meta.rack}\"\noperator = \"=\"\nvalue = \"r2\"", [2]),
    Operation(
      "!= is met by nodes that lack the attribute", "attribute = \"${meta.rack}\"\noperator = \"!=\"\nvalue = \"r1\"",
      [2, 3, 4]),
    Operation(
      "whole numbers are ordered by value", "attribute = \"${meta.size}\"\noperator = \">\"\nvalue = \"9\"", [2, 3]),
    Operation("<= takes the limit in", "attribute = \"${meta.size}\"\noperator = \"<=\"\nvalue = \"10\"", [1, 2]),
    Operation("< leaves the limit out", "attribute = \"${meta.size}\"\noperator = \"<\"\nvalue = \"10\"", [1]),
    Operation(
      "fractions are ordered by value", "attribute = \"${meta.load}\"\noperator = \">=\"\nvalue = \"2.25\"", [2, 3]),
    Operation(
      "what is no number on both sides is ordered as text",
      "attribute = \"${meta.grade}\"\noperator = \">=\"\nvalue = \"9\"",
      [1, 3]),
    Operation(
      "regexp finds its pattern anywhere", "attribute = \"${meta.rack}\"\noperator = \"regexp\"\nvalue = \"r1\"",
      [1, 3]),
    Operation(
      "regexp has anchors and classes", "attribute = \"${meta.rack}\"\noperator = \"regexp\"\nvalue = \"^r[0-9]$\"",
      [1, 2]),
    Operation("regexp may be written as an attribute", "attribute = \"${meta.rack}\"\nregexp = \"^b\"", [3]),
    Operation(
      "set_contains wants every element of its list",
      "attribute = \"${meta.cached}\"\noperator = \"set_contains\"\nvalue = \"redis,nginx\"", [1, 2]),
    Operation(
      "set_contains may be written as an attribute",
      "attribute = \"${meta.cached}\"\nset_contains = \"redis,cypress,nginx\"",
      [1]),
    Operation(
      "set_contains_any wants one element of its list",
      "attribute = \"${meta.cached}\"\noperator = \"set_contains_any\"\nvalue = \"nginx,postgres\"", [1, 2]),
    Operation(
      "version takes a list of limits that all hold",
      "attribute = \"${attr.os.version}\"\noperator = \"version\"\nvalue = \">= 1.0, < 2\"", [2]),
    Operation(
      "version does not take a pre-release for a release",
      "attribute = \"${attr.os.version}\"\nversion = \">= 1.0\"", [2, 3]),
    Operation(
      "version has the pessimistic operator", "attribute = \"${attr.os.version}\"\nversion = \"~> 1.5\"", [2]),
    Operation(
      "semver takes a pre-release by its order", "attribute = \"${attr.os.version}\"\nsemver = \">= 1.0.0, < 2.0.0\"",
      [1, 2]),
    Operation(
      "a kernel is known by its number, whatever its distribution adds",
      "attribute = \"${attr.kernel.version}\"\noperator = \"version\"\nvalue = \"> 3.19\"", [2, 3]),
    Operation(
      "so it is where its order counts", "attribute = \"${attr.kernel.version}\"\nsemver = \">= 6.10.7\"", [3]),
    Operation(
      "is_set wants the attribute to be there", "attribute = \"${meta.rack}\"\noperator = \"is_set\"", [1, 2, 3]),
    Operation("is_not_set wants it to be missing", "attribute = \"${meta.rack}\"\noperator = \"is_not_set\"", [4]),
    Operation(
      "the value may be another attribute", "attribute = \"${attr.os.name}\"\nvalue = \"${meta.wanted}\"", [1, 3]),
    Operation("a node is known by its name", "attribute = \"${node.unique.name}\"\nvalue = \"node-2\"", [2]),
    Operation(
      "a node is known by its id", "attribute = \"${node.unique.id}\"\nvalue = \"\(identifier(3))\"", [3]),
    Operation("a node is known by its datacenter", "attribute = \"${node.datacenter}\"\nvalue = \"dc2\"", [2, 3]),
    Operation("a node is known by its class", "attribute = \"${node.class}\"\nvalue = \"large\"", [2, 3]),
    Operation(
      "a node is known by its pool", "attribute = \"${node.pool}\"\noperator = \"!=\"\nvalue = \"default\"", []),
    Operation("a node is known by its region", "attribute = \"${node.region}\"\nvalue = \"global\"", [1, 2, 3, 4]),
    Operation("a node is known by its hostname", "attribute = \"${attr.unique.hostname}\"\nvalue = \"node-4\"", [4]),
  ]

  @Test(arguments: operations) func anOperatorLeavesTheNodesThatMeetIt(_ row: Operation) throws {
    var cluster = try cluster()
    try cluster.run(Jobfile(type: "system", job: "constraint {\n\(row.block)\n}"))
    #expect(cluster.places("a") == row.nodes)
  }

  @Test func isSetBesideNotEqualLeavesOutNodesThatLackTheAttribute() throws {
    var cluster = try cluster()
    let blocks = """
      constraint {
        attribute = "${meta.rack}"
        operator  = "is_set"
      }
      constraint {
        attribute = "${meta.rack}"
        operator  = "!="
        value     = "r1"
      }
      """
    try cluster.run(Jobfile(type: "system", job: blocks))
    #expect(cluster.places("a") == [2, 3])
  }

  // MARK: Places

  struct Place: Behaviour {
    let sentence: String
    let file: Jobfile
    /// By group.
    let nodes: [String: [Int]]
    init(_ sentence: String, _ file: Jobfile, _ nodes: [String: [Int]]) {
      (self.sentence, self.file, self.nodes) = (sentence, file, nodes)
    }
  }

  private static func rack(_ value: String) -> String {
    "constraint {\nattribute = \"${meta.rack}\"\nvalue = \"\(value)\"\n}"
  }

  static let places = [
    Place(
      "a job's constraint holds for all its groups",
      Jobfile(type: "system", job: rack("r1"), more: Jobfile.group("db")), ["web": [1], "db": [1]]),
    Place(
      "a group's constraint holds for that group",
      Jobfile(type: "system", group: rack("r1"), more: Jobfile.group("db")), ["web": [1], "db": [1, 2, 3, 4]]),
    Place(
      "a task's constraint holds for its group, whose tasks share a node", Jobfile(type: "system", task: rack("r2")),
      ["web": [2]]),
    Place(
      "a task's constraint says nothing about other groups",
      Jobfile(type: "system", task: rack("r2"), more: Jobfile.group("db")), ["web": [2], "db": [1, 2, 3, 4]]),
    Place(
      "constraints of job, group and task hold together",
      Jobfile(
        type: "system", job: "constraint {\nattribute = \"${node.datacenter}\"\nvalue = \"dc2\"\n}",
        group: "constraint {\nattribute = \"${meta.size}\"\noperator = \">\"\nvalue = \"50\"\n}",
        task: "constraint {\nattribute = \"${meta.rack}\"\nregexp = \"r1\"\n}"), ["web": [3]]),
    Place(
      "constraints that exclude each other leave no node",
      Jobfile(type: "system", group: rack("r1"), task: rack("r2")), ["web": []]),
  ]

  @Test(arguments: places) func aConstraintHoldsWhereItStands(_ row: Place) throws {
    var cluster = try cluster()
    try cluster.run(row.file)
    for (group, nodes) in row.nodes { #expect(cluster.places("a", group: group) == nodes, "\(group)") }
  }

  // MARK: Distinct

  struct Distinct: Behaviour {
    let sentence: String
    let file: Jobfile
    /// How many allocations of each group find a place.
    let placed: [String: Int]
    init(_ sentence: String, _ file: Jobfile, _ placed: [String: Int]) {
      (self.sentence, self.file, self.placed) = (sentence, file, placed)
    }
  }

  private static let hosts = "constraint {\noperator = \"distinct_hosts\"\nvalue = \"true\"\n}"
  private static let oneOfARack = "constraint {\noperator = \"distinct_property\"\nattribute = \"${meta.rack}\"\n}"

  /// Five nodes: two in rack r1, two in r2, one in none.
  static let distinct = [
    Distinct("distinct_hosts of a group keeps its allocations apart", Jobfile(count: 7, group: hosts), ["web": 5]),
    Distinct(
      "distinct_hosts of a group leaves other groups alone",
      Jobfile(count: 5, group: hosts, more: Jobfile.group("db", count: 5, hosts)), ["web": 5, "db": 5]),
    Distinct(
      "distinct_hosts of a job keeps all its groups apart",
      Jobfile(count: 3, job: hosts, more: Jobfile.group("db", count: 4)), ["all": 5]),
    Distinct(
      "distinct_hosts may be written as an attribute",
      Jobfile(count: 7, group: "constraint {\ndistinct_hosts = true\n}"),
      ["web": 5]),
    Distinct(
      "distinct_hosts = false asks for nothing", Jobfile(count: 7, group: "constraint {\ndistinct_hosts = false\n}"),
      ["web": 7]),
    Distinct(
      "distinct_property takes one allocation for each value, and no node without it",
      Jobfile(count: 7, group: oneOfARack),
      ["web": 2]),
    Distinct(
      "distinct_property takes as many as its value says",
      Jobfile(
        count: 7,
        group: "constraint {\noperator = \"distinct_property\"\nattribute = \"${meta.rack}\"\nvalue = \"3\"\n}"),
      ["web": 6]),
    Distinct(
      "distinct_property may be written as an attribute",
      Jobfile(count: 7, group: "constraint {\ndistinct_property = \"${meta.rack}\"\nvalue = \"2\"\n}"), ["web": 4]),
    Distinct(
      "distinct_property of a group counts that group",
      Jobfile(count: 2, group: oneOfARack, more: Jobfile.group("db", count: 2, oneOfARack)), ["web": 2, "db": 2]),
    Distinct(
      "distinct_property of a job counts all its groups",
      Jobfile(count: 1, job: oneOfARack, more: Jobfile.group("db", count: 3)), ["all": 2]),
  ]

  @Test(arguments: distinct) func whatMustDifferDiffers(_ row: Distinct) throws {
    var cluster = Cluster()
    try cluster.addNodes(5) { number, node in if number < 4 { node.meta["rack"] = number < 2 ? "r1" : "r2" } }
    try cluster.run(row.file)
    for (group, count) in row.placed {
      let places = cluster.places("a", group: group == "all" ? nil : group)
      #expect(places.count == count, "\(group) on \(places)")
      if row.file.text.contains("distinct_hosts"), count < 7 { #expect(Set(places).count == count) }
    }
  }
}
