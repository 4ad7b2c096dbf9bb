internal import Codec
internal import ConsulAPI
internal import Model

/// With a real Consul: logs a task in that has an identity for it, and answers the task's templates.
final class ConsulHook: TaskHook {
  static let name: String = "consul"

  private(set) var variables: [String: String] = [:]
  private(set) var templateSources: [any TemplateSource] = []
  private var login: ConsulLogin?

  func prerun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    prepare(task, runner)
    guard let login else { return }
    export(try await runner.waitForToken(of: login, for: task.name))
    if let token = variables["CONSUL_TOKEN"] {
      try await runner.write(token: token, to: "secrets/consul_token", of: task)
    }
  }

  func restore(_ task: HookTask, pid: Int, in runner: isolated AllocationRunner) async {
    prepare(task, runner)
    export(login?.inherited ?? "")
  }

  func postrun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    prepare(task, runner)
    (variables, templateSources) = ([:], [])
    do throws(ConsulError) { try await login?.logOut() } catch {
      throw HookFailure("delete the task's Consul token: \(error)", isTemporary: true)
    }
  }

  private func export(_ token: String) {
    if !token.isEmpty { variables = ["CONSUL_TOKEN": token, "CONSUL_HTTP_TOKEN": token] }
  }

  private func prepare(_ task: HookTask, _ runner: isolated AllocationRunner) {
    guard let cluster = runner.consulCluster(of: task.name) else { return }
    let identity = Consul.identityName(cluster: cluster.client.configuration.name)
    if login == nil, task.spec.identities?.contains(where: { $0.name == identity }) == true {
      login = runner.makeConsulLogin(IdentitySelector(task: task.name, name: identity), to: cluster)
    }
    // The tokens of one task's allocations have the same rights, so these share their queries.
    let rights =
      login == nil ? [] : [runner.allocation.namespace, runner.plan.job.id, runner.plan.group.name, task.name]
    let data = ClusterData(
      cluster: cluster, namespace: runner.consulNamespace(of: task.name), login: login, rights: rights)
    templateSources = [ConsulTemplateSource(data: data, settings: runner.context.configuration.templates)]
  }
}

/// A real Consul as one task may read it.
private struct ClusterData: ConsulData {
  let cluster: ConsulCluster
  let namespace: String
  /// Nil for the agent's token.
  let login: ConsulLogin?
  /// What tells those with other rights apart.
  let rights: [String]

  var key: String { "\([cluster.client.configuration.name, namespace] + rights)" }
  var system: String { cluster.title }

  func read(_ query: ConsulQuery, after index: UInt64, wait: Duration) async throws(TemplateSourceError) -> ConsulAnswer
  {
    var token = ""
    do throws(ConsulError) {
      token = try await login?.current() ?? ""
      return try await cluster.read(
        query, after: index, wait: wait, scope: ConsulScope(token: token, namespace: namespace))
    } catch {
      if error.status == 403 { await login?.doubt(token) }
      throw TemplateSourceError(error.description, retryAfter: error.retryAfter)
    }
  }
}
