public import CNet
public import Linux

/// What a socket is bound or connected to: an IP address with a port, or a Unix socket.
public struct SocketAddress: Sendable, CustomStringConvertible {
  /// For the calls of `CNet`.
  public var native: serai_net_address = serai_net_address()

  /// Takes what a call of `CNet` has filled in.
  public init(_ native: serai_net_address) { self.native = native }

  /// An IP address and a port.
  public init(_ address: IPAddress, port: UInt16) {
    var bytes: UInt128 = address.networkOrder
    serai_net_address_ip(&native, Int32(address.family.number), &bytes, port)
  }

  /// Nil if `host` is not a numeric address as `IPAddress` reads it.
  public init?(host: String, port: UInt16) {
    guard let address = IPAddress(host) else { return nil }
    self.init(address, port: port)
  }

  /// A Unix socket's file, or a name in the abstract namespace.
  /// - Throws: EINVAL for an empty path, ENAMETOOLONG beyond 107 bytes.
  public init(path: String, isAbstract: Bool = false) throws(SystemError) {
    try check(serai_net_address_unix(&native, path, isAbstract), "address", path)
  }

  /// The Unix socket that `file` was opened on with `O_PATH`, however long its path is. Valid while `file` is open.
  public init(socketFile file: borrowing FileDescriptor) {
    _ = serai_net_address_unix(&native, "/proc/self/fd/\(file.number)", false)
  }

  /// The address that a socket is bound to.
  public init(boundTo socket: Int32) throws(SystemError) {
    try check(serai_net_socket_name(socket, &native), "getsockname", "")
  }

  /// Nil for a Unix socket. An IPv4 address that is mapped into IPv6 is given as IPv4.
  public var ip: IPAddress? {
    var bytes: UInt128 = 0
    let count: Int32 = withUnsafePointer(to: native) { serai_net_address_bytes($0, &bytes) }
    return count == 0 ? nil : IPAddress(count == 4 ? .ipv4 : .ipv6, networkOrder: bytes).unmapped
  }

  /// The text of `ip`; empty for a Unix socket.
  public var host: String { ip?.description ?? "" }
  /// 0 for a Unix socket.
  public var port: UInt16 { withUnsafePointer(to: native) { serai_net_address_port($0) } }

  /// `host:port`, or the path of a Unix socket.
  public var description: String {
    if let ip { return hostPort(ip.description, port) }
    return withUnsafePointer(to: native) { String(cString: serai_net_address_path($0)) }
  }

  var family: Int32 { withUnsafePointer(to: native) { serai_net_address_family($0) } }
}

/// A name that could not be resolved.
public struct LookupError: Error, Equatable, Sendable, CustomStringConvertible {
  /// The name.
  public let host: String
  /// What the C library says.
  public let reason: String

  /// With what to check.
  public var description: String {
    "looking up \(host) failed: \(reason); is the name right, and does DNS work on this host?"
  }
}

/// Throws a shim's -errno.
@discardableResult
func check(_ result: Int32, _ operation: String, _ object: @autoclosure () -> String) throws(SystemError) -> Int32 {
  guard result >= 0 else { throw SystemError(operation, object(), Errno(rawValue: -result)) }
  return result
}
