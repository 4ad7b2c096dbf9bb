import Async
import TestKit
import Testing

@testable import Server

@Suite(.timeLimit(.minutes(10))) struct LeadershipTests {
  private func status(term: UInt64, isLeading: Bool, lastIndex: UInt64 = 1) -> RaftStatus {
    var status = RaftStatus()
    (status.term, status.isLeading, status.lastIndex) = (term, isLeading, lastIndex)
    return status
  }

  @Test func workRunsOnceInEachTermOfLeadership() async throws {
    let cache = RaftStatusCache()
    let events = Locked<[String]>([])
    let task = Task {
      await cache.whileLeading {
        let term = cache.current.term
        events.withLock { $0.append("+\(term)") }
        await sleep(for: .seconds(3600))
        events.withLock { $0.append("-\(term)") }
      }
    }
    func expect(_ wanted: String) async throws {
      try await until(wanted) { events.withLock { $0.joined() } == wanted }
    }
    cache.publish(status(term: 1, isLeading: false))
    cache.publish(status(term: 2, isLeading: true))
    try await expect("+2")
    // Lost and won again before the waiter has looked.
    cache.publish(status(term: 4, isLeading: true))
    try await expect("+2-2+4")
    cache.publish(status(term: 4, isLeading: false))
    try await expect("+2-2+4-4")
    cache.publish(status(term: 5, isLeading: true))
    try await expect("+2-2+4-4+5")
    task.cancel()
    await task.value
    #expect(events.withLock { $0.joined() } == "+2-2+4-4+5-5")
  }

  @Test func newEntriesWakeNobodyWhoWaitsForALeader() {
    let cache = RaftStatusCache()
    cache.publish(status(term: 1, isLeading: true))
    let mark = cache.changes.mark
    cache.publish(status(term: 1, isLeading: true, lastIndex: 2))
    #expect(cache.changes.mark == mark)
    cache.publish(status(term: 1, isLeading: false, lastIndex: 2))
    #expect(cache.changes.mark != mark)
  }
}
