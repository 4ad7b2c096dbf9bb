internal import Glibc
internal import Linux
internal import LogForwarding

/// Sends lines to systemd's journal through its native protocol: one datagram of fields for each entry.
struct Journal: Sendable {
  static let socketPath: String = "/run/systemd/journal/socket"
  /// A longer line becomes several entries, as with Docker.
  private static let longestLine: Int = 16 << 10

  private let socket: OpenFile
  /// The encoded fields that every entry has.
  private let header: [UInt8]
  private var line: [UInt8] = []

  init(fields: [String: String]) throws(SystemError) {
    let type: UInt32 = SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue
    let number: Int32 = Glibc.socket(AF_UNIX, Int32(type), 0)
    guard number >= 0 else { throw SystemError("socket", Self.socketPath, Errno(rawValue: errno)) }
    socket = OpenFile(FileDescriptor(adopting: number))
    header = fields.sorted { $0.key < $1.key }.flatMap { JournalFormat.field($0.key, $0.value.utf8) }
  }

  /// Sends the lines that `bytes` complete.
  mutating func write(_ bytes: [UInt8]) async throws {
    for byte in bytes {
      if byte == UInt8(ascii: "\n") || line.count == Self.longestLine { try await sendLine() }
      if byte != UInt8(ascii: "\n") { line.append(byte) }
    }
  }

  /// Sends a last line that has no line end.
  mutating func finish() async throws {
    if !line.isEmpty { try await sendLine() }
  }

  /// Waits while the journal is busy or restarting; the log files hold the rest meanwhile.
  private mutating func sendLine() async throws {
    let entry: [UInt8] = header + JournalFormat.field("MESSAGE", line)
    line.removeAll(keepingCapacity: true)
    // An unconnected datagram socket cannot be polled for room at the receiver.
    while let failure = send(entry), failure != .messageTooLong {
      try await Task.sleep(for: .milliseconds(failure == .wouldBlock ? 5 : 1000))
    }
  }

  private func send(_ entry: [UInt8]) -> Errno? {
    var address: sockaddr_un = sockaddr_un()
    address.sun_family = sa_family_t(AF_UNIX)
    withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: Self.socketPath.utf8) }
    return withUnsafePointer(to: &address) { pointer in
      pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { target in
        let size: socklen_t = socklen_t(MemoryLayout<sockaddr_un>.size)
        let sent: Int = sendto(socket.descriptor.number, entry, entry.count, 0, target, size)
        return sent < 0 ? Errno(rawValue: errno) : nil
      }
    }
  }
}
