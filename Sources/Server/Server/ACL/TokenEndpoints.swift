internal import Async
public import Codec
internal import Linux
internal import Log
public import Model
internal import State

/// Requests that change tokens.
extension ACLEndpoints {
  /// The policies and roles that one token may have together.
  private static let maximumTokenLinks: Int = 1024

  /// Creates the first management token, or another one if the reset file holds the index of the last bootstrap.
  /// - Parameter secret: the token's secret; `none` for a random one.
  public func bootstrapACLs(secret: Identifier) async throws(ServerError) -> ACLToken {
    var token = ACLToken()
    (token.name, token.type, token.global) = ("Bootstrap Token", "management", true)
    token = issued(token)
    if !secret.isNone { token.secretID = secret }
    token.hash = Self.checksum(ofToken: token)

    let reset = BootstrapReset(path: configuration.acl.bootstrapResetPath, logger: logger)
    let resetIndex: UInt64 = await BlockingPool.shared.run { reset.index(at: Clock.realtimeNanoseconds) }

    var change = ACLChange()
    change.token = token
    change.bootstrapReset = resetIndex
    let applied = try await core.propose(.aclChange(change))
    if resetIndex != 0 { await BlockingPool.shared.run { reset.remove() } }

    logger.info("ACLs were bootstrapped", ["accessor": "\(token.accessorID)"])
    return applied.changes.aclToken ?? token
  }

  /// Creates a token with new ids. Its roles may be named by id or by name.
  /// - Parameter checksLifetime: whether the configured bounds of a token's lifetime apply.
  public func createToken(_ given: ACLToken, checksLifetime: Bool = true) async throws(ServerError) -> ACLToken {
    let token: ACLToken = try expiring(issued(given), checksLifetime: checksLifetime)
    return try await store { _ in token }
  }

  /// Changes the token with the given accessor. If there is none and a secret is given too, creates a client token with both ids.
  public func putToken(_ given: ACLToken) async throws(ServerError) -> ACLToken {
    // A new leader may not have applied the token yet.
    try await confirmRead(isConsistent: false)
    guard reader.aclTokens[given.accessorID] == nil, !given.accessorID.isNone, !given.secretID.isNone,
      given.type != "management"
    else { return try await updateToken(given) }
    guard given.secretID != given.accessorID else {
      throw ServerError(.invalid, "a token's SecretID must differ from its AccessorID, which is no secret")
    }
    var uploaded: ACLToken = given
    uploaded.createTime = now
    let token: ACLToken = try expiring(uploaded, checksLifetime: true)
    return try await store { state throws(ServerError) in
      guard state.aclTokens[token.accessorID] == nil else {
        throw ServerError(.conflict, "token \(token.accessorID) was created by another request: try again")
      }
      return token
    }
  }

  /// A new token with the end that its TTL gives it.
  private func expiring(_ given: ACLToken, checksLifetime: Bool) throws(ServerError) -> ACLToken {
    var token: ACLToken = given
    guard given.expirationTTL >= .zero else { throw ServerError(.invalid, "ExpirationTTL must not be negative") }
    if token.expirationTime?.isZero != false {
      token.expirationTime = given.expirationTTL.isZero ? nil : token.createTime + given.expirationTTL
    }
    if checksLifetime, let end = token.expirationTime { try check(lifetime: end - token.createTime) }
    return token
  }

  /// Changes the name, type, policies and roles of the token with the given accessor.
  public func updateToken(_ given: ACLToken) async throws(ServerError) -> ACLToken {
    try await store { state throws(ServerError) in
      guard var token = state.aclTokens[given.accessorID]?.value else {
        throw ServerError(.invalid, "cannot find token \(given.accessorID)")
      }
      guard given.global == token.global else { throw ServerError(.invalid, "cannot toggle global mode of a token") }
      guard given.expirationTTL.isZero || given.expirationTTL == token.expirationTTL,
        given.expirationTime == nil || given.expirationTime == token.expirationTime
      else { throw ServerError(.invalid, "cannot update the expiration of a token: create another one") }
      (token.name, token.type, token.policies, token.roles) = (given.name, given.type, given.policies, given.roles)
      return token
    }
  }

  /// Removes a token.
  public func deleteToken(_ accessor: Identifier) async throws(ServerError) -> UInt64 {
    try await core.propose { state throws(ServerError) in
      guard state.aclTokens[accessor] != nil else {
        throw ServerError(.invalid, "Cannot delete nonexistent tokens: \(accessor)")
      }
      return .aclChange(ACLChange.with { $0.deletedToken = accessor })
    }.index
  }

