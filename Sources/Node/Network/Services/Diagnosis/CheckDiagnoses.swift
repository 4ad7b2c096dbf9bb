internal import Async
internal import Codec
internal import Drivers
internal import Lifecycle
internal import Model
internal import Net
internal import Workload

/// Looks where the tasks listen for as long as a check fails. Like a hook, it is used only on its context's actor.
final class CheckDiagnoses {
  /// By the check's id.
  private var loops: [String: (check: PlannedCheck, task: Task<Void, Never>)] = [:]
  private var faults: [String: ListenerFault] = [:]

  /// Most checks fail once while their program starts, so even the first look waits. Each new finding is an entry in the
  /// servers' log, so the pauses grow.
  private static let pauses: Backoff = .init(first: .seconds(1), limit: .seconds(10))

  /// Takes over which checks fail now.
  func follow(_ failing: [PlannedCheck], in context: isolated any HookContext) {
    for (id, loop) in loops where !failing.contains(loop.check) {
      loop.task.cancel()
      loops[id] = nil
      faults[id] = nil
    }

    for check in failing where check.dials && loops[check.id] == nil {
      loops[check.id] = (check, Self.watch(check, for: HookReference(self, in: context)))
    }
  }

  func cancel() { for loop in loops.values { loop.task.cancel() } }

  /// A failing check's output after the cause, if one is known. Reasons quote only the first line.
  func explain(_ output: String, of check: PlannedCheck) -> String {
    faults[check.id].map { "\($0)\n\(output)" } ?? output
  }

  func explain(_ report: ReportedCheck, of check: PlannedCheck) -> ReportedCheck {
    var report: ReportedCheck = report
    if report.status == .critical { report.output = CheckFinding.excerpt(explain(report.output, of: check)) }
    return report
  }

  private static func watch(_ check: PlannedCheck, for owner: HookReference<CheckDiagnoses>) -> Task<Void, Never> {
    Task {
      var backoff: Backoff = pauses
      while await backoff.wait() {
        guard let tasks = await owner({ $1.targets(of: check) }) else { return }
        let fault: ListenerFault? = await BlockingPool.node.run { Self.fault(among: tasks) }
        await owner { $0.record(fault, of: check, in: $1) }
      }
    }
  }

  /// Blocks.
  private static func fault(among tasks: [(target: CheckTarget, processes: TaskProcesses)]) -> ListenerFault? {
    let seen = tasks.compactMap { task in task.processes.listeners.map { (target: task.target, listeners: $0) } }
    return seen.count == tasks.count ? ListenerFault.find(among: seen) : nil
  }

  private func record(_ fault: ListenerFault?, of check: PlannedCheck, in context: isolated any HookContext) {
    guard !Task.isCancelled, fault != faults[check.id] else { return }
    faults[check.id] = fault
    context.checksChanged()
  }
}

extension PlannedCheck {
  fileprivate var dials: Bool {
    switch kind {
    case .tcp, .http, .grpc: true
    case .script, .invalid: false
    }
  }
}

extension HookContext {
  /// Where a check arrives for each running task. Empty if one's sockets cannot be seen, or the check asks another machine.
  fileprivate func targets(of check: PlannedCheck) -> [(target: CheckTarget, processes: TaskProcesses)] {
    var found: [(target: CheckTarget, processes: TaskProcesses)] = []
    for name in machine.order where machine.members[name]?.machine.isRunning == true {
      guard let task = hookTask(name), let processes = processes(of: name), usesHostKernel(task) else { return [] }
      if let target = target(of: check, in: task) { found.append((target, processes)) }
    }
    return found
  }

  /// A runtime with a kernel of its own, such as gVisor, keeps its sockets to itself.
  private func usesHostKernel(_ task: HookTask) -> Bool {
    ["", "runc", "crun", "nvidia"].contains(config(of: task)["runtime"]?.stringValue ?? "")
  }

  private func target(of check: PlannedCheck, in task: HookTask) -> CheckTarget? {
    guard let asked = IPAddress(check.address) else { return nil }
    let ports: [TaskEnvironmentInput.Port] = plan.ports(visibleTo: task.spec)
    let port: TaskEnvironmentInput.Port? = ports.first { $0.hostPort == check.port && IPAddress($0.hostIP) == asked }
    let ownNetwork: OwnNetwork? = ownNetworks[task.name]

    guard let network = ownNetwork ?? ownNetworks[""] else {
      let nodeAddress: IPAddress? = nodeValues["attr.unique.network.ip-address"].flatMap { IPAddress($0) }
      guard port != nil || asked.isLoopback || asked == nodeAddress else { return nil }
      return CheckTarget(address: asked, port: check.port, label: port?.label ?? "", to: port?.to ?? 0)
    }

    guard let inside = IPAddress(network.address) else { return nil }
    if asked == inside { return CheckTarget(address: inside, port: check.port, isHostNetwork: false) }
    guard let port else { return nil }

    var target: CheckTarget = .init(address: inside, port: network.containerPort(of: port), label: port.label)
    target.isHostNetwork = false
    if ownNetwork != nil, let request = try? task.driver.networkRequest(config(of: task)) {
      target.isPublished = request.ports.contains(port.label) || network.portMap[port.label] != nil
    }
    return target
  }
}
