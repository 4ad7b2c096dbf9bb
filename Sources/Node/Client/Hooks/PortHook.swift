/// Fails a new allocation if another program of the host holds one of its ports.
final class PortHook: AllocationHook {
  static let name: String = "ports"

  /// After that, the allocation's own tasks may hold the ports.
  private var isChecked: Bool = false

  func prerun(in runner: isolated AllocationRunner) async throws(HookFailure) {
    if !isChecked, let problem = PortCheck.firstTaken(runner.plan.ports) { throw .setup(problem) }
    isChecked = true
  }

  func restore(in runner: isolated AllocationRunner) async { isChecked = true }
}
