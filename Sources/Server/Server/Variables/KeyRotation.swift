public import Codec
internal import Log
public import Model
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
    let since = variableKeys.ring.activeSince
    return try variableKeys.identifiers().enumerated().map { place, id in
      let isActive = place == 0 && configuration.variableCipher == nil
      var key = RootKey()
      key.keyID = id
      key.algorithm = "aes256-gcm"
      key.state = isActive ? "active" : "inactive"
      key.createTime = isActive ? since : 0
      return key
    }
  }

  /// Has a new key encrypt variables from now on.
  /// - Parameter isFull: encrypts with it what variables there are, too.
  /// - Returns: what there is to say of it.
  /// - Throws: `ServerError` `.unavailable` when a member does not answer: a new key is for all of them.
  public func rotateRootKey(isFull: Bool) async throws -> RootKey {
    let variableKeys = try ownVariableKeys()
    // Who does not answer now would not get the new key either, which then need not be made.
    try await exchangeKeysWithAll(variableKeys)
    let key = try await keyring.onDisk { try variableKeys.makeAnother() }
    try await exchangeKeysWithAll(variableKeys)
    let now = now.nanoseconds
    try await keyring.onDisk { try variableKeys.activate(key, at: now) }
    try await keyring.shareVariableKeys(variableKeys)
    await identities.rotateSigningKey()
    await mesh.maintainMeshAuthorities()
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
    logger.info("rotated the variable encryption key")
    return try rootKeys().first ?? RootKey()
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
      if let (variable, _) = try state.variables.first(where: { try cipher.opens($0.1.value) }) {
        throw ServerError(
          .conflict,
          "variable \"\(variable.path)\" in namespace \"\(variable.namespace)\" is encrypted with key \(id): "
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
            + "remove it with `serai operator raft remove-peer`")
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
      let old = try reader.variables.filter { try !cipher.opens($0.1.value) }
      if old.isEmpty { return }
      for (key, record) in old {
        var payload = VariableChange()
        payload.namespace = key.namespace
        payload.path = key.path
        payload.expectedIndex = record.value.modifyIndex
        // Its holder keeps the lock.
        payload.lockID = record.value.lock?.id ?? .none
        let items = try await variables.decrypted(record.value).items
        payload.sealed = try variables.encrypted(items, key, try await keyring.variableCipher())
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

extension VariableCipher {
  /// Whether a variable is encrypted with a key that this one has.
  fileprivate func opens(_ stored: StoredVariable) throws -> Bool {
    try open(stored.sealed.bytes, VariableKey(stored.namespace, stored.path).sealingContext) != nil
  }
}
