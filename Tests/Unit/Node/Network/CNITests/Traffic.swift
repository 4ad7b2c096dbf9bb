import Glibc
import Linux
import Net
import Netlink
import Testing

/// A socket in a test's namespace.
final class TestSocket {
  let number: Int32

  init(in namespace: NetworkNamespace, family: Int32, type: __socket_type, protocol: Int32 = 0) throws {
    let flags = Int32(type.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue)
    number = try namespace.run { socket(family, flags, `protocol`) }
    try #require(number >= 0)
  }

  deinit { close(number) }

  /// A client that is connected, or connecting, to `address`.
  static func client(
    in namespace: NetworkNamespace, to address: String, _ port: UInt16, udp: Bool, from source: String? = nil
  )
    throws -> TestSocket
  {
    let client = try TestSocket(
      in: namespace, family: address.contains(":") ? AF_INET6 : AF_INET, type: udp ? SOCK_DGRAM : SOCK_STREAM)
    if let source { try #require(try withAddress(source, 0) { bind(client.number, $0, $1) } == 0) }
    _ = try withAddress(address, port) { connect(client.number, $0, $1) }
    return client
  }

  static func withAddress(_ text: String, _ port: UInt16, _ body: (UnsafePointer<sockaddr>, socklen_t) -> Int32) throws
    -> Int32
  {
    let address = try #require(IPAddress(text))
    let family = withUnsafeBytes(of: UInt16(address.isIPv6 ? AF_INET6 : AF_INET)) { Array($0) }
    let padding = [UInt8](repeating: 0, count: 4)
    let head: [UInt8] = family + [UInt8(port >> 8), UInt8(port & 0xff)]
    return withRawAddress(
      head + (address.isIPv6 ? padding + address.bytes + padding : address.bytes + padding + padding), body)
  }

  static func withRawAddress(_ bytes: [UInt8], _ body: (UnsafePointer<sockaddr>, socklen_t) -> Int32) -> Int32 {
    bytes.withUnsafeBytes { raw in
      raw.baseAddress.map { body($0.assumingMemoryBound(to: sockaddr.self), socklen_t(raw.count)) } ?? -1
    }
  }

  func isReadable(within milliseconds: Int32) -> Bool {
    var watched = pollfd(fd: number, events: Int16(POLLIN), revents: 0)
    return Glibc.poll(&watched, 1, milliseconds) == 1 && watched.revents & Int16(POLLIN) != 0
  }

  func send(_ bytes: [UInt8]) { Glibc.send(number, bytes, bytes.count, Int32(MSG_NOSIGNAL)) }

  func receive(within milliseconds: Int32) -> [UInt8]? {
    var buffer = [UInt8](repeating: 0, count: 2048)
    guard isReadable(within: milliseconds) else { return nil }
    let count = recv(number, &buffer, buffer.count, 0)
    return count < 0 ? nil : Array(buffer[..<count])
  }
}

/// Listens on a TCP and a UDP port, for both families.
final class Server {
  private let tcp: TestSocket
  private let udp: TestSocket
  /// Packets between namespaces are delivered within the sender's system call, so what has not come by now was dropped.
  private static let briefly: Int32 = 150

  init(in namespace: NetworkNamespace, port: UInt16 = 80, address: String = "::") throws {
    let family = address.contains(":") ? AF_INET6 : AF_INET
    tcp = try TestSocket(in: namespace, family: family, type: SOCK_STREAM)
    udp = try TestSocket(in: namespace, family: family, type: SOCK_DGRAM)
    var on: Int32 = 1
    setsockopt(tcp.number, SOL_SOCKET, SO_REUSEADDR, &on, 4)
    for socket in [tcp, udp] {
      try #require(try TestSocket.withAddress(address, port) { bind(socket.number, $0, $1) } == 0)
    }
    listen(tcp.number, 16)
  }

  /// The client's address as the server sees it, once TCP has connected and a UDP datagram has been answered.
  func sees(_ client: NetworkNamespace, at address: String, _ port: UInt16) throws -> String? {
    let connection = try TestSocket.client(in: client, to: address, port, udp: false)
    defer { withExtendedLifetime(connection) {} }
    guard tcp.isReadable(within: 5000) else { return nil }
    close(accept(tcp.number, nil, nil))
    return echo(try TestSocket.client(in: client, to: address, port, udp: true))
  }

  func answers(_ client: NetworkNamespace, at address: String, _ port: UInt16) throws -> Bool {
    try sees(client, at: address, port) != nil
  }

  /// Whether neither a connection nor a datagram arrives.
  func isUnreachable(from client: NetworkNamespace, at address: String, _ port: UInt16, source: String? = nil) throws
    -> Bool
  {
    let sockets = try [false, true].map { try TestSocket.client(in: client, to: address, port, udp: $0, from: source) }
    defer { withExtendedLifetime(sockets) {} }
    sockets[1].send([1])
    return !udp.isReadable(within: Self.briefly) && !tcp.isReadable(within: 0)
  }

  /// Sends a datagram from `client` and back. Returns the client's address as the server saw it.
  func echo(_ client: TestSocket) -> String? {
    // The first attempt may only collect the error of an earlier datagram.
    for _ in 0..<2 where !udp.isReadable(within: 0) {
      client.send([7])
      _ = udp.isReadable(within: 2000)
    }
    var peer = [UInt8](repeating: 0, count: MemoryLayout<sockaddr_in6>.size)
    var length = socklen_t(peer.count)
    var byte: UInt8 = 0
    let bytes: [UInt8] = peer.withUnsafeMutableBytes { raw in
      let address = raw.baseAddress?.assumingMemoryBound(to: sockaddr.self)
      guard recvfrom(udp.number, &byte, 1, 0, address, &length) == 1 else { return [] }
      sendto(udp.number, &byte, 1, 0, address, length)
      return Array(length == 16 ? raw[4..<8] : raw[8..<24])
    }
    guard !bytes.isEmpty, client.receive(within: 5000) == [7] else { return nil }
    let isMapped = bytes.starts(with: [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff])
    return IPAddress(bytes: isMapped ? Array(bytes.suffix(4)) : bytes)?.description
  }
}

extension TestSocket {
  /// Sends and receives whole Ethernet frames on `eth0`.
  static func frames(in namespace: NetworkNamespace) throws -> TestSocket {
    let socket = try TestSocket(in: namespace, family: AF_PACKET, type: SOCK_RAW)
    let index = try #require(try namespace.routeSocket().link(named: "eth0")).index
    // struct sockaddr_ll with ETH_P_ALL.
    var address: [UInt8] = withUnsafeBytes(of: UInt16(AF_PACKET)) { Array($0) } + [0, 3]
    address += withUnsafeBytes(of: index) { Array($0) } + [UInt8](repeating: 0, count: 12)
    try #require(withRawAddress(address) { bind(socket.number, $0, $1) } == 0)
    return socket
  }
}
