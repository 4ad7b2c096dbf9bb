internal import Async
package import ClientConfig
internal import ClusterTrust
internal import Linux
package import Log
internal import Model
internal import Net
package import Storage
package import Transport
internal import Workload

/// The join token of a client, which says which servers it trusts and lets it register.
///
/// The first token comes from `serai setup join`, or by the ways of an introduction token. The servers replace it with a pass for
/// this node alone. A client that has either never speaks plain TCP.
package actor ClusterAccess {
  private var token: JoinToken?
  private let path: String
  private let region: String
  private let endpoint: RPCEndpoint
  private let store: ClientStore
  private let log: Logger
  private var hasRegistered: Bool = false
  /// The servers that the last heartbeat has named.
  private var lastServers: Set<String> = []
  /// The servers that the token names.
  private nonisolated let named: [String]
  private nonisolated let isNewToken: Bool

  /// Reads the token and protects the endpoint. Call it before the node's identity is loaded.
  /// - Returns: nil for an agent that is a server or has a `tls` block, which has its own certificate.
  package static func open(
    _ configuration: ClientConfiguration, endpoint: RPCEndpoint, store: ClientStore, log: Logger
  ) async throws -> ClusterAccess? {
    guard endpoint.ourselves.role == .client, endpoint.security == nil else { return nil }

    let path = JoinToken.path(inClientFolder: configuration.stateDirectory)
    let stored = try await BlockingPool.node.run { Files.exists(path) ? try Files.readText(path) : nil }
    let given = await IntroductionToken(configuration).read(log: log)
    let text = stored ?? (JoinToken.resembles(given) ? given : nil)
    let token = text.flatMap { JoinToken($0) }
    // A server's token would hand the cluster's keys to whoever reads the node's files.
    if text != nil, token == nil || token?.role == .server {
      throw RPCError(
        .invalid,
        "\(stored == nil ? "the introduction token" : path) is not a client's whole join token: make one with "
          + "`serai setup token -client` on a server")
    }

    if let token {
      endpoint.security = try token.security(forServersOf: configuration.region)
      if token.role == .client { try await NodeIdentity.discardIfUnregistered(store) }
    }
    return ClusterAccess(token, path: path, configuration, endpoint: endpoint, store: store, log: log)
  }

  private init(
    _ token: JoinToken?, path: String, _ configuration: ClientConfiguration, endpoint: RPCEndpoint, store: ClientStore,
    log: Logger
  ) {
    self.token = token
    self.path = path
    self.endpoint = endpoint
    self.store = store
    self.log = log
    region = configuration.region
    named = token?.fields.servers ?? []
    isNewToken = token?.role == .client
  }

  /// The configured servers and those of the token, in the order in which to try them.
  nonisolated func servers(besides configured: [String]) -> [String] {
    let others = named.filter { !configured.contains($0) }.shuffled()
    // A new token may be for another cluster than the operator's list.
    if isNewToken || configured.isEmpty { return others + configured }
    // So may the pass that follows it. On loopback the list alone decides, because no token is needed to move there.
    return configured + others.filter { HostPort.split($0).flatMap { IPAddress($0.host) }?.isLoopback != true }
  }

  /// Whether the servers must have a certificate of the token's CA.
  var hasToken: Bool { token != nil }

  /// Whether to register again for a pass with more servers. After a restart, the client knows only those of its pass.
  func needsPass(naming servers: [String]) -> Bool {
    // Servers that were opened again give no passes, so each list is asked for once.
    defer { lastServers = Set(servers) }
    guard let token, token.role == .pass, lastServers != Set(servers) else { return false }
    return !servers.allSatisfy(token.fields.servers.contains)
  }

  /// Adds the token to a registration.
  func complete(_ request: NodeRegisterRequest) -> NodeRegisterRequest {
    var complete = request
    complete.keepsPass = true
    complete.joinToken = token?.text ?? ""
    // Once there is a pass, the token that it replaced must not bring a purged node back.
    if JoinToken.resembles(request.introductionToken) { complete.introductionToken = "" }
    return complete
  }

  /// Stores what an accepted registration has brought.
  /// - Throws: `.cancelled` if the connection is plain and the servers offer TLS, so that the client connects again.
  func registered(_ answer: NodeHeartbeatResponse, over connection: RPCConnection) async throws(RPCError) {
    // A full disk must not keep the node from its servers. The next registration tries again.
    do {
      if !hasRegistered { try await NodeIdentity.noteRegistration(store) }
      hasRegistered = true
      guard let pass = JoinToken(answer.pass) else { return }

      let security = try pass.security(forServersOf: region)
      try await BlockingPool.node.run { [path] in try Files.replace(path, with: Array(pass.text.utf8), durable: true) }
      token = pass
      endpoint.security = security
    } catch {
      return log.warn("failed to store this node's pass", ["path": path, "error": "\(error)"])
    }

    if connection.isEncrypted || connection.isLocal { return }
    let reason = RPCError(.cancelled, "the servers use TLS from now on")
    connection.close(reason)
    throw reason
  }
}
