/// A Unix socket that was added to a running server. It is closed with the last reference; its file stays.
public final class HTTPListener: Sendable {
  private let connections: ConnectionTable
  private let token: UInt64

  init(_ connections: ConnectionTable, token: UInt64) { (self.connections, self.token) = (connections, token) }

  deinit { connections.removeListener(token) }
}
