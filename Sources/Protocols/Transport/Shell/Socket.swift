internal import CNet
internal import Glibc
package import Linux
internal import Net

/// A stream socket that closes itself when its last user lets go: a thread that is just sending keeps it open, so that
/// the number can't be reused under it.
package final class Socket: Sendable {
  package let descriptor: Int32

  package init(owning descriptor: Int32) { self.descriptor = descriptor }

  package convenience init(_ socket: consuming FileDescriptor) { self.init(owning: socket.release()) }

  deinit { close(descriptor) }

  /// Sends the end of the stream; the peer may still send.
  package func finish() { shutdown(descriptor, Int32(SHUT_WR)) }
}

extension RPCLimits {
  /// Small frames go out at once, and a peer that is gone is noticed while data is on its way.
  func tune(_ descriptor: Int32) {
    // Neither is needed for correctness; a kernel that refuses them is slower, no more.
    _ = serai_net_no_delay(descriptor)
    let timeout = pingInterval + pingTimeout
    _ = serai_net_user_timeout(descriptor, Int32(clamping: timeout.nanoseconds / 1_000_000))
  }
}

/// The address of this host that others reach it at.
package enum OwnAddress {
  /// The address that packets to other networks leave from: a UDP socket that is connected, over which nothing is sent,
  /// has it. Nil on a host without a route.
  package static var outgoing: String? {
    // Addresses for documentation (RFC 5737, RFC 3849): any will do that is not on this host's own networks.
    toward("192.0.2.1") ?? toward("2001:db8::1")
  }

  /// The address that packets to an IP address leave from, which for one of the host's own is that one. It does not block.
  package static func toward(_ target: String) -> String? {
    guard let socket = try? SocketAddress(host: target, port: 9)?.startDial(.datagram) else { return nil }
    return try? SocketAddress(boundTo: socket.number).host
  }
}

extension RPCError {
  /// A failed system call on an address, with what to do about it.
  static func system(_ operation: String, _ object: String, _ number: Int32) -> RPCError {
    let advice =
      switch number {
      case ECONNREFUSED: "nothing listens there: is the agent running, and is this its RPC port (4647)?"
      case ETIMEDOUT, EHOSTUNREACH, ENETUNREACH: "the host or the network between is down, or a firewall drops packets"
      case ECONNRESET, EPIPE: "the peer closed the connection, or died"
      case EADDRINUSE: "another process is listening there: stop it, or configure another port"
      case EADDRNOTAVAIL: "no interface of this host has that address: configure one that `ip address` shows"
      case EACCES, EPERM: "not permitted: a port below 1024 needs CAP_NET_BIND_SERVICE, or a firewall rejects it"
      case EMFILE, ENFILE: "no file descriptors left: raise the limit on open files (ulimit -n)"
      default: "see the manual page of the call"
      }
    return RPCError(.unavailable, "\(operation) \(object) failed: \(Errno(rawValue: number).name); \(advice)")
  }
}
