internal import Async
internal import Linux
internal import Locks

/// One thread that turns the events of sockets into `Signal`s, so that a query needs no thread while it waits.
/// The DNS standby uses it too, and has no RPC reactor.
final class SocketWatcher: Sendable {
  private static let instance: Mutex<SocketWatcher?> = .init(nil)

  private let queue: EventQueue
  /// By the numbers of their sockets.
  private let signals: Mutex<[UInt64: Signal]> = .init([:])

  private init(queue: consuming EventQueue) { self.queue = queue }

  /// Starts the thread at the first call.
  static func shared() throws(SystemError) -> SocketWatcher {
    try instance.withLock { instance throws(SystemError) in
      if let instance { return instance }

      let watcher: SocketWatcher = .init(queue: try EventQueue())
      try DetachedThread.start(named: "dns-relay") { watcher.run() }
      instance = watcher
      return watcher
    }
  }

  func add(_ socket: Int32, notifying signal: Signal) throws(SystemError) {
    signals.withLock { $0[UInt64(socket)] = signal }
    try queue.add(socket, [.readable, .writable, .edgeTriggered], token: UInt64(socket))
  }

  /// Call it before the socket is closed, which takes it out of the queue.
  func remove(_ socket: Int32) { signals.withLock { $0[UInt64(socket)] = nil } }

  private func run() {
    while let events = try? queue.wait(timeoutMilliseconds: nil) {
      for event in events { signals.withLock { $0[event.token] }?.notify() }
    }
  }
}
