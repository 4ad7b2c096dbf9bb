internal import Codec
internal import Model

/// Gives a task the tokens of its `identity` blocks, and renews those that expire. A task that asks for none costs nothing.
final class IdentityHook: TaskHook {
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

  static let name: String = "identity"

  private(set) var variables: [String: String] = [:]
  private var tokens: Tokens = Tokens()
  private var renewals: [Task<Void, Never>] = []

  func prerun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    let identities = Self.exposed(by: task)
    if identities.isEmpty { return }
    load(task, runner)
    for identity in identities {
      try await deliver(try await token(for: identity, task, runner), identity, task, runner)
    }
    beginRenewals(task, runner)
  }

  func restore(_ task: HookTask, pid: Int, in runner: isolated AllocationRunner) async {
    if Self.exposed(by: task).isEmpty { return }
    load(task, runner)
    for identity in Self.exposed(by: task) { export(identity) }
    beginRenewals(task, runner)
  }

  func exited(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) { detach() }

  func postrun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    (tokens, variables) = (Tokens(), [:])
    if !Self.exposed(by: task).isEmpty { runner.context.memory.remove(Self.key(task, runner)) }
  }

  func detach() {
    for renewal in renewals { renewal.cancel() }
    renewals = []
  }

  private static func exposed(by task: HookTask) -> [WorkloadIdentity] {
    task.spec.identity == nil && task.spec.identities == nil ? [] : task.spec.allIdentities.filter(\.isExposed)
  }

  private static func key(_ task: HookTask, _ runner: isolated AllocationRunner) -> MemoryStore.Key {
    MemoryStore.Key(allocation: runner.id, task: task.name, purpose: name)
  }

  private func load(_ task: HookTask, _ runner: isolated AllocationRunner) {
    if tokens.all.isEmpty { tokens = runner.context.memory.load(Tokens.self, Self.key(task, runner)) ?? Tokens() }
  }

  /// The token to start with. A task that restarts while no server answers keeps the one it had, if that is still valid.
  private func token(
    for identity: WorkloadIdentity, _ task: HookTask, _ runner: isolated AllocationRunner
  ) async throws(HookFailure) -> Token {
    if let known = tokens.all[identity.name], !known.lease.hasExpired {
      if known.lease.expires, !known.lease.isDue { return known }
      let signed = try? await runner.identities.signOnce(IdentitySelector(task: task.name, name: identity.name))
      return signed.map(Self.token) ?? known
    }
    do throws(ClientError) {
      return try await Self.sign(identity, task, runner, waiting: "Waiting for identity \"\(identity.name)\"")
    } catch {
      throw HookFailure("identity \"\(identity.name)\": \(error.message)")
    }
  }

  private static func sign(
    _ identity: WorkloadIdentity, _ task: HookTask, _ runner: isolated AllocationRunner, waiting: String
  ) async throws(ClientError) -> Token {
    token(
      try await runner.identities.sign(IdentitySelector(task: task.name, name: identity.name)) { [weak runner] cause in
        await runner?.note(.identity, "\(waiting): \(cause)", of: task.name)
      })
  }

  private static func token(_ signed: SignedIdentity) -> Token {
    Token(text: signed.token, lease: Lease(signed.lifetime, renewingAfter: 0.5...0.6))
  }

  private func deliver(
    _ token: Token, _ identity: WorkloadIdentity, _ task: HookTask, _ runner: isolated AllocationRunner
  ) async throws(HookFailure) {
    if identity.file {
      let file = identity.name == WorkloadIdentity.defaultName ? "nomad_token" : "nomad_\(identity.name).jwt"
      let path = identity.filepath.isEmpty ? "secrets/" + file : runner.interpolation(for: task)(identity.filepath)
      try await runner.write(token: token.text, to: path, of: task)
    }
    // The allocation may have ended meanwhile, and nothing would remove what is saved now.
    if Task.isCancelled { return }
    tokens.all[identity.name] = token
    runner.context.memory.save(tokens, as: Self.key(task, runner))
    export(identity)
  }

  private func export(_ identity: WorkloadIdentity) {
    guard identity.env, let token = tokens.all[identity.name] else { return }
    let name = identity.name == WorkloadIdentity.defaultName ? "NOMAD_TOKEN" : "NOMAD_TOKEN_" + identity.name
    (variables[name], variables[TaskEnvironment.cleaned(name)]) = (token.text, token.text)
  }

  private func beginRenewals(_ task: HookTask, _ runner: isolated AllocationRunner) {
    detach()
    renewals = Self.exposed(by: task).filter { $0.ttl > .zero }.map { identity in
      Task { await self.keepRenewing(identity, task, runner) }
    }
  }

  private func keepRenewing(_ identity: WorkloadIdentity, _ task: HookTask, _ runner: isolated AllocationRunner) async {
    var backoff = RetryBackoff(limit: .seconds(30))
    while await (tokens.all[identity.name]?.lease ?? Lease()).waitUntilDue() {
      let failure = "Failed to renew identity \"\(identity.name)\", retrying"
      do {
        try await deliver(try await Self.sign(identity, task, runner, waiting: failure), identity, task, runner)
        if Task.isCancelled { return }
        runner.applyChange(
          mode: identity.changeMode, signal: identity.changeSignal, to: task.name,
          reason: "Identity[\(identity.name)]: new token acquired")
      } catch {
        if Task.isCancelled { return }
        runner.note(
          .identity, "\(failure): \((error as? HookFailure)?.event.displayMessage ?? "\(error)")", of: task.name)
        guard await backoff.wait() else { return }
      }
    }
  }
}
