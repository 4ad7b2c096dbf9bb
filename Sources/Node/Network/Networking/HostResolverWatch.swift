internal import Async
internal import Linux
internal import Locks
internal import Services

/// Tells running tasks of changes to the host's `/etc/resolv.conf` and `/etc/hosts`. One loop reads them for all tasks, and
/// none while nobody follows.
///
/// It polls, because a file may be edited, replaced, mounted over, or be a link to one that is.
final class HostResolverWatch: Sendable {
  private struct State {
    var followers: Int = 0
    var isPolling: Bool = false
    /// Nil until the loop has read the file.
    var host: ResolverConfiguration?
    var hostsFile: FileStatus?
  }

  private let interval: Duration
  private let read: @Sendable () async -> ResolverConfiguration
  private let changes: Signal = .init()
  private let state: Mutex<State> = .init(State())

  init(interval: Duration = .seconds(1), read: @escaping @Sendable () async -> ResolverConfiguration) {
    self.interval = interval
    self.read = read
  }

  /// Calls `update` with the host's settings after one interval, and then after each change, until it is cancelled.
  func follow(_ update: (ResolverConfiguration) async -> Void) async {
    // A task that has just started has current settings, and a short one never needs others.
    guard await sleep(for: interval) else { return }

    let wasPolling: Bool = state.withLock { state in
      defer { state.isPolling = true }
      state.followers += 1
      return state.isPolling
    }
    defer { state.withLock { $0.followers -= 1 } }
    if !wasPolling { Task { await poll() } }

    while !Task.isCancelled {
      let mark: Signal.Mark = changes.mark
      if let host = state.withLock({ $0.host }) { await update(host) }
      await changes.wait(after: mark)
    }
  }

  private func poll() async {
    repeat {
      let host: ResolverConfiguration = await read()
      // Not every host has the file.
      let hostsFile = await BlockingPool.shared.run { try? FileStatus.of("/etc/hosts") }
      let hasChanged: Bool = state.withLock { state in
        defer { state.host = host }
        defer { state.hostsFile = hostsFile }
        return state.host != host || state.hostsFile != hostsFile
      }
      if hasChanged { changes.notify() }

      await sleep(for: interval)
    } while !stopIfUnused()
  }

  private func stopIfUnused() -> Bool {
    state.withLock { state in
      guard state.followers == 0 else { return false }
      state = State()
      return true
    }
  }
}
