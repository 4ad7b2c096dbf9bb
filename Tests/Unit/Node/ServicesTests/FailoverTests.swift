import DNS
import Testing

@testable import Services

@Suite struct DNSFailoverTests {
  private typealias Server = (outcome: Failover.Outcome, delay: Duration)

  private func play(_ servers: [Server]) -> (outcome: Failover.Outcome, time: Duration, asked: Int) {
    var failover: Failover = .init(serverCount: servers.count, timeout: .seconds(5))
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
