import Isolation
import Linux

extension SupervisorServer {
  /// Corrects the record of a task that is about to be adopted.
  ///
  /// Up to release 0.4 a spare's group was renamed on cgroup v1, and a full disk or a crash could keep that out of the record.
  func recordRenamedGroup(of task: SupervisedTask) {
    let renamed = group(of: task.record.spec)
    guard renamed != task.record.cgroup, (try? cgroups.processes(renamed))?.isEmpty == false else { return }

    task.record.cgroup = renamed
    logFailure(of: "task \(task.id): record its cgroup") { try task.directory.write(task.record) }
  }
}
