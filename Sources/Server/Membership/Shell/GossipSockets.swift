internal import CNet
internal import Glibc
internal import Linux
internal import Net
internal import Transport

/// The UDP socket and the TCP listener of gossip, on the same port.
struct GossipSockets: Sendable {
  let packets: Socket
  let listener: Socket
  let port: UInt16

  /// - Parameter port: 0 lets the kernel choose one that is free for both.
  init(host: String, port: UInt16) throws(MembershipError) {
    var tries = port == 0 ? 20 : 1
    while true {
      tries -= 1
      do throws(MembershipError) {
        let (listener, chosen): (Socket, UInt16) = try Self.bound(host, port, .stream)
        packets = try Self.bound(host, chosen, .datagram).socket
        (self.listener, self.port) = (listener, chosen)
        return
      } catch {
        // The port that TCP got may be taken for UDP.
        if tries == 0 { throw error }
      }
    }
  }

  private static func bound(_ host: String, _ port: UInt16, _ kind: SocketKind) throws(MembershipError) -> (
    socket: Socket, port: UInt16
  ) {
    guard let address = SocketAddress(host: host, port: port) else {
      throw MembershipError(
        "\"\(host)\" is not a numeric IPv4 or IPv6 address for gossip to listen on (addresses.serf)")
    }
    do throws(SystemError) {
      let socket: Socket = try kind == .stream ? Socket(address.listen(backlog: 128)) : Socket(address.bind(kind))
      // Bursts of news wait here while the thread is at something else; a smaller buffer only loses more of them.
      if kind == .datagram { _ = serai_net_set_option(socket.descriptor, SOL_SOCKET, SO_RCVBUF, 2 << 20) }
      return (socket, try SocketAddress(boundTo: socket.descriptor).port)
    } catch {
      throw failure(error, at: address)
    }
  }

  private static func failure(_ error: SystemError, at address: SocketAddress) -> MembershipError {
    let advice =
      switch error.errno.rawValue {
      case EADDRINUSE: "another process is using the port: stop it, or configure another port (ports.serf)"
      case EADDRNOTAVAIL: "no interface of this host has that address: configure one that `ip address` shows"
      default: "see the manual page of the call"
      }
    return MembershipError("\(error.socketAction) \(address) for gossip failed: \(error.errno.name); \(advice)")
  }
}
