import Testing

@testable import NVIDIA

@Suite struct LinkGroupTests {
  private func numbers(_ peers: [[String]]) -> [Int?] {
    let gpus = peers.enumerated().map { GPU(busID: "g\($0)", linkPeers: $1) }
    let groups = LinkGroups(gpus.reversed())
    return gpus.map(groups.number)
  }

  @Test func bridgesChainsAndSwitchesJoinGPUs() {
    #expect(numbers([["g1"], ["g0"], [], ["g4"], ["g3"]]) == [0, 0, nil, 1, 1])
    #expect(numbers([["g3"], ["g2"], ["g1", "g3"], ["g0", "g2"]]) == [0, 0, 0, 0])
    #expect(numbers([["s1", "s2"], ["s2"], ["s3"]]) == [0, 0, 1])
  }
}
