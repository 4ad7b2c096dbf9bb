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
}
