public import Codec
public import Model

/// Translates stored times to the clock as it is now.
private struct CorrectedClock {
  let now: Timestamp
  let stepForward: Nanoseconds

  /// When something happened.
  func event(_ time: Timestamp) -> Timestamp { time.isAhead(of: now) ? now : time }

  func event(_ nanoseconds: Int64) -> Int64 { event(Timestamp(nanoseconds: nanoseconds)).nanoseconds }

  /// When a running timer began.
  func start(_ time: Timestamp) -> Timestamp { event(time + stepForward) }

  /// When a pause ends. It may be cut short.
  func end(ofPause time: Timestamp, longest: Nanoseconds) -> Timestamp { time.isAhead(of: now + longest) ? now : time }

  /// When a running timer ends; zero stands for never.
  func deadline(_ time: Timestamp, length: Nanoseconds) -> Timestamp {
    guard !time.isZero, length > .zero else { return time }

    let moved: Timestamp = time + stepForward
    return moved.isAhead(of: now + length) ? now + length : moved
  }
}

/// Every stored time that a decision depends on is corrected here. The exception is a job's `submitTime`, which is part of its
/// immutable version: its readers ignore one that is ahead.
extension State {
  mutating func apply(_ payload: ClockCorrection, _ changes: inout Changes) {
    let clock: CorrectedClock = .init(now: reader.time, stepForward: payload.stepForward)

    correctJobs(clock, periodic: Set(payload.periodicJobs.map { JobKey($0.namespace, $0.id) }), &changes)
    correctNodes(clock, &changes)
    correctDeployments(clock, &changes)
    correctAllocations(clock, &changes)
    correctEvaluations(clock, &changes)
    correctLocks(clock, &changes)
    correctTokens(clock, &changes)
  }

  private mutating func correctJobs(_ clock: CorrectedClock, periodic: Set<JobKey>, _ changes: inout Changes) {
    for (key, old) in reader.jobs {
      var job: StoredJob = old
      if periodic.contains(key) { job.lastLaunch = clock.now }
      if var progress = job.dependencies?.value {
        progress.since = clock.start(progress.since)
        job.dependencies = Shared(progress)
      }

      // Other servers may lack the records, so their correction must not show in anything else.
      if correctRecords(of: &job, clock) {
        reader.jobs.set(key, job)
        changes.instances = (key, RecordChanges())
      }
      if job.lastLaunch == old.lastLaunch, job.dependencies?.value == old.dependencies?.value { continue }
      job.modifyIndex = reader.index
      put(job, key, &changes)
    }
  }

  /// - Returns: whether any time has changed.
  private func correctRecords(of job: inout StoredJob, _ clock: CorrectedClock) -> Bool {
    guard let before = job.records?.whole else { return false }
    let deployment = reader.latestDeployment(ofJob: job.key)?.value

    var after = before
    for (position, group) in before.groups.enumerated() {
      let spec = job.spec.value.group(named: group.name)
      if var rollout = group.rollout {
        let length = deployment?.taskGroups[group.name]?.progressDeadline ?? .zero
        rollout.progressBy = clock.deadline(rollout.progressBy, length: length)
        rollout.nextStepAt = clock.end(ofPause: rollout.nextStepAt, longest: spec?.update?.stagger ?? .zero)
        after.groups[position].rollout = rollout
      }

      for (index, var instance) in group.instances.enumerated() {
        instance.retryAt = clock.end(ofPause: instance.retryAt, longest: Instance.longestRetryDelay)
        if let deadline = instance.ticket?.deadline {
          instance.ticket?.deadline = clock.deadline(deadline, length: spec?.migrate?.healthyDeadline ?? .zero)
        }
        for event in instance.failures.indices {
          instance.failures[event].rescheduleTime = clock.event(instance.failures[event].rescheduleTime)
        }
        after.groups[position].instances[index] = instance
      }
    }

    guard after != before else { return false }
    job.records = after.applied(to: nil, at: reader.index)
    return true
  }

  private mutating func correctNodes(_ clock: CorrectedClock, _ changes: inout Changes) {
    let second: Int64 = Nanoseconds.seconds(1).count
    for (id, old) in reader.nodes {
      var node: Node = old.value
      // A hold and `stop_on_client_after` count from when the node fell silent.
      let since: Timestamp = .init(nanoseconds: node.statusUpdatedAt * second)
      node.statusUpdatedAt = (node.status == .ready ? clock.event(since) : clock.start(since)).nanoseconds / second
      if var drain = node.drainStrategy {
        drain.startedAt = clock.event(drain.startedAt)
        drain.forceDeadline = clock.deadline(drain.forceDeadline, length: drain.deadline)
        node.drainStrategy = drain
      }

      if node.statusUpdatedAt == old.value.statusUpdatedAt, node.drainStrategy == old.value.drainStrategy { continue }
      node.modifyIndex = reader.index
      put(node, at: columns.slot(of: id), &changes)
    }
  }

