import Codec

extension Job {
  /// The settings of a canonical job that would silently do something else than they say. Nomad and earlier releases run such
  /// jobs, so only new versions are refused for them.
  public var newVersionMistakes: [String] {
    var validator = JobValidator(job: self)
    validator.rejectUndefinedVariables()
    validator.rejectUnitlessDurations()
    for group in taskGroups { validator.within("group", group.name) { $0.rejectMisleadingSettings(of: group) } }
    return validator.errors.map(\.description)
  }
}

extension JobValidator {
  /// Labels for SELinux and the default propagation, which ask for nothing.
  private static let idleVolumeOptions: Set<Substring> = ["z", "Z", "private", "rprivate"]

  fileprivate mutating func rejectMisleadingSettings(of group: TaskGroup) {
    if group.preventRescheduleOnLost == true, group.disconnect?.replace == true {
      fail(
        "beside a disconnect block, prevent_reschedule_on_lost would not keep a second instance from starting; "
          + "set replace = false in that block")
    }
    if let policy = group.reschedulePolicy, let attempts = policy.attempts, attempts < 0, policy.unlimited != true {
      fail("reschedule.attempts is \(attempts), which would mean none; for no limit set unlimited = true")
    }

    let mode: String = group.networks.first.flatMap { $0.mode.isEmpty ? nil : $0.mode } ?? "host"
    for network in group.networks.dropFirst() where !network.mode.isEmpty && network.mode != mode {
      fail("the first network block sets mode \"\(mode)\", and a later one \"\(network.mode)\"; merge the blocks")
    }

    for task in group.tasks { within("task", task.name) { $0.rejectMisleadingSettings(of: task) } }
  }

  private mutating func rejectMisleadingSettings(of task: JobTask) {
    if let policy = task.restartPolicy, let attempts = policy.attempts, attempts < 0, policy.mode == "fail" {
      fail("restart.attempts is \(attempts), which would mean none; for no limit set attempts = 1 and mode = \"delay\"")
    }
    if task.logConfig?.enabled == false, task.logConfig?.disabled != true {
      fail("with logs.enabled = false the output would still be stored; write disabled = true")
    }

    guard ContainerOptions.drivers.contains(task.driver) else { return }
    for volume in (task.config["volumes"]?.arrayValue ?? []).compactMap(\.stringValue) {
      // "data:/data:z:ro" would be writable.
      let ignored = volume.split(separator: ":").dropFirst(3).flatMap { $0.split(separator: ",") }
      if ignored.allSatisfy({ Self.idleVolumeOptions.contains($0) }) { continue }
      fail("in volumes, what follows the third colon of \"\(volume)\" would be ignored; separate options with commas")
    }
  }
}
