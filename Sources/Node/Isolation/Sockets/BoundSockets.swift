internal import CSocketRights
public import Linux

/// The Unix sockets of this network namespace that are bound to files. Asking connects to none of them.
public struct BoundSockets {
  private let all: [serai_bound_socket]

  /// Those that exist now; none on a kernel without sock_diag(7).
  public init() {
    all = Array(unsafeUninitializedCapacity: 1 << 16) { buffer, count in
      count = max(Int(serai_bound_sockets(buffer.baseAddress, Int32(buffer.count))), 0)
    }
  }

  /// The host's id of the user who serves a socket file; nil when nobody does.
  public func server(of file: borrowing FileDescriptor) -> UInt32? {
    guard let status = try? file.status(), let type = try? file.fileSystem().type else { return nil }
    // Btrfs and overlays tell stat(2) other device numbers than their own.
    let hidesDevice: Bool = [0x9123_683e, 0x794c_7630].contains(type)
    return all.first { socket in
      socket.inode == UInt32(truncatingIfNeeded: status.inode)
        && (hidesDevice || socket.device == status.device)
    }?.uid
  }
}
