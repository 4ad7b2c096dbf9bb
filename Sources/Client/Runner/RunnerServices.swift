internal import Codec
internal import Log
internal import Model

/// Offers the allocation's services while what serves them runs, and asks them how they do.
extension AllocationRunner {
  /// Takes over what the job says, when it is new here or has changed.
  func planServices() {
    let hasServices = !plan.group.services.isEmpty || plan.group.tasks.contains { !$0.services.isEmpty }
    guard hasServices || !services.isEmpty else { return }
    var interpolations: [String: Interpolation] = [:]
    for task in plan.group.tasks where !task.services.isEmpty {
      guard let driver = context.drivers[task.driver] else { continue }
      interpolations[task.name] = environment(of: task, driver).interpolation
    }
    var input = plan.environmentInput(
      for: JobTask(), region: context.configuration.region, datacenter: context.datacenter)
    input.allocationDirectory = directory.path + "/alloc"
    interpolations[""] = TaskEnvironment(input, node: context.nodeValues).interpolation
    services =
      ServicePlanner(
        plan: plan, nodeAddress: context.nodeValues["attr.unique.network.ip-address"] ?? "",
        interpolations: interpolations
      ).services
    checks.expect(services.flatMap(\.checks))
    // A check that has changed has yet to pass: before anybody asks how the allocation does.
    followServices()
    machine.checksPass = checks.isPassing
  }

  /// Whether a task's services may name variables that are known only after its templates are rendered.
  func servicesNeedTemplates(_ task: JobTask) -> Bool {
    !task.services.isEmpty && task.templates.contains { $0.envvars == true }
  }

  /// Offers what is to be found now, and asks what can be used now.
  func followServices() {
    if services.isEmpty && offeredServices.isEmpty { return }
    let usable = services.filter { $0.problem == nil && machine.serves($0.follows) }
    offeredServices = services.filter {
      $0.problem == nil && ($0.offered.task.isEmpty ? machine.offers($0.follows) : machine.serves($0.follows))
    }.map(\.offered)
    let (ended, begun) = checks.follow(usable.flatMap(\.checks), allocation: allocation.name, now: .now)
    for id in ended { checking.removeValue(forKey: id)?.cancel() }
    for check in begun { checking[check.id] = ask(check) }
  }

  /// Asks at once, and then again and again.
  private func ask(_ check: PlannedCheck) -> Task<Void, Never> {
    Task { [weak self, probe = context.probe] in
      var next = ContinuousClock.now
      while !Task.isCancelled {
        let outcome = await probe.ask(check)
        // What ended it may have ended the service, too: that is no failure.
        if Task.isCancelled { return }
        await self?.checked(check, outcome)
        // The check's own interval. An answer that took longer makes no haste afterwards.
        next = max(next + .nanoseconds(check.interval.count), .now)
        do { try await Task.sleep(until: next, clock: .continuous) } catch { return }
      }
    }
  }

  private func checked(_ check: PlannedCheck, _ outcome: CheckBoard.Outcome) {
    guard !isDestroyed else { return }
    let restarts = checks.record(outcome, of: check, now: .now)
    reportChecks()
    guard restarts else { return }
    log.info(
      "restarting because a check is failing", (key: "check", value: check.name), (key: "output", value: outcome.output)
    )
    let reason = "healthcheck: check \"\(check.name)\" unhealthy"
    for name in check.restarts.isEmpty ? machine.order : [check.restarts] {
      handle(.task(name, .unhealthy(reason: reason)))
    }
  }

  /// Tells the machine when the checks have begun or ceased to pass.
  func reportChecks() {
    if checks.isPassing != machine.checksPass { handle(.checks(pass: checks.isPassing)) }
  }
}
