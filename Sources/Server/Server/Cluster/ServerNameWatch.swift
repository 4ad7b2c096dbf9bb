internal import Async
internal import Log
internal import Model
internal import Transport

/// Turns `verify_server_hostname` on where the `tls` block leaves it out, as soon as that cuts no server off.
///
/// Without it, a client's certificate can act as a server. But a running cluster may have servers whose certificates lack the name.
public struct ServerNameWatch: Sendable {
  private static let connectTimeout: Duration = .seconds(2)

  private let hadPeers: Bool
  private let requireNames: @Sendable () throws -> Void

  /// For a server whose own certificate has the name.
  /// - Parameters:
  ///   - hadPeers: whether it had other servers in its gossip pool before this start.
  ///   - requireNames: turns the check on for good. It may block.
  public init(hadPeers: Bool, requireNames: @escaping @Sendable () throws -> Void) {
    self.hadPeers = hadPeers
    self.requireNames = requireNames
  }

  /// Returns when the check is on, or the task is cancelled.
  func run(on server: some Subsystem) async {
    // Nothing announces another server's new certificate, and some clusters never get theirs.
    var backoff = Backoff(first: .seconds(1), limit: .seconds(30))
    while await sleep(for: backoff.next()) {
      guard await allServersHaveNames(server) else { continue }
      do {
        try await BlockingPool.shared.run { try requireNames() }
        return server.logger.info("every server has a server's certificate, so no other certificate can act as one")
      } catch {
        server.logger.warn("failed to turn verify_server_hostname on, retrying", ["error": "\(error)"])
      }
    }
  }

  private func allServersHaveNames(_ server: some Subsystem) async -> Bool {
    let pool = server.poolMembers
    let peers = server.raftStatus.peers
    let knowsPeers = peers.allSatisfy { peer in peer.id == server.id || pool.contains { $0.id == peer.id } }
    guard !peers.isEmpty, knowsPeers, !hadPeers || !pool.isEmpty else { return false }

    // A server that has left counts too, because it may only be restarting.
    for member in pool {
      let connection = try? await server.links.connect(
        to: member.rpcAddress, region: member.region, timeout: Self.connectTimeout)
      let names = connection?.certificateNames ?? []
      connection?.close()
      guard names.contains(RPCSecurity.serverName(in: member.region)) else { return false }
    }
    return true
  }
}
