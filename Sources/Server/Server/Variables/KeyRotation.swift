internal import Async
public import Codec
internal import Log
public import Model
internal import Replica
internal import State
internal import Transport

/// Another key for variables, and one less.
///
/// Only the leader encrypts, and any member may be the next one. So a key encrypts when every member has it, and goes
/// when none encrypts with it any more and no variable needs it.
public struct KeyRotation: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  let keyring: Keyring
  let variables: VariableEndpoints
  let identities: IdentityEndpoints
  let mesh: MeshEndpoints
  let csi: CSIEndpoints

  /// What there is to say of the keys, first of the one that encrypts.
  public func rootKeys() throws -> [RootKey] {
    guard let variableKeys = keyring.variableKeys else { return [] }
    let ring: VariableKeyRing = variableKeys.ring
    return try variableKeys.identifiers().enumerated().map { place, id in
      let isActive = place == 0 && configuration.variableCipher == nil
      var key = RootKey()
      key.keyID = id
      key.algorithm = "aes256-gcm"
      key.publishTime = isActive ? 0 : ring.activations.first { $0.key == id }?.time ?? 0
      key.state = isActive ? "active" : key.publishTime > 0 ? "prepublished" : "inactive"
      key.createTime = ring.creations.first { $0.key == id }?.time ?? (isActive ? ring.activeSince : 0)
      return key
    }
  }

  /// Has a new key encrypt variables from now on.
  /// - Parameter isFull: encrypts with it what variables there are, too.
  /// - Returns: what there is to say of it.
  /// - Throws: `ServerError` `.unavailable` when a member does not answer: a new key is for all of them.
  public func rotateRootKey(isFull: Bool) async throws -> RootKey {
    let variableKeys = try ownVariableKeys()
    try await activate(try await newKeyOnAll(variableKeys), variableKeys)
    if isFull {
      do {
        try await encryptAnew(variableKeys)
        try await csi.encryptCSISecretsAnew()
      } catch {
        throw ServerError(
          .unavailable,
          "the new key is active, but re-encrypting older variables failed (\(error)): try again")
      }
    }
    return try rootKeys().first ?? RootKey()
  }

  /// Makes a key that becomes the active one later, and publishes its signing key at once, so that verifiers have it by then.
  /// - Parameter time: nanoseconds since 1970. With one that has passed, this is an ordinary rotation.
  public func prepublishRootKey(for time: Int64) async throws -> RootKey {
    let variableKeys: VariableKeys = try ownVariableKeys()
    guard time > now.nanoseconds else { return try await rotateRootKey(isFull: false) }

    // Servers merge their rings by this time, so it cannot be set back, and an earlier order would be dropped.
    let activeSince: Timestamp = .init(nanoseconds: variableKeys.ring.activeSince)
    guard time > activeSince.nanoseconds else {
      throw ServerError(
        .conflict,
        "the active key dates from \(activeSince), by a clock that was ahead: prepublish for later, or rotate with -now"
      )
    }
    // The first key must exist, or the new one would take its place.
    _ = try await keyring.variableCipher()
    let key: Blob = try await newKeyOnAll(variableKeys)
    let cipher: VariableCipher = variableKeys.cipher(of: key)
    try await identities.prepublishSigningKey(cipher)
    try await keyring.onDisk { try variableKeys.schedule(key, for: time) }
    try await exchangeKeysWithAll(variableKeys)
    logger.info("prepublished a key", ["id": "\(cipher.keyID)", "time": "\(Timestamp(nanoseconds: time))"])
    return try rootKeys().first { $0.keyID == cipher.keyID } ?? RootKey()
  }

  /// The leader's work: activates prepublished keys when their times come.
  func keepActivatingKeys() async {
    guard configuration.variableCipher == nil, let variableKeys = keyring.variableKeys else { return }
    var backoff: Backoff = Backoff(limit: .seconds(60))
    while !Task.isCancelled {
      let mark: Signal.Mark = variableKeys.changes.mark
      do {
        let (scheduled, time): ([(key: Blob, time: Int64)], Int64) = (try variableKeys.scheduled(), now.nanoseconds)
        if let due = scheduled.last(where: { $0.time <= time }) {
          try await activate(due.key, variableKeys)
          backoff.reset()
        } else {
          // The wall clock may be set meanwhile, so it is read again within a minute.
          let limit: Duration? = scheduled.first.map { min(.seconds(60), .nanoseconds($0.time - max(0, time))) }
          _ = await variableKeys.changes.wait(after: mark, for: limit)
        }
      } catch {
        logger.warn("failed to activate a prepublished key, retrying", ["error": "\(error)"])
        _ = await backoff.wait()
      }
    }
  }

  /// Makes a key that every member has and that encrypts nothing yet.
  private func newKeyOnAll(_ variableKeys: VariableKeys) async throws(ServerError) -> Blob {
    // Who does not answer now would not get the new key either, which then need not be made.
    try await exchangeKeysWithAll(variableKeys)
    let time: Int64 = now.nanoseconds
    let key: Blob = try await keyring.onDisk { try variableKeys.makeAnother(at: time) }
    try await exchangeKeysWithAll(variableKeys)
    return key
  }

  private func activate(_ key: Blob, _ variableKeys: VariableKeys) async throws(ServerError) {
    let time: Int64 = now.nanoseconds
    try await keyring.onDisk { try variableKeys.activate(key, at: time) }
    try await keyring.shareVariableKeys(variableKeys)
    await identities.rotateSigningKey()
    await mesh.maintainMeshAuthorities()
    logger.info("rotated the variable encryption key")
  }

  /// Removes a key that does not encrypt from every member.
  /// - Parameter isForced: also one that variables are encrypted with, which nobody can read then. The workload identities
  ///   and mesh certificates that it has signed become invalid.
  public func removeRootKey(_ id: Identifier, isForced: Bool) async throws {
    let variableKeys = try ownVariableKeys()
    // Whoever leads next encrypts with the same key as this server.
    try await exchangeKeysWithAll(variableKeys)
    guard let key = try variableKeys.key(id) else {
      throw ServerError(.notFound, "there is no key \(id): see `serai operator root keyring list -verbose`")
    }
    guard key != variableKeys.ring.keys.first else {
      throw ServerError(.conflict, "key \(id) is the active one: `serai operator root keyring rotate` makes another")
    }
    if !isForced {
      // What was encrypted with it before it was replaced may still be on its way: it is in the log before this entry.
      let state = try await core.propose(.noOperation).reader
      let cipher = variableKeys.cipher(of: key)
      try csi.requireNoCSISecrets(in: state, encryptedWith: cipher)
      if let (variable, _) = try state.variables.first(where: {
        try $0.1.value.allVersions.contains(where: cipher.opens)
      }) {
        throw ServerError(
          .conflict,
          "variable \"\(variable.path)\" in namespace \"\(variable.namespace)\" is encrypted with key \(id), "
            + "or one of its earlier versions is: "
            + "`serai operator root keyring rotate -full` encrypts all with a new one")
      }
    }
    // Where one server still has it in the end, the others get it back.
    defer { variableKeys.doubtHolders() }
    repeat {
      for peer in raftStatus.peers where peer.id != self.id { try await haveForgotten(id, by: peer) }
      // The last one: until then the others would give it back.
      try await forgetVariableKey(id)
      // Two of them may have exchanged their keys in the same moment.
      try await exchangeKeysWithAll(variableKeys)
    } while try variableKeys.key(id) != nil
    try await identities.removeSigningKeys(revoking: isForced ? id : nil)
    if isForced { try await mesh.revokeMeshAuthorities(of: id) }
    logger.info("removed a variable encryption key", ["id": "\(id)"])
  }

  private func haveForgotten(_ key: Identifier, by peer: RaftStatus.Peer) async throws(ServerError) {
    do {
      let connection = try await links.connection(to: peer.serverID)
      _ = try await connection.call(
        method: ServerRPC.forgetVariableKey, body: Array("\(key)".utf8), timeout: Keyring.keyExchangeTimeout)
    } catch {
      throw ServerError(.unavailable, "server \(shown(peer.id)) still has key \(key) (\(error)): try again")
    }
  }

  /// Drops a key on this server.
  func forgetVariableKey(_ id: Identifier) async throws {
    guard let variableKeys = keyring.variableKeys else { return }
    // A state that is behind may need the key until it has the variables as they are now.
    try await confirmRead(isConsistent: false)
    try await keyring.onDisk { try variableKeys.remove(id) }
    guard try variableKeys.key(id) == nil else {
      throw ServerError(
        .conflict, "it is the active key on that server: `serai operator root keyring rotate` makes another")
    }
  }

  /// The keys, where they are for the leader to change.
  private func ownVariableKeys() throws(ServerError) -> VariableKeys {
    guard raftStatus.isLeading else { throw ServerError(.notLeader, raftStatus.withoutLeader) }
    guard configuration.variableCipher == nil, let variableKeys = keyring.variableKeys else {
      throw ServerError(
        .invalid,
        "variables are encrypted with the first key of the file that variables_key_file names: change it there, on every "
          + "server")
    }
    return variableKeys
  }

  private func exchangeKeysWithAll(_ variableKeys: VariableKeys) async throws(ServerError) {
    for peer in raftStatus.peers where peer.id != id {
      guard await keyring.exchangeKeys(variableKeys, with: peer.id) else {
        throw ServerError(
          .unavailable,
          "server \(shown(peer.id)) does not answer, and a key change needs every server: start it, or "
            + "remove it with `serai operator raft remove-peer -peer-id \(peer.id)`")
      }
    }
  }

  private func shown(_ peer: Identifier) -> String {
    let name = name(of: peer)
    return name.isEmpty ? "\(peer)" : name
  }

  /// Encrypts with the first key what is encrypted with another one. Who changes a variable meanwhile does the same.
  private func encryptAnew(_ variableKeys: VariableKeys) async throws {
    // Another order may make another key the first one meanwhile.
    while let first = variableKeys.ring.keys.first {
      let cipher = variableKeys.cipher(of: first)
      let old = try reader.variables.filter { try !$0.1.value.allVersions.allSatisfy(cipher.opens) }
      if old.isEmpty { return }
      for (key, record) in old {
        var payload = VariableChange()
        payload.namespace = key.namespace
        payload.path = key.path
        payload.expectedIndex = record.value.modifyIndex
        // Its holder keeps the lock.
        payload.lockID = record.value.lock?.id ?? .none
        let items = try await variables.decrypted(record.value).items
        let active: VariableCipher = try await keyring.variableCipher()
        payload.sealed = try variables.encrypted(items, key, active)
        for (version, variable) in await variables.earlierVersions(of: record.value) {
          var resealed: VariableVersion = version
          resealed.sealed = try variables.encrypted(variable.items, key, active)
          payload.earlier.append(resealed)
        }
        do throws(ServerError) {
          _ = try await core.propose(.variableChange(payload))
        } catch {
          // Changed a moment ago, which the next round looks at.
          guard error.kind == .conflict else { throw error }
        }
      }
    }
  }
}

extension StoredVariable {
  fileprivate var allVersions: [StoredVariable] { [self] + earlier.map(at) }
}

extension VariableCipher {
  /// Whether a variable is encrypted with a key that this one has.
  fileprivate func opens(_ stored: StoredVariable) throws -> Bool {
    try open(stored.sealed.bytes, VariableKey(stored.namespace, stored.path).sealingContext) != nil
  }
}
