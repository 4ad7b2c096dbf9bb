internal import Codec
internal import Drivers
internal import Lifecycle
internal import Model
internal import Workload

/// Keeps from running what the allocation's namespace does not allow. The job may be older than the rule, or hide it in a variable.
final class NamespaceHook: AllocationHook {
  static let name: String = "namespace"

  /// The host volumes of the client's configuration, which belong to no namespace.
  private let staticVolumes: Set<String>
  private var known: Namespace?

  init(staticVolumes: Set<String>) { self.staticVolumes = staticVolumes }

  func prerun(in context: isolated any HookContext) async throws(HookFailure) {
    if let problem = problem(in: context) { throw .setup(problem) }
  }

  func update(in context: isolated any HookContext) {
    defer { known = context.plan.namespace }
    guard let known, known != context.plan.namespace, let problem = problem(in: context) else { return }
    Task { context.failTasks(with: .setupFailure(problem, at: Moment.now.wall)) }
  }

  func apply(to start: inout TaskStart, _ task: HookTask, in context: isolated any HookContext) throws(ClientError) {
    let namespace: Namespace = context.plan.namespace
    (start.isStrict, start.isFiltered) = (namespace.isStrict, namespace.egressMode == .deny)
    start.trafficLimits = namespace.trafficLimits
    // A template may have changed `network_mode` since the network was chosen.
    let isOnHost: Bool = context.results(of: task.name).networkOwner == .host
    if let problem = NamespaceAdmission.problem(
      of: task.spec, in: context.plan.group, namespace, start: start, isOnHost: isOnHost)
    {
      throw ClientError(.forbidden, problem)
    }
  }

  private func problem(in context: isolated any HookContext) -> String? {
    let (plan, namespace): (AllocationPlan, Namespace) = (context.plan, context.plan.namespace)
    guard namespace.isConfined else { return nil }
    for volume in plan.group.volumes.values where namespace.isStrict && volume.type != "csi" {
      guard staticVolumes.contains(volume.source + (volume.perAlloc ? "[\(plan.index)]" : "")) else { continue }
      return NamespaceAdmission.refusal(
        of: "the static host volume \"\(volume.source)\": create a dynamic one in the namespace", by: namespace)
    }
    for var task in plan.group.tasks {
      if context.machine.members[task.name]?.machine.isRunning == true, let running = context.hookTask(task.name) {
        task.config = context.config(of: running)
      }
      if let problem = NamespaceAdmission.problem(of: task, in: plan.group, namespace) {
        return "task \"\(task.name)\": \(problem)"
      }
    }
    return nil
  }
}
