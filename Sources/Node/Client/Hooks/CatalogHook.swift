internal import Model

/// Lets a task's templates read Serai's own catalog on a client without Consul.
final class CatalogHook: TaskHook {
  static let name: String = "catalog"

  private(set) var templateSources: [any TemplateSource] = []

  func prerun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    addSource(in: runner)
  }

  func restore(_ task: HookTask, pid: Int, in runner: isolated AllocationRunner) async { addSource(in: runner) }

  private func addSource(in runner: isolated AllocationRunner) {
    guard let catalog = runner.context.builtInCatalog else { return }
    let data = CatalogTemplateData(catalog: catalog, namespace: runner.allocation.namespace)
    templateSources = [ConsulTemplateSource(data: data, settings: runner.context.configuration.templates)]
  }
}
