internal import Glibc
internal import Linux
package import Net

/// A mapped port that address translation cannot serve, because the container has no address of its family.
package struct RelayedPort: Equatable, Sendable {
  /// TCP, or else UDP.
  package var isStream: Bool
  package var listener: HostPort
  package var target: HostPort

  /// The mappings on a specific host address that cannot be translated to any of `addresses`.
  package static func all(of mappings: [PortMapping], to addresses: [IPAddress]) -> [RelayedPort] {
    guard let target = addresses.first else { return [] }
    return mappings.compactMap { mapping in
      // The kernel never routes from ::1.
      guard mapping.transport != .sctp, let host = mapping.specificAddress,
        host.isIPv6 && host.isLoopback || !addresses.contains(where: { $0.family == host.family })
      else { return nil }
      return RelayedPort(
        isStream: mapping.transport == .tcp, listener: HostPort(host: "\(host)", port: mapping.hostPort),
        target: HostPort(host: "\(target)", port: mapping.containerPort))
    }
  }

  /// As an argument of `serai-cni relay`.
  package var argument: String { "\(isStream ? "tcp" : "udp"),\(listener),\(target)" }
}

/// `serai-cni relay LOCK PORT…`: copies the connections and datagrams of some ports, on one thread.
///
/// It holds a record lock on the file `LOCK`, by which an agent finds it, and ends when that file is removed.
package final class PortRelay {
  /// What it prints once it listens.
  package static let readyMarker: String = "ready\n"
  /// The most TCP connections, and the most UDP peers.
  private static let maximumFlows: Int = 4096
  /// Nanoseconds after which a silent UDP peer is forgotten.
  private static let datagramLifetime: Int64 = 90_000_000_000
  private static let changes: EventQueue.Interest = [.readable, .writable, .edgeTriggered]

  /// One end of a TCP connection.
  private struct End {
    let peer: Int32
    var isConnected: Bool
    /// Read from it, and not yet written to the peer.
    var unsent: ArraySlice<UInt8> = []
    var hasEnded: Bool = false
  }

  private struct Sender: Hashable {
    let listener: Int32
    /// Its `sockaddr`.
    let address: [UInt8]
  }

  private let queue: EventQueue
  private var listeners: [Int32: (isStream: Bool, target: SocketAddress)] = [:]
  private var ends: [Int32: End] = [:]
  /// By the socket that is connected to the container for them.
  private var senders: [Int32: (sender: Sender, lastUsed: Int64)] = [:]
  private var sockets: [Sender: Int32] = [:]
  private var buffer: [UInt8] = [UInt8](repeating: 0, count: 1 << 16)
  /// Closed after the current batch of events, so that no later event of the batch meets a reused number.
  private var finished: [Int32] = []

  private init() throws(SystemError) { queue = try EventQueue() }

  /// The process that holds the lock; nil if none does.
  package static func holder(ofLock path: String) -> Int32? {
    guard let file = try? FileDescriptor.open(path, [.noFollow]) else { return nil }
    var lock: flock = wholeFile
    return fcntl(file.number, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK ? lock.l_pid : nil
  }

  private static var wholeFile: flock {
    var lock: flock = flock()
    lock.l_type = Int16(F_WRLCK)
    return lock
  }

  static func run(lock path: String, ports: [String]) throws {
    let file: FileDescriptor = try FileDescriptor.open(path, [.writeOnly, .create, .noFollow], permissions: 0o600)
    var lock: flock = wholeFile
    guard fcntl(file.number, F_SETLK, &lock) == 0 else { throw SystemError("lock", path, Errno(rawValue: errno)) }
    let relay: PortRelay = try PortRelay()
    for port in ports { try relay.listen(port) }
    try detach()
    try FileDescriptor.duplicate(of: 1).writeAll(Array(readyMarker.utf8))
    var nextSweep: Int64 = 0
    while true {
      for event in try relay.queue.wait(timeoutMilliseconds: 5000) { relay.handle(Int32(clamping: event.token)) }
      let now: Int64 = Clock.monotonicNanoseconds
      if now >= nextSweep {
        if try file.status().links == 0 { return }
        relay.forgetSenders(before: now - datagramLifetime)
        nextSweep = now + 4_000_000_000
      }
      while let socket = relay.finished.popLast() { close(socket) }
    }
  }

  /// Leaves the agent's service, which systemd empties when it stops, and gives up root.
  private static func detach() throws(SystemError) {
    if getenv("INVOCATION_ID") != nil {
      for hierarchy in ["", "/unified", "/systemd"] {
        try? Files.writeControl("/sys/fs/cgroup\(hierarchy)/cgroup.procs", "0")
      }
    }
    CurrentProcess.ignoreBrokenPipes()
    let files: UInt64 = try CurrentProcess.limit(Int32(RLIMIT_NOFILE.rawValue)).hard
    try CurrentProcess.setLimit(Int32(RLIMIT_NOFILE.rawValue), soft: files, hard: files)
    try CurrentProcess.changeDirectory("/")
    try CurrentProcess.setGroups([])
    try CurrentProcess.setGroup(65534)
    try CurrentProcess.setUser(65534)
  }

  private func listen(_ argument: String) throws {
    let parts: [String] = argument.split(separator: ",").map(String.init)
    let places: [SocketAddress] = parts.dropFirst().compactMap { HostPort($0) }
      .compactMap { SocketAddress(host: $0.host, port: $0.port) }
    guard parts.count == 3, places.count == 2, ["tcp", "udp"].contains(parts[0]) else {
      throw CNIError(.invalidConfiguration, "\(quoted(argument)) is not like \"tcp,[fd00::1]:80,10.0.0.2:8080\"")
    }
    // IP_FREEBIND: like a rule, the port does not depend on whether the host has the address yet.
    func bindFreely(_ socket: Int32) { Self.enable(Int32(IPPROTO_IP), 15, on: socket) }
    let isStream: Bool = parts[0] == "tcp"
    let socket: Int32 =
      try isStream
      ? places[0].listen(prepare: bindFreely).release() : places[0].bind(.datagram, prepare: bindFreely).release()
    listeners[socket] = (isStream, places[1])
    try queue.add(socket, .readable, token: UInt64(socket))
  }

  private static func enable(_ level: Int32, _ option: Int32, on socket: Int32) {
    var on: Int32 = 1
    setsockopt(socket, level, option, &on, 4)
  }

  private func handle(_ socket: Int32) {
    if let (isStream, target) = listeners[socket] {
      return isStream ? accept(on: socket, for: target) : takeDatagram(on: socket, for: target)
    }
    if let sender = senders[socket]?.sender { return takeReply(on: socket, for: sender) }
    guard let peer = ends[socket]?.peer else { return }
    ends[socket]?.isConnected = true
    guard ends[peer]?.isConnected == true else { return }
    let isIntact: Bool = copy(from: socket) && copy(from: peer)
    guard !isIntact || [socket, peer].allSatisfy({ ends[$0]?.hasEnded == true }) else { return }
    for end in [socket, peer] {
      // A reset is passed on, so that a cut stream does not look complete.
      var reset: linger = linger(l_onoff: 1, l_linger: 0)
      if !isIntact { setsockopt(end, SOL_SOCKET, SO_LINGER, &reset, socklen_t(MemoryLayout<linger>.size)) }
      ends[end] = nil
      finished.append(end)
    }
  }

  // MARK: - TCP

  private func accept(on listener: Int32, for target: SocketAddress) {
    let client: Int32 = Glibc.accept(listener, nil, nil)
    // Without a free descriptor the listener stays readable.
    guard client >= 0 else { return Clock.sleep(nanoseconds: errno == EMFILE ? 10_000_000 : 0) }
    guard ends.count < 2 * Self.maximumFlows, fcntl(client, F_SETFL, O_NONBLOCK) == 0,
      let server = try? target.startDial().release()
    else { return finished.append(client) }
    do throws(SystemError) {
      for socket in [client, server] {
        Self.enable(Int32(IPPROTO_TCP), TCP_NODELAY, on: socket)
        Self.enable(SOL_SOCKET, SO_KEEPALIVE, on: socket)
        try queue.add(socket, Self.changes, token: UInt64(socket))
      }
      (ends[client], ends[server]) = (End(peer: server, isConnected: true), End(peer: client, isConnected: false))
    } catch {
      finished += [client, server]
    }
  }

  /// Copies what can be copied now. Returns false when either end has failed.
  private func copy(from socket: Int32) -> Bool {
    guard var end = ends[socket], !end.hasEnded else { return true }
    defer { ends[socket] = end }
    for _ in 0..<32 {
      if end.unsent.isEmpty {
        let count: Int = recv(socket, &buffer, 1 << 16, 0)
        guard count > 0 else {
          end.hasEnded = count == 0
          return count == 0 ? shutdown(end.peer, Int32(SHUT_WR)) == 0 || errno == ENOTCONN : errno == EAGAIN
        }
        end.unsent = ArraySlice(Array(buffer[..<count]))
      }
      let sent: Int = end.unsent.withUnsafeBytes { send(end.peer, $0.baseAddress, $0.count, 0) }
      guard sent >= 0 else { return errno == EAGAIN }
      end.unsent = sent == end.unsent.count ? [] : end.unsent.dropFirst(sent)
    }
    // Others have their turn. This makes the kernel report the peer again if it can still be written to.
    return (try? queue.modify(end.peer, Self.changes, token: UInt64(end.peer))) != nil
  }

  // MARK: - UDP

  private func takeDatagram(on listener: Int32, for target: SocketAddress) {
    var address: [UInt8] = [UInt8](repeating: 0, count: MemoryLayout<sockaddr_in6>.size)
    var size: socklen_t = socklen_t(address.count)
    let count: Int = address.withUnsafeMutableBytes {
      recvfrom(listener, &buffer, 1 << 16, 0, $0.baseAddress?.assumingMemoryBound(to: sockaddr.self), &size)
    }
    guard count >= 0 else { return }
    let sender: Sender = Sender(listener: listener, address: Array(address.prefix(Int(size))))
    if sockets[sender] == nil {
      // Half of the peers make room at once, so that this is rare.
      if sockets.count >= Self.maximumFlows {
        forgetSenders(before: senders.values.map(\.lastUsed).sorted()[senders.count / 2] + 1)
      }
      guard let socket = try? target.startDial(.datagram).release() else { return }
      guard (try? queue.add(socket, .readable, token: UInt64(socket))) != nil else { return finished.append(socket) }
      sockets[sender] = socket
    }
    guard let socket = sockets[sender] else { return }
    senders[socket] = (sender, Clock.monotonicNanoseconds)
    send(socket, buffer, count, 0)
  }

  private func takeReply(on socket: Int32, for sender: Sender) {
    let count: Int = recv(socket, &buffer, 1 << 16, 0)
    guard count >= 0 else { return }
    senders[socket]?.lastUsed = Clock.monotonicNanoseconds
    _ = sender.address.withUnsafeBytes {
      sendto(
        sender.listener, buffer, count, 0, $0.baseAddress?.assumingMemoryBound(to: sockaddr.self), socklen_t($0.count))
    }
  }

  private func forgetSenders(before time: Int64) {
    for (socket, entry) in senders where entry.lastUsed < time {
      (senders[socket], sockets[entry.sender]) = (nil, nil)
      finished.append(socket)
    }
  }
}
