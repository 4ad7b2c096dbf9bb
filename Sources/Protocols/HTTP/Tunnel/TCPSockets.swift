internal import CNet
internal import Glibc
public import Linux
internal import Net

/// A listening TCP socket whose connections are plain byte streams.
public final class TCPListener: Sendable {
  /// With the port that the kernel chose.
  public let address: HTTPListenAddress
  private let socket: FileDescriptor

  /// - Parameters:
  ///   - host: a numeric address.
  ///   - port: 0 for any free one.
  public init(host: String, port: UInt16) throws(HTTPServerError) {
    let opened: (descriptor: Int32, bound: HTTPListenAddress) = try ListenSocket.open(.tcp(host: host, port: port))
    socket = FileDescriptor(adopting: opened.descriptor)
    address = opened.bound
  }

  /// Blocks until there is a connection.
  public func accept() throws(SystemError) -> HTTPUpgradedSocket {
    while true {
      var peer = serai_net_address()
      let accepted = serai_net_accept(socket.number, &peer)
      if accepted >= 0 { return try HTTPUpgradedSocket.adopting(accepted) }
      guard [EAGAIN, EINTR, ECONNABORTED].contains(-accepted) else {
        throw SystemError("accept", address.description, Errno(rawValue: -accepted))
      }
      _ = try poll(socket, .readable, timeoutMilliseconds: -1)
    }
  }
}

extension HTTPUpgradedSocket {
  /// Opens a TCP connection from the calling thread's network namespace. Blocks.
  /// - Parameter host: a numeric address.
  public static func connect(
    host: String, port: UInt16, timeoutMilliseconds: Int32
  ) throws(SystemError) -> HTTPUpgradedSocket {
    guard let address = SocketAddress(host: host, port: port) else {
      throw SystemError("connect", hostPort(host, port), .invalidArgument)
    }
    return try adopting(address.dial(timeout: .milliseconds(timeoutMilliseconds)).release())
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
