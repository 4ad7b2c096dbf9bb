import ACL
import Testing

@testable import API

@Suite struct CallerResolverTests {
  @Test(arguments: [(-1, true), (10, true), (16, false), (60 * 24 * 30, false)])
  func onlyARecentAnswerStandsInForTheServers(minutesBeforeOutage: Int, isUsable: Bool) {
    let answer = CallerResolver.Answer(caller: .unrestricted, index: 1, received: .now)
    let outage = answer.received + .seconds(minutesBeforeOutage * 60)

    #expect(answer.isUsable(serversLostAt: outage) == isUsable)
  }
}
