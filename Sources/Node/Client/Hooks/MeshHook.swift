internal import Codec
internal import ConsulAPI
internal import Model

/// Tells the proxies' hooks of changes to the allocation, and writes the configuration entries of its gateways to a real Consul.
/// Nothing here holds up a task.
final class MeshHook: AllocationHook {
  static let name: String = "mesh"

  /// What writes each gateway's entry, by the name of its task.
  private var writers: [String: Task<Void, Never>] = [:]

  func update(in runner: isolated AllocationRunner) {
    for hook in proxyHooks(runner) { hook.update(in: runner) }
    detach()
    writers = [:]
    followGateways(runner)
  }

  func tasksChanged(in runner: isolated AllocationRunner) {
    for hook in proxyHooks(runner) { hook.tasksChanged(in: runner) }
    followGateways(runner)
  }

  func postrun(in runner: isolated AllocationRunner) async throws(HookFailure) { detach() }

  func detach() { for writer in writers.values { writer.cancel() } }

  private func proxyHooks(_ runner: isolated AllocationRunner) -> [ProxyHook] {
    runner.plan.group.tasks.filter(\.isBuiltInProxy).compactMap { runner.hook(ProxyHook.self, of: $0.name) }
  }

  private func followGateways(_ runner: isolated AllocationRunner) {
    if runner.context.consul.isEmpty { return }
    for task in runner.plan.group.tasks where task.meshRole == .ingress || task.meshRole == .terminating {
      guard runner.machine.serves(task.name) else {
        writers.removeValue(forKey: task.name)?.cancel()
        continue
      }
      guard writers[task.name] == nil, let service = runner.plan.group.meshService(of: task),
        let cluster = runner.consulCluster(of: "", service: service),
        let entry = (try? runner.proxyPlan(of: service))?.configurationEntry
      else { continue }
      let (name, scope): (String, ConsulScope) = (task.name, ConsulScope(namespace: runner.consulNamespace(of: "")))
      writers[name] = Task { [weak runner] in
        var backoff = RetryBackoff(limit: .seconds(8))
        while true {
          do throws(ConsulError) { return try await cluster.client.ensure(entry: entry, scope: scope) } catch {
            if Task.isCancelled { return }
            let advice: String = error.status == 403 ? "; the agent's token needs operator = \"write\"" : ""
            await runner?.note(
              .consul, "Failed to write the gateway's configuration entry, retrying: \(error)\(advice)", of: name)
            guard await backoff.wait() else { return }
          }
        }
      }
    }
  }
}
