internal import Async
internal import CNet
internal import Glibc
internal import Linux
internal import Net
internal import Transport

/// A connected socket whose calls block in slices.
final class SinkSocket {
  enum Peer {
    case unix(path: String)
    case network(host: String, port: UInt16)

    var name: String {
      switch self {
      case .unix(let path): path
      case .network(let host, let port): hostPort(host, port)
      }
    }
  }

  private let descriptor: FileDescriptor
  private let name: String

  /// Tries each address of the peer.
  static func connect(to peer: Peer, isStream: Bool, while keepWaiting: () -> Bool) throws(SinkError) -> SinkSocket {
    let addresses: [SocketAddress] =
      switch peer {
      case .unix(let path): (try? [SocketAddress(path: path)]) ?? []
      case .network(let host, let port): try blocking(while: keepWaiting) { try await Resolver.addresses(host, port) }
      }
    var failure = SinkError(message: "\(peer.name) has no address")
    for address in addresses where failure.kind != .interrupted {
      do throws(SinkError) { return try SinkSocket(address, peer.name, isStream, keepWaiting) } catch {
        failure = error
      }
    }
    throw failure
  }

  private init(_ address: SocketAddress, _ name: String, _ isStream: Bool, _ keepWaiting: () -> Bool)
    throws(SinkError)
  {
    self.name = name
    do {
      descriptor = try address.dial(isStream ? .stream : .datagram, timeout: .seconds(10), while: keepWaiting)
    } catch {
      throw error.errno == .interrupted ? .interrupted : Self.failure(error.operation, name, -error.errno.rawValue)
    }
    // A host that acknowledges nothing is given up. Without the option that takes the kernel a quarter of an hour.
    if isStream { _ = serai_net_user_timeout(descriptor.number, 120_000) }
  }

  /// Sends all bytes, as one datagram on such a socket. Waits for as long as the peer is busy.
  func send(_ bytes: [UInt8], while keepWaiting: () -> Bool) throws(SinkError) {
    var start: Int = 0
    while start < bytes.count {
      let sent: Int = bytes.withUnsafeBytes { buffer in
        buffer.baseAddress.map { serai_net_send(descriptor.number, $0 + start, buffer.count - start) } ?? 0
      }
      if sent >= 0 {
        start += sent
      } else if sent == -Int(EAGAIN) || sent == -Int(EINTR) {
        _ = try wait(for: .writable, nanoseconds: .max, while: keepWaiting)
      } else {
        throw Self.failure("send to", name, Int32(sent))
      }
    }
  }

  /// What has arrived on a stream, without waiting.
  /// - Throws: when the peer has closed it.
  func receive() throws(SinkError) -> [UInt8] {
    var bytes: [UInt8] = Array(repeating: 0, count: 16 << 10)
    let count: Int = serai_net_receive(descriptor.number, &bytes, bytes.count)
    if count == -Int(EAGAIN) || count == -Int(EINTR) { return [] }
    if count == 0 { throw SinkError(message: "\(name) closed the connection") }
    guard count > 0 else { throw Self.failure("receive from", name, Int32(count)) }
    return Array(bytes[..<count])
  }

  /// Throws what the kernel has learnt since the last call: a reset, or that nothing listens on a UDP port.
  func check() throws(SinkError) {
    if let failure = pendingError(ofSocket: descriptor.number) {
      throw Self.failure("send to", name, -failure.rawValue)
    }
  }

  /// Returns when the peer's host has acknowledged all that was sent on a stream.
  func waitUntilAcknowledged(while keepWaiting: () -> Bool) throws(SinkError) {
    var backoff: Backoff = Backoff(first: .microseconds(250), limit: .milliseconds(50), jitter: false)
    while true {
      try check()
      var unacknowledged: Int32 = 0
      guard ioctl(descriptor.number, UInt(TIOCOUTQ), &unacknowledged) == 0, unacknowledged > 0 else { return }
      let pause: Duration = backoff.next()
      guard pause < .milliseconds(10) || keepWaiting() else { throw .interrupted }
      // No event says that the peer has acknowledged everything, so the queue is polled.
      Clock.sleep(nanoseconds: Int64(pause.nanoseconds))
    }
  }

  /// - Returns: false when the time has passed.
  func wait(for interest: EventQueue.Interest, nanoseconds: Int64, while keepWaiting: () -> Bool) throws(SinkError)
    -> Bool
  {
    let start: Int64 = Clock.monotonicNanoseconds
    while Clock.monotonicNanoseconds - start < nanoseconds {
      if let ready = try? Linux.poll(descriptor, interest, timeoutMilliseconds: waitingSlice), !ready.isEmpty {
        return true
      }
      guard keepWaiting() else { throw .interrupted }
    }
    return false
  }

  private static func failure(_ operation: String, _ name: String, _ result: Int32) -> SinkError {
    let isAbsent: Bool = result == -ECONNREFUSED || result == -ENOENT
    let advice: String = isAbsent ? "start the receiver, or correct the sink's address" : ""
    return SinkError(message: SystemError(operation, name, Errno(rawValue: -result), advice: advice).description)
  }
}
