internal import Async
public import Codec
public import JWT
internal import Log
internal import Model
internal import State

/// The keys that the cluster signs tokens with.
///
/// Each root key of the key ring gets one signing key when it is first needed. The state holds its public half, which any server
/// verifies with, and its private half encrypted by the root key. Only the leader signs.
extension IdentityEndpoints {
  /// A token with these claims, signed with the active key.
  public func sign(_ claims: JSONObject) async throws(ServerError) -> String {
    let key = try await activeSigningKey()
    do throws(JWTError) { return try key.sign(claims) } catch { throw ServerError(.internal, "\(error)") }
  }

  /// The claims of a token that this cluster has signed for `audience`, if it is valid now.
  public func verifySigned(_ token: String, audience: String) throws(JWTError) -> JSONObject {
    let token = try JWTToken(parsing: token)
    let stored = token.keyID.flatMap { Identifier($0) }.flatMap { reader.signingKeys[$0] }
    guard let stored else { throw .unknownKey(id: token.keyID) }
    var expected = JWTExpectations(now: now.nanoseconds / 1_000_000_000)
    expected.audiences = [audience]
    // The leader's clock may be ahead of this one. That must not extend a token's life.
    (expected.clockSkewLeeway, expected.expiryLeeway) = (300, -300)
    let keys: [JWTPublicKey] = [try JWTPublicKey(jwk: stored.value.publicKey)]

    do throws(JWTError) {
      return try token.verify(keys: keys, expecting: expected)
    } catch {
      // It was signed while the clock was ahead. One without an end is never renewed, and gains nothing by an early start.
      guard case .notYetValid(let start) = error else { throw error }
      expected.now = start
      let claims: JSONObject = try token.verify(keys: keys, expecting: expected)
      guard claims["exp"] == nil else { throw error }
      return claims
    }
  }

  /// The JWKS. On the leader it includes the active key, because some verifiers refuse to be set up with an empty set.
  public func publishedKeys() async throws(ServerError) -> JSONObject {
    do throws(ServerError) { _ = try await activeSigningKey() } catch {
      // Tokens of the other keys can be verified all the same.
      if reader.signingKeys.isEmpty { throw error }
    }
    let keys = reader.signingKeys.map(\.1.value).sorted { $0.createIndex > $1.createIndex }
    return ["keys": .array(keys.map { .object($0.publicKey) })]
  }

  func activeSigningKey() async throws(ServerError) -> JWTSigningKey {
    let cipher = try await keyring.variableCipher()
    if reader.signingKeys[cipher.keyID] == nil { try await createSigningKey(cipher, from: signingKeyCache) }
    guard let stored = reader.signingKeys[cipher.keyID]?.value else {
      throw ServerError(.unavailable, "the signing key was removed while it was being made: try again")
    }
    if let key = await signingKeyCache.key(sealedAs: stored.sealed) { return key }
    do {
      guard let pem = try cipher.open(stored.sealed.bytes, Self.sealingContext(stored.id)) else {
        throw JWTError.badKey("its root key does not decrypt it")
      }
      let algorithm = try JWTPublicKey(jwk: stored.publicKey).algorithm ?? .rs256
      let key = try JWTSigningKey(pem: pem, algorithm: algorithm, id: "\(stored.id)")
      await signingKeyCache.remember(key, sealedAs: stored.sealed)
      return key
    } catch {
      throw ServerError(
        .internal, "failed to load signing key \(stored.id) (\(error)): run `serai operator root keyring rotate`")
    }
  }

  /// Publishes the signing key of a root key that is not active yet.
  func prepublishSigningKey(_ cipher: VariableCipher) async throws(ServerError) {
    // The shared cache's spare key is for the active root key.
    try await createSigningKey(cipher, from: SigningKeyCache())
  }

  private func createSigningKey(_ cipher: VariableCipher, from source: SigningKeyCache) async throws(ServerError) {
    var key = StoredSigningKey()
    key.id = cipher.keyID
    do {
      let algorithm = configuration.identity.algorithm
      let pem = try await source.unusedKey(algorithm)
      key.publicKey = try JWTSigningKey(pem: pem, algorithm: algorithm, id: "\(key.id)").publicKey.jwk
      key.sealed = Blob(try cipher.seal(pem, Self.sealingContext(key.id)))
    } catch {
      throw ServerError(.unavailable, "failed to make a signing key: \(error)")
    }
    _ = try await core.propose(.signingKeyChange(SigningKeyChange.with { $0.added = key }))
  }

  /// No variable has such a context, so neither can be passed off as the other.
  private static func sealingContext(_ id: Identifier) -> [UInt8] { [0xFF] + Array("signing key \(id)".utf8) }

  // MARK: - Rotation

  /// The leader's periodic work. The first key is generated ahead, so that no task waits for it, and stored only when it is used.
  func maintainSigningKeys() async {
    var pause: Duration = .seconds(1)
    while await sleep(for: pause) {
      pause = .seconds(60)
      if reader.signingKeys.isEmpty { await signingKeyCache.prepare(configuration.identity.algorithm) }
      do throws(ServerError) { try await removeSigningKeys() } catch {
        logger.debug("failed to remove unused signing keys, retrying later", ["error": error.message])
      }
    }
  }

  /// Publishes the signing key of a new root key at once, in a cluster that uses identities.
  func rotateSigningKey() async {
    if reader.signingKeys.isEmpty { return }
    do throws(ServerError) { _ = try await activeSigningKey() } catch {
      logger.warn("failed to make the new signing key, retrying when it is needed", ["error": error.message])
    }
  }

  /// Removes the signing keys whose root keys are gone, when no token of theirs can be valid any more.
  /// - Parameter revoked: a key that is removed even so, which invalidates its tokens.
  func removeSigningKeys(revoking revoked: Identifier? = nil) async throws(ServerError) {
    let state = reader
    let ciphers = keyring.openingCiphers
    let keys = state.signingKeys.map(\.1.value)
    let orphans = keys.filter { key in
      // A failure of the cipher does not show that the root key is gone.
      !ciphers.contains { (try? $0.open(key.sealed.bytes, Self.sealingContext(key.id)) != nil) ?? true }
    }
    if orphans.isEmpty { return }
    // An allocation that is younger than the active key has tokens of no other. A prepublished key is older than its activation.
    let activation: Int64 = keyring.variableKeys?.ring.activeSince ?? 0
    let newest = keys.max { $0.createIndex < $1.createIndex }
    let activeSince = newest.flatMap { $0.id == ciphers.first?.keyID ? $0.createIndex : nil } ?? .max
    let mayBeInUse = state.allocations.contains { _, allocation in
      let allocation = allocation.value
      let isOlder: Bool = allocation.createIndex < activeSince || allocation.createTime.nanoseconds < activation
      return !allocation.isClientTerminal && isOlder && allocation.group?.usesIdentities == true
    }
    var change = SigningKeyChange()
    change.removed = orphans.map(\.id).filter { !mayBeInUse || $0 == revoked }
    if !change.removed.isEmpty { _ = try await core.propose(.signingKeyChange(change)) }
  }
}
