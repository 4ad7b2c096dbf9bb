internal import Codec
internal import Devices
internal import Glibc
internal import Linux

/// JSON objects, one in a line, over two pipes.
final class LineChannel {
  private let input: FileDescriptor
  private let output: FileDescriptor
  private var buffer: [UInt8] = []

  init(input: consuming FileDescriptor, output: consuming FileDescriptor) {
    self.input = input
    self.output = output
  }

  /// Standard input and output. What NVIDIA's libraries print goes to standard error from now on.
  static func standard() throws(SystemError) -> LineChannel {
    let output = try FileDescriptor.duplicate(of: STDOUT_FILENO)
    dup2(STDERR_FILENO, STDOUT_FILENO)
    signal(SIGPIPE, SIG_IGN)
    return LineChannel(input: try FileDescriptor.duplicate(of: STDIN_FILENO), output: output)
  }

  /// A failed write means that the peer has ended, which `receive` reports.
  func send(_ message: some Record) { try? output.writeAll(JSON.encode(message) + [0x0A]) }

  /// Reads once and returns the lines that are complete; nil at the end of the input.
  func receive() -> [[UInt8]]? {
    guard let bytes = try? input.read(upTo: 16384), !bytes.isEmpty else { return nil }
    buffer += bytes
    guard let end = bytes.lastIndex(of: 0x0A).map({ buffer.count - bytes.count + $0 }) else {
      return buffer.count > DevicePluginProtocol.maximumLineBytes ? nil : []
    }
    defer { buffer.removeFirst(end + 1) }
    return buffer[..<end].split(separator: 0x0A).map(Array.init)
  }

  /// Waits until a channel has input or the deadline of the monotonic clock has passed.
  /// - Returns: for each channel whether `receive` would not block.
  static func wait(for channels: [LineChannel?], until deadline: Int64?) -> [Bool] {
    var polled: [pollfd] = channels.map { pollfd(fd: $0?.input.number ?? -1, events: Int16(POLLIN), revents: 0) }
    let timeout: Int32 =
      deadline.map { Int32(clamping: max($0 - Clock.monotonicNanoseconds + 999_999, 0) / 1_000_000) } ?? -1
    _ = Glibc.poll(&polled, nfds_t(channels.count), timeout)
    return polled.map { $0.revents != 0 }
  }
}

/// Messages for the operator, on the agent's standard error.
final class Warnings {
  private var said: Set<String> = []

  /// Says something once, however often polling runs into it.
  func say(_ message: String) {
    if said.count > 1000 { said = [] }
    guard said.insert(message).inserted else { return }
    try? FileDescriptor.duplicate(of: STDERR_FILENO).writeAll(Array("serai-device-nvidia: \(message)\n".utf8))
  }
}

/// Why a request to the plugin fails, in words for an operator.
struct PluginError: Error, CustomStringConvertible, Equatable {
  let description: String

  init(_ description: String) { self.description = description }
}
