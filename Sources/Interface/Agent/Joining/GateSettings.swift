internal import ClusterTrust
internal import Doctor
internal import Fingerprint
internal import Glibc
internal import Linux
internal import LocalPeers
internal import Log
internal import Membership
internal import Model
internal import Net
internal import Server
internal import TLS
internal import Transport

/// How an agent protects RPC where the `tls` block does not.
extension Settings {
  /// For `RPCConfiguration.trustsLocalPeer`.
  var trustsLocalPeer: (@Sendable (Int32) -> Bool)? {
    if configuration.tls.enableRPC { return nil }
    return { socket in
      // An agent's client reaches its own server also where the agent is no operator, as inside a task.
      LocalProcess(peerOf: socket).map { $0.pid == getpid() || Operators.includes($0) } ?? false
    }
  }

  /// Protects a server's endpoint, which must not listen yet. Nil if the `tls` block does that.
  func gate(for endpoint: RPCEndpoint, serverPath: String, logPath: String) throws(ConfigurationError) -> ServerGate? {
    if configuration.tls.enableRPC { return nil }
    let pool = PoolFiles(folder: serverPath)
    return try ConfigurationError.wrapping("failed to load the cluster's CA from \(serverPath)") {
      try ServerGate(
        TrustFiles(folder: serverPath), endpoint: endpoint, isOpen: joinsOpenly, isBlank: !Files.exists(logPath),
        hadPeers: pool.hasPeers, gossipKeys: { try pool.keys() })
    }
  }

  /// Applies `verify_server_hostname`, and returns what stands in for one that is not written. Nil if that is done, or cannot be.
  func serverNameWatch(for endpoint: RPCEndpoint, serverPath: String) throws -> ServerNameWatch? {
    guard configuration.tls.enableRPC, let files = try TLSFiles(configuration) else { return nil }
    let check = ServerNameCheck(serverPath: serverPath, endpoint: endpoint)
    try check.follow(files)

    guard configuration.tls.omitsServerNameCheck, files.hasServerName, !endpoint.requiresServerNames else { return nil }
    return ServerNameWatch(hadPeers: PoolFiles(folder: serverPath).hasPeers) { try check.set(true) }
  }

  /// Lets the operator's agents on this machine connect without a token, at each address that the server listens on.
  func listenLocally(_ endpoint: RPCEndpoint, port: UInt16, logger: Logger) {
    if joinsOpenly { return }
    let hosts = Self.isEverywhere(rpcHost) ? InterfaceAddress.ofThisHost().map(\.address) : [rpcHost]
    for host in Set(hosts) {
      do { try endpoint.listenLocally(as: host, port: port) } catch {
        logger.warn("other agents of this machine need a join token", ["error": error.message])
      }
    }
  }

  /// What a server's files say about ways in that are still open, for `doctor`. Blocks.
  func openDoors() -> [Finding] {
    let folder = configuration.dataDir + "/server"
    // The server has never run, or this user cannot look into its folder.
    guard configuration.server.enabled, Files.exists(folder + "/node-id") else { return [] }

    var found: [Finding] = []
    if !configuration.tls.enableRPC, !joinsOpenly, !TrustFiles(folder: folder).isClosed {
      found.append(
        Finding(
          .warning, "access",
          "the cluster is still closing: anyone who can connect to the RPC port can act as a server",
          fix:
            "upgrade and start the servers that the agent's log names, "
            + "or run `serai server force-leave -prune <name>` for those that are gone"
        ))
    }

    // The agent reports a key ring that cannot be read.
    let hasKey = !configuration.server.encryptKey.isEmpty || (try? PoolFiles(folder: folder).keys())?.isEmpty != true
    if !hasKey, !Self.isLoopback(serfHost) {
      found.append(
        Finding(
          .warning, "access",
          "gossip has no key: anyone who can reach its port can list false servers, and hide new or moved ones",
          fix: "give all servers one server { encrypt } from `serai operator gossip keyring generate`, and restart them"
        ))
    }
    return found
  }
}

extension TLSSection {
  /// Whether `verify_server_hostname` applies, and is not written.
  var omitsServerNameCheck: Bool { enableRPC && verifyServerHostname == nil }
}

extension Membership {
  /// Encrypts the gossip of a cluster that closes without a key. Otherwise a stranger could list false servers, and hide new
  /// ones.
  func takeKey(from gate: ServerGate) throws {
    guard gate.mode != .open, let ca = gate.ca else { return }
    // On loopback, further servers join without a token, and so without the CA.
    let isOnNetwork = agentMembers.contains { IPAddress($0.addr)?.isLoopback != true }
    try offer(key: try ca.gossipKey(), begins: gate.wasClosing && gate.mode == .closed && isOnNetwork)
  }
}

extension ServerGate {
  /// Tells the pool which CA this server has. An open server says nothing, because it must keep the others from closing.
  var tags: [String: String] { mode == .open ? [:] : ca.map { [Membership.caTag: $0.id] } ?? [:] }
}
