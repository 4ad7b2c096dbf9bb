internal import Async
internal import HTTP
internal import Linux
internal import LocalPeers
internal import Locks
internal import Net

/// Asks the kernel, once for each connection, whether an operator is at its other end. Where it cannot tell, the answer is no.
///
/// On the Unix socket the kernel names the process, and that process speaks for itself: no proxy leads there by accident. A
/// TCP connection may carry the requests of others: those of a job (an artifact's URL, a health check), of a reverse proxy's
/// visitors, or of a web page in the operator's browser. So it counts only if no agent or system service holds it, and only for
/// requests that show no trace of a proxy or a foreign page.
final class OperatorCheck: HTTPPeer {
  private enum Connection: Sendable {
    case unix(LocalProcess, startTime: UInt64)
    case loopback(from: SocketAddress, to: SocketAddress)
  }

  private let connection: Connection
  private let verdict: Mutex<Bool?> = Mutex(nil)

  private init(_ connection: Connection) { self.connection = connection }

  /// For a TCP listener.
  static let overTCP: HTTPPeerMaker = { socket, remote in
    guard remote.ip?.isLoopback == true, let own = try? SocketAddress(boundTo: socket) else { return nil }
    return OperatorCheck(.loopback(from: remote, to: own))
  }

  /// For a Unix socket. Nil if the process has ended already.
  static let overUnixSocket: HTTPPeerMaker = { socket, _ in
    guard let process = LocalProcess(peerOf: socket), let started = try? Proc.startTime(pid: process.pid) else {
      return nil
    }
    return OperatorCheck(.unix(process, startTime: started))
  }

  func isOperator(sending request: HTTPRequest) async -> Bool {
    if case .loopback = connection, !Self.isFirstHand(request) { return false }
    if let known = verdict.withLock({ $0 }) { return known }

    let found: Bool = await BlockingPool.shared.run { self.isHeldByOperator() }
    verdict.withLock { $0 = found }
    return found
  }

  private func isHeldByOperator() -> Bool {
    switch connection {
    case .unix(let process, let startTime):
      // A task could leave the socket to its child, and wait until an operator's process has its old id.
      return Operators.includes(process) && (try? Proc.startTime(pid: process.pid)) == startTime
    case .loopback(let from, let to):
      guard let process = TCPSocketOwner(connectedFrom: from, to: to)?.holder() else { return false }
      return Operators.includes(process) && !process.belongsToAgent && !process.isForeignService
    }
  }

  private static let proxyHeaders: [String] = ["forwarded", "x-forwarded-", "x-real-ip", "via"]

  /// Whether a request comes neither through a proxy nor from a page of another origin, whatever CORS allows that page.
  static func isFirstHand(_ request: HTTPRequest) -> Bool {
    // A page whose name has been made to resolve to 127.0.0.1 still sends that name.
    guard let authority = request.headers["Host"]?.lowercased(), let host = HostPort(authority, defaultPort: 80)?.host,
      host == "localhost" || IPAddress(host)?.isLoopback == true
    else { return false }

    let isProxied = request.headers.contains { proxyHeaders.contains(where: $0.name.lowercased().hasPrefix) }
    let isOwnOrigin = [nil, "http://" + authority, "https://" + authority].contains(request.headers["Origin"])
    let isOwnSite = [nil, "same-origin", "none"].contains(request.headers["Sec-Fetch-Site"])
    return !isProxied && isOwnOrigin && isOwnSite
  }
}
