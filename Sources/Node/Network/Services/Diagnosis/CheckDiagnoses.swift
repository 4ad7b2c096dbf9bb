internal import Async
internal import Codec
internal import Drivers
internal import Lifecycle
internal import Model
internal import Net
internal import Workload

/// Looks where the tasks listen for as long as a check fails. Like a hook, it is used only on its context's actor.
final class CheckDiagnoses {
  /// The checks that fail, by id.
  private var failing: [String: PlannedCheck] = [:]
  /// By the check's id.
  private var faults: [String: ListenerFault] = [:]
  /// One for all checks, since each look reads the kernel's tables of sockets whole.
  private var loop: Task<Void, Never>?

  /// A thread of its own, so that no number of failing checks holds up the start of a task.
  private static let pool: BlockingPool = BlockingPool(named: "diagnosis", threads: 1)

  /// Most checks fail once while their program starts, so even the first look waits. Each new finding is an entry in the
  /// servers' log, so the pauses grow.
  private static let pauses: Backoff = .init(first: .seconds(1), limit: .seconds(10))

  /// Takes over which checks fail now.
  func follow(_ checks: [PlannedCheck], in context: isolated any HookContext) {
    let before = failing
    failing = Dictionary(checks.filter(\.dials).map { ($0.id, $0) }) { first, _ in first }
    faults = faults.filter { failing[$0.key] == before[$0.key] }

    let hasNewCheck = failing.contains { before[$0.key] != $0.value }
    guard hasNewCheck || failing.isEmpty else { return }
    cancel()
    loop = failing.isEmpty ? nil : Self.watch(for: HookReference(self, in: context))
  }

  func cancel() { loop?.cancel() }

  /// A failing check's output after the cause, if one is known. Reasons quote only the first line.
  func explain(_ output: String, of check: PlannedCheck) -> String {
    faults[check.id].map { "\($0)\n\(output)" } ?? output
  }

  func explain(_ report: ReportedCheck, of check: PlannedCheck) -> ReportedCheck {
    var report: ReportedCheck = report
    if report.status == .critical { report.output = CheckFinding.excerpt(explain(report.output, of: check)) }
    return report
  }

  private static func watch(for owner: HookReference<CheckDiagnoses>) -> Task<Void, Never> {
    Task {
      var backoff: Backoff = pauses
      while await backoff.wait() {
        guard let tasks = await owner({ $1.visibleProcesses }) else { return }
        let listeners: [String: [Listener]] = await pool.run { tasks.compactMapValues(\.listeners) }
        await owner { $0.record(listeners, of: Set(tasks.keys), in: $1) }
      }
    }
  }

  /// - Parameter listeners: by task, without those of `tasks` whose sockets could not be read.
  private func record(_ listeners: [String: [Listener]], of tasks: Set<String>, in context: isolated any HookContext) {
    if Task.isCancelled { return }
    let running = context.machine.order.filter(tasks.contains).compactMap { context.hookTask($0) }

    let before = faults
    faults = failing.compactMapValues { check in
      var seen: [(target: CheckTarget, listeners: [Listener])] = []
      for task in running {
        guard let target = context.target(of: check, in: task) else { continue }
        guard let own = listeners[task.name] else { return nil }
        seen.append((target, own))
      }
      return ListenerFault.find(among: seen)
    }
    if faults != before { context.checksChanged() }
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
  /// The processes of each running task. Empty if the sockets of any cannot be seen.
  fileprivate var visibleProcesses: [String: TaskProcesses] {
    var found: [String: TaskProcesses] = [:]
    for name in machine.order where machine.members[name]?.machine.isRunning == true {
      guard let task = hookTask(name), let processes = processes(of: name), usesHostKernel(task) else { return [:] }
      found[name] = processes
    }
    return found
  }

  /// A runtime with a kernel of its own, such as gVisor, keeps its sockets to itself.
  private func usesHostKernel(_ task: HookTask) -> Bool {
    ["", "runc", "crun", "nvidia"].contains(config(of: task)["runtime"]?.stringValue ?? "")
  }

  /// Where a check arrives for a task; nil if it asks another machine.
  fileprivate func target(of check: PlannedCheck, in task: HookTask) -> CheckTarget? {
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
