internal import Async
internal import Synchronization

/// Until the servers have said which allocations this node is to have, what is not running here may be running elsewhere: it
/// was replaced if this node was not heard of for long enough.
package final class InitialSync: Sendable {
  private let isComplete: Atomic<Bool> = Atomic(false)

  package init() {}

  private let completion: Signal = Signal()

  /// Returns when the servers have answered, or the agent ends.
  package func wait() async { await completion.wait { isComplete.load(ordering: .acquiring) } }

  package var hasEnded: Bool { isComplete.load(ordering: .acquiring) }

  package func complete() {
    isComplete.store(true, ordering: .releasing)
    completion.notify()
  }
}
