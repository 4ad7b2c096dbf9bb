internal import Glibc

/// A connection to a port of the loopback that begins a TLS handshake and never finishes it.
public final class StalledHandshake: Sendable {
  private let descriptor: Int32

  /// - Parameter bytes: how much it sends of a ClientHello that claims to be longer.
  public init(port: UInt16, bytes: Int = 100) throws {
    descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    var address = sockaddr_in()
    (address.sin_family, address.sin_port) = (sa_family_t(AF_INET), port.bigEndian)
    address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
    let result: Int32 = withUnsafeBytes(of: address) {
      connect(descriptor, $0.bindMemory(to: sockaddr.self).baseAddress, socklen_t($0.count))
    }
    guard result == 0 else { throw Failure("connect to port \(port): errno \(errno)") }
    let hello: [UInt8] = [1, 1, 0xF0, 0, 3, 3] + [UInt8](repeating: 0, count: bytes)
    for start in stride(from: 0, to: hello.count, by: 16_000) {
      let part: ArraySlice<UInt8> = hello[start...].prefix(16_000)
      let record: [UInt8] = [22, 3, 1, UInt8(part.count >> 8), UInt8(part.count & 0xFF)] + part
      // The listener may have closed already.
      _ = send(descriptor, record, record.count, Int32(MSG_NOSIGNAL))
    }
  }

  deinit { close(descriptor) }

  /// Whether the listener has ended the connection.
  public var isClosed: Bool {
    var room = [UInt8](repeating: 0, count: 4096)
    let count: Int = recv(descriptor, &room, room.count, Int32(MSG_DONTWAIT))
    return count == 0 || (count < 0 && errno != EAGAIN)
  }
}
