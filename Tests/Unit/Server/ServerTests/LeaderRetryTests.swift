import Async
import Testing

@testable import Server

@Suite struct LeaderRetryTests {
  @Test func retriesUntilTheDeadlineAndLessOftenEachTime() async {
    var retry = LeaderRetry(until: .now + .milliseconds(400), after: Signal())

    var attempts = 0
    while await retry.pause() { attempts += 1 }

    // The first pause throughout would make 40.
    #expect(attempts <= 12)
    #expect(.now >= retry.deadline)
  }

  @Test func aCancelledRequestStopsRetrying() async {
    let request = Task {
      var retry = LeaderRetry(until: .now + .seconds(3600), after: Signal())
      let retriesAtFirst = await retry.pause()

      withUnsafeCurrentTask { $0?.cancel() }
      return (retriesAtFirst, await retry.pause())
    }

    #expect(await request.value == (true, false))
  }
}
