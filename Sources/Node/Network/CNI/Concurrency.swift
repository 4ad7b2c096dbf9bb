internal import Async
internal import CNIPlugins
internal import Linux
internal import Locks
internal import Net
internal import Netlink

/// A lock for each name, which exists only while it is held or waited for.
final class NamedLocks: Sendable {
  private let waiting: Mutex<[String: [Semaphore]]> = Mutex([:])

  func withLock<Value>(_ name: String, _ body: () throws -> Value) rethrows -> Value {
    let turn = Semaphore()
    let isFirst: Bool = waiting.withLock { waiting in
      waiting[name, default: []].append(turn)
      return waiting[name]?.count == 1
    }
    if !isFirst { turn.wait() }
    defer { release(name) }
    return try body()
  }

  /// Does nothing if the lock is held.
  func withLockIfFree(_ name: String, _ body: () throws -> Void) rethrows {
    let isFree: Bool = waiting.withLock { waiting in
      guard waiting[name] == nil else { return false }
      waiting[name] = [Semaphore()]
      return true
    }
    guard isFree else { return }
    defer { release(name) }
    try body()
  }

  private func release(_ name: String) {
    waiting.withLock { waiting in
      waiting[name]?.removeFirst()
      if let next = waiting[name]?.first { next.signal() } else { waiting[name] = nil }
    }
  }
}

/// Work that takes the kernel tens of milliseconds and that no caller needs to wait for.
///
/// Its threads inherit the callers' network namespace, which must be the same for all. What a crash leaves undone, the reconciler finds.
final class BackgroundCleanup: Sendable {
  private struct State {
    var running: Int = 0
    var waiters: [Semaphore] = []
    var added: [PortForwarding] = []
    var removed: Set<IPAddress> = []
    var isDeletingFlows: Bool = false
  }

  private let state: Mutex<State> = Mutex(State())
  private let pool: BlockingPool = .init(named: "net-cleanup", threads: 256)

  func deleteLink(_ index: Int32) { start { try? RouteSocket().deleteLink(index) } }

  /// Requests that arrive during one pass over the conntrack table share the next.
  func deleteStaleFlows(added: [PortForwarding], removed: [IPAddress]) {
    let isFirst: Bool = state.withLock { state in
      state.added += added
      state.removed.formUnion(removed)
      defer { state.isDeletingFlows = true }
      return !state.isDeletingFlows
    }
    guard isFirst else { return }
    start { [self] in
      // Stale flows also expire by themselves, so a kernel without the conntrack interface is no error.
      while let (added, removed) = takeFlows() { try? PortForwarding.deleteStaleFlows(added: added, removed: removed) }
    }
  }

  func waitUntilIdle() {
    let idle = Semaphore()
    state.withLock { state in
      if state.running == 0 { idle.signal() } else { state.waiters.append(idle) }
    }
    idle.wait()
  }

  private func takeFlows() -> ([PortForwarding], Set<IPAddress>)? {
    state.withLock { state in
      state.isDeletingFlows = !state.added.isEmpty || !state.removed.isEmpty
      defer { (state.added, state.removed) = ([], []) }
      return state.isDeletingFlows ? (state.added, state.removed) : nil
    }
  }

  func start(_ work: @escaping @Sendable () -> Void) {
    state.withLock { $0.running += 1 }
    pool.submit { [self] in
      work()
      state.withLock { state in
        state.running -= 1
        while state.running == 0, let waiter = state.waiters.popLast() { waiter.signal() }
      }
    }
  }
}
