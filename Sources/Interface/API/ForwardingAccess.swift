internal import Client
internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State
internal import Transport

/// The node id and secret that a client sends with each API request that it forwards.
struct NodeCredential: Sendable, Equatable {
  var id: Identifier = .none
  var secret: Identifier = .none
}

extension NodeCredential {
  /// The credential of this agent; empty for a server, which its role identifies.
  init(of context: APIContext) async {
    self.init()
    guard context.server == nil, let client = context.client else { return }
    id = await client.nodeID
    secret = await client.nodeSecret
  }
}

/// Decides who may send API requests over the RPC port. That port is not subject to `addresses.http` or
/// `verify_https_client`, so only the cluster's own agents are served. That gives a request no rights: it is checked by the token that it
/// carries, or by what a server says of its sender.
enum ForwardingAccess {
  /// What a client may read before it has ever registered, which it cannot do while there is no leader.
  private static let openPaths: Set<String> = [
    "/v1/status/leader", "/v1/status/peers", "/v1/agent/members", "/v1/regions",
  ]

  /// Admits servers, and clients that have shown the secret of a registered node: with this request, or earlier on the same
  /// connection. With `verify_server_hostname` the transport has already checked a server's role against its certificate.
  static func check(
    _ connection: RPCConnection, node: NodeCredential, method: HTTPMethod, path: String, _ context: APIContext
  ) throws(RPCError) {
    let role = connection.peer?.role
    if role == .server { return }
    if role == .client, let server = context.server {
      if connection.tag is Identifier { return }
      if !node.secret.isNone, server.reader.node(node.id)?.value.secretID.isSameSecret(as: node.secret) == true {
        return
      }
      if method == .get, openPaths.contains(path) { return }
    }
    throw RPCError(
      .permissionDenied,
      "the RPC port serves API requests only to servers and registered clients: use a server's HTTP address, or wait "
        + "until this client has registered")
  }

  /// What is believed of a forwarded request's sender. Only servers vouch, or root on any node would own the cluster.
  /// - Parameter claim: the number of a `Vouch`.
  static func vouch(_ claim: Int, of peer: RPCPeer?, _ context: APIContext) async -> Vouch {
    guard let peer, peer.role == .server else { return .nobody }
    guard claim == 0 else { return Vouch(rawValue: claim) ?? .nobody }

    // A server that is still to be upgraded serves everybody, so its region closes only with the last server.
    return await context.access == .operators && peer.region == context.agent.region ? .operator : .nobody
  }
}
