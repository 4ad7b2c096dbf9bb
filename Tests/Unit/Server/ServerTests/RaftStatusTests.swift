import Codec
import Testing

@testable import Server

@Suite struct RaftStatusTests {
  @Test func anAddressIsThatOfWhoeverHasItNow() {
    func peer(_ number: UInt64, _ address: String) -> RaftStatus.Peer {
      RaftStatus.Peer(id: Identifier(high: number, low: 1), address: address, isVoter: true)
    }
    var raftStatus = RaftStatus()
    raftStatus.peers = [peer(1, "10.0.0.1:4647"), peer(2, "10.0.0.2:4647"), peer(3, "10.0.0.3:4647")]
    func members(at address: String, moved: [UInt64: String] = [:]) -> [UInt64] {
      raftStatus.members(at: address) { moved[$0.id.high] ?? $0.address }.map(\.id.high)
    }
    #expect(members(at: "10.0.0.2:4647") == [2])
    #expect(members(at: "10.0.0.9:4647") == [])
    #expect(members(at: "10.0.0.2:4647", moved: [2: "10.0.0.9:4647"]) == [2])
    #expect(members(at: "10.0.0.2:4647", moved: [1: "10.0.0.2:4647", 2: "10.0.0.9:4647"]) == [1])
    // The replacement of a server that is gone has its address: the operator has to say which one is meant.
    #expect(members(at: "10.0.0.3:4647", moved: [2: "10.0.0.3:4647"]) == [2, 3])
  }
}
