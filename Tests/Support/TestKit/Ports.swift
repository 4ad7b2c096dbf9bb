internal import Glibc
internal import Synchronization

/// Ports that no other test of this process has been given.
public enum FreePorts {
  private static let given: Mutex<Set<UInt16>> = Mutex([])

  /// A port that nothing listens on now. Below the kernel's own range for outgoing connections and outside of the range
  /// for tasks' dynamic ports, so that nobody takes it by chance while an agent restarts.
  public static func next() throws -> UInt16 {
    for _ in 0..<1000 {
      let port: UInt16 = .random(in: 10000..<20000)
      guard given.withLock({ $0.insert(port).inserted }), let socket = try? ListeningSocket(port: port) else {
        continue
      }
      socket.close()
      return port
    }
    throw Failure("no free port between 10000 and 20000")
  }
}

/// A TCP socket that listens. The kernel takes its connections, and nobody answers unless the test accepts them.
public struct ListeningSocket: Sendable {
  /// For `accept`.
  public let descriptor: Int32
  /// Where it listens.
  public let port: UInt16

  /// - Parameter port: is taken on every address of the host; nil for a free port on 127.0.0.1.
  public init(port: UInt16? = nil) throws {
    let descriptor: Int32 = socket(AF_INET, Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
    var on: Int32 = 1
    setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &on, socklen_t(MemoryLayout<Int32>.size))
    var address: sockaddr_in = sockaddr_in()
    address.sin_family = sa_family_t(AF_INET)
    if let port { address.sin_port = port.bigEndian } else { address.sin_addr.s_addr = INADDR_LOOPBACK.bigEndian }
    var size: socklen_t = socklen_t(MemoryLayout<sockaddr_in>.size)
    let listens: Bool = withUnsafeMutablePointer(to: &address) {
      $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        bind(descriptor, $0, size) == 0 && listen(descriptor, 16) == 0 && getsockname(descriptor, $0, &size) == 0
      }
    }
    guard listens else {
      defer { Glibc.close(descriptor) }
      throw Failure("cannot listen on port \(port ?? 0): errno \(errno)")
    }
    (self.descriptor, self.port) = (descriptor, UInt16(bigEndian: address.sin_port))
  }

  /// Frees the port.
  public func close() { Glibc.close(descriptor) }
}
