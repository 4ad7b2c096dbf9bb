import Codec
import Model
import Scheduler
import State
import Testing

@testable import Replica

/// Many nodes that fall silent together are no reason to start everything anew on the few that are left.
@Suite struct NodeLossTests {
  private func cluster(nodes: Int) -> PlayedCluster {
    var cluster = PlayedCluster.even(nodes: nodes, cpu: 16_000)
    cluster.keepsStory = true
    cluster.register(Job.small("web", count: nodes))
    cluster.run(for: .minutes(2))
    return cluster
  }

  private func status(_ cluster: PlayedCluster) -> [NodeStatus: Int] {
    cluster.reader.nodes.reduce(into: [:]) { $0[$1.1.value.status, default: 0] += 1 }
  }

  private func placements(_ cluster: PlayedCluster) -> Int {
    cluster.reader.allocations(ofJob: JobKey("default", "web")).count
  }

  struct Row: Sendable {
    let nodes: Int
    let silent: Int
    let isHeld: Bool
  }

  @Test(arguments: [
    Row(nodes: 10, silent: 1, isHeld: false), Row(nodes: 10, silent: 5, isHeld: false),
    Row(nodes: 10, silent: 6, isHeld: true), Row(nodes: 40, silent: 39, isHeld: true),
    // Few are no mass.
    Row(nodes: 4, silent: 3, isHeld: false),
  ]) func replacementsAreHeldWhenMostAreSilent(_ row: Row) {
    var cluster = cluster(nodes: row.nodes)
    let before = placements(cluster)
    #expect(before == row.nodes)
    for node in cluster.clients.keys.sorted().prefix(row.silent) { cluster.disconnect(node) }
    cluster.run(for: .minutes(4))
    #expect(status(cluster)[row.isHeld ? .initializing : .down] == row.silent, "\(status(cluster))")
    #expect((placements(cluster) == before) == row.isHeld)
    #expect(cluster.story.lines.contains { $0.contains("nodes missed their heartbeats at once") } == row.isHeld)
    // All come back, one after the other.
    for node in cluster.clients.keys.sorted().prefix(row.silent) {
      cluster.reconnect(node)
      cluster.run(for: .seconds(1))
    }
    cluster.run(for: .minutes(5))
    #expect(status(cluster) == [.ready: row.nodes])
    if row.isHeld { #expect(placements(cluster) == before, "nothing was replaced") }
  }

  @Test func whatStaysSilentAfterTheOthersAreBackIsReplaced() {
    var cluster = cluster(nodes: 10)
    for node in cluster.clients.keys.sorted().prefix(7) { cluster.disconnect(node) }
    cluster.run(for: .minutes(1))
    for node in cluster.clients.keys.sorted().prefix(5) { cluster.reconnect(node) }
    cluster.run(for: .minutes(1))
    #expect(status(cluster) == [.ready: 8, .down: 2])
    #expect(placements(cluster) == 12)
  }

  @Test(arguments: [7, 10]) func workOnSilentNodesIsNotHealthy(silent: Int) {
    var cluster = cluster(nodes: 10)
    for node in cluster.clients.keys.sorted().prefix(silent) { cluster.disconnect(node) }
    cluster.run(for: .seconds(20))
    #expect(cluster.health("web").status == (silent == 10 ? .failing : .degraded))
    #expect(cluster.health("web").passing == 10 - silent)

    for node in cluster.clients.keys.sorted() { cluster.reconnect(node) }
    #expect(cluster.health("web").status == .healthy)
  }

  @Test(arguments: [false, true]) func theHoldEndsInTimeWhoeverLeads(changesLeader: Bool) {
    var cluster = cluster(nodes: 10)
    for node in cluster.clients.keys.sorted().prefix(7) { cluster.disconnect(node) }
    cluster.run(for: .minutes(3))
    if changesLeader { cluster.changeLeader() }
    cluster.run(for: .minutes(2))
    #expect(status(cluster) == [.ready: 3, .initializing: 7])

    cluster.run(for: .seconds(20))
    #expect(status(cluster) == [.ready: 3, .down: 7])
    #expect(placements(cluster) == 17)
  }

  @Test func anOperatorEndsTheHold() {
    var cluster = cluster(nodes: 10)
    for node in cluster.clients.keys.sorted().prefix(7) { cluster.disconnect(node) }
    cluster.run(for: .seconds(20))

    var random: RandomBits = .init(seed: 99)
    cluster.propose(.nodeStatusUpdate(.endingHold(in: cluster.reader, random: &random)))
    #expect(status(cluster) == [.ready: 3, .down: 7])
    #expect(placements(cluster) == 17)
  }
}
