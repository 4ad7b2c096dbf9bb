package import Hooks
internal import Workload

/// Fails a new allocation if another program of the host holds one of its ports.
package final class PortHook: AllocationHook {
  package static let name: String = "ports"

  /// After that, the allocation's own tasks may hold the ports.
  private var isChecked: Bool = false

  package init() {}

  package func prerun(in context: isolated any HookContext) async throws(HookFailure) {
    if !isChecked, let problem = PortCheck.firstTaken(context.plan.ports) { throw .setup(problem) }
    isChecked = true
  }

  package func restore(in context: isolated any HookContext) async { isChecked = true }
}
