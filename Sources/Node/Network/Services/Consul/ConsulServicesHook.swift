internal import Async
internal import Codec
internal import ConsulAPI
internal import Lifecycle
package import Model
package import Workload

/// Keeps the services that `ServicesHook` has planned for a real Consul registered there while they run, runs their script
/// checks, and acts on the states of their checks. Nothing here holds up a task.
package final class ConsulServicesHook: AllocationHook {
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

  package static let name: String = "consul_services"

  private let consul: NodeConsul
  private let probe: ServiceProbe
  private let planner: ServicesHook
  private let registrations: Registrations
  /// What `services` was made from.
  private var planned: [PlannedService] = []
  private var services: [ExternalService] = []
  /// What each cluster's registrar was last told.
  private var wanted: [String: [WantedService]] = [:]
  private var checks: ExternalChecks = ExternalChecks()
  private let diagnoses: CheckDiagnoses = .init()
  private var logins: [LoginKey: Login] = [:]
  /// The loop of each running script check, by its id.
  private var scripts: [String: (check: PlannedCheck, loop: Task<Void, Never>)] = [:]
  /// The kind of problem that users were last told of, by the service's id.
  private var reported: [String: String] = [:]

  /// How long the end of an allocation waits for its services to be removed.
  private static let removalTimeout: Duration = .seconds(2)

  package var checksPass: Bool { checks.isPassing }

  /// What is registered for a service: itself, and what the mesh adds.
  package typealias Registrations = (ExternalService, isolated any HookContext) -> [ExternalService]

  package init(_ consul: NodeConsul, probe: ServiceProbe, planner: ServicesHook, registrations: @escaping Registrations)
  {
    (self.consul, self.probe, self.planner, self.registrations) = (consul, probe, planner, registrations)
  }

  package func update(in context: isolated any HookContext) { tasksChanged(in: context) }

  package func tasksChanged(in context: isolated any HookContext) {
    if consul.clusters.isEmpty || context.isDestroyed { return }
    plan(in: context)
    if services.isEmpty && wanted.isEmpty { return }
    let machine = context.machine
    let running = services.filter { machine.serves($0.planned.follows) }.flatMap(\.checks)
    checks.follow(services.flatMap(\.checks), running: Set(running.map(\.id)), now: .now)
    let offered = services.filter {
      $0.planned.offered.task.isEmpty ? machine.offers($0.planned.follows) : machine.serves($0.planned.follows)
    }
    for (name, cluster) in consul.clusters {
      let list = offered.filter { $0.cluster == name }.map {
        WantedService($0.registration, scope: scope(of: $0, context))
      }
      guard list != wanted[name] ?? [] else { continue }
      wanted[name] = list.isEmpty ? nil : list
      let workload = ConsulRegistrar.Workload(list) { [hook = HookReference(self, in: context)] observation in
        await hook { $0.record(observation, in: name, $1) }
      }
      cluster.registrar.set(list.isEmpty ? nil : workload, for: context.id.description)
    }
    followScripts(of: offered, context)
    diagnoseFailingChecks(in: context)
  }

  private func diagnoseFailingChecks(in context: isolated any HookContext) {
    let failing = services.flatMap(\.checks).filter { checks.finding(of: $0.id)?.status == .critical }
    diagnoses.follow(failing.map(\.check), in: context)
  }

  package func apply(to results: inout AllocationResults) { results.hasExternalChecks = !services.isEmpty }

  package func apply(to update: inout AllocationClientUpdate) { update.condition.checks += reportedChecks }

  private var reportedChecks: [ReportedCheck] {
    services.flatMap { service in
      service.checks.map { id, check in
        let doubt = reported[service.registration.id].map { _ in
          CheckFinding(status: .unknown, output: "its service is not registered in Consul")
        }
        let finding: CheckFinding? = checks.finding(of: id)
        let shown: CheckFinding? = finding?.status == .pending ? doubt ?? finding : finding
        return diagnoses.explain(ReportedCheck(check, of: service.planned, shown), of: check)
      }
    }
  }

  package func postrun(in context: isolated any HookContext) async throws(HookFailure) {
    if consul.clusters.isEmpty { return }
    tasksChanged(in: context)
    detach()
    // An earlier agent may have got tokens.
    for service in services { _ = login(of: service, context) }
    for name in Set(services.map(\.cluster)) {
      await consul.clusters[name]?.registrar.flush(timeout: Self.removalTimeout)
    }
    for login in logins.values {
      do throws(ConsulError) { try await login.login.logOut() } catch {
        throw HookFailure("delete a service's Consul token: \(error)", isTemporary: true)
      }
    }
  }

  package func detach() {
    for script in scripts.values { script.loop.cancel() }
    for login in logins.values { login.work?.cancel() }
    diagnoses.cancel()
  }

  private func plan(in context: isolated any HookContext) {
    let all = planner.services
    if all == planned { return }
    planned = all
    var ids: Set<String> = []
    services = all.flatMap { service -> [ExternalService] in
      let id = service.offered.id(allocation: context.id, group: context.plan.group.name)
      guard service.problem == nil, service.source.isConsul,
        let cluster = consul.cluster(of: service.offered.task, service: service.source, in: context.plan),
        ids.insert(id).inserted
      else { return [] }
      return registrations(ExternalService(service, id: id, cluster: cluster.client.configuration.name), context)
    }
  }

  // MARK: - Tokens

  /// Nil while the service waits for its token.
  private func scope(of service: ExternalService, _ context: isolated any HookContext) -> ConsulScope? {
    let namespace = context.plan.consulNamespace(of: service.planned.offered.task)
    guard let key = login(of: service, context) else { return ConsulScope(namespace: namespace) }
    if logins[key]?.token == nil { beginLogin(key, for: service, context) }
    return logins[key]?.token.map { ConsulScope(token: $0, namespace: namespace) }
  }

  /// Nil for a service without an identity.
  private func login(of service: ExternalService, _ context: isolated any HookContext) -> LoginKey? {
    service.identity.flatMap { login($0, to: service.cluster, context) }
  }

  /// The login that a service shares with its proxy; nil for a service without an identity.
  package func login(ofGroupService service: Service, _ context: isolated any HookContext) -> ConsulLogin? {
    guard service.identity != nil, let cluster = consul.cluster(of: "", service: service, in: context.plan) else {
      return nil
    }
    let identity = IdentitySelector(task: "", service: service.name, name: "")
    return login(identity, to: cluster.client.configuration.name, context).flatMap { logins[$0]?.login }
  }

  private func login(_ identity: IdentitySelector, to name: String, _ context: isolated any HookContext) -> LoginKey? {
    guard let cluster = consul.clusters[name] else { return nil }
    let key = LoginKey(cluster: name, identity: identity)
    if logins[key] == nil {
      let login = consul.login(identity, to: cluster, in: context)
      logins[key] = Login(login: login, token: login.inherited)
    }
    return key
  }

  /// Gets a token, or a new one if Consul has forgotten the last.
  private func beginLogin(_ key: LoginKey, for service: ExternalService, _ context: isolated any HookContext) {
    guard let known = logins[key], known.work == nil else { return }
    logins[key]?.work = Task { await self.logIn(key, for: service, context) }
  }

  private func logIn(_ key: LoginKey, for service: ExternalService, _ context: isolated any HookContext) async {
    guard let (login, denied) = logins[key].map({ ($0.login, $0.token) }) else { return }
    if let denied { await login.doubt(denied) }
    var backoff = Backoff(limit: .seconds(8))
    repeat {
      do throws(ConsulError) {
        let token = try await login.current()
        logins[key]?.token = token
        tasksChanged(in: context)
        // A token that merely lacks rights is not doubted every second.
        if token == denied { await sleep(for: .seconds(5)) }
        logins[key]?.work = nil
        return
      } catch {
        if Task.isCancelled { return }
        report("login \(error.status ?? 0)", "waits for a Consul token: \(error)", about: service, context)
      }
    } while await backoff.wait()
  }

  // MARK: - Checks

  /// Scripts run in the sandbox of their task, and only while it runs. Consul gets their results as those of TTL checks.
  private func followScripts(of offered: [ExternalService], _ context: isolated any HookContext) {
    var due: [String: (check: PlannedCheck, cluster: String)] = [:]
    for service in offered {
      for (id, check) in service.checks {
        if case .invalid = check.kind { due[id] = (check, service.cluster) }
        if case .script(let task, _) = check.kind, context.machine.serves(task) { due[id] = (check, service.cluster) }
      }
    }
    for (id, script) in scripts where due[id]?.check != script.check {
      scripts.removeValue(forKey: id)?.loop.cancel()
      // Its service stays, and would pass on the last result until that expires.
      guard due[id] == nil, let service = offered.first(where: { $0.checks.contains { $0.id == id } }) else { continue }
      consul.clusters[service.cluster]?.registrar.report(
        check: id, status: "critical", output: "the task is not running")
    }
    for (id, script) in due where scripts[id] == nil {
      guard let registrar = consul.clusters[script.cluster]?.registrar else { continue }
      let loop: Task<Void, Never> = probe.follow(script.check, for: HookReference(self, in: context)) { outcome, _, _ in
        // No output stands for a check that has not run.
        let output = outcome.output.isEmpty && !outcome.isSuccess ? "the script failed without output" : outcome.output
        registrar.report(check: id, status: outcome.status.rawValue, output: output)
      }
      scripts[id] = (script.check, loop)
    }
  }

  private func record(_ observation: ConsulObservation, in cluster: String, _ context: isolated any HookContext) {
    let before: [ReportedCheck] = reportedChecks
    let ids = Set((wanted[cluster] ?? []).map(\.registration.id))
    let offered = services.filter { ids.contains($0.registration.id) }
    for service in offered {
      let id = service.registration.id
      if let refusal = observation.refusals[id] {
        report("refusal \(refusal.status ?? 0)", "was refused by Consul, retrying: \(refusal)", about: service, context)
        if refusal.status == 403 || refusal.status == 500, let key = login(of: service, context) {
          beginLogin(key, for: service, context)
        }
      } else if observation.registered.contains(id) {
        if reported[id] != nil { report(nil, "is registered in Consul", about: service, context) }
      } else if let outage = observation.outage, reported[id] == nil {
        report("outage", "waits for Consul: \(outage)", about: service, context)
      }
    }

    // Consul's output quotes the URL that it has asked for.
    var observation = observation
    for (id, check) in observation.checks where check.status != "passing" {
      observation.checks[id]?.output = context.redacted(check.output, of: "")
    }
    let failed = checks.record(observation, of: offered.flatMap(\.checks).map(\.id), now: .now)
    diagnoseFailingChecks(in: context)
    context.reportChecks()
    if reportedChecks != before { context.checksChanged() }
    for (check, output) in failed { context.restart(for: check, output: diagnoses.explain(output, of: check)) }
  }

  /// Records an event unless the last one about the service was of the same kind. Nil is the kind of the end of a problem.
  private func report(
    _ kind: String?, _ text: String, about service: ExternalService, _ context: isolated any HookContext
  ) {
    guard reported[service.registration.id] != kind else { return }
    reported[service.registration.id] = kind
    let follows = service.planned.follows
    for task in follows.isEmpty ? context.machine.order.filter(context.machine.serves) : [follows] {
      context.note(.consul, "Service \"\(service.registration.name)\" \(text)", of: task)
    }
  }
}
