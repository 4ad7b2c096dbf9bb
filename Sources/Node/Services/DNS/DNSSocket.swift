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

  /// The next datagram with its sender's `sockaddr`; nil on any failure.
  func receive() -> (bytes: [UInt8], sender: [UInt8])? {
    var bytes = [UInt8](repeating: 0, count: Int(UInt16.max))
    var sender = [UInt8](repeating: 0, count: MemoryLayout<sockaddr_storage>.size)
    var size = socklen_t(sender.count)
    let count = sender.withUnsafeMutableBytes {
      recvfrom(number, &bytes, Int(UInt16.max), 0, $0.baseAddress?.assumingMemoryBound(to: sockaddr.self), &size)
    }
    return count < 0 ? nil : (Array(bytes.prefix(count)), Array(sender.prefix(Int(size))))
  }

  /// Sends a datagram; one that is lost is asked for again.
  func send(_ bytes: [UInt8], to receiver: [UInt8]) {
    _ = receiver.withUnsafeBytes {
      sendto(number, bytes, bytes.count, 0, $0.baseAddress?.assumingMemoryBound(to: sockaddr.self), socklen_t($0.count))
    }
  }
}
