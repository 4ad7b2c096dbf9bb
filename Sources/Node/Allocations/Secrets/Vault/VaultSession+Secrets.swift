internal import Async
internal import Codec
internal import Lifecycle
internal import Model
internal import VaultAPI
internal import Workload

extension VaultSession {
  /// What a template wants.
  struct Wanted {
    let request: SecretRequest
    /// The session's when the template was first rendered. Nothing is shared between rounds.
    let round: Int
    /// The node's `vault_default_lease_duration`.
    let defaultLease: Nanoseconds?
  }

  /// Makes the next renderings ask Vault for every secret. The leases of the earlier ones run out.
  func beginRound() { change { ($0.round, $0.secrets) = ($0.round &+ 1, [:]) } }

  /// Makes the next renderings wait for the leases of a new token. Otherwise they would use the last answers of the
  /// running templates, whose leases end with the previous token. Secrets without a lease are kept.
  func beginRoundForNewToken() { change { $0.round &+= 1 } }

  /// Renews the leases that the task has now, until each ends or is replaced.
  ///
  /// A lease is normally renewed by the query of its template. A template with `once` is not rendered again after a
  /// restart of the task or the agent, so no query follows its secrets.
  func keepRenewingLeases() async {
    await withTaskGroup(of: Void.self) { group in
      for (key, grant) in state.secrets where grant.isRenewable {
        group.addTask { await self.keepRenewing(grant, storedAs: key) }
      }
    }
  }

  private func keepRenewing(_ first: VaultGrant, storedAs key: String) async {
    var grant = first
    var backoff = Backoff(limit: .seconds(30))

    // Only the clock makes a lease due. If a rendering has replaced the secret by then, its query renews the new lease.
    while await sleep(for: grant.lease.untilDue), state.secrets[key]?.response == first.response {
      do throws(VaultError) {
        guard let renewed = try await renew(grant) else { return }
        grant = renewed
        change { if $0.secrets[key]?.response == first.response { $0.secrets[key] = renewed } }
        backoff.reset()
      } catch {
        // The attempts end when the lease expires.
        await backoff.wait(atLeast: error.retryAfter)
      }
    }
  }

  /// The current value of a secret: the previous one if that is still good or can be renewed, and otherwise a new one.
  /// - Parameter waits: whether to sleep until the previous one is due.
  func secret(_ wanted: Wanted, after previous: VaultGrant?, waits: Bool) async throws(VaultError) -> VaultGrant {
    if let previous, waits {
      await wait(for: previous.lease) { $0.login.generation != previous.generation }
      // Such a task needed its secrets only to start, and gets another token only when it starts again.
      while block.allowTokenExpiration == true, state.login.lease.hasExpired, !Task.isCancelled {
        await wait(for: Lease()) { !$0.login.lease.hasExpired }
      }
    }
    if Task.isCancelled { throw VaultError("nothing needs the secret any more") }
    let state = state
    if wanted.round == state.round, var known = state.secrets[wanted.request.key], !known.lease.hasExpired {
      known.generation = state.login.generation
      if !known.lease.isDue { return known }
      do throws(VaultError) {
        if let renewed = try await renew(known) { return remember(renewed, for: wanted) }
      } catch {
        // 400 is Vault's answer to a lease that is gone. A 403 is waited out for as long as the lease allows.
        guard error.status == 400 || error.isPastMaximumTTL || error.isRefusal && known.lease.isNearlyOver else {
          throw noting(error, state)
        }
      }
    }
    return remember(try await fetch(wanted.request, defaultLease: wanted.defaultLease).grant, for: wanted)
  }

  /// Asks Vault, whatever is known.
  func fetch(_ request: SecretRequest, defaultLease: Nanoseconds? = nil) async throws(VaultError) -> (
    grant: VaultGrant, mount: KVMount?
  ) {
    let (state, start) = (state, Moment.now)
    guard !state.token.isEmpty else { throw VaultError("the task has no token yet") }
    do throws(VaultError) {
      let (response, mount) = try await client.fetch(request, token: state.token, namespace: namespace)
      let isStatic = request.operation == .list || request.operation == .read && mount != nil
      return (
        VaultGrant(
          response, isStatic: isStatic, defaultLease: defaultLease, generation: state.login.generation, at: start),
        mount
      )
    } catch {
      throw noting(error, state)
    }
  }

  private func remember(_ grant: VaultGrant, for wanted: Wanted) -> VaultGrant {
    change { state in
      guard wanted.round == state.round else { return }
      state.secrets = state.secrets.filter { !$0.value.lease.hasExpired }
      // The token may have been replaced while Vault was asked.
      let isCurrent = !grant.isLeased || grant.generation == state.login.generation
      state.secrets[wanted.request.key] = grant.isGenerated && isCurrent ? grant : nil
    }
    return grant
  }

  /// Has the token replaced at once if Vault says that it is invalid.
  private func noting(_ error: VaultError, _ asked: State) -> VaultError {
    if error.isInvalidToken { change { if $0.token == asked.token { $0.isRejected = true } } }
    return error
  }
}

extension Lease {
  /// Half of the time between renewal and expiry has passed.
  fileprivate var isNearlyOver: Bool { Moment.now.steady >= renewal + Nanoseconds((expiry - renewal).count / 2) }
}
