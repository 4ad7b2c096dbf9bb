import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Scheduler

/// Node pools and datacenters as their pages describe them: which nodes a job may run on, and by which algorithm.
@Suite struct NodePoolBehaviourTests {
  struct Row: Behaviour {
    let sentence: String
    let job: String
    let nodes: [Int]
    init(_ sentence: String, _ job: String, _ nodes: [Int]) {
      (self.sentence, self.job, self.nodes) = (sentence, job, nodes)
    }
  }

  /// 1 and 2 are in the pool default, 3 and 4 in gpu, 5 in ingress; the odd ones in eu-1, the even ones in us-1.
  private func cluster() throws -> Cluster {
    var cluster = Cluster()
    try cluster.addPools(["gpu", "ingress"])
    try cluster.addNodes(5) { number, node in
      node.nodePool = ["default", "default", "gpu", "gpu", "ingress"][number]
      node.datacenter = number % 2 == 0 ? "eu-1" : "us-1"
    }
    return cluster
  }

  static let rows = [
    Row("without a pool a job runs in the pool default", "", [1, 2]),
    Row("a job runs in its pool alone", "node_pool = \"gpu\"", [3, 4]),
    Row("the pool all has every node", "node_pool = \"all\"", [1, 2, 3, 4, 5]),
    Row(
      "a constraint leaves a pool out",
      "node_pool = \"all\"\nconstraint {\nattribute = \"${node.pool}\"\noperator = \"!=\"\nvalue = \"ingress\"\n}",
      [1, 2, 3, 4]),
    Row("a job runs in its datacenters alone", "node_pool = \"all\"\ndatacenters = [\"eu-1\"]", [1, 3, 5]),
    Row("several datacenters may be named", "datacenters = [\"eu-1\", \"us-1\"]", [1, 2]),
    Row("a star stands for any text", "node_pool = \"all\"\ndatacenters = [\"*-1\"]", [1, 2, 3, 4, 5]),
    Row("a star with a beginning", "node_pool = \"all\"\ndatacenters = [\"us*\"]", [2, 4]),
    Row("pool and datacenter hold together", "node_pool = \"gpu\"\ndatacenters = [\"us-1\"]", [4]),
  ]

  @Test(arguments: rows) func aJobRunsOn(_ row: Row) throws {
    var cluster = try cluster()
    try cluster.run(Jobfile(type: "system", job: row.job))
    #expect(cluster.places("a") == row.nodes)
  }

  @Test func withoutANodeInItsPoolAJobWaitsForOne() throws {
    var cluster = Cluster()
    try cluster.addPools(["gpu"])
    try cluster.addNodes(1)
    let result = try cluster.run(Jobfile(job: "node_pool = \"gpu\""))
    #expect(result.blockedEvaluation != nil && result.evaluation.failedTGAllocs["web"]?.nodesInPool == 0)
    var node = makeNode(9)
    node.nodePool = "gpu"
    try cluster.add(node)
    try cluster.work(on: try #require(result.blockedEvaluation))
    #expect(cluster.places("a") == [9])
  }

  struct Algorithm: Behaviour {
    let sentence: String
    let region: String
    /// nil: the pool says nothing.
    let pool: String?
    let job: String
    /// Whether three small jobs share one node.
    let isPacked: Bool
  }

  @Test(arguments: [
    Algorithm(
      sentence: "nodes are filled one after the other", region: "binpack", pool: nil, job: "node_pool = \"gpu\"",
      isPacked: true),
    Algorithm(
      sentence: "or all are used alike", region: "spread", pool: nil, job: "node_pool = \"gpu\"", isPacked: false),
    Algorithm(
      sentence: "a pool's algorithm stands above the region's", region: "binpack", pool: "spread",
      job: "node_pool = \"gpu\"",
      isPacked: false),
    Algorithm(
      sentence: "the other way round, too", region: "spread", pool: "binpack", job: "node_pool = \"gpu\"",
      isPacked: true),
    Algorithm(
      sentence: "in the pool all the region's counts", region: "spread", pool: "binpack", job: "node_pool = \"all\"",
      isPacked: false),
  ]) func jobsAreLaidOut(_ row: Algorithm) throws {
    var cluster = Cluster()
    try cluster.addPools(["gpu"], algorithm: row.pool)
    try cluster.set(algorithm: row.region)
    try cluster.addNodes(3) { _, node in node.nodePool = "gpu" }
    for id in ["a", "b", "c"] { try cluster.run(Jobfile(id: id, job: row.job)) }
    let nodes = Set(["a", "b", "c"].flatMap { cluster.places($0) })
    #expect(nodes.count == (row.isPacked ? 1 : 3))
  }
}

extension Cluster {
  fileprivate mutating func addPools(_ names: [String], algorithm: String? = nil) throws {
    var payload = NodePoolUpsert()
    payload.pools = names.map { name in
      var pool = NodePool()
      pool.name = name
      if let algorithm {
        var configuration = NodePoolSchedulerConfiguration()
        configuration.schedulerAlgorithm = algorithm
        pool.schedulerConfiguration = configuration
      }
      return pool
    }
    try apply(.nodePoolUpsert(payload))
  }

  fileprivate mutating func set(algorithm: String) throws {
    var payload = SchedulerConfigurationUpdate()
    payload.configuration = reader.schedulerConfiguration
    payload.configuration.schedulerAlgorithm = algorithm
    try apply(.schedulerConfiguration(payload))
  }
}
