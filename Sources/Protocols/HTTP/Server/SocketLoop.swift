internal import CNet
internal import Glibc
internal import Linux
internal import Locks

/// One thread for the whole process that tells upgraded sockets when they can be read or written. It starts with the
/// first upgraded connection.
final class SocketLoop: Sendable {
  /// nil if the kernel gave no descriptor or thread for it.
  static let shared: SocketLoop? = SocketLoop()

  private let queue: EventQueue
  private let sockets = Mutex<[UInt64: HTTPUpgradedSocket]>([:])
  private let lastToken = Atomic<UInt64>(0)

  private init?() {
    do throws(SystemError) {
      queue = try EventQueue()
      try DetachedThread.start(named: "http-sockets", stackBytes: 0) { [self] in run() }
    } catch {
      return nil
    }
  }

  func nextToken() -> UInt64 { lastToken.wrappingAdd(1, ordering: .relaxed).newValue }

  /// Watches the descriptor until `remove`. Edge-triggered: each change is told once.
  func add(_ socket: HTTPUpgradedSocket, descriptor: Int32, token: UInt64) {
    sockets.withLock { $0[token] = socket }
    do throws(SystemError) {
      try queue.add(descriptor, [.readable, .writable, .peerClosed, .edgeTriggered], token: token)
    } catch {
      // Without events the socket could wait for ever; as a broken one it ends.
      shutdown(descriptor, Int32(SHUT_RDWR))
    }
  }

  func remove(descriptor: Int32, token: UInt64) {
    // It fails if `add` has failed.
    try? queue.remove(descriptor)
    sockets.withLock { $0[token] = nil }
  }

  private func run() {
    // Waiting fails only for a closed queue.
    while let ready = try? queue.wait(timeoutMilliseconds: nil) {
      for event in ready {
        let ended: Bool = !event.events.isDisjoint(with: [.hangUp, .error, .peerClosed])
        sockets.withLock { $0[event.token] }?.ready(
          reading: ended || event.events.contains(.readable), writing: ended || event.events.contains(.writable))
      }
    }
  }
}