  /// Creates the one-time token of a token, in place of any earlier one.
  public func createOneTimeToken(for accessor: Identifier) async throws(ServerError) -> OneTimeToken {
    var oneTime = OneTimeToken()
    (oneTime.secretID, oneTime.accessorID) = (Identifier.random(), accessor)
    oneTime.expiresAt = now + OneTimeToken.lifetime
    var change = ACLChange()
    change.oneTimeToken = oneTime
    let index: UInt64 = try await core.propose(.aclChange(change)).index
    (oneTime.createIndex, oneTime.modifyIndex) = (index, index)
    return oneTime
  }

  /// Spends a one-time token.
  /// - Returns: the token that it stood for, and the index of the change.
  public func exchangeOneTimeToken(_ secret: Identifier) async throws(ServerError) -> (token: ACLToken, index: UInt64) {
    let now: Timestamp = now
    @Sendable func token(in state: StateReader) throws(ServerError) -> ACLToken {
      guard let oneTime = state.oneTimeTokens.first(where: { $0.value.value.secretID.isSameSecret(as: secret) })?.value,
        oneTime.value.expiresAt > now, let token = state.aclTokens[oneTime.value.accessorID]?.value,
        !token.isExpired(at: now)
      else {
        throw ServerError(.permissionDenied, "Permission denied: the one-time token is unknown, spent or expired")
      }
      return state.withCurrentRoles(token)
    }
    // Anybody may ask, so a wrong guess must not cost a write to the log.
    try await confirmRead(isConsistent: false)
    let found: ACLToken = try token(in: reader)
    let applied = try await core.propose { state throws(ServerError) in
      var change = ACLChange()
      change.spentOneTimeToken = try token(in: state).accessorID
      return .aclChange(change)
    }
    return (found, applied.index)
  }

  private func issued(_ given: ACLToken) -> ACLToken {
    var token: ACLToken = given
    (token.accessorID, token.secretID) = (Identifier.random(), Identifier.random())
    token.createTime = now
    return token
  }

  /// Validates and writes the token that `make` returns.
  private func store(
    _ make: @escaping @Sendable (StateReader) throws(ServerError) -> ACLToken
  ) async throws(ServerError) -> ACLToken {
    let applied = try await core.propose { state throws(ServerError) in
      var token: ACLToken = try make(state)
      try Self.check(token)
      let ids: [Identifier] = try token.roles.map { link throws(ServerError) in
        guard let role = link.id.isNone ? state.aclRole(named: link.name) : state.aclRoles[link.id] else {
          throw ServerError(.invalid, "cannot find role \(link.id.isNone ? link.name : link.id.description)")
        }
        return role.value.id
      }
      token.roles = ids.withoutRepeats.map { ACLRoleLink(id: $0, name: "") }
      token = state.withCurrentRoles(token)
      token.hash = Self.checksum(ofToken: token)
      return .aclChange(ACLChange.with { $0.token = token })
    }
    guard let token = applied.changes.aclToken else { throw ServerError(.internal, "the token was not stored") }
    return token
  }

  private static func check(_ token: ACLToken) throws(ServerError) {
    let links: Int = token.policies.count + token.roles.count
    let problem: String? =
      switch token.type {
      case _ where token.name.utf8.count > 256: "the token's name is longer than 256 bytes"
      case _ where links > maximumTokenLinks: "a token has at most \(maximumTokenLinks) policies and roles"
      case _ where token.policies.contains { $0.utf8.count > 128 }: "the name of a policy has at most 128 bytes"
      case "client": links == 0 ? "client token missing policies or roles" : nil
      case "management": links > 0 ? "management token cannot be associated with policies or roles" : nil
      default: "token type must be client or management, not \"\(token.type)\""
      }
    if let problem { throw ServerError(.invalid, problem) }
  }

  private func check(lifetime: Nanoseconds) throws(ServerError) {
    let (least, most) = (configuration.acl.minimumTokenLifetime, configuration.acl.maximumTokenLifetime)
    guard lifetime >= least else {
      throw ServerError(
        .invalid,
        "expiration time cannot be less than \(least) in the future (was \(lifetime)): see acl.token_min_expiration_ttl"
      )
    }
    guard lifetime <= most else {
      throw ServerError(
        .invalid,
        "expiration time cannot be more than \(most) in the future (was \(lifetime)): see acl.token_max_expiration_ttl")
    }
  }

  /// Lists show the checksum, so the secret is no part of it.
  private static func checksum(ofToken token: ACLToken) -> Blob {
    var stub = ACLTokenListStub(token)
    (stub.hash, stub.createIndex, stub.modifyIndex) = (Blob(), 0, 0)
    return checksum(of: stub)
  }
}
