import Codec

extension JobValidator {
  mutating func validateGroup(_ group: TaskGroup) {
    require(!group.name.isEmpty, "the group has no name; write it as the label of the group block")
    require(!group.name.utf8.contains(0), "the name has a NUL character in it")
    atLeast("count", group.count, 0)
    if type == .system, let count = group.count, count > 1 {
      fail("count is \(count); a system job runs at most once on every node: use 0 or 1")
    }
    require(!group.tasks.isEmpty, "the group has no task; add a task block")
    for name in repeated(group.tasks.map(\.name)) {
      fail("there are several tasks called \"\(name)\"; give each a name of its own")
    }
    let leaders = group.tasks.filter(\.leader).map { "\"\($0.name)\"" }
    require(leaders.count <= 1, "tasks \(leaders.joined(separator: " and ")) are all leaders; keep one")
    validateMeta(group.meta)
    validateConstraints(group.constraints)
    validateAffinities(group.affinities)
    validateSpreads(group.spreads)
    if let policy = group.restartPolicy { within("restart") { $0.validateRestart(policy, isOfTask: false) } }
    if let policy = group.reschedulePolicy { within("reschedule") { $0.validateReschedule(policy) } }
    if let update = group.update { within("update") { $0.validateUpdate(update) } }
    if let migrate = group.migrate { within("migrate") { $0.validateMigrate(migrate) } }
    validateDisconnect(group)
    if let disk = group.ephemeralDisk {
      within("ephemeral_disk") {
        $0.atLeast("size", disk.sizeMB, JobLimits.minimumEphemeralDiskMB)
        $0.isAmount("size", disk.sizeMB)
        guard disk.required == true else { return }

        $0.require(disk.keepsData, "required needs a disk that is kept; set sticky or migrate too")
        $0.require(
          $0.job.type != .service || $0.job.rollingUpdate(of: group)?.canary ?? 0 == 0,
          "required and canary exclude each other, because a canary starts with an empty disk; keep one")
      }
    }
    notNegative("shutdown_delay", group.shutdownDelay)
    if let duration = group.maxRunDuration, duration <= .zero {
      fail("max_run_duration is \(duration); it must be above zero")
    }
    if group.maxRunDuration != nil, type != .batch, type != .sysbatch {
      fail("max_run_duration is for jobs of type \"batch\" or \"sysbatch\"; remove it, or change the type")
    }
    validateScaling(group)
    validateNetworks(group)
    validateVolumes(group)
    validateServices(group.services, in: group, task: nil)
    validateMesh(group)
    validatePrivateServices(group)
    for task in group.tasks { within("task", task.name) { $0.validateTask(task, in: group) } }
  }

  /// - Parameter isOfTask: Nomad checks only a group's block, so numbers that do not fit together are warnings in a task's.
  mutating func validateRestart(_ policy: RestartPolicy, isOfTask: Bool) {
    oneOf("mode", policy.mode, ["delay", "fail"], required: true)
    let delay = policy.delay ?? .zero
    if delay < .zero { warn("delay is \(delay), which counts as 0s") }
    if isOfTask { tolerate { $0.requireFit(policy) } } else { requireFit(policy) }
  }

  private mutating func requireFit(_ policy: RestartPolicy) {
    let attempts: Int = policy.attempts ?? 0
    let interval: Nanoseconds = policy.interval ?? .zero
    let delay: Nanoseconds = policy.delay ?? .zero
    if attempts == 0 && policy.mode == "delay" {
      fail("mode \"delay\" with no attempts says nothing about when to start again; set attempts, or mode \"fail\"")
    }
    if attempts <= 0 { return }
    if interval < .seconds(5) {
      fail("interval is \(interval); it must be at least 5s")
    } else if Nanoseconds.product(delay, attempts) > interval {
      fail(
        "\(attempts) attempts with a delay of \(delay) don't fit an interval of \(interval); make the interval longer")
    }
  }

  private mutating func validateReschedule(_ policy: ReschedulePolicy) {
    if type == .system || type == .sysbatch {
      return fail("a job of type \"\(type)\" can't be rescheduled, it runs on every node; remove the block")
    }
    let unlimited = policy.unlimited ?? false
    let attempts = policy.attempts ?? 0
    if !unlimited && attempts <= 0 { return }
    let function = policy.delayFunction ?? ""
    oneOf("delay_function", function, ["constant", "exponential", "fibonacci"], required: true)
    let delay = policy.delay ?? .zero
    require(delay >= .seconds(5), "delay is \(delay); it must be at least 5s")
    if function != "constant" && !function.isEmpty {
      let longest = policy.maxDelay ?? .zero
      require(longest >= .seconds(5), "max_delay is \(longest); it must be at least 5s")
      require(delay <= longest, "delay (\(delay)) must not be above max_delay (\(longest))")
    }
    let interval = policy.interval ?? .zero
    if unlimited {
      if attempts > 0 { fail("attempts is \(attempts) and unlimited is true; keep one") }
    } else if interval < .seconds(15) {
      fail("interval is \(interval); it must be at least 15s")
    } else if function == "constant" && Nanoseconds.product(delay, attempts) > interval {
      fail(
        "\(attempts) attempts with a delay of \(delay) don't fit an interval of \(interval); make the interval longer")
    }
  }

