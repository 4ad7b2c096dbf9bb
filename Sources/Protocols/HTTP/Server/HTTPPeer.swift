public import Net

/// What is known of a request's sender without a token. No header can say it.
public enum Vouch: Int, Sendable {
  // Agents send these numbers to each other, where 0 is a field that is missing.
  case nobody = 1
  /// The kernel has named the process, and it is an operator's.
  case `operator` = 2
  /// The sender has shown the certificate of the command line.
  case certificate = 3
}

/// The other end of one connection to a server.
public protocol HTTPPeer: Sendable {
  /// Whether an operator has sent this request of the connection.
  func isOperator(sending request: HTTPRequest) async -> Bool
}

/// Makes the peer of a connection that has just been accepted. It must not block, or keep the socket.
public typealias HTTPPeerMaker = @Sendable (_ socket: Int32, _ remote: SocketAddress) -> (any HTTPPeer)?
