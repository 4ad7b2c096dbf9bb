import Glibc
import Linux
import Synchronization
import TestKit
import Testing

@testable import Server

/// The time of each turn of an executor's thread.
private final class Turns: Sendable {
  private let times = Mutex<[Int64]>([])
  var count: Int { times.withLock { $0.count } }
  var last: Int64 { times.withLock { $0.last ?? 0 } }

  init(_ executor: CoreExecutor) {
    executor.setEndOfTurn { [self] _ in
      times.withLock { $0.append(Clock.monotonicNanoseconds) }
      return CoreExecutor.Turn(next: .max)
    }
  }

  /// Whether a turn began after `time`, or does so within ten seconds.
  func come(after time: Int64) async throws -> Bool {
    let deadline = Clock.monotonicNanoseconds + 10_000_000_000
    while last < time {
      guard Clock.monotonicNanoseconds < deadline else { return false }
      try await Task.sleep(for: .milliseconds(1))
    }
    return true
  }
}

@Suite(.timeLimit(.minutes(1))) struct CoreExecutorTests {
  @Test func whatIsInNoHurrySharesTurns() async throws {
    let executor = try CoreExecutor()
    defer { executor.close() }
    let turns = Turns(executor)
    // The turn that `setEndOfTurn` asks for.
    #expect(try await turns.come(after: 1))
    let (before, began) = (turns.count, Clock.monotonicNanoseconds)
    var (calls, pauses, now) = (0, 0, began)
    while now - began < 100_000_000 || calls <= 1000 {
      executor.wakeSoon()
      calls += 1
      let next = Clock.monotonicNanoseconds
      // Who says nothing for five milliseconds, as this thread may on a busy machine, has its next turn at once again.
      if next - now > 2_500_000 { pauses += 1 }
      now = next
    }
    let count = turns.count - before
    let milliseconds = Int((Clock.monotonicNanoseconds - began) / 1_000_000)
    // One at once, then one after every five milliseconds at most.
    #expect(count <= 2 + milliseconds / 5 + pauses)
    let last = Clock.monotonicNanoseconds
    executor.wakeSoon()
    #expect(try await turns.come(after: last), "the last one is not forgotten")
  }

  /// Who has something for the core while its thread sleeps does the turn, and nobody is woken for it.
  @Test func aThreadThatWakesItRunsTheTurnItself() async throws {
    let executor = try CoreExecutor()
    defer { executor.close() }
    let threads = Mutex<[(thread: UInt64, isInline: Bool)]>([])
    executor.setEndOfTurn { isInline in
      threads.withLock { $0.append((UInt64(pthread_self()), isInline)) }
      return CoreExecutor.Turn(next: .max)
    }
    try await until("the first turn") { threads.withLock { !$0.isEmpty } }
    // The executor's thread may still be about to sleep, and does the turn itself then.
    try await until("a turn of this thread") {
      executor.wake(runsInline: true)
      executor.runInline()
      let own = UInt64(pthread_self())
      return threads.withLock { $0.contains { $0.thread == own && $0.isInline } }
    }
  }

  /// A turn that has more to do, or took long, is for the executor's own thread.
  @Test func longWorkIsLeftToItsOwnThread() async throws {
    let executor = try CoreExecutor()
    defer { executor.close() }
    let turns = Mutex<[Bool]>([])
    executor.setEndOfTurn { isInline in
      turns.withLock { $0.append(isInline) }
      return CoreExecutor.Turn(next: .max, isBusy: isInline)
    }
    try await until("the executor's thread goes on where an inline turn left off") {
      executor.wake(runsInline: true)
      executor.runInline()
      return turns.withLock { turns in zip(turns, turns.dropFirst()).contains { $0 && !$1 } }
    }
  }

  @Test func aBacklogOfJobsDoesNotHoldUpTheEndOfTheTurn() async throws {
    let executor = try CoreExecutor()
    defer { executor.close() }
    let turns = Turns(executor)
    let worker = SlowWorker(executor: executor)

    let seen = await withTaskGroup(of: Int.self) { group in
      for _ in 0..<60 { group.addTask { await worker.work { turns.count } } }
      return await group.reduce(into: [Int: Int]()) { $0[$1, default: 0] += 1 }
    }
    #expect(seen.values.reduce(0, +) == 60)
    #expect(seen.values.allSatisfy { $0 <= 5 })
  }

  /// Nothing is lost and nothing runs beside itself, whoever does the turns.
  @Test func inputsOfManyThreadsAreAllTaken() async throws {
    let executor = try CoreExecutor()
    defer { executor.close() }
    let tally = Tally()
    executor.setEndOfTurn { _ in
      tally.take()
      return CoreExecutor.Turn(next: .max)
    }
    await withTaskGroup(of: Void.self) { group in
      for place in 0..<4 {
        group.addTask {
          for _ in 0..<20_000 {
            tally.give()
            executor.wake(runsInline: place % 2 == 0)
            if place % 2 == 0 { executor.runInline() }
          }
        }
      }
    }
    try await until("everything is taken") { tally.taken == 80_000 }
    #expect(tally.overlaps == 0)
  }
}

/// Each of its jobs takes a millisecond or more.
private actor SlowWorker {
  let executor: CoreExecutor
  nonisolated var unownedExecutor: UnownedSerialExecutor { executor.asUnownedSerialExecutor() }

  init(executor: CoreExecutor) { self.executor = executor }

  func work(_ turn: @Sendable () -> Int) -> Int {
    usleep(1_000)
    return turn()
  }
}

/// Counts what is given and what turns take of it.
private final class Tally: Sendable {
  private let waiting = Mutex(0)
  private let turns = Mutex((taken: 0, overlaps: 0, isInside: false))

  var taken: Int { turns.withLock { $0.taken } }
  /// Turns that began while another one ran.
  var overlaps: Int { turns.withLock { $0.overlaps } }

  func give() { waiting.withLock { $0 += 1 } }

  func take() {
    turns.withLock { turns in
      if turns.isInside { turns.overlaps += 1 }
      turns.isInside = true
    }
    let count = waiting.withLock { waiting in
      defer { waiting = 0 }
      return waiting
    }
    turns.withLock { turns in
      turns.taken += count
      turns.isInside = false
    }
  }
}
