internal import Async
internal import Codec
internal import HTTP
internal import Lifecycle
internal import Model
internal import Synchronization
internal import VaultAPI
internal import Workload

/// One task's dealings with Vault: its token, and the secrets that were generated for it. Both outlive the agent in the
/// `MemoryStore`, so that a new agent renews them instead of replacing them under the running task.
final class VaultSession: Sendable {
  struct State: Record {
    /// Its generation is 0 before the first login.
    var login: VaultGrant = VaultGrant()
    /// The token before it, which the task may still be using, and whose leases it may still hold.
    var previousToken: String = ""
    /// By `SecretRequest.key`.
    var secrets: [String: VaultGrant] = [:]
    /// Vault has said that the token is invalid.
    var isRejected: Bool = false

    var token: String { login.response?.token ?? "" }

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Login", &login)
      v.field(2, "PreviousToken", &previousToken)
      v.field(3, "Secrets", &secrets)
      v.field(4, "IsRejected", &isRejected)
    }
  }

  private struct Shared {
    var state: State
    var hasEnded: Bool = false
  }

  let client: VaultClient
  let block: Vault
  /// Empty for Vault's root namespace.
  let namespace: String
  /// Unique on the node.
  let name: String
  private let task: String
  private let identities: AllocationIdentities
  private let memory: MemoryStore
  private let key: MemoryStore.Key
  private let shared: Mutex<Shared>
  private let changes: Signal = Signal()

  /// Goes on with what an earlier agent has left.
  /// - Parameter jobNamespace: the job's `vault_namespace`.
  init(
    _ client: VaultClient, block: Vault, jobNamespace: String?, task: String, identities: AllocationIdentities,
    memory: MemoryStore
  ) {
    (self.client, self.block, self.task, self.identities, self.memory) = (client, block, task, identities, memory)
    namespace = [block.namespace ?? "", jobNamespace ?? ""].first { !$0.isEmpty } ?? client.configuration.namespace
    name = "\(identities.allocation)/\(task)"
    key = MemoryStore.Key(allocation: identities.allocation, task: task, purpose: "vault")
    shared = Mutex(Shared(state: memory.load(State.self, key) ?? State()))
  }

  var state: State { shared.withLock { $0.state } }

  func change(_ body: (inout State) -> Void) {
    shared.withLock { shared in
      let before = shared.state
      body(&shared.state)
      guard shared.state != before, !shared.hasEnded else { return }
      memory.save(shared.state, as: key)
    }
    changes.notify()
  }

  /// Returns when the lease is due, when the condition holds, or when the task is cancelled.
  func wait(for lease: Lease, orUntil condition: (State) -> Bool) async {
    await changes.wait(for: lease.expires ? lease.untilDue : nil) { condition(state) }
  }

  // MARK: - The token

  /// Exchanges a new workload identity for a token, which `adopt` makes the task's.
  func logIn() async throws(VaultError) -> VaultGrant {
    var body = JSONObject()
    do throws(ClientError) {
      body["jwt"] = .string(try await identities.signOnce(IdentitySelector(task: task, name: block.identityName)).token)
    } catch {
      throw VaultError(error.message)
    }
    let role = block.role.isEmpty ? client.configuration.role : block.role
    if !role.isEmpty { body["role"] = .string(role) }
    let request = VaultRequest(.post, "auth/\(client.configuration.authPath)/login", body: body, namespace: namespace)
    let start = Moment.now
    guard let response = try await client.send(request), response.token != nil else {
      throw VaultError("\(request) answered without a token")
    }
    return VaultGrant(response, generation: state.login.generation + 1, at: start)
  }

  func adopt(_ login: VaultGrant) {
    change { $0 = State(login: login, previousToken: $0.token, secrets: $0.secrets.filter { !$0.value.isLeased }) }
  }

  /// Renews the token, or replaces it when it cannot be renewed any further.
  func refreshToken() async throws(VaultError) {
    let current = state.login
    var wasRefused = false
    do throws(VaultError) {
      if let renewed = try await renew(current) { return keep(renewed) }
    } catch {
      guard error.isRefusal else { throw error }
      wasRefused = true
    }
    let login = try await logIn()
    // A proxy may have refused everything for a while. A token that still works spares the task its change_mode.
    if wasRefused, let renewed = try? await renew(current) {
      keep(renewed)
      // Nobody has seen it, and it expires by itself.
      try? await revoke(login.response?.token ?? "")
    } else {
      adopt(login)
    }
  }

  private func keep(_ login: VaultGrant) { change { ($0.login, $0.isRejected) = (login, false) } }

  /// Extends a token or a lease.
  /// - Returns: nil if it has to be replaced instead.
  func renew(_ grant: VaultGrant) async throws(VaultError) -> VaultGrant? {
    guard grant.isRenewable, !grant.lease.hasExpired, let response = grant.response else { return nil }
    let request: VaultRequest =
      if let token = response.token {
        VaultRequest(.put, "auth/token/renew-self", body: [:], token: token, namespace: namespace)
      } else {
        VaultRequest(
          .put, "sys/leases/renew", body: ["lease_id": .string(response.leaseID ?? "")], token: state.token,
          namespace: namespace)
      }
    let start = Moment.now
    return grant.renewed(for: try await client.send(request)?.lifetime ?? .zero, at: start)
  }

  // MARK: - The end

  /// Revokes the task's tokens, and with them their leases, and forgets them.
  /// - Throws: while Vault is away; the tokens are kept for another attempt then.
  func end(timeout: Duration) async throws(VaultError) {
    let state = shared.withLock { shared in
      shared.hasEnded = true
      return shared.state
    }
    for token in [state.token, state.previousToken] where !token.isEmpty {
      do throws(VaultError) { try await revoke(token, timeout: timeout) } catch {
        // A batch token cannot be revoked, and one that has expired need not be.
        guard error.isRefusal else { throw error }
      }
    }
    memory.remove(key)
  }

  /// Repeats `end` in the background. Gives up when the token has expired by itself, or after a day.
  func endLater() {
    Task {
      var backoff = Backoff(limit: .seconds(30))
      let deadline = ContinuousClock.now + .seconds(86_400)
      while !state.login.lease.hasExpired, ContinuousClock.now < deadline, await backoff.wait() {
        if (try? await end(timeout: .seconds(30))) != nil { return }
      }
      memory.remove(key)
    }
  }

  private func revoke(_ token: String, timeout: Duration = .seconds(10)) async throws(VaultError) {
    var request = VaultRequest(.put, "auth/token/revoke-self", body: [:], token: token, namespace: namespace)
    request.timeout = timeout
    try await client.send(request)
  }
}
