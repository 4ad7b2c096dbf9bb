internal import CSocketRights
public import Linux

/// The Unix sockets that are bound to files. Asking connects to none of them.
public struct BoundSockets {
  private let all: [serai_bound_socket]

  /// Those of this network namespace; none on a kernel without sock_diag(7).
  public init() { all = Self.list() }

  private init(all: [serai_bound_socket]) { self.all = all }

  /// Those of the other network namespaces that processes are in, as many as a second allows. Blocks.
  public static func ofOtherNetworks() -> BoundSockets {
    // Only the thread writes it, and it is read after the join.
    nonisolated(unsafe) var found: [serai_bound_socket] = []
    // The thread ends in the last namespace that it has entered.
    let thread: JoinableThread? = try? JoinableThread(named: "sockets") {
      let deadline: Int64 = Clock.monotonicNanoseconds + 1_000_000_000
      var seen: Set<UInt64?> = [nil, try? FileStatus.of("/proc/thread-self/ns/net").inode]
      for process in (try? FileDescriptor.open("/proc", .directory).entries()) ?? [] where Int32(process.name) != nil {
        let path: String = "/proc/\(process.name)/ns/net"
        guard Clock.monotonicNanoseconds < deadline else { return }
        guard seen.insert(try? FileStatus.of(path).inode).inserted,
          (try? CurrentProcess.join(FileDescriptor.open(path), .network)) != nil
        else { continue }
        found += list()
      }
    }
    thread?.join()
    return BoundSockets(all: found)
  }

  private static func list() -> [serai_bound_socket] {
    Array(unsafeUninitializedCapacity: 1 << 16) { buffer, count in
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
