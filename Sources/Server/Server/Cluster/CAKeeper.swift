internal import Async
internal import ClusterTrust
internal import Codec
internal import Log
internal import Model
internal import State
internal import Transport

/// Gives all servers one CA, and then closes a cluster that was open.
///
/// The CA in the log wins: every server that can decrypt it makes it its own. That one rule serves a new cluster, servers that
/// joined over the local socket, a restored snapshot and an upgrade. The leader stores a CA when the log has none that it can read.
struct CAKeeper: Subsystem {
  let base: ServerBase
  let keyring: Keyring
  let regions: Regions
  let gate: ServerGate

  /// No variable has such a context, so neither can be passed off as the other.
  private static let sealingContext: [UInt8] = [0xFF] + Array("cluster CA".utf8)
  /// Nothing announces new keys or gossip tags here, so they are polled: often while something is left to do.
  private static let busyInterval: Nanoseconds = .milliseconds(500)
  private static let idleInterval: Nanoseconds = .seconds(10)
  /// How long a server that had peers waits for gossip to find any, before it believes that they are gone.
  private static let rejoinTime: Duration = .seconds(300)
  private static let reminderInterval: Duration = .seconds(600)

  /// Runs on every server, until it is cancelled.
  func run() async {
    let began = ContinuousClock.now
    // Most clusters close within moments, and need no warning.
    var nextReminder = began + .seconds(10)
    var lastFailure = ""

    while !Task.isCancelled {
      let mark = mark(of: .clusterCAs)
      let knowsPool = !gate.hadPeers || !links.pool.isEmpty || .now > began + Self.rejoinTime
      do {
        // A cluster that is closing must not make a CA while it may yet find a region that has one.
        if raftStatus.isLeading, gate.mode == .closed || gate.mode == .closing && knowsPool { try await storeCA() }
        if let stored = try Self.decrypt(reader.clusterCA, with: keyring), stored != gate.ca {
          try await gate.adopt(stored)
        }
        if gate.mode == .closing, knowsPool, gate.ca != nil, serversWithoutCA.isEmpty {
          try await gate.close()
          logger.info("every server has the cluster's CA: RPC uses TLS, and new machines need a join token")
        }
        lastFailure = ""
      } catch {
        lastFailure = "\(error)"
      }

      if .now > nextReminder, gate.mode == .closing || !lastFailure.isEmpty {
        remind(failure: lastFailure)
        nextReminder = .now + Self.reminderInterval
      }
      let isSettled = gate.mode == .open || gate.mode == .closed && gate.ca != nil && reader.clusterCA != nil
      await waitForChange(since: mark, for: isSettled ? Self.idleInterval : Self.busyInterval)
    }
  }

  private func remind(failure: String) {
    guard gate.mode == .closing else {
      return logger.warn("failed to store the cluster's CA, retrying", ["error": failure])
    }
    logger.warn(
      "SECURITY: anyone who can connect to the RPC port can act as a server until every server has the cluster's CA: upgrade "
        + "and start those that lack it, or run `serai server force-leave -prune <name>` for those that are gone",
      ["waiting_for": serversWithoutCA.joined(separator: ","), "error": failure])
  }

  /// The names of the servers, of any region, that would be cut off if this server closed.
  private var serversWithoutCA: [String] {
    let pool = links.pool
    // One that has left counts too: with `leave_on_terminate`, the last server leaves for its upgrade.
    let lacking = pool.filter { $0.caID != gate.ca?.id }
    let unknown = raftStatus.peers.filter { peer in peer.id != id && !pool.contains { $0.id == peer.id } }
    return lacking.map(\.name) + unknown.map(\.id.description)
  }

  // MARK: the leader

  /// Puts a CA into the log, or encrypts the stored CA again after the active root key has changed.
  private func storeCA() async throws {
    guard raftStatus.supportsClusterTrust else { return }
    let stored = reader.clusterCA
    var readable = try Self.decrypt(stored, with: keyring)
    if stored != nil, readable == nil {
      await keyring.fetchKeys()
      readable = try Self.decrypt(stored, with: keyring)
    }

    // Regions that close together take the CA of the first by name.
    let firstRegion = otherRegions.first.flatMap { gate.mode == .closing && $0 < configuration.region ? $0 : nil }
    let wanted: ClusterCA
    if let firstRegion {
      guard let theirs = try await ca(ofRegion: firstRegion, known: readable) else { return }
      wanted = theirs
    } else {
      wanted = try readable ?? gate.ca ?? ClusterCA.generate()
    }

    let cipher = try await keyring.variableCipher()
    if wanted == readable, stored?.rootKeyID == cipher.keyID { return }
    var record = StoredClusterCA()
    record.rootKeyID = cipher.keyID
    record.sealed = Blob(try cipher.seal(wanted.key, Self.sealingContext))
    _ = try await core.propose { [record] state throws(ServerError) in
      // A new leader may not have applied all of its log when it looked.
      guard state.clusterCA == stored else { throw ServerError(.conflict, "the cluster's CA has just changed") }
      return .trustChange(TrustChange.with { $0.ca = record })
    }

    if stored != nil, readable == nil {
      logger.warn(
        "no server can decrypt the stored CA, so this server's replaces it. If a snapshot was restored without its keys, restore "
          + "it with them, or run `serai setup join <token>` on each client")
    }
  }

  /// Nil while that region has none.
  private func ca(ofRegion region: String, known: ClusterCA?) async throws -> ClusterCA? {
    let ids = links.pool.filter { $0.region == region && $0.status == .alive && !$0.caID.isEmpty }.map(\.caID)
    if ids.isEmpty { return nil }
    if let known, ids.contains(known.id) { return known }
    let answer: Enrolment.Answer = try await regions.ask(region: region, ServerRPC.shareCA, Enrolment.Request())
    return try ClusterCA(key: answer.caKey.bytes)
  }

  /// Nil if there is no record, or no key of this server decrypts it.
  static func decrypt(_ stored: StoredClusterCA?, with keyring: Keyring) throws -> ClusterCA? {
    guard let stored else { return nil }
    for cipher in keyring.openingCiphers {
      if let key = try cipher.open(stored.sealed.bytes, Self.sealingContext) { return try ClusterCA(key: key) }
    }
    return nil
  }
}
