internal import Async
internal import Codec
internal import Lifecycle
internal import Linux
internal import Model
internal import ProxyConfig
internal import Telemetry
package import Workload

/// Keeps the configuration of Serai's own proxy current, in its task's secrets, and publishes its metrics. The proxy goes on with
/// the last one while its source or the agent is away. The group's other tasks wait until it listens.
package final class BuiltInProxyHook: TaskHook {
  private typealias Question = ProxyKnowledge.Question

  package static let name: String = "proxy"

  private static let reportPath: String = "/secrets/" + ProxyReport.fileName

  private let sources: MeshSources
  /// Set while the task has a proxy to feed.
  private var fed: (task: String, plan: ProxyPlan, source: any MeshSource)?
  private var known: ProxyKnowledge = ProxyKnowledge()
  private var queries: [Question: Task<Void, Never>] = [:]
  /// Those that have neither been answered nor failed yet.
  private var open: Set<Question> = []
  /// Of those whose last query has failed: since when they do.
  private var failures: [Question: ContinuousClock.Instant] = [:]
  private var hasReportedOutage: Bool = false
  private var isLeaving: Bool = false
  /// Nil while the proxy's attempt has no file.
  private var written: ProxyConfiguration?
  private var writer: Task<Void, Never>?
  private var metrics: MetricCollection?

  /// Shorter outages, such as the election of a leader, are not worth an event.
  private static let outageGrace: Duration = .seconds(3)
  /// How long another task waits for a proxy that runs and does not listen.
  private static let startLimit: Duration = .seconds(10)
  private static let pollingInterval: Duration = .milliseconds(5)

  package init(_ sources: MeshSources) { self.sources = sources }

  package func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    guard task.spec.isBuiltInProxy else { return await Self.waitForProxies(in: context) }
    do throws(ClientError) { try begin(task, context) } catch { throw .setup(error.message) }
    await writer?.value
    written = nil
    var pause: Duration = Self.pollingInterval
    while true {
      if open.isEmpty || hasReportedOutage, let configuration {
        do throws(SystemError) {
          try await Self.write([], to: Self.reportPath, of: task.name, context)
          try await Self.write(JSON.encode(configuration), to: ProxyConfiguration.path, of: task.name, context)
        } catch {
          throw HookFailure("write the proxy's configuration: \(error)", isTemporary: true)
        }
        written = configuration
        return flush(context)
      }
      // The configuration is complete only when all its queries have answered, so it is polled.
      guard await sleep(for: pause) else { throw .setup("the set-up was cancelled") }
      pause = min(pause + Self.pollingInterval, .milliseconds(250))
    }
  }

  package func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async {
    guard task.spec.isBuiltInProxy else { return }
    let found: ProxyConfiguration? = await Self.read(ProxyConfiguration.path, of: task.name, context)
    (known, written) = (found.map(ProxyKnowledge.init) ?? known, found ?? ProxyConfiguration())
    do throws(ClientError) { try begin(task, context) } catch {
      context.note(.mesh, "The proxy keeps its last configuration: \(error.message)", of: task.name)
    }
  }

  package func exited(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    await writer?.value
    written = nil
    if context.machine.members[task.name]?.machine.isDead == true { detach() }
  }

  package func postrun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    detach()
    (known, written) = (ProxyKnowledge(), nil)
  }

  package func detach() {
    for query in queries.values { query.cancel() }
    writer?.cancel()
    (fed, queries, open, failures, hasReportedOutage, metrics) = (nil, [:], [], [:], false, nil)
  }

  package func update(in context: isolated any HookContext) {
    guard let task = fed.flatMap({ context.hookTask($0.task) }) else { return }
    do throws(ClientError) { try begin(task, context) } catch {
      context.note(.mesh, "The proxy keeps its last configuration: \(error.message)", of: task.name)
    }
    flush(context)
  }

  package func tasksChanged(in context: isolated any HookContext) {
    guard fed != nil, isLeaving != context.machine.isLeaving else { return }
    isLeaving = context.machine.isLeaving
    flush(context)
  }

  // MARK: - Asking

  private func begin(_ task: HookTask, _ context: isolated any HookContext) throws(ClientError) {
    guard let service = context.plan.group.meshService(of: task.spec), let plan = try context.proxyPlan(of: service)
    else {
      throw ClientError(.invalid, "the group has no service for the task of kind \"\(task.spec.kind)\"")
    }
    guard let source = fed?.source ?? sources.source(for: service, in: context)
    else {
      throw ClientError(.invalid, "this node does not have the Consul cluster of service \"\(service.name)\"")
    }
    fed = (task.name, plan, source)
    isLeaving = context.machine.isLeaving
    let (questions, name): (Set<Question>, String) = (ProxyKnowledge.questions(of: plan), task.name)
    for question in queries.keys where !questions.contains(question) {
      queries.removeValue(forKey: question)?.cancel()
      open.remove(question)
      failures[question] = nil
    }
    let hook: HookReference<BuiltInProxyHook> = HookReference(self, in: context)
    for question in questions where queries[question] == nil {
      open.insert(question)
      queries[question] = Task { [query = ProxyQuery(question, to: source, knowing: known)] in
        await query.follow { outcome in await hook { $0.learn(outcome, about: question, $1) } }
      }
    }
    let labels: MetricLabels = [
      "namespace": context.plan.allocation.namespace, "job": context.plan.job.id, "task_group": context.plan.group.name,
      "task": name,
      "alloc_id": context.id.description,
    ]
    metrics =
      metrics
      ?? Metrics.collect { readings in
        let report: ProxyReport?? = await hook { _, context in
          context.machine.members[name]?.machine.isRunning == true ? await Self.report(of: name, context) : nil
        }
        guard case let report?? = report else { return }
        for sample in report.routes.flatMap(\.samples) {
          let (metric, all) = ("client.proxy." + sample.name, labels.merging(sample.labels) { own, _ in own })
          if sample.isGauge {
            readings.gauge(metric, Double(sample.value), all)
          } else {
            readings.counter(metric, Double(sample.value), all)
          }
        }
      }
  }

  private func learn(
    _ outcome: Result<ProxyQuery.Change, MeshSourceError>, about question: ProxyKnowledge.Question,
    _ context: isolated any HookContext
  ) {
    guard let (task, _, source) = fed, queries[question] != nil else { return }
    open.remove(question)
    switch outcome {
    case .success(let change):
      change(&known)
      failures[question] = nil
      flush(context)
      guard failures.isEmpty, hasReportedOutage else { return }
      hasReportedOutage = false
      context.note(.mesh, "The proxy hears from \(source.system) again", of: task)
    case .failure(let error):
      let since: ContinuousClock.Instant = failures[question] ?? .now
      failures[question] = since
      guard !hasReportedOutage, since + Self.outageGrace <= .now else { return }
      hasReportedOutage = true
      let state: String = configuration == nil ? "waits for" : "goes on with what it last heard from"
      context.note(.mesh, "The proxy \(state) \(source.system): \(error.message)", of: task)
    }
  }

  // MARK: - Files

  private var configuration: ProxyConfiguration? {
    var configuration: ProxyConfiguration? = fed.flatMap { known.configuration(of: $0.plan) }
    configuration?.isLeaving = isLeaving
    return configuration
  }

  /// One write at a time, each of the newest configuration.
  private func flush(_ context: isolated any HookContext) {
    guard writer == nil, written != nil, let configuration, configuration != written else { return }
    writer = Task { await self.keepWriting(context) }
  }

  private func keepWriting(_ context: isolated any HookContext) async {
    defer { writer = nil }
    while let task = fed?.task, written != nil, let configuration, configuration != written {
      do throws(SystemError) {
        try await Self.write(JSON.encode(configuration), to: ProxyConfiguration.path, of: task, context)
        written = configuration
      } catch {
        // The next answer of the source brings another try.
        return context.note(.mesh, "The proxy keeps its last configuration: \(error)", of: task)
      }
    }
  }

  private static func write(
    _ bytes: [UInt8], to path: String, of task: String, _ context: isolated any HookContext
  ) async throws(SystemError) {
    let place: TaskPath? = TaskPath(path, context.directories(of: task))
    try await BlockingPool.node.run { () throws(SystemError) in
      _ = try place?.write(bytes, permissions: 0o600, owner: nil)
    }
  }

  private static func read<Value: Record>(_ path: String, of task: String, _ context: isolated any HookContext) async
    -> Value?
  {
    let place: TaskPath? = TaskPath(path, context.directories(of: task))
    return await BlockingPool.node.run {
      (try? place?.read(limit: 16 << 20)).flatMap { try? JSON.decode(Value.self, from: $0) }
    }
  }

  /// Nil until the proxy listens.
  private static func report(of task: String, _ context: isolated any HookContext) async -> ProxyReport? {
    await read(reportPath, of: task, context)
  }

  /// A task that calls an upstream in its first instruction must find the listener there.
  private static func waitForProxies(in context: isolated any HookContext) async {
    let deadline: ContinuousClock.Instant = .now + startLimit
    for proxy in context.plan.group.tasks where proxy.isBuiltInProxy && proxy.meshRole == .sidecar {
      // A prestart task is set up at the same time as the proxy.
      func isComing() -> Bool {
        [.settingUp, .starting, .running].contains(context.machine.members[proxy.name]?.machine.phase)
      }
      while isComing(), .now < deadline, await report(of: proxy.name, context) == nil {
        // The proxy reports in a file, which has to be polled.
        guard await sleep(for: pollingInterval) else { return }
      }
    }
  }
}

extension TaskEventType {
  /// Something stands between a proxy and its certificates, instances or intentions.
  static let mesh: TaskEventType = "Service Mesh"
}
