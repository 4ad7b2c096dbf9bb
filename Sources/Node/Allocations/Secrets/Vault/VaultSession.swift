internal import Async
internal import Codec
internal import HTTP
internal import Lifecycle
internal import Locks
internal import Model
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
    /// For an agent that finds the token without a record of its task; see `Orphans`. They may be empty.
    var owner: String = ""
    var cluster: String = ""
    var namespace: String = ""
    /// Of `previousToken`.
    var previousAccessor: String = ""
    /// Counts the restarts that ask for their secrets anew. `secrets` are those of this round.
    var round: Int = 0

    var token: String { login.response?.token ?? "" }
    var accessor: String { login.response?.accessor ?? "" }

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Login", &login)
      v.field(2, "PreviousToken", &previousToken)
      v.field(3, "Secrets", &secrets)
      v.field(4, "IsRejected", &isRejected)
      v.field(5, "Owner", &owner)
      v.field(6, "Cluster", &cluster)
      v.field(7, "Namespace", &namespace)
      v.field(8, "PreviousAccessor", &previousAccessor)
      v.field(9, "Round", &round)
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
  let accessors: VaultAccessors
  private let task: String
  private let owner: String
  private let identities: AllocationIdentities
  private let memory: MemoryStore
  private let key: MemoryStore.Key
  private let shared: Mutex<Shared>
  private let changes: Signal = Signal()

  /// Goes on with what an earlier agent has left.
  /// - Parameter jobNamespace: the job's `vault_namespace`.
  init(
    _ client: VaultClient, block: Vault, jobNamespace: String?, task: String, identities: AllocationIdentities,
    memory: MemoryStore, accessors: VaultAccessors, owner: String
  ) {
    (self.accessors, self.owner) = (accessors, owner)
    (self.client, self.block, self.task, self.identities, self.memory) = (client, block, task, identities, memory)
    namespace = [block.namespace ?? "", jobNamespace ?? ""].first { !$0.isEmpty } ?? client.configuration.namespace
    name = "\(identities.allocation)/\(task)"
    key = MemoryStore.Key(allocation: identities.allocation, task: task, purpose: "vault")
    shared = Mutex(Shared(state: memory.load(State.self, key) ?? State()))
  }

  var state: State { shared.withLock { $0.state } }

  /// Empty for the auth method's default role.
  var role: String { block.role.isEmpty ? client.configuration.role : block.role }

  func change(_ body: (inout State) -> Void) {
    do {
      try shared.withLock { shared in
        let before = shared.state
        body(&shared.state)
        shared.state.owner = owner
        shared.state.cluster = client.configuration.name
        shared.state.namespace = namespace

        guard shared.state != before, !shared.hasEnded else { return }
        try memory.write(shared.state, as: key)
      }
    } catch {
      memory.warn(of: error)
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
    if !role.isEmpty { body["role"] = .string(role) }
    let request = VaultRequest(.post, "auth/\(client.configuration.authPath)/login", body: body, namespace: namespace)
    let start = Moment.now
    guard let response = try await client.send(request), response.token != nil else {
      throw VaultError("\(request) answered without a token")
    }
    return VaultGrant(response, generation: state.login.generation + 1, at: start)
  }

  func adopt(_ login: VaultGrant) {
    change {
      $0 = State(
        login: login, previousToken: $0.token, secrets: $0.secrets.filter { !$0.value.isLeased },
        previousAccessor: $0.accessor, round: $0.round)
    }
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
      try? await client.revoke([login.response?.token ?? ""], namespace: namespace)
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
    try await client.revoke([state.token, state.previousToken], namespace: namespace, timeout: timeout)
    await forget()
  }

  private func forget() async {
    memory.remove(key)
    await accessors.forget(self)
  }

  /// Repeats `end` in the background. Gives up when the token has expired by itself, or after a day.
  func endLater() {
    Task {
      var backoff = Backoff(limit: .seconds(30))
      let deadline = ContinuousClock.now + .seconds(86_400)
      while !state.login.lease.hasExpired, ContinuousClock.now < deadline, await backoff.wait() {
        if (try? await end(timeout: .seconds(30))) != nil { return }
      }
      await forget()
    }
  }
}

extension VaultClient {
  func revoke(_ tokens: [String], namespace: String, timeout: Duration = .seconds(10)) async throws(VaultError) {
    for token in tokens where !token.isEmpty {
      var request = VaultRequest(.put, "auth/token/revoke-self", body: [:], token: token, namespace: namespace)
      request.timeout = timeout
      do throws(VaultError) { try await send(request) } catch {
        // A batch token cannot be revoked, and one that has expired need not be.
        guard error.isRefusal else { throw error }
      }
    }
  }
}

extension VaultClusters {
  /// - Returns: false if it is worth another attempt.
  func revoke(orphan state: VaultSession.State) async -> Bool {
    // A token goes only to the cluster that issued it.
    let only: VaultClient? = clients.count == 1 ? clients.values.first : nil
    guard let client = state.cluster.isEmpty ? only : clients[state.cluster] else { return true }
    let namespace: String = state.cluster.isEmpty ? client.configuration.namespace : state.namespace
    let tokens: [String] = [state.token, state.previousToken]
    return (try? await client.revoke(tokens, namespace: namespace, timeout: .seconds(2))) != nil
      || state.login.lease.hasExpired
  }
}
