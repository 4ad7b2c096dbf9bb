package import ClientConfig
package import Model
package import ServerConnection
internal import TemplateEngine
package import Workload

/// What all templates of a node share.
package struct NodeTemplates: Sendable {
  package let catalog: TemplateCatalog
  let queries: FollowedQueries = FollowedQueries()
  let budget: RenderingBudget = RenderingBudget()
  package let settings: TemplateSettings
  package let region: String
  let functions: [ByteString: TemplateFunction]

  package init(_ configuration: ClientConfiguration, servers: ServerLink, feed: CatalogFeed) {
    (catalog, settings, region) = (
      TemplateCatalog(servers: servers, feed: feed), configuration.templates, configuration.region
    )
    functions = settings.functions
  }
}

extension TemplateSettings {
  /// The entries of `function_denylist` that deny nothing, most likely misspelt. The default's are known in any case.
  package var unmatchedDenials: [String] {
    let known: [String] = functions.keys.map(\.description) + TemplateSettings().deniedFunctions
    return deniedFunctions.filter { pattern in
      var alone: TemplateSettings = self
      alone.deniedFunctions = [pattern]
      return !known.contains(where: alone.denies)
    }
  }

  /// What templates can call. One that is denied can still be named, in a branch that is not taken.
  var functions: [ByteString: TemplateFunction] {
    var all: [ByteString: TemplateFunction] = FunctionSets.ofTasks
    for name in all.keys where denies(name.description) {
      all[name] = TemplateFunction(variadic: .any) { _ in
        throw FunctionFailure("function is disabled: the node's client.template.function_denylist has \(name)")
      }
    }
    return all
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
