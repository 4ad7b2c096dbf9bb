internal import Codec
internal import Log
internal import Model

/// Offers the services of the group and its tasks while those run, and runs their checks.
final class ServicesHook: AllocationHook {
  static let name: String = "group_services"

  struct State: Record {
    var checks: [CatalogCheck] = []

    mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Checks", &checks) }
  }

  /// All that the job declares.
  private(set) var services: [PlannedService] = []
  private(set) var checks: CheckBoard = CheckBoard()
  /// Those that are registered now.
  private var offered: [PlannedService] = []
  /// The loop of each running check, by its id.
  private var checking: [String: Task<Void, Never>] = [:]

  var checksPass: Bool { checks.isPassing }

  var state: State {
    get { State(checks: checks.bequest) }
    set { checks.inherited = newValue.checks }
  }

  /// Whether a real Consul registers the service and runs its checks, so that this hook only plans it.
  static func isExternal(_ service: PlannedService, in runner: isolated AllocationRunner) -> Bool {
    service.source.isConsul && runner.consulCluster(of: service.offered.task, service: service.source) != nil
  }

  /// Plans again, because earlier hooks may have provided addresses.
  func prerun(in runner: isolated AllocationRunner) async throws(HookFailure) {
    update(in: runner)
    for service in services {
      // `TaskServicesHook` judges those that may refer to variables from templates.
      let waitsForTemplates = runner.task(service.offered.task)?.templates.contains { $0.envvars == true } ?? false
      if let problem = service.problem, !waitsForTemplates { throw .setup(problem) }
    }
  }

  func update(in runner: isolated AllocationRunner) {
    let (plan, context) = (runner.plan, runner.context)
    let hasServices = !plan.group.services.isEmpty || plan.group.tasks.contains { !$0.services.isEmpty }
    guard hasServices || !services.isEmpty else { return }
    var interpolations: [String: Interpolation] = ["": runner.groupEnvironment.interpolation]
    let hasScripts = plan.group.services.contains { $0.checks.contains { $0.type == "script" } }
    for task in plan.group.tasks where hasScripts || !task.services.isEmpty {
      guard let driver = context.drivers[task.driver] else { continue }
      interpolations[task.name] = runner.environment(of: task, driver).interpolation
    }
    let planner = ServicePlanner(
      plan: plan, nodeAddress: context.nodeValues["attr.unique.network.ip-address"] ?? "",
      interpolations: interpolations, networks: runner.ownNetworks)
    services = planner.services.flatMap { Self.isExternal($0, in: runner) ? [$0] : planner.withMeshEndpoint($0) }
    checks.expect(services.filter { !Self.isExternal($0, in: runner) }.flatMap(\.checks))
    tasksChanged(in: runner)
    // A changed check is pending again, which the machine must know before it next judges the allocation's health.
    runner.machine.checksPass = runner.hooks.checksPass
  }

  func tasksChanged(in runner: isolated AllocationRunner) {
    if services.isEmpty && offered.isEmpty { return }
    let machine = runner.machine
    let valid = services.filter { $0.problem == nil && !Self.isExternal($0, in: runner) }
    offered = valid.filter { $0.offered.task.isEmpty ? machine.offers($0.follows) : machine.serves($0.follows) }
    let due = valid.filter { machine.serves($0.follows) }.flatMap(\.checks)
    let (ended, begun) = checks.follow(due, allocation: runner.name, now: .now)
    for id in ended { checking.removeValue(forKey: id)?.cancel() }
    for check in begun { checking[check.id] = Self.run(check, with: runner.context.probe, for: runner) }
  }

  func apply(to update: inout AllocationClientUpdate) {
    update.services = offered.map { service in
      var reported = service.offered
      reported.catalog?.checks = service.checks.map(checks.catalogCheck)
      return reported
    }
  }

  func detach() { for check in checking.values { check.cancel() } }

  /// Runs a check at once and then at its interval.
  private static func run(
    _ check: PlannedCheck, with probe: ServiceProbe, for runner: AllocationRunner
  ) -> Task<Void, Never> {
    Task { [weak runner] in
      var next = ContinuousClock.now
      while !Task.isCancelled {
        let outcome: CheckBoard.Outcome?
        if case .script(let task, let command) = check.kind {
          outcome = await runner?.runScriptCheck(command, in: task, timeout: .nanoseconds(check.timeout.count))
        } else {
          outcome = await probe.ask(check)
        }
        // The service is being stopped, so a failure means nothing.
        guard let outcome, !Task.isCancelled else { return }
        await runner?.checked(check, outcome)
        // A slow answer is not made up for.
        next = max(next + .nanoseconds(check.interval.count), .now)
        do { try await Task.sleep(until: next, clock: .continuous) } catch { return }
      }
    }
  }

  /// - Returns: whether the check asks for a restart.
  fileprivate func record(_ outcome: CheckBoard.Outcome, of check: PlannedCheck) -> Bool {
    checks.record(outcome, of: check, now: .now)
  }
}

/// Plans a task's services again when its set-up has provided all variables and addresses.
final class TaskServicesHook: TaskHook {
  static let name: String = "task_services"

  func prerun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    guard !task.spec.services.isEmpty, let hook = runner.hook(ServicesHook.self) else { return }
    hook.update(in: runner)
    let own = hook.services.filter { $0.offered.task == task.name }
    if let problem = own.compactMap(\.problem).first { throw .setup(problem) }
  }
}

extension AllocationRunner {
  /// The latest result of each running check.
  var checkResults: [CheckResult] { hook(ServicesHook.self)?.checks.results ?? [] }

  fileprivate func checked(_ check: PlannedCheck, _ outcome: CheckBoard.Outcome) {
    guard !isDestroyed, let hook = hook(ServicesHook.self) else { return }
    let before = hook.checks.catalogCheck(check)
    let restarts = hook.record(outcome, of: check)
    if check.isConsul, hook.checks.catalogCheck(check) != before {
      store()
      report()
    }
    reportChecks()
    if restarts { restart(for: check, output: outcome.output) }
  }

  /// Acts on a check's `check_restart`.
  func restart(for check: PlannedCheck, output: String) {
    log.info("restarting because a check is failing", (key: "check", value: check.name), (key: "output", value: output))
    let reason = "healthcheck: check \"\(check.name)\" unhealthy"
    for name in check.restarts.isEmpty ? machine.order : [check.restarts] {
      handle(.task(name, .unhealthy(reason: reason)))
    }
  }
}
