internal import Codec
internal import ConsulAPI
internal import Log
internal import Model

/// Keeps the services that `ServicesHook` has planned for a real Consul registered there while they run, runs their script
/// checks, and acts on the states of their checks. Nothing here holds up a task.
final class ConsulServicesHook: AllocationHook {
  private struct LoginKey: Hashable {
    let cluster: String
    let identity: IdentitySelector
  }

  private struct Login {
    let login: ConsulLogin
    var token: String?
    /// Gets a token.
    var work: Task<Void, Never>?
  }

  static let name: String = "consul_services"

  /// What `services` was made from.
  private var planned: [PlannedService] = []
  private var services: [ExternalService] = []
  /// What each cluster's registrar was last told.
  private var wanted: [String: [WantedService]] = [:]
  private var checks: ExternalChecks = ExternalChecks()
  private var logins: [LoginKey: Login] = [:]
  /// The loop of each running script check, by its id.
  private var scripts: [String: (check: PlannedCheck, loop: Task<Void, Never>)] = [:]
  /// The kind of problem that users were last told of, by the service's id.
  private var reported: [String: String] = [:]

  /// How long the end of an allocation waits for its services to be removed.
  private static let removalTimeout: Duration = .seconds(2)

  var checksPass: Bool { checks.isPassing }

  func update(in runner: isolated AllocationRunner) {
    tasksChanged(in: runner)
    // A changed check is pending again, which the machine must know before it next judges the allocation's health.
    runner.machine.checksPass = runner.hooks.checksPass
  }

  func tasksChanged(in runner: isolated AllocationRunner) {
    if runner.context.consul.isEmpty || runner.isDestroyed { return }
    plan(in: runner)
    if services.isEmpty && wanted.isEmpty { return }
    let machine = runner.machine
    let running = services.filter { machine.serves($0.planned.follows) }.flatMap(\.checks)
    checks.follow(services.flatMap(\.checks), running: Set(running.map(\.id)), now: .now)
    let offered = services.filter {
      $0.planned.offered.task.isEmpty ? machine.offers($0.planned.follows) : machine.serves($0.planned.follows)
    }
    for (name, cluster) in runner.context.consul {
      let list = offered.filter { $0.cluster == name }.map {
        WantedService($0.registration, scope: scope(of: $0, runner))
      }
      guard list != wanted[name] ?? [] else { continue }
      wanted[name] = list.isEmpty ? nil : list
      let workload = ConsulRegistrar.Workload(list) { [weak runner] in await runner?.observed($0, in: name) }
      cluster.registrar.set(list.isEmpty ? nil : workload, for: runner.id.description)
    }
    followScripts(of: offered, runner)
  }

  func postrun(in runner: isolated AllocationRunner) async throws(HookFailure) {
    if runner.context.consul.isEmpty { return }
    tasksChanged(in: runner)
    detach()
    // An earlier agent may have got tokens.
    for service in services { _ = login(of: service, runner) }
    for name in Set(services.map(\.cluster)) {
      await runner.context.consul[name]?.registrar.flush(timeout: Self.removalTimeout)
    }
    for login in logins.values {
      do throws(ConsulError) { try await login.login.logOut() } catch {
        throw HookFailure("delete a service's Consul token: \(error)", isTemporary: true)
      }
    }
  }

  func detach() {
    for script in scripts.values { script.loop.cancel() }
    for login in logins.values { login.work?.cancel() }
  }

  private func plan(in runner: isolated AllocationRunner) {
    let all = runner.hook(ServicesHook.self)?.services ?? []
    if all == planned { return }
    planned = all
    var ids: Set<String> = []
    services = all.flatMap { service -> [ExternalService] in
      let id = service.offered.id(allocation: runner.id, group: runner.plan.group.name)
      guard service.problem == nil, service.source.isConsul,
        let cluster = runner.consulCluster(of: service.offered.task, service: service.source), ids.insert(id).inserted
      else { return [] }
      return runner.registrations(of: ExternalService(service, id: id, cluster: cluster.client.configuration.name))
    }
  }

  // MARK: - Tokens

  /// Nil while the service waits for its token.
  private func scope(of service: ExternalService, _ runner: isolated AllocationRunner) -> ConsulScope? {
    let namespace = runner.consulNamespace(of: service.planned.offered.task)
    guard let key = login(of: service, runner) else { return ConsulScope(namespace: namespace) }
    if logins[key]?.token == nil { beginLogin(key, for: service, runner) }
    return logins[key]?.token.map { ConsulScope(token: $0, namespace: namespace) }
  }

  /// Nil for a service without an identity.
  private func login(of service: ExternalService, _ runner: isolated AllocationRunner) -> LoginKey? {
    service.identity.flatMap { login($0, to: service.cluster, runner) }
  }

  /// The login that a service shares with its proxy; nil for a service without an identity.
  func login(ofGroupService service: Service, _ runner: isolated AllocationRunner) -> ConsulLogin? {
    guard service.identity != nil, let cluster = runner.consulCluster(of: "", service: service) else { return nil }
    let identity = IdentitySelector(task: "", service: service.name, name: "")
    return login(identity, to: cluster.client.configuration.name, runner).flatMap { logins[$0]?.login }
  }

  private func login(_ identity: IdentitySelector, to name: String, _ runner: isolated AllocationRunner) -> LoginKey? {
    guard let cluster = runner.context.consul[name] else { return nil }
    let key = LoginKey(cluster: name, identity: identity)
    if logins[key] == nil {
      let login = runner.makeConsulLogin(identity, to: cluster)
      logins[key] = Login(login: login, token: login.inherited)
    }
    return key
  }

