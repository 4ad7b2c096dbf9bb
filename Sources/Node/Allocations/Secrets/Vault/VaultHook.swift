internal import Async
package import ClientConfig
internal import Codec
internal import Lifecycle
internal import Linux
internal import Log
internal import Model
package import ServerConnection
package import Templates
internal import VaultAPI
package import Workload

/// Logs a task in to Vault, keeps its token valid for as long as the allocation lasts, and revokes it then.
package final class VaultHook: EarlyTaskHook, TemplateSourceProvider {
  package static let name: String = "vault"

  /// Nil for a task without a `vault` block.
  private(set) var session: VaultSession?
  private let clusters: VaultClusters
  private let servers: ServerLink
  private let settings: TemplateSettings
  private var renewal: Task<Void, Never>?
  private var leaseRenewal: Task<Void, Never>?

  package var templateSources: [any TemplateSource] { [VaultTemplateSource(session, settings: settings)] }

  package var variables: [String: String] {
    guard let session, session.block.env != false, case let token = session.state.token, !token.isEmpty else {
      return [:]
    }
    return session.namespace.isEmpty
      ? ["VAULT_TOKEN": token] : ["VAULT_TOKEN": token, "VAULT_NAMESPACE": session.namespace]
  }

  package init(_ clusters: VaultClusters, servers: ServerLink, settings: TemplateSettings) {
    (self.clusters, self.servers, self.settings) = (clusters, servers, settings)
  }

  package func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    guard let block = task.spec.vault else { return }
    guard let session = open(task, context) else {
      throw HookFailure("Vault cluster \"\(block.clusterName)\" is not enabled in the configuration of this client")
    }
    detach()
    let isRestart: Bool = (context.machine.members[task.name]?.machine.attempt ?? 0) > 0
    if isRestart, context.plan.rendersTemplatesOnRestart(task.spec) { session.beginRound() }
    let state = session.state
    if state.token.isEmpty || state.login.lease.hasExpired && block.allowTokenExpiration == true {
      try await waitForLogin(session, task, context)
    } else if state.login.lease.hasExpired, let login = try? await session.logIn() {
      // While Vault is away, the task restarts with what it had and the renewal goes on trying.
      session.adopt(login)
      session.beginRoundForNewToken()
    }
    try await Self.writeToken(session, task, context)
    beginRenewal(session, task, context)
  }

  package func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async {
    if let session = open(task, context) { beginRenewal(session, task, context) }
  }

  package func postrun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    detach()
    guard let session = open(task, context) else { return }
    self.session = nil
    // Replacements wait for this step, so an outage of Vault must not hold it up.
    guard (try? await session.end(timeout: .seconds(2))) == nil else { return }
    context.log.warn("failed to revoke a Vault token, retrying", ["task": task.name])
    session.endLater()
  }

  package func detach() {
    renewal?.cancel()
    renewal = nil

    leaseRenewal?.cancel()
    leaseRenewal = nil
  }

  private func open(_ task: HookTask, _ context: isolated any HookContext) -> VaultSession? {
    if session == nil, let block = task.spec.vault, let client = clusters.clients[block.clusterName] {
      session = VaultSession(
        client, block: block, jobNamespace: context.plan.job.vaultNamespace, task: task.name,
        identities: AllocationIdentities(allocation: context.id, servers: servers), memory: context.memory,
        accessors: clusters.accessors, owner: Files.parent(of: context.directory.path))
    }
    return session
  }

  private func waitForLogin(
    _ session: VaultSession, _ task: HookTask, _ context: isolated any HookContext
  ) async throws(HookFailure) {
    var backoff = Self.backoff(session)
    var reported: VaultError?
    while true {
      do throws(VaultError) { return session.adopt(try await session.logIn()) } catch {
        // The words of an error may differ from one attempt to the next.
        if !Task.isCancelled, reported == nil || reported?.status != error.status {
          context.note(.vault, "Waiting for a Vault token: \(error)", of: task.name)
        }
        reported = error
        guard await backoff.wait(atLeast: error.retryAfter) else { throw .setup("the login to Vault was cancelled") }
      }
    }
  }

  private static func backoff(_ session: VaultSession) -> Backoff {
    Backoff(limit: .nanoseconds(max(session.client.configuration.retryInterval, .seconds(1)).count))
  }

  private static func writeToken(
    _ session: VaultSession, _ task: HookTask, _ context: isolated any HookContext
  ) async throws(HookFailure) {
    await session.accessors.note(session)
    if session.block.disableFile == true { return }
    try await context.write(token: session.state.token, to: "secrets/vault_token", of: task)
  }

  private func beginRenewal(_ session: VaultSession, _ task: HookTask, _ context: isolated any HookContext) {
    detach()
    if session.block.allowTokenExpiration == true { return }
    renewal = Task { await VaultHook.keepRenewing(session, task, context) }

    if task.spec.templates.contains(where: { $0.once == true }) {
      leaseRenewal = Task { await session.keepRenewingLeases() }
    }
  }

  private static func keepRenewing(_ session: VaultSession, _ task: HookTask, _ context: isolated any HookContext) async
  {
    while true {
      let before = session.state
      await session.wait(for: before.login.lease) { $0.isRejected || $0.token.isEmpty }
      guard await refresh(session, task, context) else { return }
      if session.state.token != before.token {
        do throws(HookFailure) { try await writeToken(session, task, context) } catch {
          context.note(.vault, error.event.displayMessage, of: task.name)
        }

        let mode = session.block.changeMode ?? "restart"
        if mode == "restart" { session.beginRoundForNewToken() }
        context.applyChange(
          mode: mode, signal: session.block.changeSignal, to: task.name,
          reason: "Vault: new Vault token acquired")
      }
      // Bounds the rate, whatever Vault says of the new token.
      await sleep(for: .milliseconds(250))
    }
  }

  /// Tries until the token is renewed or replaced; false if that is cancelled.
  private static func refresh(_ session: VaultSession, _ task: HookTask, _ context: isolated any HookContext) async
    -> Bool
  {
    var backoff = backoff(session)
    var hasFailed = false
    while !Task.isCancelled {
      do throws(VaultError) {
        try await session.refreshToken()
        if hasFailed { context.note(.vault, "The Vault token is current again", of: task.name) }
        return !Task.isCancelled
      } catch {
        if !hasFailed, !Task.isCancelled {
          context.note(
            .vault, "Failed to renew the Vault token, retrying while the task keeps running: \(error)", of: task.name)
        }
        hasFailed = true
        await backoff.wait(atLeast: error.retryAfter)
      }
    }
    return false
  }
}
