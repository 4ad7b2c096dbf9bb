internal import CNet
internal import Glibc
internal import Linux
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
  var accepted: (Int32, serai_net_address) -> Void = { _, _ in }
  /// Is told when the process has no descriptor left.
  var exhausted: (Errno) -> Void = { _ in }
  private let socket: FileDescriptor
  private let loop: EventLoop

  /// How many connections one turn of the loop accepts, so that open ones are served too.
  private static let batch: Int = 16
  private static let pauseNanoseconds: Int64 = 100_000_000

  init(_ place: ListenAddress, _ loop: EventLoop) throws(SystemError) {
    func check(_ code: Int32, _ operation: String) throws(SystemError) {
      if code < 0 { throw SystemError(operation, place.description, Errno(rawValue: -code)) }
    }
    var address = serai_net_address()
    switch place {
    case .tcp(let given): address = try serai_net_address(given)
    case .unix(let path, _):
      try check(serai_net_address_local(&address, path), "bind")
      // An earlier run has left it. If it cannot be removed, binding says so.
      if (try? FileStatus.of(path, followLink: false))?.kind == .socket { _ = unlink(path) }
    }
    let number: Int32 = serai_net_socket(serai_net_address_family(&address))
    try check(number, "socket")
    let socket = FileDescriptor(adopting: number)
    try check(serai_net_set_option(number, SOL_SOCKET, SO_REUSEADDR, 1), "setsockopt")
    if serai_net_address_family(&address) == AF_INET6 { try check(serai_net_accept_ipv4_too(number), "setsockopt") }
    Stream.tune(number)
    try check(serai_net_bind(number, &address), "bind")
    if case .unix(let path, let mode) = place { try check(chmod(path, mode_t(mode & 0o777)) < 0 ? -errno : 0, "chmod") }
    try check(serai_net_listen(number, 4096), "listen")
    self.socket = socket
    self.loop = loop
    try check(loop.watch(number, reading: true, writing: false, self) ? 0 : -ENOSPC, "epoll_ctl")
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
      accepted(number, peer)
    } else if [EMFILE, ENFILE, ENOMEM, ENOBUFS].contains(-number) {
      exhausted(Errno(rawValue: -number))
      loop.watch(socket.number, reading: false, writing: false, self)
      loop.setDeadline(loop.time(in: Self.pauseNanoseconds), for: self)
    }
    return number >= 0
  }
}
