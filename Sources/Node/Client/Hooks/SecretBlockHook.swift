internal import Codec
internal import Drivers
internal import Model
internal import VaultAPI

/// Fetches a task's `secret` blocks before each start, for `${secret.<name>.<key>}`.
final class SecretBlockHook: TaskHook {
  /// By `secret.<name>.<key>`.
  private struct Values: Record {
    var all: [String: String] = [:]

    mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Values", &all) }
  }

  static let name: String = "secret_blocks"

  /// Nil before the first success.
  private var values: Values?

  func apply(to input: inout TaskEnvironmentInput) { input.secrets = values?.all ?? [:] }

  func prerun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    if task.spec.secrets.isEmpty { return }
    load(task, runner)
    var backoff = RetryBackoff(limit: .seconds(5))
    var fetched = Values()
    for secret in task.spec.secrets {
      var hasReported = false
      while true {
        do throws(TemplateSourceError) {
          for (key, value) in try await Self.fetch(secret, task, runner) {
            fetched.all["secret.\(secret.name).\(key)"] = value
          }
          break
        } catch {
          if Task.isCancelled { throw .setup("fetching the secrets was cancelled") }
          let type: TaskEventType = secret.provider == "vault" ? .vault : .identity
          guard values == nil else {
            return runner.note(type, "Restarting with the previous secrets: \(error.message)", of: task.name)
          }
          if !hasReported {
            runner.note(type, "Waiting for secret \"\(secret.name)\": \(error.message)", of: task.name)
          }
          hasReported = true
          _ = await backoff.wait(atLeast: error.retryAfter)
        }
      }
    }
    values = fetched
    runner.context.memory.save(fetched, as: Self.key(task, runner))
  }

  func restore(_ task: HookTask, pid: Int, in runner: isolated AllocationRunner) async {
    if !task.spec.secrets.isEmpty { load(task, runner) }
  }

  func postrun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    values = nil
    if !task.spec.secrets.isEmpty { runner.context.memory.remove(Self.key(task, runner)) }
  }

  /// Errors quote what was interpolated. Values shorter than four bytes are left, because any text may contain them.
  fileprivate func redacting(_ text: String) -> String {
    let secrets = (values?.all.values.filter { $0.utf8.count >= 4 } ?? []).sorted { $0.utf8.count > $1.utf8.count }
    return secrets.reduce(text) { $0.replacing($1, with: "[redacted]") }
  }

  private static func key(_ task: HookTask, _ runner: isolated AllocationRunner) -> MemoryStore.Key {
    MemoryStore.Key(allocation: runner.id, task: task.name, purpose: name)
  }

  private func load(_ task: HookTask, _ runner: isolated AllocationRunner) {
    values = values ?? runner.context.memory.load(Values.self, Self.key(task, runner))
  }

  private static func fetch(
    _ secret: TaskSecret, _ task: HookTask, _ runner: isolated AllocationRunner
  ) async throws(TemplateSourceError) -> [String: String] {
    let path = runner.interpolation(for: task)(secret.path)
    if secret.provider == "vault" {
      guard let session = runner.hook(VaultHook.self, of: task.name)?.session else {
        throw TemplateSourceError("the task has no Vault token")
      }
      return try await read(path, engine: secret.config["engine"]?.stringValue, session)
    }
    let namespace = secret.config["namespace"]?.stringValue ?? runner.allocation.namespace
    let name = path.split(atASCII: "/", omittingEmptySubsequences: true).joined(separator: "/")
    let answer = try await runner.context.catalog?.answer(
      to: .variable(name, namespace: namespace), for: runner.variableReader(task), since: 0, waits: false)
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
    return Dictionary(items.members.map { ($0.key, $0.value.stringValue ?? JSON.text($0.value)) }) { $1 }
  }
}

extension AllocationRunner {
  /// A text without the values of a task's `secret` blocks.
  func redacted(_ text: String, of name: String) -> String {
    hook(SecretBlockHook.self, of: name)?.redacting(text) ?? text
  }

  /// The same for all that an input would put into an event.
  func redacted(_ input: AllocationMachine.Input) -> AllocationMachine.Input {
    guard case .task(let name, let input) = input, task(name)?.secrets.isEmpty == false else { return input }
    func cleaned(_ event: TaskEvent) -> TaskEvent {
      var event = event
      event.displayMessage = redacted(event.displayMessage, of: name)
      event.details = event.details.mapValues { redacted($0, of: name) }
      return event
    }
    switch input {
    case .setUpFailed(let event): return .task(name, .setUpFailed(cleaned(event)))
    case .setUpFailedForNow(let event): return .task(name, .setUpFailedForNow(cleaned(event)))
    case .report(let event): return .task(name, .report(cleaned(event)))
    case .kill(let event, let fails): return .task(name, .kill(event: event.map(cleaned), fails: fails))
    case .startFailed(var error):
      error.message = redacted(error.message, of: name)
      return .task(name, .startFailed(error))
    default: return .task(name, input)
    }
  }
}