  /// Gets a token, or a new one if Consul has forgotten the last.
  private func beginLogin(_ key: LoginKey, for service: ExternalService, _ runner: isolated AllocationRunner) {
    guard let known = logins[key], known.work == nil else { return }
    logins[key]?.work = Task { await self.logIn(key, for: service, runner) }
  }

  private func logIn(_ key: LoginKey, for service: ExternalService, _ runner: isolated AllocationRunner) async {
    guard let (login, denied) = logins[key].map({ ($0.login, $0.token) }) else { return }
    if let denied { await login.doubt(denied) }
    var backoff = RetryBackoff(limit: .seconds(8))
    repeat {
      do throws(ConsulError) {
        let token = try await login.current()
        logins[key]?.token = token
        tasksChanged(in: runner)
        // A token that merely lacks rights is not doubted every second.
        if token == denied { try? await Task.sleep(for: .seconds(5)) }
        logins[key]?.work = nil
        return
      } catch {
        if Task.isCancelled { return }
        report("login \(error.status ?? 0)", "waits for a Consul token: \(error)", about: service, runner)
      }
    } while await backoff.wait()
  }

  // MARK: - Checks

  /// Scripts run in the sandbox of their task, and only while it runs. Consul gets their results as those of TTL checks.
  private func followScripts(of offered: [ExternalService], _ runner: isolated AllocationRunner) {
    var due: [String: (check: PlannedCheck, cluster: String)] = [:]
    for service in offered {
      for (id, check) in service.checks {
        if case .invalid = check.kind { due[id] = (check, service.cluster) }
        if case .script(let task, _) = check.kind, runner.machine.serves(task) { due[id] = (check, service.cluster) }
      }
    }
    for (id, script) in scripts where due[id]?.check != script.check {
      scripts.removeValue(forKey: id)?.loop.cancel()
      // Its service stays, and would pass on the last result until that expires.
      guard due[id] == nil, let service = offered.first(where: { $0.checks.contains { $0.id == id } }) else { continue }
      runner.context.consul[service.cluster]?.registrar.report(
        check: id, status: "critical", output: "the task is not running")
    }
    for (id, script) in due where scripts[id] == nil {
      guard let registrar = runner.context.consul[script.cluster]?.registrar else { continue }
      scripts[id] = (script.check, Self.run(script.check, as: id, registrar, for: runner))
    }
  }

  private static func run(
    _ check: PlannedCheck, as id: String, _ registrar: ConsulRegistrar, for runner: AllocationRunner
  ) -> Task<Void, Never> {
    Task { [weak runner, probe = runner.context.probe] in
      var next = ContinuousClock.now
      repeat {
        let outcome: CheckBoard.Outcome?
        if case .script(let task, let command) = check.kind {
          outcome = await runner?.runScriptCheck(command, in: task, timeout: .nanoseconds(check.timeout.count))
        } else {
          outcome = await probe.ask(check)
        }
        guard let outcome, !Task.isCancelled else { return }
        // No output stands for a check that has not run.
        let output = outcome.output.isEmpty && !outcome.isSuccess ? "the script failed without output" : outcome.output
        registrar.report(check: id, status: outcome.status.rawValue, output: output)
        next = max(next + .nanoseconds(check.interval.count), .now)
      } while (try? await Task.sleep(until: next, clock: .continuous)) != nil
    }
  }

  /// - Returns: the checks that ask for a restart.
  fileprivate func record(
    _ observation: ConsulObservation, in cluster: String, _ runner: isolated AllocationRunner
  ) -> [(check: PlannedCheck, output: String)] {
    let ids = Set((wanted[cluster] ?? []).map(\.registration.id))
    let offered = services.filter { ids.contains($0.registration.id) }
    for service in offered {
      let id = service.registration.id
      if let refusal = observation.refusals[id] {
        report("refusal \(refusal.status ?? 0)", "was refused by Consul, retrying: \(refusal)", about: service, runner)
        if refusal.status == 403 || refusal.status == 500, let key = login(of: service, runner) {
          beginLogin(key, for: service, runner)
        }
      } else if observation.registered.contains(id) {
        if reported[id] != nil { report(nil, "is registered in Consul", about: service, runner) }
      } else if let outage = observation.outage, reported[id] == nil {
        report("outage", "waits for Consul: \(outage)", about: service, runner)
      }
    }
    return checks.record(observation, of: offered.flatMap(\.checks).map(\.id), now: .now)
  }

  /// Records an event unless the last one about the service was of the same kind. Nil is the kind of the end of a problem.
  private func report(
    _ kind: String?, _ text: String, about service: ExternalService, _ runner: isolated AllocationRunner
  ) {
    guard reported[service.registration.id] != kind else { return }
    reported[service.registration.id] = kind
    let follows = service.planned.follows
    for task in follows.isEmpty ? runner.machine.order.filter(runner.machine.serves) : [follows] {
      runner.note(.consul, "Service \"\(service.registration.name)\" \(text)", of: task)
    }
  }
}

extension AllocationRunner {
  fileprivate func observed(_ observation: ConsulObservation, in cluster: String) {
    guard !isDestroyed, let hook = hook(ConsulServicesHook.self) else { return }
    let failed = hook.record(observation, in: cluster, self)
    reportChecks()
    for (check, output) in failed { restart(for: check, output: output) }
  }
}
