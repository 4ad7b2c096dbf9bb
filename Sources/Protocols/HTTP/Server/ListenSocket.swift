internal import Glibc
internal import Linux
internal import Net

/// Opens listening sockets with errors that say what to do.
enum ListenSocket {
  /// A bound and listening socket, and the address with the port that the kernel chose.
  static func open(_ address: HTTPListenAddress) throws(HTTPServerError) -> (
    descriptor: Int32, bound: HTTPListenAddress
  ) {
    let place: SocketAddress = try socketAddress(of: address)
    if case .unix(let path, _) = address, path.abstractSocketName == nil { try removeStaleSocket(path, place, address) }
    do throws(SystemError) {
      let socket: FileDescriptor = try place.listen { number throws(SystemError) in
        // bind(2) gives the file the mode of the socket's inode, less the umask: so it never exists with a wider one.
        guard case .unix(_, let mode) = address, fchmod(number, mode) != 0 else { return }
        throw SystemError("fchmod of", "", Errno(rawValue: errno))
      }
      guard case .tcp(let host, _) = address else { return (socket.release(), address) }
      let port: UInt16 = try SocketAddress(boundTo: socket.number).port
      return (socket.release(), .tcp(host: host, port: port))
    } catch {
      throw failure(error.socketAction, address, error.errno.rawValue)
    }
  }

  /// Undoes `open`.
  static func discard(_ socket: (descriptor: Int32, bound: HTTPListenAddress)) {
    close(socket.descriptor)
    if case .unix(let path, _) = socket.bound, path.abstractSocketName == nil { unlink(path) }
  }

  private static func socketAddress(of address: HTTPListenAddress) throws(HTTPServerError) -> SocketAddress {
    switch address {
    case .tcp(let host, let port):
      if let place = SocketAddress(host: host, port: port) { return place }
      throw HTTPServerError(
        operation: "listen on", object: address.description, errno: EINVAL,
        advice: "give a numeric IPv4 or IPv6 address, such as 127.0.0.1 or ::")
    case .unix(let path, _):
      do { return try SocketAddress(unixSocket: path) } catch {
        throw HTTPServerError(
          operation: "listen on", object: address.description, errno: error.errno.rawValue,
          advice: "the path of a Unix socket has 1 to 107 bytes: choose a shorter one")
      }
    }
  }

  /// A socket file whose server is gone refuses connections; bind would fail on it for ever.
  private static func removeStaleSocket(
    _ path: String, _ place: SocketAddress, _ address: HTTPListenAddress
  ) throws(HTTPServerError) {
    var status = stat()
    guard lstat(path, &status) == 0 else { return }
    guard status.st_mode & S_IFMT == S_IFSOCK else {
      throw HTTPServerError(
        operation: "listen on", object: address.description, errno: EEXIST,
        advice: "a file that is no socket is in the way: remove it or choose another path")
    }
    do throws(SystemError) { _ = try place.startDial() } catch {
      if error.operation == "socket" { throw failure(error.socketAction, address, error.errno.rawValue) }
      if error.errno == .connectionRefused { return _ = unlink(path) }
    }
    throw failure("bind", address, EADDRINUSE)
  }

  private static func failure(_ operation: String, _ address: HTTPListenAddress, _ number: Int32) -> HTTPServerError {
    let advice =
      switch number {
      case EADDRINUSE: "something else listens there: stop it, or configure another address or port"
      case EADDRNOTAVAIL: "no interface of this host has that address: configure one that `ip address` shows"
      case EACCES: "not permitted: ports below 1024 need CAP_NET_BIND_SERVICE, a socket file a writable directory"
      case EMFILE, ENFILE: "no descriptors left: raise the limit on open files (ulimit -n)"
      case ENOENT: "the directory of the socket file does not exist: create it"
      case EAFNOSUPPORT: "this kernel has no IPv6: configure an IPv4 address"
      default: "see bind(2) and listen(2)"
      }
    return HTTPServerError(operation: operation, object: address.description, errno: number, advice: advice)
  }
}
