import Codec

/// Finds durations that were written without a unit. As in Nomad, `kill_timeout = 30` means 30 nanoseconds.
///
/// The value is judged and not its spelling, so that jobs in JSON and from Nomad's own command are refused too.
extension JobValidator {
  private static let shortestIntendedDuration: Nanoseconds = .milliseconds(1)

  mutating func rejectUnitlessDurations() {
    expectUnit("dependency.timeout", job.dependency?.timeout)
    for group in job.taskGroups { within("group", group.name) { $0.expectUnits(in: group) } }
  }

  private mutating func expectUnits(in group: TaskGroup) {
    expectUnit("shutdown_delay", group.shutdownDelay)
    expectUnit("max_run_duration", group.maxRunDuration)
    expectUnit("stop_after_client_disconnect", group.stopAfterClientDisconnect)
    expectUnit("max_client_disconnect", group.maxClientDisconnect)
    expectUnit("dependency.timeout", group.dependency?.timeout)
    expectUnit("checkpoint.notice", group.checkpoint?.notice)
    expectUnit("disconnect.lost_after", group.disconnect?.lostAfter)
    expectUnit("disconnect.stop_on_client_after", group.disconnect?.stopOnClientAfter)

    // The job's blocks of these names have been merged into the group's.
    expectUnit("reschedule.interval", group.reschedulePolicy?.interval)
    expectUnit("reschedule.delay", group.reschedulePolicy?.delay)
    expectUnit("reschedule.max_delay", group.reschedulePolicy?.maxDelay)
    expectUnit("update.stagger", group.update?.stagger)
    expectUnit("update.min_healthy_time", group.update?.minHealthyTime)
    expectUnit("update.healthy_deadline", group.update?.healthyDeadline)
    expectUnit("update.progress_deadline", group.update?.progressDeadline)
    expectUnit("migrate.min_healthy_time", group.migrate?.minHealthyTime)
    expectUnit("migrate.healthy_deadline", group.migrate?.healthyDeadline)

    for service in group.services { expectUnits(in: service) }
    for task in group.tasks { within("task", task.name) { $0.expectUnits(in: task) } }
  }

  private mutating func expectUnits(in task: JobTask) {
    expectUnit("kill_timeout", task.killTimeout)
    expectUnit("shutdown_delay", task.shutdownDelay)
    expectUnit("restart.interval", task.restartPolicy?.interval)
    expectUnit("restart.delay", task.restartPolicy?.delay)
    expectUnit("csi_plugin.health_timeout", task.csiPluginConfig?.healthTimeout)
    expectUnit("identity.ttl", task.identity?.ttl)

    for identity in task.identities ?? [] { expectUnit("identity.ttl", identity.ttl) }
    for service in task.services { expectUnits(in: service) }
    for template in task.templates {
      expectUnit("template.splay", template.splay)
      expectUnit("template.wait.min", template.wait?.min)
      expectUnit("template.wait.max", template.wait?.max)
      expectUnit("template.change_script.timeout", template.changeScript?.timeout)
    }
  }

  private mutating func expectUnits(in service: Service) {
    expectUnit("gateway.proxy.connect_timeout", service.connect?.gateway?.proxy?.connectTimeout)
    for check in service.checks {
      expectUnit("check.interval", check.interval)
      expectUnit("check.timeout", check.timeout)
      expectUnit("check_restart.grace", check.checkRestart?.grace)
    }
  }

  private mutating func expectUnit(_ attribute: StaticString, _ duration: Nanoseconds?) {
    guard let duration, duration > .zero, duration < Self.shortestIntendedDuration else { return }
    fail("\(attribute) is \(duration.count) nanoseconds; for seconds, write \"\(duration.count)s\" in HCL")
  }
}
