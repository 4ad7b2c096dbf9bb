internal import CNet
internal import Glibc

extension SocketAddress {
  /// The addresses of a host in the order to try them; at least one. Blocks while a name is looked up.
  /// - Parameter numericOnly: refuses names, and so never blocks. Unlike `init(host:port:)` it reads `fe80::1%eth0`.
  public static func resolve(_ host: String, port: UInt16, numericOnly: Bool = false) throws(LookupError)
    -> [SocketAddress]
  {
    if let numeric = SocketAddress(host: host, port: port) { return [numeric] }
    var hints: addrinfo = addrinfo()
    hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
    hints.ai_flags = numericOnly ? AI_NUMERICHOST : 0
    var list: UnsafeMutablePointer<addrinfo>?
    let code: Int32 = host.utf8.contains(0) ? EAI_NONAME : getaddrinfo(host, String(port), &hints, &list)
    guard code == 0, let list else { throw LookupError(host: host, reason: String(cString: gai_strerror(code))) }
    defer { freeaddrinfo(list) }
    return sequence(first: list) { $0.pointee.ai_next }.map { entry in
      var native: serai_net_address = serai_net_address()
      serai_net_address_copy(&native, entry.pointee.ai_addr, entry.pointee.ai_addrlen)
      return SocketAddress(native)
    }
  }
}
