import Codec
import Model
import Testing

@testable import State

@Suite struct RevocationTests {
  @Test func aPurgeDropsOnlyTheRevocationsThatHaveExpired() throws {
    var cluster = Cluster()
    try cluster.addNodes(1...3)
    let past = Timestamp(nanoseconds: 1)
    let future = cluster.state.reader.time + .seconds(3600)

    for (node, end) in [(1, past), (2, future), (3, future)] as [(UInt64, Timestamp)] {
      var purge = NodeDeregistration()
      purge.nodes = [identifier(node)]
      purge.revokedUntil = end
      try cluster.apply(.nodeDeregistration(purge))
      #expect(cluster.state.reader.isRevoked(identifier(node)))
    }

    #expect(!cluster.state.reader.isRevoked(identifier(1)))
    #expect(cluster.state.reader.isRevoked(identifier(2)))
  }

  private func closedCluster(nodes: ClosedRange<UInt64>) throws -> Cluster {
    var cluster = Cluster()
    var change = TrustChange()
    change.ca = StoredClusterCA()
    try cluster.apply(.trustChange(change))
    try cluster.addNodes(nodes)
    return cluster
  }

  private func collect(_ node: UInt64, in cluster: inout Cluster) throws {
    var reaping = Reaping()
    reaping.nodes = [identifier(node)]
    try cluster.apply(.reaping(reaping))
  }

  private func purge(_ node: UInt64, in cluster: inout Cluster) throws {
    var purge = NodeDeregistration()
    purge.nodes = [identifier(node)]
    purge.revokedUntil = cluster.state.reader.time + Node.passLifetime
    try cluster.apply(.nodeDeregistration(purge))
  }

  @Test func aCollectedNodeIsListedUntilItReturnsOrIsPurged() throws {
    var cluster = try closedCluster(nodes: 1...3)
    for node: UInt64 in 1...3 { try collect(node, in: &cluster) }
    try cluster.addNodes(1...1)
    try purge(2, in: &cluster)

    let reader = cluster.state.reader
    #expect(reader.collectedNodes.map(\.id) == [identifier(3)])
    #expect((1...3).map { reader.isRevoked(identifier($0)) } == [false, true, false])
  }

  @Test func aClusterWithoutPassesForgetsCollectedNodes() throws {
    var cluster = Cluster()
    try cluster.addNodes(1...1)
    try collect(1, in: &cluster)
    #expect(cluster.state.reader.collectedNodes.isEmpty)
  }

  @Test func aRestoreKeepsWhatIsKnownOfTokensAndOfNodesThatItLacks() throws {
    var cluster = try closedCluster(nodes: 1...1)
    var encoder = StateEncoder(cluster.state.reader)
    let token = identifier(9)
    var change = TrustChange()
    change.revoked = token
    try cluster.apply(.trustChange(change))
    try cluster.addNodes(2...4)
    for node: UInt64 in 1...2 { try purge(node, in: &cluster) }
    try collect(3, in: &cluster)

    var piece = RestorePiece()
    piece.bytes = Blob(encoder.next() ?? [])
    var end = RestoreEnd()
    end.pieces = 1
    try cluster.apply(.restorePiece(piece))
    try cluster.apply(.restoreEnd(end))

    let reader = cluster.state.reader
    #expect(reader.isRevoked(token) && reader.isRevoked(identifier(2)))
    #expect(reader.node(identifier(1)) != nil && !reader.isRevoked(identifier(1)))
    #expect(Set(reader.collectedNodes.map(\.id)) == [identifier(3), identifier(4)])
  }
}
