internal import Codec
internal import Drivers
internal import Linux
internal import Log
internal import Model
internal import ProxyConfig
internal import Telemetry

/// Keeps the configuration of Serai's own proxy current, in its task's secrets, and publishes its metrics. The proxy goes on with
/// the last one while its source or the agent is away. The group's other tasks wait until it listens.
final class ProxyHook: TaskHook {
  private typealias Question = ProxyKnowledge.Question

  static let name: String = "proxy"
  static let configurationPath: String = "/secrets/" + ProxyConfiguration.fileName
  private static let reportPath: String = "/secrets/" + ProxyReport.fileName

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

  func prerun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    guard task.spec.isBuiltInProxy else { return await Self.waitForProxies(in: runner) }
    do throws(ClientError) { try begin(task, runner) } catch { throw .setup(error.message) }
    await writer?.value
    written = nil
    var pause: Duration = Self.pollingInterval
    while true {
      if open.isEmpty || hasReportedOutage, let configuration {
        do throws(SystemError) {
          try await Self.write([], to: Self.reportPath, of: task.name, runner)
          try await Self.write(JSON.encode(configuration), to: Self.configurationPath, of: task.name, runner)
        } catch {
          throw HookFailure("write the proxy's configuration: \(error)", isTemporary: true)
        }
        written = configuration
        return flush(runner)
      }
      // The configuration is complete only when all its queries have answered, so it is polled.
      guard (try? await Task.sleep(for: pause)) != nil else { throw .setup("the set-up was cancelled") }
      pause = min(pause + Self.pollingInterval, .milliseconds(250))
    }
  }

  func restore(_ task: HookTask, pid: Int, in runner: isolated AllocationRunner) async {
    guard task.spec.isBuiltInProxy else { return }
    let found: ProxyConfiguration? = await Self.read(Self.configurationPath, of: task.name, runner)
    (known, written) = (found.map(ProxyKnowledge.init) ?? known, found ?? ProxyConfiguration())
    do throws(ClientError) { try begin(task, runner) } catch {
      runner.note(.mesh, "The proxy keeps its last configuration: \(error.message)", of: task.name)
    }
  }

  func exited(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    await writer?.value
    written = nil
    if runner.machine.members[task.name]?.machine.isDead == true { detach() }
  }

  func postrun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    detach()
    (known, written) = (ProxyKnowledge(), nil)
  }

  func detach() {
    for query in queries.values { query.cancel() }
    writer?.cancel()
    (fed, queries, open, failures, hasReportedOutage, metrics) = (nil, [:], [], [:], false, nil)
  }

  /// The job has changed.
  func update(in runner: isolated AllocationRunner) {
    guard let task = fed.flatMap({ runner.hookTask($0.task) }) else { return }
    do throws(ClientError) { try begin(task, runner) } catch {
      runner.note(.mesh, "The proxy keeps its last configuration: \(error.message)", of: task.name)
    }
    flush(runner)
  }

  func tasksChanged(in runner: isolated AllocationRunner) {
    guard fed != nil, isLeaving != runner.machine.stopAsked else { return }
    isLeaving = runner.machine.stopAsked
    flush(runner)
  }

  // MARK: - Asking

  private func begin(_ task: HookTask, _ runner: isolated AllocationRunner) throws(ClientError) {
    guard let service = runner.plan.group.meshService(of: task.spec), let plan = try runner.proxyPlan(of: service)
    else {
      throw ClientError(.invalid, "the group has no service for the task of kind \"\(task.spec.kind)\"")
    }
    guard let source = fed?.source ?? runner.consulMeshSource(for: service) ?? runner.builtInMeshSource(for: service)
    else {
      throw ClientError(.invalid, "this node does not have the Consul cluster of service \"\(service.name)\"")
    }
    (fed, isLeaving) = ((task.name, plan, source), runner.machine.stopAsked)
    let (questions, name): (Set<Question>, String) = (ProxyKnowledge.questions(of: plan), task.name)
    for question in queries.keys where !questions.contains(question) {
      queries.removeValue(forKey: question)?.cancel()
      open.remove(question)
      failures[question] = nil
    }
    for question in questions where queries[question] == nil {
      open.insert(question)
      queries[question] = Task { [weak runner, query = ProxyQuery(question, to: source, knowing: known)] in
        await query.follow { [weak runner] in await runner?.proxyLearnt($0, about: question, for: name) }
      }
    }
    metrics =
      metrics
      ?? Metrics.collect { [weak runner] readings in
        guard let (report, labels) = await runner?.proxyReport(of: name) else { return }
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

  fileprivate func learn(
    _ outcome: Result<ProxyQuery.Change, MeshSourceError>, about question: ProxyKnowledge.Question,
    _ runner: isolated AllocationRunner
  ) {
    guard let (task, _, source) = fed, queries[question] != nil else { return }
    open.remove(question)
    switch outcome {
    case .success(let change):
      change(&known)
      failures[question] = nil
      flush(runner)
      guard failures.isEmpty, hasReportedOutage else { return }
      hasReportedOutage = false
      runner.note(.mesh, "The proxy hears from \(source.system) again", of: task)
    case .failure(let error):
      let since: ContinuousClock.Instant = failures[question] ?? .now
      failures[question] = since
      guard !hasReportedOutage, since + Self.outageGrace <= .now else { return }
      hasReportedOutage = true
      let state: String = configuration == nil ? "waits for" : "goes on with what it last heard from"
      runner.note(.mesh, "The proxy \(state) \(source.system): \(error.message)", of: task)
    }
  }

  // MARK: - Files

  private var configuration: ProxyConfiguration? {
    var configuration: ProxyConfiguration? = fed.flatMap { known.configuration(of: $0.plan) }
    configuration?.isLeaving = isLeaving
    return configuration
  }

  /// One write at a time, each of the newest configuration.
  private func flush(_ runner: isolated AllocationRunner) {
    guard writer == nil, written != nil, let configuration, configuration != written else { return }
    writer = Task { await self.keepWriting(runner) }
  }

  private func keepWriting(_ runner: isolated AllocationRunner) async {
    defer { writer = nil }
    while let task = fed?.task, written != nil, let configuration, configuration != written {
      do throws(SystemError) {
        try await Self.write(JSON.encode(configuration), to: Self.configurationPath, of: task, runner)
        written = configuration
      } catch {
        // The next answer of the source brings another try.
        return runner.note(.mesh, "The proxy keeps its last configuration: \(error)", of: task)
      }
    }
  }

  private static func write(
    _ bytes: [UInt8], to path: String, of task: String, _ runner: isolated AllocationRunner
  ) async throws(SystemError) {
    let place: TaskPath? = TaskPath(path, runner.directories(of: task))
    try await runner.context.work.run { () throws(SystemError) in
      _ = try place?.write(bytes, permissions: 0o600, owner: nil)
    }
  }

  private static func read<Value: Record>(_ path: String, of task: String, _ runner: isolated AllocationRunner) async
    -> Value?
  {
    let place: TaskPath? = TaskPath(path, runner.directories(of: task))
    return await runner.context.work.run { () throws(Never) in
      (try? place?.read(limit: 16 << 20)).flatMap { try? JSON.decode(Value.self, from: $0) }
    }
  }

  /// Nil until the proxy listens.
  fileprivate static func report(of task: String, _ runner: isolated AllocationRunner) async -> ProxyReport? {
    await read(reportPath, of: task, runner)
  }

  /// A task that calls an upstream in its first instruction must find the listener there.
  private static func waitForProxies(in runner: isolated AllocationRunner) async {
    let deadline: ContinuousClock.Instant = .now + startLimit
    for proxy in runner.plan.group.tasks where proxy.isBuiltInProxy && proxy.meshRole == .sidecar {
      while runner.machine.serves(proxy.name), .now < deadline, await report(of: proxy.name, runner) == nil {
        // The proxy reports in a file, which has to be polled.
        guard (try? await Task.sleep(for: pollingInterval)) != nil else { return }
      }
    }
  }
}

extension AllocationRunner {
  fileprivate func proxyLearnt(
    _ outcome: Result<ProxyQuery.Change, MeshSourceError>, about question: ProxyKnowledge.Question, for task: String
  ) {
    if !isDestroyed { hook(ProxyHook.self, of: task)?.learn(outcome, about: question, self) }
  }

  fileprivate func proxyReport(of task: String) async -> (report: ProxyReport, labels: MetricLabels)? {
    guard machine.members[task]?.machine.isRunning == true, let report = await ProxyHook.report(of: task, self) else {
      return nil
    }
    let labels: MetricLabels = [
      "namespace": allocation.namespace, "job": plan.job.id, "task_group": plan.group.name, "task": task,
      "alloc_id": id.description,
    ]
    return (report, labels)
  }

  /// Nil where Serai's own catalog stands in for Consul.
  func consulMeshSource(for service: Service) -> ConsulMeshSource? {
    consulCluster(of: "", service: service).map { cluster in
      ConsulMeshSource(
        cluster: cluster, namespace: consulNamespace(of: ""),
        login: hook(ConsulServicesHook.self)?.login(ofGroupService: service, self))
    }
  }
}

extension TaskEventType {
  /// Something stands between a proxy and its certificates, instances or intentions.
  static let mesh: TaskEventType = "Service Mesh"
}
