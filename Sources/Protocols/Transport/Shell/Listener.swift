internal import CNet
internal import Glibc
package import Linux
internal import Locks
package import Net

/// Takes the connections that come to a listening socket.
package final class Listener: Pollable {
  private let reactor: Reactor
  private let accepted: @Sendable (Socket, SocketAddress) -> Void
  private let state: Mutex<(socket: Socket?, token: UInt64?)>
  package let alarm = Alarm()

  /// - Parameter accepted: gets each connection and its peer's address, on the reactor's thread, until `close`.
  package init(
    _ socket: Socket, on reactor: Reactor, accepted: @escaping @Sendable (Socket, SocketAddress) -> Void
  ) throws(RPCError) {
    self.reactor = reactor
    self.accepted = accepted
    state = Mutex((socket, nil))
    let token = try reactor.add(self, socket.descriptor)
    state.withLock { $0.token = token }
  }

  package func close() {
    let (socket, token) = state.withLock { state in
      defer { state = (nil, nil) }
      return state
    }
    if let socket, let token { reactor.remove(token, socket.descriptor) }
  }

  package func ready(_ events: EventQueue.Interest, _ buffer: inout [UInt8]) -> Bool {
    guard let socket = state.withLock({ $0.socket }) else { return false }
    for _ in 0..<64 {
      var peer = serai_net_address()
      let descriptor = serai_net_accept(socket.descriptor, &peer)
      if descriptor >= 0 {
        accepted(Socket(owning: descriptor), SocketAddress(peer))
      } else if descriptor == -EAGAIN {
        return false
      } else if descriptor == -EMFILE || descriptor == -ENFILE || descriptor == -ENOMEM || descriptor == -ENOBUFS {
        // No new edge will come for those who wait already: look again when something may have been freed.
        alarm.time = UInt64(Clock.monotonicNanoseconds) + 100_000_000
        reactor.schedule(alarm)
        return false
      }
    }
    return true
  }

  package func abandon() { close() }

  package func timer(now: UInt64) {
    alarm.time = .max
    var unused: [UInt8] = []
    while ready([], &unused) {}
  }
}
