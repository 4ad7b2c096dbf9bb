internal import Codec
internal import Glibc
internal import Linux
internal import Net

/// A connection in the QEMU Machine Protocol: one JSON object in each line. Blocks.
///
/// The task controls the socket's name and what it answers, so no link is followed, and time and bytes are bounded.
struct QMPConnection: ~Copyable {
  /// In the task's directory.
  static let socketName: String = "qmp.sock"

  private let socket: FileDescriptor
  private let deadline: Int64 = Clock.monotonicNanoseconds + 10_000_000_000
  private var input: [UInt8] = []
  private var bytesLeft: Int = 1 << 20

  /// Sends the guest an ACPI power button event.
  static func pressPowerButton(in taskDirectory: String) throws(DriverError) {
    do throws(SystemError) {
      var connection = try QMPConnection(in: taskDirectory)
      try connection.read(until: "QMP")
      try connection.execute("qmp_capabilities")
      try connection.execute("system_powerdown")
    } catch {
      throw DriverError(.system, "press the guest's power button: \(error)")
    }
  }

  private init(in directory: String) throws(SystemError) {
    let file = try FileDescriptor.open(directory, [.path, .directory, .noFollow]).open(
      beneath: Self.socketName, [.path])
    let socket: FileDescriptor = try SocketAddress(socketFile: file).startDial()
    try file.close()
    self.socket = socket
  }

  private mutating func execute(_ command: String) throws(SystemError) {
    let line: [UInt8] = JSON.encode(["execute": .string(command)] as JSONObject) + [0x0A]
    guard send(socket.number, line, line.count, Int32(MSG_NOSIGNAL)) == line.count else {
      throw SystemError("send", command, Errno(rawValue: errno))
    }
    try read(until: "return")
  }

  /// Skips events until a message has that member.
  private mutating func read(until member: String) throws(SystemError) {
    while Clock.monotonicNanoseconds < deadline, bytesLeft > 0 {
      if let end = input.firstIndex(of: 0x0A) {
        let message: JSONValue? = try? JSON.decode(JSONValue.self, from: Array(input[..<end]))
        input.removeFirst(end + 1)
        if message?[member] != nil { return }
        guard message?["event"] != nil else { throw SystemError("read", Self.socketName, .protocolError) }
      } else if try !Linux.poll(socket, .readable, timeoutMilliseconds: 200).isEmpty {
        let bytes: [UInt8] = try socket.read(upTo: 4096)
        if bytes.isEmpty { throw SystemError("read", Self.socketName, .connectionReset) }
        input += bytes
        bytesLeft -= bytes.count
      }
    }
    throw SystemError("read", Self.socketName, .timedOut)
  }
}