  private mutating func validateUpdate(_ update: UpdateStrategy) {
    if type != .service && type != .system {
      return fail("a job of type \"\(type)\" has no rolling updates; remove the block")
    }
    oneOf("health_check", update.healthCheck, ["checks", "task_states", "manual"])
    atLeast("max_parallel", update.maxParallel, 0)
    atLeast("canary", update.canary, 0)
    if let mode = update.prepare { oneOf("prepare", mode, PreparationMode.allCases.map(\.rawValue)) }
    if update.autoPromote == true && (update.canary ?? 0) == 0 {
      fail("auto_promote needs canaries; set canary above 0")
    }
    notNegative("min_healthy_time", update.minHealthyTime)
    notNegative("progress_deadline", update.progressDeadline)
    let healthy = update.minHealthyTime ?? .zero
    let deadline = update.healthyDeadline ?? .zero
    let progress = update.progressDeadline ?? .zero
    require(deadline > .zero, "healthy_deadline is \(deadline); it must be above zero")
    if deadline > .zero {
      require(healthy < deadline, "min_healthy_time (\(healthy)) must be below healthy_deadline (\(deadline))")
      if progress > .zero {
        require(
          deadline <= progress, "healthy_deadline (\(deadline)) must not be above progress_deadline (\(progress))")
      }
    }
    if let stagger = update.stagger, stagger <= .zero { fail("stagger is \(stagger); it must be above zero") }
  }

  private mutating func validateMigrate(_ migrate: MigrateStrategy) {
    if type != .service { return fail("a job of type \"\(type)\" does not migrate; remove the block") }
    atLeast("max_parallel", migrate.maxParallel, 0)
    oneOf("health_check", migrate.healthCheck, ["checks", "task_states"])
    notNegative("min_healthy_time", migrate.minHealthyTime)
    notNegative("healthy_deadline", migrate.healthyDeadline)
    let healthy = migrate.minHealthyTime ?? .zero
    let deadline = migrate.healthyDeadline ?? .zero
    require(healthy <= deadline, "min_healthy_time (\(healthy)) must not be above healthy_deadline (\(deadline))")
  }

  private mutating func validateDisconnect(_ group: TaskGroup) {
    notNegative("stop_after_client_disconnect", group.stopAfterClientDisconnect)
    notNegative("max_client_disconnect", group.maxClientDisconnect)
    guard let disconnect = group.disconnect else { return }
    within("disconnect") {
      $0.notNegative("lost_after", disconnect.lostAfter)
      $0.notNegative("stop_on_client_after", disconnect.stopOnClientAfter)
      if (disconnect.lostAfter ?? .zero) > .zero && (disconnect.stopOnClientAfter ?? .zero) > .zero {
        $0.fail("lost_after and stop_on_client_after exclude each other; keep one")
      }
      $0.oneOf(
        "reconcile", disconnect.reconcile, ["best_score", "keep_original", "keep_replacement", "longest_running"])
    }
  }

  private mutating func validateScaling(_ group: TaskGroup) {
    guard let scaling = group.scaling else { return }
    within("scaling") {
      if $0.type == .system {
        $0.warn("a job of type \"system\" can only be scaled to 0 or 1; remove the block")
      }
      let count = Int64(group.count ?? 1)
      guard let maximum = scaling.max else { return $0.fail("max is missing; set the upper bound of the count") }
      let minimum = scaling.min ?? 0
      $0.require(minimum >= 0, "min is \(minimum); it must not be negative")
      $0.require(minimum <= maximum, "min (\(minimum)) must not be above max (\(maximum))")
      $0.require(count >= minimum, "task group count must not be less than minimum count: \(count) < \(minimum)")
      $0.require(count <= maximum, "task group count must not be greater than maximum count: \(count) > \(maximum)")
    }
  }

  private mutating func validateVolumes(_ group: TaskGroup) {
    for (name, volume) in group.volumes.sorted(by: { $0.key < $1.key }) {
      within("volume", name) {
        $0.oneOf("type", volume.type, ["host", "csi"])
        if volume.type.isEmpty { $0.warn("type is missing; \"host\" is assumed") }
        $0.require(!volume.source.isEmpty, "source is missing; name the volume to use")
        if volume.perAlloc { $0.validateVolumePerAllocation(volume, group) }
        if volume.type == "csi" {
          $0.validateCSIVolume(volume, in: group)
        } else {
          $0.require(volume.mountOptions == nil, "mount_options are for CSI volumes only; remove them")
          $0.oneOf(
            "access_mode", volume.accessMode,
            [
              "single-node-reader-only", "single-node-writer", "single-node-single-writer", "single-node-multi-writer",
            ])
          $0.oneOf("attachment_mode", volume.attachmentMode, ["file-system", "block-device"])
          if volume.sticky, volume.isInterchangeable {
            $0.fail("sticky and interchangeable exclude each other; keep one")
          }
          if volume.attachmentMode == "block-device" {
            $0.warn("attachment_mode \"block-device\" has no effect; a host volume's path is mounted as it is")
          }
        }
      }
    }
  }

  /// A name for each number of an allocation needs numbers that are there once.
  private mutating func validateVolumePerAllocation(_ volume: VolumeRequest, _ group: TaskGroup) {
    if type == .system || type == .sysbatch {
      fail("per_alloc is not for a job of type \"\(type)\", whose allocations all have the number 0; remove it")
    }
    if type == .service, (group.update?.canary ?? 0) > 0 {
      fail("per_alloc and canaries exclude each other, a canary has the number of one that runs; keep one")
    }
    if volume.sticky { fail("per_alloc and sticky exclude each other; keep one") }
  }
}

extension Nanoseconds {
  /// Stays at the end of the range instead of leaving it.
  static func product(_ length: Nanoseconds, _ times: Int) -> Nanoseconds {
    let (product, overflow) = length.count.multipliedReportingOverflow(by: Int64(times))
    return overflow ? Nanoseconds(.max) : Nanoseconds(product)
  }
}
