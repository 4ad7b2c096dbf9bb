import DNS
import Testing

@testable import Services

@Suite struct DNSFailoverTests {
  private typealias Server = (outcome: Failover.Outcome, delay: Duration)

  private func play(_ servers: [Server], hostsTimeout: Duration = .seconds(5)) -> (
    outcome: Failover.Outcome, time: Duration, asked: Int
  ) {
    var failover: Failover = .init(serverCount: servers.count, askersTimeout: .seconds(5), hostsTimeout: hostsTimeout)
    var arrivals: [Duration] = []
    var now: Duration = .zero
    while true {
      for (index, time) in arrivals.enumerated() where time <= now {
        failover.record(servers[index].outcome, of: index)
      }
      switch failover.next(at: now) {
      case .ask(let index): arrivals.append(now + servers[index].delay)
      case .wait(let end): now = arrivals.filter { $0 > now }.reduce(end, min)
      case .finish(let outcome): return (outcome, now, arrivals.count)
      }
    }
  }

  private func behaviours(of server: UInt8) -> [Server] {
    [Failover.Outcome.answer([server]), .failure, .silence].flatMap { outcome in
      [0, 500, 3000].map { (outcome, Duration.milliseconds($0)) }
    }
  }

  @Test func theFirstServerThatAnswersCountsAndTheAskerGetsItInTime() {
    for first in behaviours(of: 1) {
      for second in behaviours(of: 2) {
        for third in behaviours(of: 3) where third.delay < .seconds(3) {
          let servers: [Server] = [first, second, third]
          let result = play(servers)
          if let answer = servers.map(\.outcome).first(where: { $0 != .failure && $0 != .silence }) {
            #expect(result.outcome == answer && result.time < .seconds(5), "\(servers)")
          } else {
            #expect(result.outcome == (servers.allSatisfy { $0.outcome == .failure } ? .failure : .silence))
          }
        }
      }
    }
  }

  @Test func aHealthyServerKeepsTheQueryFromTheNext() {
    #expect(play([(.answer([1]), .milliseconds(500)), (.answer([2]), .zero)]).asked == 1)
    #expect(play([(.failure, .zero), (.answer([2]), .zero)]).time == .zero)
  }

  @Test(arguments: [1, 5, 30]) func aSilentServerCostsLessThanTheHostOrTheAskerWaits(seconds: Int) {
    let result = play([(.silence, .zero), (.answer([2]), .zero)], hostsTimeout: .seconds(seconds))
    #expect(result.outcome == .answer([2]) && result.time < .seconds(min(seconds, 5)))
  }

  @Test func linesWithoutAnAddressTakeNoneOfTheThreePlaces() {
    let listed: [String] = ["dns.test", "10.0.0.1:53", "10.0.0.2", "fe80::1%eth9", "::1", "10.0.0.3"]
    let host = ResolverConfiguration(parsing: listed.map { "nameserver \($0)\n" }.joined())
    #expect(host.effectiveServers == ["10.0.0.2", "fe80::1%eth9", "::1"])
  }

  @Test func onlyAResponseToTheQueryCounts() throws {
    let query: DNSMessage = .init(asking: DNSQuestion(try #require(DNSName("a.test")), .a))
    func outcome(_ code: DNSMessage.Code, _ change: (inout DNSMessage) -> Void = { _ in }) -> Failover.Outcome? {
      var response: DNSMessage = query.response(code)
      change(&response)
      return Failover.Outcome(response.encoded(), to: query)
    }
    #expect(outcome(.nameError) == .answer(query.response(.nameError).encoded()))
    #expect(outcome(.refused) == .failure && outcome(.noError) == .failure)
    #expect(outcome(.nameError) { $0.id &+= 1 } == nil)
    #expect(outcome(.nameError) { $0.questions[0].type = .aaaa } == nil)
  }
}
