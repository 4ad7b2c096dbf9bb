import Codec

extension Job {
  /// Removes the ids of services and checks, which are not stored. Call it after `warnings()`.
  public mutating func removeIgnoredIDs() {
    func remove(from services: inout [Service]) {
      for service in services.indices {
        services[service].ignoredID = ""
        for check in services[service].checks.indices { services[service].checks[check].ignoredID = "" }
      }
    }
    for group in taskGroups.indices {
      remove(from: &taskGroups[group].services)
      for task in taskGroups[group].tasks.indices { remove(from: &taskGroups[group].tasks[task].services) }
    }
  }
}

extension JobValidator {
  /// Names each field that is accepted, so that old files need not be cut down, and has no effect or is superseded.
  mutating func warnOfIneffectiveFields() {
    for group in job.taskGroups { within("group", group.name) { $0.warn(of: group) } }
  }

  private mutating func warn(of group: TaskGroup) {
    if !job.runsOnEveryNode, let most = group.update?.maxParallel, let count = group.count, count > 0, most > count {
      within("update") { $0.fail("max_parallel is \(most), more than the \(count) instances there are") }
    }
    for network in group.networks where (network.mBits ?? 0) > 0 {
      within("network") { $0.fail("mbits has no effect; remove it") }
    }
    if group.stopAfterClientDisconnect != nil || group.maxClientDisconnect != nil {
      fail("stop_after_client_disconnect and max_client_disconnect are superseded; use a disconnect block")
    }
    warn(of: group.services)
    for task in group.tasks { within("task", task.name) { $0.warn(of: task) } }
  }

  private mutating func warn(of task: JobTask) {
    if !(task.resources?.networks.isEmpty ?? true) {
      fail("a network in a task's resources is superseded; move it to the group")
    }
    if (task.resources?.iops ?? 0) > 0 { fail("iops has no effect; remove it") }
    if (task.resources?.diskMB ?? 0) != 0 {
      within("resources") { $0.fail("disk has no effect; set size in the group's ephemeral_disk block") }
    }
    if task.logConfig?.enabled == true { within("logs") { $0.fail("enabled has no effect; remove it") } }
    if task.templates.contains(where: { $0.vaultGrace ?? .zero != .zero }) {
      within("template") { $0.fail("vault_grace has no effect; remove it") }
    }
    warn(of: task.services)
  }

  private mutating func warn(of services: [Service]) {
    let generated: String = "id has no effect, because ids are generated; remove it"
    for service in services {
      within("service", service.name) { validator in
        if !service.ignoredID.isEmpty { validator.fail(generated) }
        for check in service.checks {
          validator.within("check", check.name) {
            if !check.ignoredID.isEmpty { $0.fail(generated) }
            if service.isConsul, !check.advertise.isEmpty { $0.fail("advertise has no effect; remove it") }
          }
        }
      }
    }
  }
}
