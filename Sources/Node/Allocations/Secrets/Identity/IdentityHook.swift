internal import Async
internal import Codec
internal import Model
package import ServerConnection
package import Workload

/// Gives a task the tokens of its `identity` blocks, and renews those that expire. A task that asks for none costs nothing.
package final class IdentityHook: EarlyTaskHook {
  private struct Token: Record {
    var text: String = ""
    var lease: Lease = Lease()

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Text", &text)
      v.field(2, "Lease", &lease)
    }
  }

  /// By the identity's name.
  private struct Tokens: Record {
    var all: [String: Token] = [:]

    mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Tokens", &all) }
  }

  package static let name: String = "identity"

  package private(set) var variables: [String: String] = [:]
  private var tokens: Tokens = Tokens()
  private var renewals: [Task<Void, Never>] = []

  private let servers: ServerLink

  package init(servers: ServerLink) { self.servers = servers }

  package func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    let identities = Self.exposed(by: task)
    if identities.isEmpty { return }
    load(task, context)
    for identity in identities {
      try await deliver(try await token(for: identity, task, context), identity, task, context)
    }
    beginRenewals(task, context)
  }

  package func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async {
    if Self.exposed(by: task).isEmpty { return }
    load(task, context)
    for identity in Self.exposed(by: task) { export(identity) }
    beginRenewals(task, context)
  }

  package func exited(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) { detach() }

  package func postrun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    (tokens, variables) = (Tokens(), [:])
    if !Self.exposed(by: task).isEmpty { context.memory.remove(Self.key(task, context)) }
  }

  package func detach() {
    for renewal in renewals { renewal.cancel() }
    renewals = []
  }

  private static func exposed(by task: HookTask) -> [WorkloadIdentity] {
    task.spec.identity == nil && task.spec.identities == nil ? [] : task.spec.allIdentities.filter(\.isExposed)
  }

  private static func key(_ task: HookTask, _ context: isolated any HookContext) -> MemoryStore.Key {
    MemoryStore.Key(allocation: context.id, task: task.name, purpose: name)
  }

  private func load(_ task: HookTask, _ context: isolated any HookContext) {
    if tokens.all.isEmpty { tokens = context.memory.load(Tokens.self, Self.key(task, context)) ?? Tokens() }
  }

  /// The token to start with. A task that restarts while no server answers keeps the one it had, if that is still valid.
  private func token(
    for identity: WorkloadIdentity, _ task: HookTask, _ context: isolated any HookContext
  ) async throws(HookFailure) -> Token {
    if let known = tokens.all[identity.name], !known.lease.hasExpired {
      if known.lease.expires, !known.lease.isDue { return known }
      let signed = try? await AllocationIdentities(allocation: context.id, servers: servers).signOnce(
        IdentitySelector(task: task.name, name: identity.name))
      return signed.map(Self.token) ?? known
    }
    do throws(ClientError) {
      return try await sign(identity, task, context, waiting: "Waiting for identity \"\(identity.name)\"")
    } catch {
      throw HookFailure("identity \"\(identity.name)\": \(error.message)")
    }
  }

  private func sign(
    _ identity: WorkloadIdentity, _ task: HookTask, _ context: isolated any HookContext, waiting: String
  ) async throws(ClientError) -> Token {
    Self.token(
      try await AllocationIdentities(allocation: context.id, servers: servers).sign(
        IdentitySelector(task: task.name, name: identity.name)
      ) { [weak context] cause in
        await context?.note(.identity, "\(waiting): \(cause)", of: task.name)
      })
  }

  private static func token(_ signed: SignedIdentity) -> Token {
    Token(text: signed.token, lease: Lease(signed.lifetime, renewingAfter: 0.5...0.6))
  }

  private func deliver(
    _ token: Token, _ identity: WorkloadIdentity, _ task: HookTask, _ context: isolated any HookContext
  ) async throws(HookFailure) {
    if identity.file {
      let file = identity.name == WorkloadIdentity.defaultName ? "nomad_token" : "nomad_\(identity.name).jwt"
      let path = identity.filepath.isEmpty ? "secrets/" + file : context.interpolation(for: task)(identity.filepath)
      try await context.write(token: token.text, to: path, of: task)
    }
    // The allocation may have ended meanwhile, and nothing would remove what is saved now.
    if Task.isCancelled { return }
    tokens.all[identity.name] = token
    context.memory.save(tokens, as: Self.key(task, context))
    export(identity)
  }

  private func export(_ identity: WorkloadIdentity) {
    guard identity.env, let token = tokens.all[identity.name] else { return }
    let name = identity.name == WorkloadIdentity.defaultName ? "NOMAD_TOKEN" : "NOMAD_TOKEN_" + identity.name
    (variables[name], variables[TaskEnvironment.cleaned(name)]) = (token.text, token.text)
  }

  private func beginRenewals(_ task: HookTask, _ context: isolated any HookContext) {
    detach()
    renewals = Self.exposed(by: task).filter { $0.ttl > .zero }.map { identity in
      Task { await self.keepRenewing(identity, task, context) }
    }
  }

  private func keepRenewing(_ identity: WorkloadIdentity, _ task: HookTask, _ context: isolated any HookContext) async {
    var backoff = Backoff(limit: .seconds(30))
    while await sleep(for: tokens.all[identity.name]?.lease.untilDue ?? .zero) {
      let failure = "Failed to renew identity \"\(identity.name)\", retrying"
      do {
        try await deliver(try await sign(identity, task, context, waiting: failure), identity, task, context)
        if Task.isCancelled { return }
        context.applyChange(
          mode: identity.changeMode, signal: identity.changeSignal, to: task.name,
          reason: "Identity[\(identity.name)]: new token acquired")
      } catch {
        if Task.isCancelled { return }
        context.note(
          .identity, "\(failure): \((error as? HookFailure)?.event.displayMessage ?? "\(error)")", of: task.name)
        guard await backoff.wait() else { return }
      }
    }
  }
}
