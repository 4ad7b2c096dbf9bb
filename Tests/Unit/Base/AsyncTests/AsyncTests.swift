import Async
import Linux
import Synchronization
import Testing

private struct Refusal: Error, Equatable {}

private final class Count: Sendable {
  private let stored = Mutex(0)
  var value: Int { stored.withLock { $0 } }
  @discardableResult func add(_ step: Int = 1) -> Int {
    stored.withLock {
      $0 += step
      return $0
    }
  }
}

@Suite struct BlockingPoolTests {
  @Test func resultsAndErrorsComeBack() async {
    #expect(await BlockingPool.shared.run { 7 } == 7)
    await #expect(throws: Refusal()) { try await BlockingPool.shared.run { throw Refusal() } }
  }

  @Test func noMoreCallsRunAtOnceThanTheLimit() async {
    let pool = BlockingPool(named: "test", threads: 3)
    let (running, release) = (Count(), Semaphore())
    let most = await withTaskGroup(of: Int.self) { group in
      for _ in 0..<20 {
        group.addTask {
          await pool.run {
            let seen = running.add()
            release.wait()
            running.add(-1)
            return seen
          }
        }
      }
      #expect(await waitUntil(within: .seconds(30)) { running.value == 3 })
      for _ in 0..<20 { release.signal() }
      return await group.reduce(0, max)
    }
    #expect(most == 3)
  }

  @Test func oneThreadKeepsTheOrder() async {
    let pool = BlockingPool(named: "test", threads: 1)
    let (count, mistakes) = (Count(), Count())
    for number in 1...1000 { pool.submit { if count.add() != number { mistakes.add() } } }
    #expect(await pool.run { [count.value, mistakes.value] } == [1000, 0])
  }

  @Test func aThreadServesCallsInSuccessionAndEndsWhenIdle() async throws {
    let pool = BlockingPool(named: "test", threads: 1)
    var threads: Set<Substring> = []
    for _ in 0..<100 {
      threads.insert(try await pool.run { try Files.readText("/proc/thread-self/stat") }.prefix { $0 != " " })
    }
    #expect(threads.count < 10)
    let paths: [String] = threads.map { "/proc/self/task/\($0)" }
    let haveEnded = await waitUntil(within: .seconds(30)) { paths.allSatisfy { !Files.exists($0) } }
    #expect(haveEnded)
    #expect(await pool.run { 7 } == 7)
  }

  @Test func cancellationReachesTheCall() async {
    #expect(await BlockingPool.shared.runCancellable { $0.isCancelled } == false)
    let task = Task {
      await BlockingPool.shared.runCancellable { cancellation in
        for _ in 0..<30_000 where !cancellation.isCancelled { Linux.Clock.sleep(nanoseconds: 1_000_000) }
        return cancellation.isCancelled
      }
    }
    task.cancel()
    #expect(await task.value)
  }
}

@Suite struct OwnThreadTests {
  @Test func moreCallsThanAPoolHasThreadsCanWaitForEachOther() async throws {
    let (calls, arrived, release) = (300, Count(), Semaphore())
    let deadline = Linux.Clock.monotonicNanoseconds + 60_000_000_000
    let released = try await withThrowingTaskGroup(of: Bool.self) { group in
      for _ in 0..<calls {
        group.addTask {
          try await DetachedThread.run(named: "test") {
            if arrived.add() == calls { for _ in 0..<calls { release.signal() } }
            return release.wait(until: deadline)
          }
        }
      }
      return try await group.reduce(0) { $0 + ($1 ? 1 : 0) }
    }
    #expect(released == calls)
  }

  @Test func errorsComeBackAlsoThatOfTheStart() async {
    await #expect(throws: Refusal()) { try await DetachedThread.run(named: "test") { throw Refusal() } }
    await #expect(throws: SystemError.self) { try await DetachedThread.run(named: "test", stackBytes: 1 << 60) {} }
  }
}

@Suite struct BackoffTests {
  @Test func pausesDoubleUpToTheLimit() {
    var backoff = Backoff(first: .seconds(1), limit: .seconds(5), jitter: false)
    #expect((0..<5).map { _ in backoff.next() } == [1, 2, 4, 5, 5].map { .seconds($0) })
    backoff.reset()
    #expect(backoff.next() == .seconds(1))
    #expect(backoff.next(atLeast: .seconds(9)) == .seconds(9))
    #expect(Backoff(limit: .seconds(Int64.max)).pause(after: .max) == .seconds(Int64.max))
    #expect(backoff.pause(after: .min) == .seconds(1))
  }

  @Test func jitterTakesUpToHalfAndNothingOfWhatWasAskedFor() {
    var backoff = Backoff(first: .seconds(8), limit: .seconds(8))
    let pauses = (0..<100).map { _ in backoff.next() }
    #expect(pauses.allSatisfy((Duration.seconds(4) ... .seconds(8)).contains) && Set(pauses).count > 10)
    #expect((0..<100).allSatisfy { _ in backoff.next(atLeast: .seconds(20)) >= .seconds(20) })
  }

  @Test func retryAfterIsSecondsOrADate() {
    // Ten seconds before 2015-10-21T07:28:00Z.
    let now: Int64 = 1_445_412_470_000_000_000
    let headers = [
      "7", "Wed, 21 Oct 2015 07:28:00 GMT", "Tue, 20 Oct 2015 07:28:00 GMT", "18446744073709551615",
      "Wed, 21 Oct 65535 07:28:00 GMT", "-1", "soon", nil,
    ]
    #expect(
      headers.map { RetryAfter.pause($0, now: now) }
        == [.seconds(7), .seconds(10), .zero, RetryAfter.longest, RetryAfter.longest, nil, nil, nil])
  }
}

@Suite struct SignalTests {
  @Test func aChangeBetweenMarkAndWaitIsNotMissed() async {
    let signal = Signal()
    let mark = signal.mark
    signal.notify()
    #expect(await signal.wait(after: mark))
    #expect(await !signal.wait(after: signal.mark, for: .milliseconds(1)))
  }

  @Test func allWaitersWake() async {
    let (signal, count) = (Signal(), Count())
    let waiters = (0..<50).map { _ in Task { await signal.wait(for: .seconds(30)) { count.value == 100 } } }
    for _ in 0..<100 {
      count.add()
      signal.notify()
      await Task.yield()
    }
    for waiter in waiters { #expect(await waiter.value) }
  }

  @Test func cancellationEndsEveryWait() async {
    let signal = Signal()
    let waiters = [
      Task { await signal.wait(after: signal.mark) }, Task { await signal.wait(for: .seconds(Int64.max)) { false } },
      Task { await sleep(for: .seconds(Int64.max)) }, Task { await waitUntil(within: .seconds(3600)) { false } },
    ]
    await Task.yield()
    for waiter in waiters {
      waiter.cancel()
      #expect(await !waiter.value)
    }
  }

  @Test func aTimeoutCancelsTheBody() async {
    #expect(await withTimeout(.seconds(3600)) { 7 } == 7)
    #expect(await withTimeout(.milliseconds(1)) { await sleep(for: .seconds(3600)) } == nil)
  }
}
