package import ClientConfig
internal import ConsulAPI
internal import Model
package import Templates
package import Workload

/// With a real Consul: logs a task in that has an identity for it, and answers the task's templates.
package final class ConsulTokenHook: EarlyTaskHook, TemplateSourceProvider {
  package static let name: String = "consul"

  package private(set) var variables: [String: String] = [:]
  package private(set) var templateSources: [any TemplateSource] = []
  private var login: ConsulLogin?

  private let consul: NodeConsul
  private let settings: TemplateSettings

  package init(_ consul: NodeConsul, settings: TemplateSettings) { (self.consul, self.settings) = (consul, settings) }

  package func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    prepare(task, context)
    guard let login else { return }
    export(try await context.waitForToken(of: login, for: task.name))
    if let token = variables["CONSUL_TOKEN"] {
      try await context.write(token: token, to: "secrets/consul_token", of: task)
    }
  }

  package func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async {
    prepare(task, context)
    export(login?.inherited ?? "")
  }

  package func postrun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    prepare(task, context)
    (variables, templateSources) = ([:], [])
    do throws(ConsulError) { try await login?.logOut() } catch {
      throw HookFailure("delete the task's Consul token: \(error)", isTemporary: true)
    }
  }

  private func export(_ token: String) {
    if !token.isEmpty { variables = ["CONSUL_TOKEN": token, "CONSUL_HTTP_TOKEN": token] }
  }

  private func prepare(_ task: HookTask, _ context: isolated any HookContext) {
    guard let cluster = consul.cluster(of: task.name, in: context.plan) else { return }
    let identity = Consul.identityName(cluster: cluster.client.configuration.name)
    if login == nil, task.spec.identities?.contains(where: { $0.name == identity }) == true {
      login = consul.login(IdentitySelector(task: task.name, name: identity), to: cluster, in: context)
    }
    // The tokens of one task's allocations have the same rights, so these share their queries.
    let rights =
      login == nil ? [] : [context.plan.allocation.namespace, context.plan.job.id, context.plan.group.name, task.name]
    let data = ClusterData(
      cluster: cluster, namespace: context.plan.consulNamespace(of: task.name), login: login, rights: rights,
      usesAgentToken: settings.usesClientConsulToken)
    templateSources = [ConsulTemplateSource(data: data, settings: settings)]
  }
}

/// A real Consul as one task may read it.
private struct ClusterData: ConsulData {
  let cluster: ConsulCluster
  let namespace: String
  /// Nil for a task without an identity for Consul.
  let login: ConsulLogin?
  /// What tells those with other rights apart.
  let rights: [String]
  /// Whether a task without a login reads with the agent's token, or with none.
  let usesAgentToken: Bool

  var key: String { "\([cluster.client.configuration.name, namespace] + rights)" }
  var system: String { cluster.title }

  func read(_ query: ConsulQuery, after index: UInt64, wait: Duration) async throws(TemplateSourceError) -> ConsulAnswer
  {
    var token = ""
    do throws(ConsulError) {
      token = try await login?.current() ?? ""
      var scope: ConsulScope = ConsulScope(token: token, namespace: namespace)
      scope.isAnonymous = !usesAgentToken
      return try await cluster.read(query, after: index, wait: wait, scope: scope)
    } catch {
      if error.status == 403 { await login?.doubt(token) }
      throw TemplateSourceError(error.description, retryAfter: error.retryAfter)
    }
  }
}
