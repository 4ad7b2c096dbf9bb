import Glibc
import Linux
import Synchronization
import TestKit
import Testing

@testable import Transport

@Suite struct AlarmTests {
  @Test func theQueueGivesTimesInTheirOrder() {
    var queue = AlarmQueue()
    #expect(queue.first == .max && queue.removeFirst() == nil)
    let times = (0..<500).map { _ in UInt64.random(in: 0..<100) }
    for (token, time) in times.enumerated() { queue.insert(time, UInt64(token)) }
    var taken: [UInt64] = []
    while let (time, token) = queue.removeFirst() {
      #expect(times[Int(token)] == time)
      taken.append(time)
    }
    #expect(taken == times.sorted())
  }

  /// A source that nothing comes for.
  private final class Sleeper: Pollable {
    let alarm = Alarm()
    private let wake: WakeUp
    private let times = Mutex<[UInt64]>([])

    init() throws { wake = try WakeUp() }

    var descriptor: Int32 { wake.descriptor.number }

    /// When it was called.
    var rung: [UInt64] { times.withLock { $0 } }

    func ready(_ events: EventQueue.Interest, _ buffer: inout [UInt8]) -> Bool { false }
    func abandon() {}
    func timer(now: UInt64) {
      alarm.time = .max
      times.withLock { $0.append(now) }
    }
  }

  @Test func aSourceIsCalledOnceAndNotBeforeTheTimeThatItSetLast() async throws {
    while try await !isTried() {}
  }

  /// False when a time had passed before it was changed, as may happen on a busy machine: that shows nothing.
  private func isTried() async throws -> Bool {
    let reactor = try Reactor()
    let start = UInt64(Clock.monotonicNanoseconds)
    let millisecond: UInt64 = 1_000_000
    // First and last time: as it was, earlier, later.
    let plans = [(30, 30), (60_000, 40), (20, 80)].map { (UInt64($0) * millisecond, UInt64($1) * millisecond) }
    let sources = try plans.map { _ in try Sleeper() }
    for (source, plan) in zip(sources, plans) {
      _ = try reactor.add(source, source.descriptor)
      for time in [plan.0, plan.1] {
        source.alarm.time = start + time
        reactor.schedule(source.alarm)
      }
    }
    let isInTime = UInt64(Clock.monotonicNanoseconds) < start + 20 * millisecond
    if isInTime {
      try await until("all have rung") { sources.allSatisfy { !$0.rung.isEmpty } }
      for (source, plan) in zip(sources, plans) {
        #expect(source.rung.count == 1)
        #expect(source.rung.allSatisfy { $0 >= start + plan.1 })
      }
    }
    await offPool { reactor.stop() }
    _ = reactor.clear()
    return isInTime
  }
}
