internal import CNet
internal import Glibc
public import Linux

/// A listening TCP socket whose connections are plain byte streams.
public final class TCPListener: Sendable {
  /// With the port that the kernel chose.
  public let address: HTTPListenAddress
  private let descriptor: Int32

  /// - Parameters:
  ///   - host: a numeric address.
  ///   - port: 0 for any free one.
  public init(host: String, port: UInt16) throws(HTTPServerError) {
    (descriptor, address) = try ListenSocket.open(.tcp(host: host, port: port))
  }

  deinit { close(descriptor) }

  /// Blocks until there is a connection.
  public func accept() throws(SystemError) -> HTTPUpgradedSocket {
    while true {
      var peer = serai_net_address()
      let accepted = serai_net_accept(descriptor, &peer)
      if accepted >= 0 { return try HTTPUpgradedSocket.adopting(accepted) }
      guard [EAGAIN, EINTR, ECONNABORTED].contains(-accepted) else {
        throw SystemError("accept", address.description, Errno(rawValue: -accepted))
      }
      _ = isReady(descriptor, for: POLLIN, withinMilliseconds: -1)
    }
  }
}

extension HTTPUpgradedSocket {
  /// Opens a TCP connection from the calling thread's network namespace. Blocks.
  /// - Parameter host: a numeric address.
  public static func connect(
    host: String, port: UInt16, timeoutMilliseconds: Int32
  ) throws(SystemError) -> HTTPUpgradedSocket {
    func failure(_ result: Int32) -> SystemError {
      SystemError("connect", hostPort(host, port), Errno(rawValue: -result))
    }
    var address = serai_net_address()
    guard serai_net_address_parse(&address, host, port) == 0 else { throw failure(-EINVAL) }
    let descriptor = serai_net_socket(serai_net_address_family(&address))
    guard descriptor >= 0 else { throw failure(descriptor) }
    var result = serai_net_connect(descriptor, &address)
    if result == -EINPROGRESS {
      let isDone = isReady(descriptor, for: POLLOUT, withinMilliseconds: timeoutMilliseconds)
      result = isDone ? serai_net_connect_result(descriptor) : -ETIMEDOUT
    }
    guard result == 0 else {
      Glibc.close(descriptor)
      throw failure(result)
    }
    return try adopting(descriptor)
  }

  fileprivate static func adopting(_ descriptor: Int32) throws(SystemError) -> HTTPUpgradedSocket {
    guard let loop = SocketLoop.shared else {
      Glibc.close(descriptor)
      throw SystemError("watch a socket", "", .tooManyOpenFiles, advice: "raise the limits (ulimit -n, -u)")
    }
    // Without it, small messages are only slower.
    _ = serai_net_no_delay(descriptor)
    return HTTPUpgradedSocket(descriptor: descriptor, early: [], loop: loop) { Glibc.close(descriptor) }
  }
}

private func isReady(_ descriptor: Int32, for events: Int32, withinMilliseconds timeout: Int32) -> Bool {
  var request = pollfd(fd: descriptor, events: Int16(truncatingIfNeeded: events), revents: 0)
  while true {
    let count = poll(&request, 1, timeout)
    if count >= 0 || errno != EINTR { return count > 0 }
  }
}
