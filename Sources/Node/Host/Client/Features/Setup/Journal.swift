internal import Glibc
internal import Linux
internal import LogForwarding
internal import Net

/// Sends lines to systemd's journal through its native protocol: one datagram of fields for each entry.
struct Journal: Sendable {
  static let socketPath: String = "/run/systemd/journal/socket"
  /// A longer line becomes several entries, as with Docker.
  private static let longestLine: Int = 16 << 10

  private var socket: OpenFile?
  /// The encoded fields that every entry has.
  private let header: [UInt8]
  private var line: [UInt8] = []

  init(fields: [String: String]) {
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

    while let failure = send(entry), failure != .messageTooLong {
      try await Task.sleep(for: .milliseconds(failure == .wouldBlock ? 5 : 1000))
    }
  }

  /// Dials anew after a failure, because a journal that has restarted has another socket.
  private mutating func send(_ entry: [UInt8]) -> Errno? {
    do throws(SystemError) {
      if socket == nil { socket = OpenFile(try SocketAddress(path: Self.socketPath).startDial(.datagram)) }
      _ = try socket?.descriptor.write(entry, from: 0)
      return nil
    } catch {
      if error.errno != .wouldBlock { socket = nil }
      return error.errno
    }
  }
}
