internal import CNet
internal import Glibc
public import Linux

/// TCP or a Unix stream; UDP or Unix datagrams.
public enum SocketKind: Sendable {
  case stream, datagram
}

// Every socket is made in the calling thread's network namespace, non-blocking and close-on-exec. The operation of an
// error is the call that failed: socket, connect, bind or listen.
extension SocketAddress {
  /// Begins to connect, for event loops: the socket becomes writable when the outcome is known, and
  /// `pendingError(ofSocket:)` then tells it. A datagram or Unix socket is connected at once.
  /// - Parameter prepare: sets options before the socket connects.
  public func startDial(_ kind: SocketKind = .stream, prepare: (Int32) -> Void = { _ in }) throws(SystemError)
    -> FileDescriptor
  {
    let socket: FileDescriptor = try makeSocket(kind)
    prepare(socket.number)
    let result: Int32 = withUnsafePointer(to: native) { serai_net_connect(socket.number, $0) }
    if result != -EINPROGRESS { try check(result, "connect", description) }
    return socket
  }

  /// Connects, and blocks until that is done. A Unix socket whose queue is full is waited for too.
  /// - Parameter keepWaiting: asked ten times a second.
  /// - Throws: ETIMEDOUT after `timeout`, EINTR when `keepWaiting` says no.
  public func dial(_ kind: SocketKind = .stream, timeout: Duration, while keepWaiting: () -> Bool = { true })
    throws(SystemError) -> FileDescriptor
  {
    let started: Int64 = Clock.monotonicNanoseconds
    func millisecondsLeft(atMost limit: Int32) throws(SystemError) -> Int32 {
      let left: Duration = timeout - .nanoseconds(Clock.monotonicNanoseconds - started)
      guard left > .zero else { throw SystemError("connect", description, .timedOut) }
      guard keepWaiting() else { throw SystemError("connect", description, .interrupted) }
      return min(limit, Int32(clamping: left.nanoseconds / 1_000_000 + 1))
    }
    while true {
      let socket: FileDescriptor
      do { socket = try startDial(kind) } catch {
        guard error.errno == .wouldBlock, family == AF_UNIX else { throw error }
        // No event says that the queue has room again.
        Clock.sleep(nanoseconds: Int64(try millisecondsLeft(atMost: 10)) * 1_000_000)
        continue
      }
      guard kind == .stream, family != AF_UNIX else { return socket }
      var wait: Int32 = 0
      while try poll(socket, .writable, timeoutMilliseconds: wait).isEmpty { wait = try millisecondsLeft(atMost: 100) }
      if let failure = pendingError(ofSocket: socket.number) { throw SystemError("connect", description, failure) }
      return socket
    }
  }

  /// A bound socket. Connections in TIME_WAIT don't hinder it, and `::` takes IPv4 too.
  /// - Parameter prepare: sets options before the socket is bound.
  public func bind(_ kind: SocketKind, prepare: (Int32) throws(SystemError) -> Void = { _ in }) throws(SystemError)
    -> FileDescriptor
  {
    let socket: FileDescriptor = try makeSocket(kind)
    // Failing to set either only makes a restart slower or the wildcard narrower, which bind reports where it matters.
    if kind == .stream { _ = serai_net_set_option(socket.number, SOL_SOCKET, SO_REUSEADDR, 1) }
    if family == AF_INET6 { _ = serai_net_accept_ipv4_too(socket.number) }
    try prepare(socket.number)
    try check(withUnsafePointer(to: native) { serai_net_bind(socket.number, $0) }, "bind", description)
    return socket
  }

  /// A stream socket that is bound as by `bind`, and listens. `SocketAddress(boundTo:)` tells what port 0 has become.
  public func listen(backlog: Int32 = 1024, prepare: (Int32) throws(SystemError) -> Void = { _ in })
    throws(SystemError) -> FileDescriptor
  {
    let socket: FileDescriptor = try bind(.stream, prepare: prepare)
    try check(serai_net_listen(socket.number, backlog), "listen", description)
    return socket
  }

  private func makeSocket(_ kind: SocketKind) throws(SystemError) -> FileDescriptor {
    let number: Int32 = kind == .stream ? serai_net_socket(family) : serai_net_datagram_socket(family)
    return FileDescriptor(adopting: try check(number, "socket", description))
  }
}

extension SystemError {
  /// A failed call of this module as the words before an address in a message: "connecting to", "bind", "listen on".
  public var socketAction: String {
    switch operation {
    case "socket": "socket for"
    case "connect": "connecting to"
    case "listen": "listen on"
    case "getsockname": "getsockname of"
    default: operation
    }
  }
}

/// Takes the error that the kernel holds for a socket (SO_ERROR): why it could not connect, or a reset since.
public func pendingError(ofSocket socket: Int32) -> Errno? {
  let result: Int32 = serai_net_connect_result(socket)
  return result == 0 ? nil : Errno(rawValue: -result)
}
