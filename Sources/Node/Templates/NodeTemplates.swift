package import ClientConfig
package import Model
package import ServerConnection
package import Workload

/// What all templates of a node share.
package struct NodeTemplates: Sendable {
  package let catalog: TemplateCatalog
  let queries: FollowedQueries = FollowedQueries()
  let budget: RenderingBudget = RenderingBudget()
  package let settings: TemplateSettings
  package let region: String

  package init(_ configuration: ClientConfiguration, servers: ServerLink) {
    (catalog, settings, region) = (TemplateCatalog(servers: servers), configuration.templates, configuration.region)
  }
}

extension AllocationPlan {
  /// In whose name a task reads variables.
  package func variableReader(_ task: String) -> VariableReader {
    var reader: VariableReader = VariableReader()
    (reader.namespace, reader.jobID, reader.group, reader.task) = (allocation.namespace, job.id, group.name, task)
    return reader
  }
}
