import Linux
import Synchronization
import TestKit
import Testing

@testable import Transport

/// A descriptor that is ready as soon as it is watched.
private final class Source: Pollable {
  private let wake: WakeUp
  let alarm = Alarm()
  private let action: @Sendable () -> Void

  init(_ action: @escaping @Sendable () -> Void) throws {
    self.action = action
    wake = try WakeUp()
  }

  var descriptor: Int32 { wake.descriptor.number }

  func ready(_ events: EventQueue.Interest, _ buffer: inout [UInt8]) -> Bool {
    action()
    return false
  }

  func timer(now: UInt64) {}
  func abandon() {}
}

@Suite struct ReactorTests {
  @Test(arguments: [true, false]) func onlyAnUrgentSourcePassesABacklog(isUrgent: Bool) async throws {
    let count = 200
    let reactor = try Reactor()
    let served = Mutex<[Int]>([])
    let sources = try (1...count).map { number in try Source { served.withLock { $0.append(number) } } }

    // All become ready while the reactor's thread is busy.
    let first = try Source {
      let tokens = sources.compactMap { try? reactor.add($0, $0.descriptor) }
      if isUrgent, let last = tokens.last { reactor.makeUrgent(last) }
    }
    _ = try reactor.add(first, first.descriptor)

    try await until("all are served") { served.withLock { Set($0).count } == count }
    reactor.stop()
    _ = reactor.clear()
    #expect(served.withLock { $0.firstIndex(of: count) } == (isUrgent ? 0 : count - 1))
  }
}
