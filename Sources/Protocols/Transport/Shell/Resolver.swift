internal import Async
package import Net

/// Addresses from configurations, read and looked up with the errors of RPC.
package enum Resolver {
  package static let rpcPort: UInt16 = 4647

  /// A silent name server holds a thread for long, and name service modules expect the C library's usual stack.
  private static let pool: BlockingPool = BlockingPool(named: "resolve", threads: 256, stackBytes: 8 << 20)

  /// Reads "host:port", "[ipv6]:port" or a bare host.
  package static func split(
    _ text: String, defaultPort: UInt16 = rpcPort
  ) throws(RPCError) -> (host: String, port: UInt16) {
    guard let place = HostPort(text, defaultPort: defaultPort) else {
      throw RPCError(.invalid, "\"\(text)\" is not an address: write host:port, 10.0.0.1:4647 or [::1]:4647")
    }
    return (place.host, place.port)
  }

  /// The addresses of a host; at least one.
  package static func addresses(_ host: String, _ port: UInt16) async throws(RPCError) -> [SocketAddress] {
    if let numeric = SocketAddress(host: host, port: port) { return [numeric] }
    do throws(LookupError) {
      return try await pool.run { () throws(LookupError) in try SocketAddress.resolve(host, port: port) }
    } catch {
      throw RPCError(.unavailable, error.description)
    }
  }
}
