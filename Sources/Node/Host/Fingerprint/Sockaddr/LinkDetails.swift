internal import Glibc

/// What address templates show of an interface besides its name and flags.
struct LinkDetails: Sendable, Equatable {
  var index: Int = 0
  var mtu: Int = 0
  /// Empty for an interface without one, such as loopback.
  var hardwareAddress: String = ""
}

extension LinkDetails {
  /// Asks the kernel (netdevice(7)). What it does not tell stays zero.
  init(of interface: String) {
    self.init(index: Int(if_nametoindex(interface)))
    let descriptor: Int32 = socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    guard descriptor >= 0 else { return }
    defer { close(descriptor) }
    /// The bytes of `struct ifreq` after the name.
    func ask(_ command: Int32) -> [UInt8]? {
      var request = [UInt8](repeating: 0, count: 40)
      for (position, byte) in interface.utf8.prefix(15).enumerated() { request[position] = byte }
      return ioctl(descriptor, UInt(command), &request) == 0 ? Array(request[16...]) : nil
    }
    mtu = ask(SIOCGIFMTU).map { answer in Int(answer.withUnsafeBytes { $0.loadUnaligned(as: Int32.self) }) } ?? 0
    if let address = ask(SIOCGIFHWADDR)?[2..<8], address.contains(where: { $0 != 0 }) {
      hardwareAddress = address.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined(separator: ":")
    }
  }
}
