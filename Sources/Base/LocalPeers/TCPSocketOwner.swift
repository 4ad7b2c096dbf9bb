internal import Glibc
internal import Linux
internal import Locks
public import Net

/// A TCP socket of this network namespace, as sock_diag(7) reports it.
public struct TCPSocketOwner: Sendable {
  /// The user who made the socket.
  public let uid: UInt32
  private let inode: UInt32

  /// The socket that is bound to `local` and connected to `remote`. Nil if there is none, or the kernel cannot tell.
  public init?(connectedFrom local: SocketAddress, to remote: SocketAddress) {
    self.init(local: local, remote: remote, state: Diag.established)
  }

  /// The socket that takes connections to `address`.
  public init?(listeningAt address: SocketAddress) {
    // No connection has the same address and port at both ends, so the kernel goes on to the listeners.
    self.init(local: address, remote: address, state: Diag.listening)
  }

  private init?(local: SocketAddress, remote: SocketAddress, state: UInt8) {
    guard let answer = Diag.ask(local: local, remote: remote), answer[Diag.stateOffset] == state else { return nil }
    uid = answer.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: Diag.uidOffset, as: UInt32.self) }
    inode = answer.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: Diag.inodeOffset, as: UInt32.self) }

    // A socket that was closed has no inode, and shows as root's.
    guard inode != 0 else { return nil }
  }

  /// A process of the socket's user that has it open. Nil also if we may not read that user's descriptors. Blocks.
  public func holder() -> LocalProcess? {
    // A script makes one connection after another, and a command is among the newest processes.
    let last = Self.lastHolder.load(ordering: .relaxed)
    if let process = holder(last) { return process }

    for pid in Self.processesNewestFirst() where pid != last {
      guard let process = holder(pid) else { continue }
      Self.lastHolder.store(pid, ordering: .relaxed)
      return process
    }
    return nil
  }

  private static let lastHolder: Atomic<Int32> = Atomic(0)
  private static let lastDescriptor: Atomic<Int32> = Atomic(0)
  /// How many descriptors from `lastDescriptor` on are tried before all are listed.
  private static let guessedDescriptors: Int32 = 4

  /// The process, if it is the socket's user's and has it open.
  private func holder(_ pid: Int32) -> LocalProcess? {
    // Each call fails for a process that has ended.
    guard (try? FileStatus.of("/proc/\(pid)"))?.uid == uid,
      let folder = try? FileDescriptor.open("/proc/\(pid)/fd", [.readOnly, .directory])
    else { return nil }

    let link = "socket:[\(inode)]"
    func isSocket(_ descriptor: Int32) -> Bool { (try? folder.readSymbolicLink(String(descriptor))) == link }

    // The connections of a pool have neighbouring descriptors. To list all for each would cost the square of their number.
    let last = Self.lastDescriptor.load(ordering: .relaxed)
    let guessed = (last..<last + Self.guessedDescriptors).first(where: isSocket)
    guard let descriptor = guessed ?? (try? folder.entries())?.compactMap({ Int32($0.name) }).last(where: isSocket)
    else { return nil }
    Self.lastDescriptor.store(descriptor, ordering: .relaxed)

    // The folder belongs to a process and not to its id. So the second look shows that the id has not been reused meanwhile.
    guard let process = LocalProcess(pid: pid), process.uid == uid, isSocket(descriptor) else { return nil }
    return process
  }

  /// Process ids wrap around, so this is only the likely order.
  private static func processesNewestFirst() -> [Int32] {
    let entries = try? FileDescriptor.open("/proc", [.readOnly, .directory]).entries()
    return (entries ?? []).compactMap { Int32($0.name) }.sorted(by: >)
  }
}

/// One exact lookup. The numbers are those of linux/netlink.h, linux/sock_diag.h and linux/inet_diag.h.
private enum Diag {
  static let established: UInt8 = 1
  static let listening: UInt8 = 10

  // Offsets in a `nlmsghdr` that is followed by an `inet_diag_msg`.
  static let typeOffset: Int = 4
  static let stateOffset: Int = 17
  static let uidOffset: Int = 80
  static let inodeOffset: Int = 84
  static let answerBytes: Int = 88

  private static let netlinkSockDiag: Int32 = 4
  private static let sockDiagByFamily: UInt16 = 20
  private static let requestFlag: UInt16 = 1
  private static let addressBytes: Int = 16
  private static let requestBytes: UInt32 = 72

  /// The kernel's answer, of `answerBytes` bytes; nil for an error.
  static func ask(local: SocketAddress, remote: SocketAddress) -> [UInt8]? {
    let type = Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue)
    let channel = socket(AF_NETLINK, type, netlinkSockDiag)
    guard channel >= 0 else { return nil }
    defer { close(channel) }

    // The kernel answers within `send`. `recv` cuts off the attributes, which are not needed.
    var answer = [UInt8](repeating: 0, count: answerBytes)
    guard let request = request(local: local, remote: remote), send(channel, request, request.count, 0) > 0,
      recv(channel, &answer, answerBytes, 0) == answerBytes
    else { return nil }
    return answer[typeOffset...].starts(with: bytes(sockDiagByFamily)) ? answer : nil
  }

  /// A `nlmsghdr` and an `inet_diag_req_v2`.
  private static func request(local: SocketAddress, remote: SocketAddress) -> [UInt8]? {
    guard let localIP = IPAddress(local.host), let remoteIP = IPAddress(remote.host), localIP.family == remoteIP.family
    else { return nil }

    let padding = [UInt8](repeating: 0, count: addressBytes - localIP.bytes.count)
    let source = localIP.bytes + padding
    let destination = remoteIP.bytes + padding

    let sequenceAndSender = bytes(UInt64(0))
    let allStates = bytes(UInt32.max)
    let anyInterface = bytes(UInt32(0))
    let noCookie = bytes(UInt64.max)
    let fields: [[UInt8]] = [
      bytes(requestBytes), bytes(sockDiagByFamily), bytes(requestFlag), sequenceAndSender,
      [localIP.family.number, UInt8(IPPROTO_TCP), 0, 0], allStates,
      bytes(local.port.bigEndian), bytes(remote.port.bigEndian), source, destination, anyInterface, noCookie,
    ]
    let request = Array(fields.joined())
    assert(request.count == requestBytes)
    return request
  }

  private static func bytes(_ number: some FixedWidthInteger) -> [UInt8] { withUnsafeBytes(of: number) { Array($0) } }
}
