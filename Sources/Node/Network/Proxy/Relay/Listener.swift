internal import CNet
internal import Glibc
internal import Linux
internal import Net
internal import ProxyConfig

/// Where the proxy listens.
enum ListenAddress: Hashable, CustomStringConvertible {
  case tcp(MeshAddress)
  case unix(path: String, mode: Int)

  var description: String {
    switch self {
    case .tcp(let address): address.text
    case .unix(let path, _): path
    }
  }
}

/// A listening socket. It stays open while the configuration changes around it.
final class Listener: EventHandler, DeadlineHandler {
  /// Takes over an accepted socket.
  var accepted: (Int32, SocketAddress) -> Void = { _, _ in }
  /// Is told when the process has no descriptor left.
  var exhausted: (Errno) -> Void = { _ in }
  private let socket: FileDescriptor
  private let loop: EventLoop

  /// How many connections one turn of the loop accepts, so that open ones are served too.
  private static let batch: Int = 16
  private static let pauseNanoseconds: Int64 = 100_000_000

  init(_ place: ListenAddress, _ loop: EventLoop) throws(SystemError) {
    let socket: FileDescriptor
    switch place {
    case .tcp(let address): socket = try SocketAddress(address).listen(backlog: 4096, prepare: Stream.tune)
    case .unix(let path, let mode): socket = try Self.listen(at: path, mode: mode_t(mode & 0o777))
    }
    let number: Int32 = socket.number
    self.socket = socket
    self.loop = loop
    guard loop.watch(number, reading: true, writing: false, self) else {
      throw SystemError("epoll_ctl", place.description, .noSpace)
    }
  }

  private static func listen(at path: String, mode: mode_t) throws(SystemError) -> FileDescriptor {
    func check(_ result: Int32) throws(SystemError) {
      if result < 0 { throw SystemError("chmod", path, Errno(rawValue: errno)) }
    }
    let address: SocketAddress = try SocketAddress(path: path)
    // An earlier run has left it. If it cannot be removed, binding says so.
    if (try? FileStatus.of(path, followLink: false))?.kind == .socket { _ = unlink(path) }
    // The file is made with the socket's mode less the umask, so it never has a wider one than it should.
    let socket: FileDescriptor = try address.listen(backlog: 4096) { number throws(SystemError) in
      try check(fchmod(number, mode))
    }
    try check(chmod(path, mode))
    return socket
  }

  func handle(isReadable: Bool, isWritable: Bool) {
    for _ in 0..<Self.batch where acceptOne() == false { break }
  }

  func deadlinePassed() { loop.watch(socket.number, reading: true, writing: false, self) }

  /// Serves those who are in the kernel's queue already. The socket closes with the last reference.
  func stop() {
    for _ in 0..<4096 where acceptOne() == false { break }
    loop.watch(socket.number, reading: false, writing: false, self)
    loop.setDeadline(nil, for: self)
  }

  private func acceptOne() -> Bool {
    var peer = serai_net_address()
    let number: Int32 = serai_net_accept(socket.number, &peer)
    if number >= 0 {
      accepted(number, SocketAddress(peer))
    } else if [EMFILE, ENFILE, ENOMEM, ENOBUFS].contains(-number) {
      exhausted(Errno(rawValue: -number))
      loop.watch(socket.number, reading: false, writing: false, self)
      loop.setDeadline(loop.time(in: Self.pauseNanoseconds), for: self)
    }
    return number >= 0
  }
}
