internal import Async
internal import ConsulAPI
internal import Lifecycle
internal import Model
package import Services
package import Workload

/// Writes the configuration entries of an allocation's gateways to a real Consul. Nothing here holds up a task.
package final class GatewayEntryHook: AllocationHook {
  package static let name: String = "mesh"

  /// What writes each gateway's entry, by the name of its task.
  private var writers: [String: Task<Void, Never>] = [:]

  private let consul: NodeConsul

  package init(_ consul: NodeConsul) { self.consul = consul }

  package func update(in context: isolated any HookContext) {
    detach()
    writers = [:]
    followGateways(context)
  }

  package func tasksChanged(in context: isolated any HookContext) {
    followGateways(context)
  }

  package func postrun(in context: isolated any HookContext) async throws(HookFailure) { detach() }

  package func detach() { for writer in writers.values { writer.cancel() } }

  private func followGateways(_ context: isolated any HookContext) {
    if consul.clusters.isEmpty { return }
    for task in context.plan.group.tasks where task.meshRole == .ingress || task.meshRole == .terminating {
      guard context.machine.serves(task.name) else {
        writers.removeValue(forKey: task.name)?.cancel()
        continue
      }
      guard writers[task.name] == nil, let service = context.plan.group.meshService(of: task),
        let cluster = consul.cluster(of: "", service: service, in: context.plan),
        let entry = (try? context.proxyPlan(of: service))?.configurationEntry
      else { continue }
      let (name, scope): (String, ConsulScope) = (
        task.name, ConsulScope(namespace: context.plan.consulNamespace(of: ""))
      )
      writers[name] = Task { [weak context] in
        var backoff = Backoff(limit: .seconds(8))
        while true {
          do throws(ConsulError) { return try await cluster.client.ensure(entry: entry, scope: scope) } catch {
            if Task.isCancelled { return }
            let advice: String = error.status == 403 ? "; the agent's token needs operator = \"write\"" : ""
            await context?.note(
              .consul, "Failed to write the gateway's configuration entry, retrying: \(error)\(advice)", of: name)
            guard await backoff.wait() else { return }
          }
        }
      }
    }
  }
}
