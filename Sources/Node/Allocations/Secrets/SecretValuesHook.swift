internal import Async
internal import Codec
internal import Lifecycle
internal import Model
package import Templates
internal import VaultAPI
package import Workload

/// Fetches a task's `secret` blocks before each start, for `${secret.<name>.<key>}`.
package final class SecretValuesHook: TaskHook {
  /// By `secret.<name>.<key>`.
  private struct Values: Record {
    var all: [String: String] = [:]

    mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Values", &all) }
  }

  package static let name: String = "secret_blocks"

  /// Nil before the first success.
  private var values: Values?

  /// In a standby: a secret is missing that another task may write.
  private var isDeferred: Bool = false
  private let vault: VaultHook
  private let catalog: TemplateCatalog

  package init(vault: VaultHook, catalog: TemplateCatalog) { (self.vault, self.catalog) = (vault, catalog) }

  package func apply(to input: inout TaskEnvironmentInput) { input.secrets = values?.all ?? [:] }

  package func prepare(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) -> Readiness {
    if task.spec.secrets.isEmpty { return .ready }

    let deferral: Deferral? = try await fetchAll(task, supplier: context.suppliers(of: task).ofValues, in: context)
    isDeferred = deferral != nil
    return deferral.map { .deferred([$0]) } ?? .ready
  }

  package func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    if !task.spec.secrets.isEmpty { _ = try await fetchAll(task, supplier: nil, in: context) }
  }

  /// - Parameter supplier: if there is one, a missing secret is deferred and not waited for.
  private func fetchAll(_ task: HookTask, supplier: Deferral.Cause?, in context: isolated any HookContext)
    async throws(HookFailure) -> Deferral?
  {
    load(task, context)
    var backoff = Backoff(limit: .seconds(5))
    var fetched = Values()
    for secret in task.spec.secrets {
      var hasReported = false
      while true {
        do throws(TemplateSourceError) {
          for (key, value) in try await fetch(secret, task, context) {
            fetched.all["secret.\(secret.name).\(key)"] = value
          }
          break
        } catch {
          if Task.isCancelled { throw .setup("fetching the secrets was cancelled") }
          if let supplier { return Deferral("secret \"\(secret.name)\"", because: supplier) }
          let type: TaskEventType = secret.provider == "vault" ? .vault : .identity
          guard values == nil else {
            context.note(type, "Restarting with the previous secrets: \(error.message)", of: task.name)
            return nil
          }
          if !hasReported {
            context.note(type, "Waiting for secret \"\(secret.name)\": \(error.message)", of: task.name)
          }
          hasReported = true
          await backoff.wait(atLeast: error.retryAfter)
        }
      }
    }
    if let problem = SecretReferences.problem(of: task.spec, values: fetched.all) { throw HookFailure(problem) }
    values = fetched
    context.memory.save(fetched, as: Self.key(task, context))
    return nil
  }

  package func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async {
    if !task.spec.secrets.isEmpty { load(task, context) }
  }

  package func postrun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    values = nil
    if !task.spec.secrets.isEmpty { context.memory.remove(Self.key(task, context)) }
  }

  package func apply(to results: inout TaskResults) {
    results.secretValues = values?.all ?? [:]
    if isDeferred { results.lacksVariables = true }
  }

  private static func key(_ task: HookTask, _ context: isolated any HookContext) -> MemoryStore.Key {
    MemoryStore.Key(allocation: context.id, task: task.name, purpose: name)
  }

  private func load(_ task: HookTask, _ context: isolated any HookContext) {
    values = values ?? context.memory.load(Values.self, Self.key(task, context))
  }

  private func fetch(
    _ secret: TaskSecret, _ task: HookTask, _ context: isolated any HookContext
  ) async throws(TemplateSourceError) -> [String: String] {
    let path = context.interpolation(for: task)(secret.path)
    if secret.provider == "vault" {
      guard let session = vault.session else {
        throw TemplateSourceError("the task has no Vault token")
      }
      return try await Self.read(path, engine: secret.config["engine"]?.stringValue, session)
    }
    let namespace = secret.config["namespace"]?.stringValue ?? context.plan.allocation.namespace
    let name = path.split(atASCII: "/", omittingEmptySubsequences: true).joined(separator: "/")
    let answer = try await catalog.answer(
      to: .variable(name, namespace: namespace), for: context.plan.variableReader(task.name), since: 0, waits: false)
    guard case .variables(let response) = answer, let variable = response.variable else {
      throw TemplateSourceError(
        "there is no variable \"\(name)\" in namespace \"\(namespace)\" that this node can read")
    }
    return Dictionary(variable.items.entries.map { ($0.key, $0.value) }) { $1 }
  }

  private static func read(
    _ path: String, engine: String?, _ session: VaultSession
  ) async throws(TemplateSourceError) -> [String: String] {
    let found: (grant: VaultGrant, mount: KVMount?)
    do throws(VaultError) { found = try await session.fetch(SecretRequest(.read, path)) } catch {
      throw TemplateSourceError(error.description, retryAfter: error.retryAfter)
    }
    guard let data = found.grant.response?.data else { throw TemplateSourceError("Vault has no secret at \(path)") }
    let isVersioned = found.mount?.isVersioned ?? (engine == "kv_v2")
    let items = isVersioned ? data["data"]?.objectValue ?? data : data
    let spelling: JSONValue? = found.grant.response?.spelling.flatMap { isVersioned ? $0["data"] : $0 }
    return Dictionary(
      items.members.map { ($0.key, $0.value.stringValue ?? spelling?[$0.key]?.stringValue ?? JSON.text($0.value)) }
    ) { $1 }
  }
}
