internal import Async
internal import DNS
internal import Glibc
internal import Linux
internal import Net

/// Carries DNS messages over a connected UDP or TCP socket. It never blocks, and belongs to one task.
final class DNSChannel {
  /// Over TCP, each message follows its length.
  private static let lengthBytes: Int = 2

  private let socket: DNSSocket
  private let isStream: Bool
  private let watcher: SocketWatcher
  private var input: [UInt8] = []
  private var output: [UInt8] = []
  /// The peer has closed the connection, or cannot be reached.
  private(set) var isClosed: Bool = false

  /// - Parameter activity: is notified when `receive` or `flush` may get further than at their last call.
  init(_ socket: DNSSocket, isStream: Bool, activity: Signal) throws(SystemError) {
    let watcher: SocketWatcher = try .shared()
    try watcher.add(socket.number, notifying: activity)
    self.socket = socket
    self.isStream = isStream
    self.watcher = watcher
  }

  convenience init(dialling server: String, isStream: Bool, activity: Signal) throws(SystemError) {
    let descriptor: FileDescriptor = try DNSSocket.address(server, port: 53).startDial(isStream ? .stream : .datagram)
    if !isStream {
      // Otherwise a host that is reported unreachable only seems silent. The option of the other family is refused.
      var on: Int32 = 1
      for (level, option) in [(IPPROTO_IP, IP_RECVERR), (IPPROTO_IPV6, IPV6_RECVERR)] {
        setsockopt(descriptor.number, Int32(level), option, &on, socklen_t(MemoryLayout<Int32>.size))
      }
    }

    try self.init(DNSSocket(adopting: descriptor.release()), isStream: isStream, activity: activity)
  }

  deinit { watcher.remove(socket.number) }

  /// Queues a message for `flush`.
  func send(_ message: [UInt8]) {
    if isStream { output += [UInt8(truncatingIfNeeded: message.count >> 8), UInt8(truncatingIfNeeded: message.count)] }
    output += message
  }

  /// - Returns: false while there is more to send.
  @discardableResult func flush() -> Bool {
    while !output.isEmpty, !isClosed {
      let count: Int = Glibc.send(socket.number, output, output.count, Int32(MSG_NOSIGNAL | MSG_DONTWAIT))
      if count < 0, errno == EAGAIN { return false }
      if count < 0 { isClosed = true } else { output.removeFirst(count) }
    }
    return true
  }

  /// The next message, if all of it has arrived.
  func receive() -> [UInt8]? {
    guard isStream else { return read() }
    while true {
      if let message = takeMessage() { return message }
      guard let more = read() else { return nil }
      input += more
    }
  }

  private func takeMessage() -> [UInt8]? {
    guard input.count >= Self.lengthBytes else { return nil }
    let end: Int = Self.lengthBytes + (Int(input[0]) << 8 | Int(input[1]))
    guard input.count >= end else { return nil }

    defer { input.removeFirst(end) }
    return Array(input[Self.lengthBytes..<end])
  }

  private func read() -> [UInt8]? {
    withUnsafeTemporaryAllocation(byteCount: DNSMessage.maximumBytes, alignment: 1) { buffer -> [UInt8]? in
      let count: Int = recv(socket.number, buffer.baseAddress, buffer.count, Int32(MSG_DONTWAIT))
      if count > 0 { return Array(buffer[..<count]) }
      if count == 0 || errno != EAGAIN { isClosed = true }
      return nil
    }
  }
}
