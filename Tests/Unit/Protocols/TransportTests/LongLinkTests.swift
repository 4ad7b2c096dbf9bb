import Testing

@testable import Transport

@Suite struct LongLinkTests {
  @Test(arguments: [(200_000, true), (300_000_000, false)] as [(UInt64, Bool)])
  func silenceIsJudgedByTheRoundTrip(roundTrip: UInt64, isGivenUp: Bool) {
    var pair = Pair()
    pair.pump()
    pair.left.link = LinkProfile(roundTrip: roundTrip)
    pair.left.setKeepAlive(interval: .milliseconds(300), timeout: .milliseconds(400))
    for now: UInt64 in [300_000_000, 4_000_000_000] { pair.left.tick(now: now, events: &pair.leftEvents) }
    #expect(pair.left.isClosed == isGivenUp)
    pair.left.tick(now: 7_000_000_000, events: &pair.leftEvents)
    #expect(pair.left.isClosed)
  }
}
