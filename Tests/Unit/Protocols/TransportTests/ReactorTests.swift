import CNet
import Glibc
import Synchronization
import TestKit
import Testing

@testable import Transport

/// A descriptor that is ready as soon as it is watched.
private final class Source: Pollable {
  let descriptor = serai_net_eventfd()
  let alarm = Alarm()
  private let action: @Sendable () -> Void

  init(_ action: @escaping @Sendable () -> Void) { self.action = action }
  deinit { close(descriptor) }

  func ready(_ events: UInt32, _ buffer: inout [UInt8]) -> Bool {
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
    let sources = (1...count).map { number in Source { served.withLock { $0.append(number) } } }

    // All become ready while the reactor's thread is busy.
    let first = Source {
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
