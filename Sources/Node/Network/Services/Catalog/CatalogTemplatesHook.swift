package import ClientConfig
internal import Model
package import Templates
package import Workload

/// Lets a task's templates read Serai's own catalog on a client without Consul.
package final class CatalogTemplatesHook: EarlyTaskHook, TemplateSourceProvider {
  package static let name: String = "catalog"

  package private(set) var templateSources: [any TemplateSource] = []

  private let catalog: BuiltInCatalog?
  private let settings: TemplateSettings

  package init(_ catalog: BuiltInCatalog?, settings: TemplateSettings) {
    (self.catalog, self.settings) = (catalog, settings)
  }

  package func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    addSource(in: context)
  }

  package func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async {
    addSource(in: context)
  }

  private func addSource(in context: isolated any HookContext) {
    guard let catalog else { return }
    let data = CatalogTemplateData(
      catalog: catalog, namespace: context.plan.allocation.namespace, hidesDetails: context.plan.namespace.isConfined)
    templateSources = [ConsulTemplateSource(data: data, settings: settings)]
  }
}