  private mutating func correctDeployments(_ clock: CorrectedClock, _ changes: inout Changes) {
    for (_, old) in reader.deployments {
      var deployment: Deployment = old.value
      deployment.createTime = clock.event(deployment.createTime)
      deployment.modifyTime = clock.event(deployment.modifyTime)
      for (name, group) in deployment.taskGroups where deployment.isActive {
        let deadline: Timestamp = clock.deadline(group.requireProgressBy, length: group.progressDeadline)
        deployment.taskGroups[name]?.requireProgressBy = deadline
      }

      if deployment != old.value { put(deployment, &changes) }
    }
  }

  private mutating func correctAllocations(_ clock: CorrectedClock, _ changes: inout Changes) {
    for (_, old) in reader.allocations {
      let isAhead: Bool = max(old.value.createTime, old.value.modifyTime).isAhead(of: clock.now)
      let isDisconnected: Bool = old.value.clientStatus == .unknown
      guard isAhead || isDisconnected && clock.stepForward > .zero else { continue }

      var allocation: StoredAllocation = old.value
      allocation.createTime = clock.event(allocation.createTime)
      allocation.taskStates = allocation.taskStates.mapValues { $0.finished(by: clock.now) }
      allocation.changeRare { rare in
        for (index, state) in rare.allocStates.enumerated() { rare.allocStates[index].time = clock.start(state.time) }
        for (index, event) in (rare.rescheduleTracker?.events ?? []).enumerated() {
          rare.rescheduleTracker?.events[index].rescheduleTime = clock.event(event.rescheduleTime)
        }
      }
      put(allocation, replacing: old, &changes)
    }
  }

  private mutating func correctEvaluations(_ clock: CorrectedClock, _ changes: inout Changes) {
    for (_, old) in reader.evaluations where clock.event(old.value.modifyTime) != old.value.modifyTime {
      var evaluation: Evaluation = old.value
      evaluation.createTime = clock.event(evaluation.createTime)
      evaluation.modifyTime = clock.now.nanoseconds

      // It runs at once, and the scheduler works out the delay again from the corrected allocations. The others keep their
      // index, which says which of a job's evaluations had the last word.
      if evaluation.status == .pending, evaluation.waitUntil != nil {
        evaluation.waitUntil = clock.now
        evaluation.modifyIndex = reader.index
      }
      put(evaluation, in: EvaluationTable.self, &changes)
    }
  }

  private mutating func correctLocks(_ clock: CorrectedClock, _ changes: inout Changes) {
    for (_, old) in reader.variables {
      guard let lock = old.value.lock, clock.start(lock.renewed) != lock.renewed else { continue }

      // Like a renewal, this leaves the index that the holder's check-and-set expects.
      var variable: StoredVariable = old.value
      variable.lock?.renewed = clock.start(lock.renewed)
      put(variable, in: VariableTable.self, &changes)
    }
  }

  /// A token that was created in the future must not live longer for it. No token's life is extended.
  private mutating func correctTokens(_ clock: CorrectedClock, _ changes: inout Changes) {
    for (_, old) in reader.aclTokens where old.value.createTime.isAhead(of: clock.now) {
      guard let end = old.value.expirationTime, !end.isZero else { continue }

      var token: ACLToken = old.value
      token.expirationTime = clock.now + (end - token.createTime)
      token.createTime = clock.now
      token.modifyIndex = reader.index
      put(token, in: ACLTokenTable.self, &changes)
    }

    let latestEnd: Timestamp = clock.now + OneTimeToken.lifetime
    for (accessor, token) in reader.oneTimeTokens where token.value.expiresAt.isAhead(of: latestEnd) {
      remove(accessor, from: OneTimeTokenTable.self, &changes)
    }
  }
}

extension OneTimeToken {
  /// How long one can be exchanged for its token.
  public static let lifetime: Nanoseconds = .minutes(10)
}

extension AllocationClientUpdates {
  /// Reschedule delays and progress deadlines count from times that a client reports, by a clock that may be ahead.
  public mutating func limitTimes(to now: Timestamp) {
    for index in updates.indices {
      if updates[index].deploymentStatus?.timestamp.isAhead(of: now) == true {
        updates[index].deploymentStatus?.timestamp = now
      }
      for (name, task) in updates[index].taskStates where task.finishedAt.isAhead(of: now) {
        updates[index].taskStates[name] = task.finished(by: now)
      }
    }
  }
}

extension TaskState {
  /// The same run, moved back if it ends in the future.
  fileprivate func finished(by now: Timestamp) -> TaskState {
    guard finishedAt.isAhead(of: now) else { return self }

    var task: TaskState = self
    if startedAt > now { task.startedAt = now + (startedAt - finishedAt) }
    task.finishedAt = now
    return task
  }
}
