import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Replica

@Suite struct DisconnectedDrainTests {
  @Test(arguments: [("service", true), ("service", false), ("system", true)])
  func theDrainEndsAtItsDeadlineAndTheWorkLeavesWhenTheNodeReturns(type: String, replaces: Bool) throws {
    var cluster = PlayedCluster.batch(nodes: 3)
    let block = "disconnect {\nlost_after = \"1h\"\nreplace = \(replaces)\n}"
    try cluster.submit(Jobfile(id: "web", type: type, group: block))
    cluster.run(for: .minutes(1))

    let node = try #require(cluster.running("web").first).nodeID
    cluster.disconnect(node)
    cluster.run(for: .minutes(2))
    try #require(cluster.reader.node(node)?.value.status == .disconnected)

    var strategy = DrainStrategy()
    strategy.deadline = .minutes(5)
    strategy.forceDeadline = cluster.now + strategy.deadline
    var drain = NodeDrainUpdate()
    drain.node = node
    drain.strategy = strategy
    cluster.propose(.nodeDrainUpdate(drain))
    cluster.run(for: .minutes(4))
    #expect(cluster.reader.node(node)?.value.lastDrain?.status == .draining)

    cluster.run(for: .minutes(2))
    #expect(cluster.reader.node(node)?.value.lastDrain?.status == .canceled)
    #expect(cluster.reader.node(node)?.value.schedulingEligibility == .ineligible)

    cluster.reconnect(node)
    cluster.run(for: .minutes(2))
    #expect(cluster.reader.allocations(onNode: node).allSatisfy { $0.value.isClientTerminal })
    #expect(cluster.running("web").count == (type == "system" ? 2 : 1))
  }
}
