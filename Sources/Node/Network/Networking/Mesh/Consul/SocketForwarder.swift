internal import ConsulAPI
internal import Glibc
internal import Linux
internal import Locks
internal import Net

/// Passes the connections of a Unix socket on to an address of the agent's network, byte for byte. Tasks open few of them, so
/// each direction has a thread.
final class SocketForwarder: Sendable {
  /// Where connections go.
  enum Target: Sendable, Equatable {
    case tcp(ConsulAddress)
    case unix(String)
  }

  private let listener: OpenFile
  private let target: Target
  /// The sockets of the open connections, by the task's end; nil after `stop`.
  private let open: Mutex<[Int32: [OpenFile]]?> = Mutex([:])

  private static let mostConnections: Int = 64
  private static let connectTimeout: Duration = .seconds(120)

  /// Listens until `stop`. Tasks own the directory, so no link in it is followed.
  init(_ name: String, in directory: borrowing FileDescriptor, to target: Target) throws(SystemError) {
    // An earlier agent may have left one. If anything else stays in the way, binding says so.
    try? directory.remove(name)
    listener = OpenFile(try SocketAddress(path: "/proc/self/fd/\(directory.number)/\(name)").listen(backlog: 64))
    self.target = target
    try listener.descriptor.setNonBlocking(false)
    let file: FileDescriptor = try directory.open(beneath: name, [.path, .noFollow])
    guard try file.status().kind == .socket else { throw SystemError("bind", name, .fileExists) }
    guard chmod("/proc/self/fd/\(file.number)", 0o666) == 0 else {
      throw SystemError("chmod", name, Errno(rawValue: errno))
    }
    try DetachedThread.start(named: "consul-socket") { self.acceptAll() }
  }

  /// Ends all connections and threads.
  func stop() {
    let files: [OpenFile] = open.withLock { Array(($0.take() ?? [:]).values.joined()) }
    for file in files + [listener] { shutdown(file.descriptor.number, Int32(SHUT_RDWR)) }
  }

  private func acceptAll() {
    while open.withLock({ $0 != nil }) {
      let number: Int32 = accept(listener.descriptor.number, nil, nil)
      guard number >= 0 else {
        // No descriptor is left, or it is stopping.
        Clock.sleep(nanoseconds: 50_000_000)
        continue
      }
      let task = OpenFile(FileDescriptor(adopting: number))
      // No child of the agent is to keep it open.
      try? task.descriptor.setCloseOnExec(true)
      let isAdmitted: Bool = open.withLock { open in
        guard let count = open?.count, count < Self.mostConnections else { return false }
        open?[number] = [task]
        return true
      }
      // The C library's default stack, because a name may be looked up.
      if isAdmitted, (try? DetachedThread.start(named: "consul-socket", stackBytes: 0) { self.serve(task) }) == nil {
        open.withLock { $0?[number] = nil }
      }
    }
  }

  private func serve(_ task: OpenFile) {
    defer { open.withLock { $0?[task.descriptor.number] = nil } }
    // The task sees a closed connection, as it would with a Consul that is away.
    guard let far = connectToTarget(), open.withLock({ $0?[task.descriptor.number]?.append(far) }) != nil else {
      return
    }
    let answered = Semaphore()
    do throws(SystemError) {
      try DetachedThread.start(named: "consul-socket") {
        Self.copy(from: far, to: task)
        answered.signal()
      }
    } catch { return }
    Self.copy(from: task, to: far)
    answered.wait()
  }

  private static func copy(from source: OpenFile, to sink: OpenFile) {
    var buffer = [UInt8](repeating: 0, count: 16 << 10)
    defer { shutdown(sink.descriptor.number, Int32(SHUT_WR)) }
    while true {
      let count: Int = recv(source.descriptor.number, &buffer, buffer.count, 0)
      if count < 0, errno == EINTR { continue }
      if count <= 0 { return }
      var sent: Int = 0
      while sent < count {
        let rest = Array(buffer[sent..<count])
        let taken: Int = send(sink.descriptor.number, rest, rest.count, Int32(MSG_NOSIGNAL))
        if taken < 0, errno != EINTR { return }
        sent += max(taken, 0)
      }
    }
  }

  private func connectToTarget() -> OpenFile? {
    let addresses: [SocketAddress]? =
      switch target {
      case .unix(let path): try? [SocketAddress(path: path)]
      case .tcp(let address): try? SocketAddress.resolve(address.address, port: UInt16(clamping: address.port))
      }
    for address in addresses ?? [] {
      guard let socket = try? OpenFile(address.dial(timeout: Self.connectTimeout)) else { continue }
      if (try? socket.descriptor.setNonBlocking(false)) != nil { return socket }
    }
    return nil
  }

}

extension SocketForwarder.Target {
  /// Reads `host`, `host:port`, a URL or `unix:///path`.
  init(_ text: String, defaultPort: Int) {
    if text.hasPrefix("unix://") {
      self = .unix(String(text.dropFirst("unix://".count)))
    } else {
      self = .tcp(ConsulAddress(parsing: URLParts(text).hostAndPort, defaultPort: defaultPort))
    }
  }
}
