internal import Async
internal import Locks

/// One freeze of tasks. The export that needs it shares it with the runners of those tasks.
///
/// The tasks come first: a runner that has to stop a task interrupts the freeze, and the export then fails.
package final class Freeze: Sendable {
  private struct State {
    var hasEnded: Bool = false
    var isInterrupted: Bool = false
  }

  private let state: Mutex<State> = .init(State())
  private let ended: Signal = .init()
  private let thaw: @Sendable () -> Void

  /// - Parameter thaw: lets the tasks run again, without blocking.
  package init(thaw: @escaping @Sendable () -> Void) { self.thaw = thaw }

  /// Thaws the tasks early. Does nothing once the freeze has ended.
  package func interrupt() {
    let wasActive = state.withLock { state in
      if state.hasEnded { return false }
      state.hasEnded = true
      state.isInterrupted = true
      return true
    }
    if wasActive { end() }
  }

  /// Thaws the tasks, also after an interruption, which may have come just before they were frozen.
  package func end() {
    state.withLock { $0.hasEnded = true }
    thaw()
    ended.notify()
  }

  /// Throws if the tasks may have run since they were frozen.
  package func requireUninterrupted() throws(ClientError) {
    guard state.withLock({ $0.isInterrupted }) else { return }
    throw ClientError(.conflict, "its tasks were thawed, because one of them had to stop or restart: try again")
  }

  /// Returns whether the tasks run again.
  package func waitForThaw(within limit: Duration) async -> Bool {
    await ended.wait(for: limit) { state.withLock { $0.hasEnded } }
  }
}
