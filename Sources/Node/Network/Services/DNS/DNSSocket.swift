internal import Glibc
internal import Linux
internal import Net

/// A UDP or TCP socket for DNS. One that listens never blocks; a connected one is used through `DNSChannel`.
final class DNSSocket: Sendable {
  private let descriptor: FileDescriptor

  var number: Int32 { descriptor.number }

  init(adopting number: Int32) { descriptor = FileDescriptor(adopting: number) }

  static func address(_ host: String, port: Int) throws(SystemError) -> SocketAddress {
    guard let address = try? SocketAddress.resolve(host, port: UInt16(clamping: port), numericOnly: true).first else {
      throw SystemError("use", host, .invalidArgument, advice: "it is no IP address")
    }
    return address
  }

  convenience init(listeningOn host: String, port: Int, isStream: Bool) throws(SystemError) {
    let address: SocketAddress = try Self.address(host, port: port)
    self.init(adopting: isStream ? try address.listen().release() : try address.bind(.datagram).release())
    // The default holds some 250 queries of a burst.
    var bytes: Int32 = 2 << 20
    if !isStream { setsockopt(number, SOL_SOCKET, SO_RCVBUFFORCE, &bytes, socklen_t(MemoryLayout<Int32>.size)) }
  }

  /// The next connection; nil when none waits.
  func accept() -> DNSSocket? {
    let accepted = Glibc.accept(number, nil, nil)
    guard accepted >= 0 else { return nil }
    _ = fcntl(accepted, F_SETFD, FD_CLOEXEC)
    return DNSSocket(adopting: accepted)
  }

  /// Makes a socket that is bound to a wildcard answer from the address that was asked. Otherwise the kernel chooses the
  /// source by the route, and the resolver drops the answer as a stranger's.
  func answerFromAskedAddress() {
    // Neither call fails on a bound UDP socket.
    guard let bound = try? SocketAddress(boundTo: number).ip, bound.isUnspecified else { return }

    let (level, option) = bound.isIPv6 ? (IPPROTO_IPV6, IPV6_RECVPKTINFO) : (IPPROTO_IP, IP_PKTINFO)
    var on: Int32 = 1
    setsockopt(number, Int32(level), option, &on, socklen_t(MemoryLayout<Int32>.size))
  }

  /// The next datagram; nil on any failure.
  func receive() -> (bytes: [UInt8], sender: Sender)? {
    var bytes = [UInt8](repeating: 0, count: Int(UInt16.max))
    var sender = Sender()
    let (count, header) = sender.withHeader(for: &bytes) { recvmsg(number, &$0, 0) }
    guard count >= 0 else { return nil }

    sender.keep(asFilledIn: header)
    return (Array(bytes.prefix(count)), sender)
  }

  /// Sends a datagram; one that is lost is asked for again.
  func send(_ bytes: [UInt8], to sender: Sender) {
    var bytes = bytes
    var sender = sender
    _ = sender.withHeader(for: &bytes) { sendmsg(number, &$0, 0) }
  }
}

extension DNSSocket {
  /// Where a datagram came from, and which address of this host it was sent to.
  struct Sender: Sendable {
    /// Enough for the only control message that is asked for.
    private static let controlCapacity: Int = 64

    /// A `sockaddr`.
    private var address: [UInt8] = .init(repeating: 0, count: MemoryLayout<sockaddr_storage>.size)
    /// The control message IP_PKTINFO or IPV6_PKTINFO, or nothing. Sent back, it sets the answer's source address.
    private var control: [UInt8] = .init(repeating: 0, count: controlCapacity)

    /// Calls `recvmsg` or `sendmsg`. Only the lengths in the returned header are valid.
    fileprivate mutating func withHeader(for bytes: inout [UInt8], _ call: (inout msghdr) -> Int) -> (Int, msghdr) {
      bytes.withUnsafeMutableBytes { bytes in
        var vector = iovec(iov_base: bytes.baseAddress, iov_len: bytes.count)
        return withUnsafeMutablePointer(to: &vector) { vector in
          address.withUnsafeMutableBytes { address in
            control.withUnsafeMutableBytes { control in
              var header = msghdr(
                msg_name: address.baseAddress, msg_namelen: socklen_t(address.count), msg_iov: vector, msg_iovlen: 1,
                msg_control: control.baseAddress, msg_controllen: control.count, msg_flags: 0)
              return (call(&header), header)
            }
          }
        }
      }
    }

    fileprivate mutating func keep(asFilledIn header: msghdr) {
      address = Array(address.prefix(Int(header.msg_namelen)))
      control = Array(control.prefix(header.msg_controllen))
      guard control.count >= MemoryLayout<cmsghdr>.size else { return }

      // The message also names the interface, which would override the routing table. Its index comes first in
      // `in_pktinfo`, and after the address in `in6_pktinfo`.
      let isIPv6 = control.withUnsafeBytes { $0.loadUnaligned(as: cmsghdr.self).cmsg_level == IPPROTO_IPV6 }
      let start = MemoryLayout<cmsghdr>.size + (isIPv6 ? MemoryLayout<in6_addr>.size : 0)
      for index in control.indices.dropFirst(start).prefix(MemoryLayout<Int32>.size) { control[index] = 0 }
    }
  }
}
