internal import Async
package import Codec
internal import Lifecycle
package import Model
package import Net
internal import Transport
package import Workload

/// Offers the services of the group and its tasks while those run, and runs their checks.
package final class ServicesHook: AllocationHook {
  package static let name: String = "group_services"

  package struct State: Record {
    package var checks: [CatalogCheck] = []

    /// The services with a lasting fault, by `faultKey`.
    var faultyServices: [String] = []

    package init() {}
    init(checks: [CatalogCheck], faultyServices: [String]) {
      self.checks = checks
      self.faultyServices = faultyServices
    }

    package mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Checks", &checks)
      v.field(230, "FaultyServices", &faultyServices, .omitEmpty)
    }
  }

  /// All that the job declares.
  package private(set) var services: [PlannedService] = []
  private var checks: CheckBoard = CheckBoard()
  /// Those whose checks run here, and not in Consul.
  private var own: [PlannedService] = []
  /// Those that are registered now.
  private var offered: [PlannedService] = []
  /// The loop of each running check, by its id.
  private var checking: [String: Task<Void, Never>] = [:]
  /// Of the services of provider `nomad` whose tasks have begun, by `faultKey`.
  private var faults: [String: ServiceFault] = [:]
  /// Wakes the hook when the next fault has lasted.
  private var faultTimer: (deadline: Timestamp, task: Task<Void, Never>)?
  /// The allocation is published at these, and the host lacks them.
  private var missingAddresses: Set<IPAddress> = []

  private let diagnoses: CheckDiagnoses = .init()

  private let probe: ServiceProbe
  private let consul: NodeConsul
  private let clusterAddress: String?
  /// `privateAddress` when the services were planned.
  private var plannedAddress: String?

  /// - Parameter clusterAddress: see `ClientConfiguration.clusterAddress`.
  package init(probe: ServiceProbe, consul: NodeConsul, clusterAddress: String?) {
    self.probe = probe
    self.consul = consul
    self.clusterAddress = clusterAddress
  }

  package var checksPass: Bool { checks.isPassing && missingAddresses.isEmpty }

  package var state: State {
    get { State(checks: checks.bequest, faultyServices: faults.filter(\.value.isLasting).keys.sorted()) }
    set {
      checks.inherited = newValue.checks
      for key in newValue.faultyServices { faults[key] = ServiceFault(isLasting: true) }
    }
  }

  /// Whether a real Consul registers the service and runs its checks, so that this hook only plans it.
  private func isExternal(_ service: PlannedService, in context: isolated any HookContext) -> Bool {
    service.source.isConsul
      && consul.cluster(of: service.offered.task, service: service.source, in: context.plan) != nil
  }

  /// Plans again, because earlier hooks may have provided addresses.
  package func prerun(in context: isolated any HookContext) async throws(HookFailure) {
    update(in: context)
    for service in services {
      // `TaskServicesHook` judges those that may refer to variables from templates.
      let waitsForTemplates =
        context.plan.task(service.offered.task)?.templates.contains { $0.envvars == true } ?? false
      if let problem = service.problem, !waitsForTemplates { throw .setup(problem) }
    }
  }

  package func update(in context: isolated any HookContext) {
    let plan: AllocationPlan = context.plan
    let hasServices = !plan.group.services.isEmpty || plan.group.tasks.contains { !$0.services.isEmpty }
    guard hasServices || !services.isEmpty else { return }
    var interpolations: [String: Interpolation] = ["": context.groupEnvironment.interpolation]
    let hasScripts = plan.group.services.contains { $0.checks.contains { $0.type == "script" } }
    for task in plan.group.tasks where hasScripts || !task.services.isEmpty {
      interpolations[task.name] = context.hookTask(task.name).map {
        context.environment(of: $0, templates: true).interpolation
      }
    }
    var planner = ServicePlanner(
      plan: plan, nodeAddress: context.nodeValues["attr.unique.network.ip-address"] ?? "",
      interpolations: interpolations, networks: context.ownNetworks)
    plannedAddress = privateAddress(of: plan)
    planner.clusterAddress = plannedAddress
    services = planner.services.flatMap {
      isExternal($0, in: context) ? [guarded($0, in: context)] : planner.withMeshEndpoint($0)
    }
    checks.expect(services.filter { !isExternal($0, in: context) }.flatMap(\.checks))
    tasksChanged(in: context)
    // A changed check is pending again, which the machine must know before it next judges the allocation's health.
    context.checksWerePlanned()
  }

  /// The host's address in the network of the advertised one. That may have changed since it was configured, or be a NAT's,
  /// which need not pass the proxies' ports.
  private func privateAddress(of plan: AllocationPlan) -> String? {
    guard let clusterAddress, plan.group.services.contains(where: \.isPrivate) else { return nil }
    return OwnAddress.toward(clusterAddress).flatMap { IPAddress($0)?.isLoopback == false ? $0 : nil }
  }

  /// Consul connects for its checks itself, so one that the job may not make is never registered.
  private func guarded(_ service: PlannedService, in context: isolated any HookContext) -> PlannedService {
    var service: PlannedService = service
    for check in service.checks where check.source.type != "script" {
      let refusal: String? = context.dialGuard(for: .check)?.refusal(
        of: HostPort(host: check.address, port: UInt16(clamping: check.port)))
      service.problem = service.problem ?? refusal.map { "check \"\(check.name)\": \($0)" }
    }
    return service
  }

  package func tasksChanged(in context: isolated any HookContext) {
    if services.isEmpty && own.isEmpty { return }
    let machine = context.machine
    own = services.filter { $0.problem == nil && !isExternal($0, in: context) }
    offered = own.filter { $0.offered.task.isEmpty ? machine.offers($0.follows) : machine.serves($0.follows) }
    let due = own.filter { machine.serves($0.follows) }.flatMap(\.checks)
    let (ended, begun) = checks.follow(due, allocation: context.plan.allocation.name, now: .now)
    for id in ended { checking.removeValue(forKey: id)?.cancel() }
    for check in begun {
      checking[check.id] = probe.follow(check, for: HookReference(self, in: context)) {
        $1.record($0, of: check, in: $2)
      }
    }
    diagnoseFailingChecks(in: context)
    noteFaults(in: context)
  }

  package func noteMissing(_ addresses: Set<IPAddress>, in context: isolated any HookContext) {
    // A private network, such as a tunnel, can come up after the agent.
    let hasMoved: Bool = !services.isEmpty && privateAddress(of: context.plan) != plannedAddress
    if hasMoved { update(in: context) }

    guard hasMoved || addresses != missingAddresses else { return }
    missingAddresses = addresses
    noteFaults(in: context)
    context.reportChecks()
    context.hookStateChanged()
  }

  package func apply(to results: inout AllocationResults) { results.checks = checks.results }

  package func apply(to update: inout AllocationClientUpdate) {
    update.services = offered.map { service in
      var reported = service.offered
      reported.catalog?.checks = service.checks.map(checks.catalogCheck)
      if let address = missingAddress(of: service) {
        reported.catalog?.checks.append(CatalogCheck(missing: address, of: service.offered, in: update.id))
      }
      if let fault = faults[service.faultKey], !service.source.isConsul {
        reported.hasFault = fault.exists
        reported.hasLastingFault = fault.isLasting
      }
      return reported
    }
    update.condition.checks += own.flatMap { service in
      service.checks.map { diagnoses.explain(ReportedCheck($0, of: service, checks.finding(of: $0)), of: $0) }
    }
    update.condition.checks += addressChecks
  }

  private func missingAddress(of service: PlannedService) -> IPAddress? {
    missingAddresses.first { $0 == IPAddress(service.offered.address) }
  }

  /// A missing address is a failing check of each service at it, or of the allocation itself if none is.
  private var addressChecks: [ReportedCheck] {
    missingAddresses.sorted { $0.description < $1.description }.flatMap { address in
      let affected = own.filter { missingAddress(of: $0) == address }.map(\.offered)
      return (affected.isEmpty ? [OfferedService()] : affected).map { ReportedCheck(missing: address, of: $0) }
    }
  }

  package func detach() {
    for check in checking.values { check.cancel() }
    diagnoses.cancel()
    faultTimer?.task.cancel()
  }

  private func noteFaults(in context: isolated any HookContext) {
    let machine = context.machine
    let startLimit = context.plan.group.update?.healthyDeadline ?? .minutes(5)
    let now = Moment.now.steady
    var current: [String: ServiceFault] = [:]
    for service in own where !service.source.isConsul && machine.offers(service.follows) {
      let restarts = machine.restarts(of: service.follows)
      let condition = restarts.isOrdered ? .restarting : condition(of: service, machine)
      var fault = faults[service.faultKey] ?? ServiceFault()
      fault.note(condition, failures: restarts.failures, startLimit: startLimit, now: now)
      current[service.faultKey] = fault
    }
    faults = current

    let deadline = faults.values.compactMap(\.deadline).min()
    if deadline == faultTimer?.deadline { return }
    faultTimer?.task.cancel()
    faultTimer = deadline.map { ($0, Self.wake(HookReference(self, in: context), after: $0 - now)) }
  }

  private static func wake(_ hook: HookReference<ServicesHook>, after delay: Nanoseconds) -> Task<Void, Never> {
    Task {
      guard await sleep(for: .nanoseconds(delay.count)) else { return }
      await hook { hook, context in
        if Task.isCancelled { return }
        hook.faultTimer = nil
        hook.noteFaults(in: context)
        context.hookStateChanged()
      }
    }
  }

  private func condition(of service: PlannedService, _ machine: AllocationMachine) -> ServiceFault.Condition {
    if missingAddress(of: service) != nil { return .faulty }
    let statuses = service.checks.map { checks.finding(of: $0)?.status ?? .pending }
    if !machine.serves(service.follows) || statuses.contains(.critical) { return .faulty }
    return statuses.contains(.pending) ? .unproven : .passing
  }

  private var lastingFaultCount: Int { faults.values.count(where: \.isLasting) }

  private func diagnoseFailingChecks(in context: isolated any HookContext) {
    diagnoses.follow(own.flatMap(\.checks).filter { checks.finding(of: $0)?.status == .critical }, in: context)
  }

  private func record(_ outcome: CheckBoard.Outcome, of check: PlannedCheck, in context: isolated any HookContext) {
    let before: CatalogCheck = checks.catalogCheck(check)
    let finding: CheckFinding? = checks.finding(of: check)
    let lastingFaults: Int = lastingFaultCount
    let restarts: Bool = checks.record(outcome, of: check, now: .now)
    if check.isInherited, checks.catalogCheck(check) != before { context.hookStateChanged() }
    context.reportChecks()
    if checks.finding(of: check) != finding {
      diagnoseFailingChecks(in: context)
      noteFaults(in: context)
      if lastingFaultCount == lastingFaults { context.checksChanged() } else { context.hookStateChanged() }
    }
    if restarts { context.restart(for: check, output: diagnoses.explain(outcome.explanation, of: check)) }
  }
}

extension PlannedService {
  /// Tells it from the allocation's other services, also under the next agent.
  fileprivate var faultKey: String { "\(offered.name)/\(offered.task)/\(offered.portLabel)" }
}

/// Plans a task's services again when its set-up has provided all variables and addresses.
package final class TaskServicesHook: TaskHook {
  package static let name: String = "task_services"

  private let hook: ServicesHook

  package init(_ services: ServicesHook) { hook = services }

  package func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    if task.spec.services.isEmpty { return }
    hook.update(in: context)
    let own = hook.services.filter { $0.offered.task == task.name }
    if let problem = own.compactMap(\.problem).first { throw .setup(problem) }
  }
}
