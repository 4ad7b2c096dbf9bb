internal import Synchronization

/// Until the servers have said which allocations this node is to have, what is not running here may be running elsewhere: it
/// was replaced if this node was not heard of for long enough.
final class InitialSync: Sendable {
  private struct State {
    var isSpoken = false
    var waiting: [CheckedContinuation<Void, Never>] = []
  }

  private let state = Mutex(State())

  /// Returns when the servers have spoken, or the agent ends.
  func wait() async {
    await withCheckedContinuation { continuation in
      let isSpoken = state.withLock { state in
        if !state.isSpoken { state.waiting.append(continuation) }
        return state.isSpoken
      }
      if isSpoken { continuation.resume() }
    }
  }

  /// Lets go on whoever waits.
  func speak() {
    let waiting = state.withLock { state in
      state.isSpoken = true
      defer { state.waiting = [] }
      return state.waiting
    }
    for continuation in waiting { continuation.resume() }
  }
}
