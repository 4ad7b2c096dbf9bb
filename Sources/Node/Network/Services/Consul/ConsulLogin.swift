internal import Async
internal import Codec
package import ConsulAPI
package import Model
package import Secrets
package import Workload

/// The Consul token of one service or task, got for its workload identity. It outlasts the agent, and is replaced when
/// Consul has forgotten it.
package actor ConsulLogin {
  fileprivate struct Stored: Record {
    var token: String = ""
    /// Empty if it is not known.
    var cluster: String = ""

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Token", &token)
      v.field(2, "Cluster", &cluster)
    }
  }

  /// What an earlier agent had got; nil for nothing.
  package nonisolated let inherited: String?
  private let cluster: ConsulCluster
  private let selector: IdentitySelector
  private let namespace: String
  private let identities: AllocationIdentities
  private let memory: MemoryStore
  private let key: MemoryStore.Key
  /// Empty where Consul has no ACLs.
  private var token: String?
  private var attempt: Task<Result<String, ConsulError>, Never>?
  private var isClosed: Bool = false

  init(
    _ selector: IdentitySelector, to cluster: ConsulCluster, namespace: String, identities: AllocationIdentities,
    memory: MemoryStore
  ) {
    (self.cluster, self.selector, self.namespace) = (cluster, selector, namespace)
    (self.identities, self.memory) = (identities, memory)
    key = MemoryStore.Key(
      allocation: identities.allocation,
      task: [selector.task, selector.service, cluster.client.configuration.name].joined(separator: "\0"),
      purpose: "consul")
    inherited = memory.load(Stored.self, key)?.token
    token = inherited
  }

  /// The token; without one, one attempt to log in is made.
  package func current() async throws(ConsulError) -> String {
    if let token { return token }
    if isClosed { throw ConsulError("the allocation has ended") }
    // It is not cancelled: a token that Consul has made must be known here to be deleted.
    let running = attempt ?? Task { await logIn() }
    attempt = running
    let (stream, end) = AsyncStream<Result<String, ConsulError>>.makeStream()
    Task { end.yield(await running.value) }
    for await result in stream { return try result.get() }
    throw ConsulError("the login was given up")
  }

  /// After a request was denied: forgets the token if Consul has, so that `current` logs in again.
  package func doubt(_ denied: String) async {
    guard !denied.isEmpty, token == denied, (try? await cluster.client.knows(token: denied)) == false, token == denied
    else { return }
    token = nil
    memory.remove(key)
  }

  /// Deletes the token in Consul. If that fails, the token stays stored for the next try.
  func logOut() async throws(ConsulError) {
    isClosed = true
    _ = await attempt?.value
    if let token, !token.isEmpty { try await cluster.client.logOut(token: token) }
    token = nil
    memory.remove(key)
  }

  private func logIn() async -> Result<String, ConsulError> {
    defer { attempt = nil }
    let jwt: String
    do throws(ClientError) { jwt = try await identities.signOnce(selector).token } catch {
      return .failure(ConsulError(error.message))
    }
    let configuration = cluster.client.configuration
    let isService = !selector.service.isEmpty
    let requester = isService ? "nomad_service_" + selector.service : "nomad_task_" + selector.task
    do throws(ConsulError) {
      token = try await cluster.client.logIn(
        jwt: jwt, method: isService ? configuration.serviceAuthMethod : configuration.taskAuthMethod,
        meta: ["requested_by": .string(requester)], namespace: namespace)
    } catch {
      guard error.status == 401, error.description.contains("ACL support disabled") else { return .failure(error) }
      token = ""
    }
    memory.save(Stored(token: token ?? "", cluster: configuration.name), as: key)
    return .success(token ?? "")
  }
}

extension NodeConsul {
  /// Deletes the token that is kept under `key`, if it is a Consul token. Returns false if it is worth another attempt.
  package func logOut(orphan key: MemoryStore.Key, in memory: MemoryStore) async -> Bool {
    guard key.purpose == "consul", let stored = memory.load(ConsulLogin.Stored.self, key), !stored.token.isEmpty,
      let cluster = stored.cluster.isEmpty && clusters.count == 1 ? clusters.values.first : clusters[stored.cluster]
    else { return true }
    return (try? await cluster.client.logOut(token: stored.token)) != nil
  }
}

extension HookContext {
  /// Holds a task's set-up until there is a token, and says why in its events.
  package func waitForToken(of login: ConsulLogin, for task: String) async throws(HookFailure) -> String {
    var backoff = Backoff(limit: .seconds(8))
    var reported: ConsulError?
    while true {
      do throws(ConsulError) { return try await login.current() } catch {
        if !Task.isCancelled, reported == nil || reported?.status != error.status {
          note(.consul, "Waiting for a Consul token: \(error)", of: task)
        }
        reported = error
        guard await backoff.wait() else { throw .setup("the set-up was cancelled") }
      }
    }
  }
}

extension AllocationPlan {
  package func consulNamespace(of task: String) -> String { job.consulNamespace(of: group, self.task(task)) }
}

extension TaskEventType {
  /// Something stands between the task or its services and Consul.
  package static let consul: TaskEventType = "Consul"
}
