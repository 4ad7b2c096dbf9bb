internal import Glibc
internal import Linux

/// The steps of all sleeps end at multiples of this, so that the process wakes once for all of them.
private let stepGridNanoseconds: Int64 = 5_000_000_000

/// Sleeps. False if the task was cancelled before the time was over.
@discardableResult
public func sleep(for duration: Duration) async -> Bool {
  // The runtime keeps the timer and the task of a cancelled sleep until its deadline, so each timeout that is not needed
  // would hold memory for its full length. With steps that double, they stay about as long as the sleep has lasted.
  var steps = Backoff(first: .nanoseconds(stepGridNanoseconds), limit: .seconds(86_400), jitter: false)
  let duration = max(duration, .zero)
  let started = ContinuousClock.now

  var left = duration
  repeat {
    let step: Duration = steps.next() - .nanoseconds(Linux.Clock.monotonicNanoseconds % stepGridNanoseconds)

    // The only error is the cancellation.
    do { try await Task.sleep(for: min(left, step)) } catch { return false }
    left = duration - started.duration(to: .now)
  } while left > .zero
  return true
}

/// Whether the machine has one processor. Dispatch sizes the queues of Swift's pool by this number, not by the affinity.
private let hasOneProcessor: Bool = sysconf(Int32(_SC_NPROCESSORS_CONF)) == 1

/// Long enough to need a timer. Dispatch queues a sleep that is already over at once, ahead of the timers that are due.
private let shortestTimedSleep: Duration = .microseconds(50)

/// Lets other tasks and due timers run. Call it in each round of a loop whose input may always be ready.
///
/// Swift's pool has one thread for each processor, so that many such loops would stop the whole agent, and its heartbeats.
///
/// With one processor `Task.yield()` is not enough. The queue of each priority is serial there, and keeps the only thread until
/// it is empty. A task that yields is back in that queue at once, so timers, which wait outside it, never fire. A task that
/// sleeps waits behind them.
public func letOthersRun() async {
  // The sleep of a cancelled task does not suspend it.
  guard hasOneProcessor, !Task.isCancelled else { return await Task.yield() }

  // There is no condition to wait for: only a timed sleep queues this task behind the timers that are due.
  await sleep(for: shortestTimedSleep)
}

/// Polls until `condition` holds; for what cannot send a `Signal`. False if the time is over or the task was cancelled.
public func waitUntil<Failure: Error>(
  within limit: Duration, every interval: Duration = .milliseconds(20), isolation: isolated (any Actor)? = #isolation,
  _ condition: () async throws(Failure) -> Bool
) async throws(Failure) -> Bool {
  let started: ContinuousClock.Instant = .now
  while try await !condition() {
    guard started.duration(to: .now) < limit, await sleep(for: interval) else { return false }
  }
  return true
}

/// Runs `body`, and cancels it when the time is over. Nil then, once `body` has returned, or if the task was cancelled.
/// What `body` returns or throws after that is dropped.
public func withTimeout<Value: Sendable>(
  _ limit: Duration, _ body: @escaping @Sendable () async throws -> Value
) async rethrows -> Value? {
  try await withThrowingTaskGroup(of: Value?.self) { group in
    group.addTask { try await body() }
    group.addTask {
      await sleep(for: limit)
      return nil
    }
    defer { group.cancelAll() }
    return try await group.next() ?? nil
  }
}

/// Sleeps for half of `duration` or more, so that many callers of one service don't act in step. False if cancelled.
@discardableResult
public func sleep(about duration: Duration) async -> Bool {
  await sleep(for: duration / 1024 * Int.random(in: 512...1024))
}
