public import ACL
internal import Codec
public import Model
internal import State
internal import Telemetry

/// Tokens, policies, roles and logins. This file finds out who a request comes from, by this server's own state.
public struct ACLEndpoints: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  let identities: IdentityEndpoints
  let rightsCache: RightsCache
  let callerCache: CallerCache = CallerCache()

  /// The caller that a bearer stands for: a token's secret, a workload identity, or nothing.
  /// - Throws: `.permissionDenied` with the cause if the bearer is not valid.
  public func caller(withBearer bearer: String) async throws(ServerError) -> Caller {
    if let known = knownCaller(withBearer: bearer) { return known }
    let state: StateReader = reader
    let found: Caller = try await lookUp(bearer)
    callerCache.keep(found, with: BearerKey(bearer), in: state)
    return found
  }

  /// The same for a bearer that was shown before and is still valid; otherwise nil.
  public func knownCaller(withBearer bearer: String) -> Caller? {
    let state: StateReader = reader
    guard let known = callerCache.caller(with: BearerKey(bearer), in: state) else { return nil }
    if let end = known.expirationTime, end <= now { return nil }
    if let id = known.workload?.allocationID, state.allocation(id)?.value.isClientTerminal != false { return nil }
    return known
  }

  private func lookUp(_ bearer: String) async throws(ServerError) -> Caller {
    if bearer.isEmpty { return anonymous(in: reader) }
    let began: Int64 = Metrics.now
    defer { RequestMetrics.tokenLookup.record(since: began) }
    if let secret = Identifier(bearer) {
      let state: StateReader = reader
      return try caller(with: state.aclToken(withSecret: secret), in: state)
    }
    guard bearer.utf8.contains(UInt8(ascii: ".")) else { throw Self.unknownToken }
    return try caller(for: try await workload(ofBearer: bearer))
  }

  /// A workload with its implicit rights and those of the policies that are attached to it.
  /// - Throws: `.permissionDenied` if its identity has expired or its allocation has ended.
  public func caller(for workload: Workload) throws(ServerError) -> Caller {
    let state: StateReader = reader
    if let end = workload.expirationTime, end <= now {
      throw ServerError(.permissionDenied, "the workload identity expired at \(end)")
    }
    // A task that is being stopped still needs its identity.
    guard state.allocation(workload.allocationID)?.value.isClientTerminal == false else {
      throw ServerError(.permissionDenied, "allocation \(workload.allocationID) of the workload identity has ended")
    }
    let key: RightsCache.Key = .workload(
      namespace: workload.namespace, job: Array(workload.jobID.utf8), group: Array(workload.group.utf8),
      task: Array(workload.task.utf8))
    let rights: Rights = rightsCache.rights(for: key, in: state, workload: workload) { state.aclPolicies(of: workload) }
    return Caller(.workload(workload), rights: rights)
  }

  /// The same caller with the rights that it has now.
  /// - Throws: `.permissionDenied` if its token or identity has ended meanwhile.
  public func refreshed(_ caller: Caller) throws(ServerError) -> Caller {
    switch caller.subject {
    case .unchecked: return caller
    case .anonymous: return anonymous(in: reader)
    case .workload(let workload): return try self.caller(for: workload)
    case .token(let token):
      let state: StateReader = reader
      return try self.caller(with: state.aclToken(withSecret: token.value.secretID), in: state)
    }
  }

  /// Waits until `caller` may have other rights than at `index`, or has expired; at most a few minutes.
  /// - Returns: the index to wait from next time.
  public func waitForChange(of caller: Caller, after index: UInt64) async -> UInt64 {
    let (accessor, allocation) = (caller.token?.accessorID, caller.workload?.allocationID)
    let keys: [WatchKey] =
      [.table(.aclPolicies), .table(.aclRoles)]
      + [accessor.map(WatchKey.aclToken), allocation.map(WatchKey.allocation)].compactMap { $0 }
    let limit: Timestamp = now + .minutes(5)
    let state: StateReader = await reader(watching: keys, deadline: min(caller.expirationTime ?? limit, limit)) {
      state in
      if let accessor, state.aclTokens[accessor]?.value.modifyIndex ?? .max > index { return true }
      if let allocation, state.allocation(allocation)?.value.isClientTerminal != false { return true }
      return state.indexOfRights > max(index, 1)
    }
    return state.index
  }

  /// Tells a client whose token it was shown, and the policies that apply.
  func resolveCaller(_ request: ResolveCallerRequest) async throws(ServerError) -> ResolveCallerResponse {
    if request.index > 0, let before = try? await caller(withBearer: request.bearer) {
      _ = await waitForChange(of: before, after: request.index)
    }
    // The client keeps the answer for a while.
    if await !catchUpWithLeader(), (try? await caller(withBearer: request.bearer)) == nil {
      try await catchUpBeforeRefusal()
    }
    var response = ResolveCallerResponse()
    response.index = reader.index
    do throws(ServerError) {
      let found: Caller = try await caller(withBearer: request.bearer)
      response.token = found.token
      response.token?.secretID = .none
      response.workload = found.workload
      response.policies = found.rights.policyNames.compactMap { reader.aclPolicy($0)?.value }
    } catch {
      response.refusal = error.message
    }
    return response
  }

  private static let unknownToken = ServerError(.permissionDenied, "ACL token not found")

  private func anonymous(in state: StateReader) -> Caller {
    let rights: Rights = rightsCache.rights(for: .token(policies: ["anonymous"], roles: []), in: state) {
      state.aclPolicy("anonymous").map { [$0] } ?? []
    }
    return Caller(.anonymous, rights: rights)
  }

  private func caller(with token: Shared<ACLToken>?, in state: StateReader) throws(ServerError) -> Caller {
    guard let token else { throw Self.unknownToken }
    if let end = token.value.expirationTime, end <= now {
      throw ServerError(.permissionDenied, "ACL token expired at \(end)")
    }
    if token.value.isManagement { return Caller(.token(token), rights: .all) }
    let key: RightsCache.Key = .token(policies: token.value.policies, roles: token.value.roles.map(\.id))
    return Caller(.token(token), rights: rightsCache.rights(for: key, in: state) { state.aclPolicies(of: token.value) })
  }
}
