internal import Async
internal import Locks

/// Lets one task at a time do something that may suspend.
final class Turns: Sendable {
  private let isTaken: Atomic<Bool> = Atomic(false)
  private let freed: Signal = Signal()

  func take<Value>(_ work: () async throws -> Value) async throws -> Value {
    guard await freed.wait(until: { !isTaken.exchange(true, ordering: .acquiring) }) else { throw CancellationError() }
    defer {
      isTaken.store(false, ordering: .releasing)
      freed.notify()
    }
    return try await work()
  }
}
