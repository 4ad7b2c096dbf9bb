internal import Drivers
internal import Model

/// Gives a task the host volumes that it mounts.
final class VolumeHook: TaskHook {
  static let name: String = "volumes"

  func prerun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    do throws(ClientError) {
      _ = try volumes(of: task, templates: false, in: runner)
    } catch {
      throw .setup(error.message)
    }
  }

  func apply(to start: inout TaskStart, _ task: HookTask, in runner: isolated AllocationRunner) throws(ClientError) {
    start.volumes += try volumes(of: task, templates: true, in: runner)
  }

  private func volumes(
    of task: HookTask, templates: Bool, in runner: isolated AllocationRunner
  ) throws(ClientError) -> [TaskVolume] {
    if task.spec.volumeMounts.isEmpty { return [] }
    let configuration = runner.context.configuration
    let environment = runner.environment(of: task.spec, task.driver, templates: templates)
    // Without a root of its own, a task's relative destinations are in its directory.
    let folder = task.isIsolated ? "" : runner.directory.task(task.name).task
    return try TaskVolumes(
      task: task.spec, group: runner.plan.group, index: TaskEnvironment.index(ofAllocationNamed: runner.name),
      offered: runner.context.hostVolumes?.offered(beside: configuration.hostVolumes) ?? configuration.hostVolumes,
      writable: DriverSettings.bindablePaths(configuration)
    ).resolve(environment.interpolation, relativeTo: folder)
  }
}
