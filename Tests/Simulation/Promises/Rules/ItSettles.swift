/// Promise 9, and what the others say of a cluster whose faults are over.
extension ClusterHistory {
  /// What has neither reached its goal in the last view, nor has a cause that only an operator can remove.
  package var unsettled: [Violation] {
    guard let view = views.last else { return [Violation(.unsettled, at: 0, "the API never answered")] }

    let nodes: [Violation] = view.nodes.filter { !isSettled($0, in: view) }.map {
      Violation(.unsettled, at: view.time, "node \($0.number) is \($0.isDraining ? "still draining" : $0.status)")
    }
    let jobs: [Violation] = view.jobs.compactMap { JobGoal(history: self, view: view, job: $0).violation }
    let drains: [Violation] = view.nodes.compactMap { leftovers(ofDrained: $0, in: view) }
    return nodes + drains + unknownRuns(in: view) + jobs + recentReplacements(in: view)
  }

  /// A reason that has gone proves nothing: the services and system jobs whose advice was followed must reach their goals.
  package func unsettled(afterAdviceTo advised: Set<String>) -> [Violation] {
    guard let view = views.last else { return [] }

    return view.jobs.filter { advised.contains($0.id) && !shape(of: $0).isBatch }
      .compactMap { JobGoal(history: self, view: view, job: $0).violation }
      .map { Violation(.adviceFails, at: $0.time, $0.text) }
  }

  private func isSettled(_ node: NodeView, in view: ClusterView) -> Bool {
    let isOff: Bool = steps([.cutPower], from: view.time, to: view.time).contains { $0.node == node.number }

    // Its jobs have asked to wait for it, for longer than any history.
    if isOff, excuses(.awaitsNode, if: node.status == "disconnected") { return true }
    return node.status == (isOff ? "down" : "ready") && !node.isDraining
  }

  /// A drain that has ended by itself leaves nothing on its node.
  private func leftovers(ofDrained node: NodeView, in view: ClusterView) -> Violation? {
    // If the node was closed before, only a view of the drain shows that the servers have got the command.
    func showsOpenOrDrainingNode(_ view: ClusterView) -> Bool {
      view.node(node.number).map { $0.isEligible || $0.isDraining } ?? false
    }

    let commands: [Action] = [.drain, .makeEligible, .makeIneligible]
    guard node.isReady, !node.isEligible, !node.isDraining,
      let left = view.jobs.lazy.flatMap(\.live).first(where: { $0.node == node.number }),
      let drain = steps(commands, from: 0, to: view.time).last(where: { $0.node == node.number }),
      drain.action == .drain,
      views(from: drain.time, to: view.time).contains(where: showsOpenOrDrainingNode),
      !excuses(.nodeLost, if: wasLost(node.number, from: drain.time, to: view.time)),
      !wasRestored(from: drain.time, to: view.time)
    else { return nil }

    return Violation(.unsettled, at: view.time, "node \(node.number) is drained, but runs \(left.id.prefix(8))")
  }

  /// A job that is replaced in a loop looks settled between two replacements. So none may have happened for a while.
  private func recentReplacements(in view: ClusterView) -> [Violation] {
    runs.compactMap { run in
      guard let time = run.signalledAt, time > view.time - JobGoal.transition, run.served(from: time, to: time),
        let life = allocation(of: run), !shape(of: life.job).isBatch, !wasForcedToStop(life, at: time)
      else { return nil }
      return Violation(.unsettled, at: time, "\(run) is still being replaced")
    }
  }

  private func unknownRuns(in view: ClusterView) -> [Violation] {
    runs.filter { $0.endedAt > view.time && $0.start.time < view.time - cluster.latency }.compactMap { run in
      let known: AllocationView? = view.job(run.start.job)?.live.first { $0.id == run.start.allocation }
      return known?.clientStatus == "running"
        ? nil : Violation(.falseStatus, at: view.time, "\(run) runs, but not for the API")
    }
  }
}

/// Compares one job with its goal.
private struct JobGoal {
  let history: ClusterHistory
  let view: ClusterView
  let job: JobView

  /// Longer than any start, restart delay or stop of a generated job.
  static let transition: Milliseconds = 10_000

  private var shape: JobShape { history.shape(of: job) }
  private var groups: [Int] { job.groups.map(\.number) }

  private func current(of group: Int) -> [AllocationView] {
    job.allocations(of: group).filter { $0.version == job.version }
  }

  var violation: Violation? {
    if let stuck = job.allocations.first(where: isStuck) {
      return broken(.unsettled, "has \(stuck.id.prefix(8)) \(stuck.clientStatus) without a process")
    }
    if job.isStopped { return job.live.isEmpty ? nil : broken(.unsettled, "is stopped, but has allocations") }
    if history.launchesJobs(job) { return launches }
    // An update that could not be prepared stops nothing.
    let isUnprepared: Bool =
      job.deployment?.status == "failed"
      && history.allocations.contains { $0.last.isStandby && $0.job.isSameVersion(as: job) && $0.job.id == job.id }
    if job.live.contains(where: { !groups.contains($0.group) }), !excuses(.deploymentHeld, if: isUnprepared) {
      return broken(.unsettled, "runs a removed group")
    }
    if shape.isBatch { return skippedGroup ?? skippedNode ?? batchWork }

    let ofGroups: [Violation] = groups.compactMap { group in
      values(of: group) ?? (shape.isOnEveryNode ? systemInstances(of: group) : serviceInstances(of: group))
        ?? status(of: group)
    }
    return deployment ?? ofGroups.first { !$0.isKnownFailure } ?? ofGroups.first
  }

  private func excuses(_ excuse: Excuse, if applies: Bool) -> Bool { history.excuses(excuse, if: applies) }

  private func broken(_ rule: Rule, _ text: String) -> Violation {
    Violation(rule, at: view.time, "\(job.id) \(text) (\(job.health): \(job.reason))")
  }

  /// For a job that cannot reach its goal: it must say so, and `deadEnds` judges what it says. Nomad has no such status.
  private var unexplained: Violation? {
    job.reason.isEmpty && !job.health.isEmpty ? broken(.unsettled, "misses its goal and gives no reason") : nil
  }

  private func isStuck(_ allocation: AllocationView) -> Bool {
    let lastSign: Milliseconds? =
      history.runs(of: allocation.id).last?.endedAt ?? history.allocation(allocation.id)?.placedBy
    guard !allocation.hasEnded, !allocation.isStandby, !awaitsOperator(allocation) else { return false }
    return (lastSign ?? 0) + Self.transition < view.time
  }

  /// Whether its instance waits, as the job has asked, for a node that never returns. `lost_after` is longer than any history.
  private func awaitsOperator(_ allocation: AllocationView) -> Bool {
    let isDisconnected: Bool = !allocation.hasEnded && view.node(allocation.node)?.status == "disconnected"
    if excuses(.awaitsNode, if: isDisconnected) { return true }
    if excuses(.awaitsDisk, if: allocation.isLive && history.lacksRequiredDisk(allocation, of: job, in: view)) {
      return true
    }

    guard shape.forbidsSecondCopy, !shape.isOnEveryNode, allocation.clientStatus == "pending" else { return false }
    return history.occupants(in: view).contains {
      history.allocation($0.id)?.job.id == job.id && $0.group == allocation.group && $0.index == allocation.index
        && excuses(.awaitsNode, if: view.node($0.node)?.status == "disconnected")
    }
  }

  /// The instances of a group that are down for that reason. They use its disruption budget.
  private func stranded(of group: Int) -> [AllocationView] {
    job.allocations(of: group).filter { allocation in
      let isReplaced: Bool = shape.disconnect == .replace && !shape.forbidsSecondCopy && !allocation.isLive
      return awaitsOperator(allocation) && !isReplaced
    }
  }

  private func serves(_ allocation: AllocationView) -> Bool {
    history.runs(of: allocation.id).contains { $0.served(from: view.time, to: view.time) }
  }

  // MARK: Batch work

  private var launches: Violation? {
    guard shape.launch == .periodic else { return nil }
    let recent: ArraySlice<ClusterView> = history.views(
      from: view.time - JobShape.period - history.cluster.latency, to: view.time)
    let isActive: Bool = recent.flatMap { $0.launches(of: job.id) }.contains {
      !$0.isDead || recent.first?.job($0.id) == nil
    }
    return isActive ? nil : broken(.periodicStopped, "launches nothing any more")
  }

  /// A group of a sysbatch job runs, whatever becomes of the others.
  private var skippedGroup: Violation? {
    guard shape.kind == .sysbatch, shape.launch == .once, shape.prerequisite.isEmpty else { return nil }

    // Finished work keeps its rack.
    if shape.isDistinctAcrossGroups, shape.distinct == .racks, excuses(.workConcluded, if: !job.allocations.isEmpty) {
      return nil
    }
    return groups.filter { job.allocations(of: $0).isEmpty }.compactMap { placement(of: $0) }.first
  }

  /// A sysbatch job is not complete without a node that could have taken it all along.
  private var skippedNode: Violation? {
    guard shape.kind == .sysbatch, shape.distinct != .racks, job.health == "complete",
      let start = history.views.first(where: { $0.job(job.id)?.isSameVersion(as: job) == true })?.time
    else { return nil }

    for group in groups {
      let visited = history.allocations.filter { $0.job.id == job.id && $0.first.group == group }.map(\.first.node)
      var skipped = Set(view.nodes.map(\.number)).subtracting(visited)
      for earlier in history.views(from: start, to: view.time) where !skipped.isEmpty {
        skipped.formIntersection(history.nodes(fitting: group, of: job, in: earlier))
      }

      if let node = skipped.min(), !history.wasRestored(from: start, to: view.time) {
        return broken(.falseCompletion, "has never run on node \(node)")
      }
    }
    return nil
  }

  private var batchWork: Violation? {
    let isAllDone: Bool =
      shape.kind == .batch && !shape.isGang && groups.allSatisfy { done(of: $0) >= job.count(of: $0) }
    if job.isDead, job.health == "failed", isAllDone { return broken(.falseStatus, "has done its work") }
    if job.isDead { return job.health == "complete" ? nil : groups.compactMap(abandonedWork).first ?? unexplained }

    // There is always a launch of a periodic job, and a broken program is rescheduled without end.
    let working: [AllocationView] = job.live.filter { !awaitsOperator($0) }
    if !working.isEmpty {
      let isBroken: Bool = working.allSatisfy { isFlawed($0.group) || history.group(of: $0).flaw != .sound }
      if excuses(.brokenProgram, if: isBroken) { return nil }
      return excuses(.backlog, if: shape.launch == .periodic || isWorkingOffBacklog)
        ? nil : broken(.unsettled, "still runs")
    }

    if isAllDone, job.reason.isEmpty { return broken(.unsettled, "has done its work, but does not end") }

    let prerequisite: JobView? = view.job(shape.prerequisite)
    let awaitsDependency: Bool = !shape.prerequisite.isEmpty && prerequisite?.health != "complete"
    let isAtLimit: Bool =
      shape.maxRunning > 0 && view.launches(of: job.parent).contains { $0.id != job.id && !$0.isDead }
    if excuses(.awaitsOtherJob, if: awaitsDependency || isAtLimit) || excuses(.sysbatchWaits, if: shape.isOnEveryNode) {
      return unexplained
    }
    if shape.isGang {
      return groups.contains(where: awaitsReschedule)
        ? unexplained : waiting(despite: history.arrangement(ofGang: job, in: view) ?? [])
    }

    let waiting: [Int] = groups.filter(hasWorkLeft)
    if waiting.isEmpty { return unexplained }
    return waiting.compactMap { awaitsReschedule($0) || !stranded(of: $0).isEmpty ? unexplained : placement(of: $0) }
      .first
  }

  private func done(of group: Int) -> Int { Set(current(of: group).filter(\.hasSucceeded).map(\.index)).count }

  /// Success, its time limit and a drain's deadline each end an instance for good.
  private func hasWorkLeft(_ group: Int) -> Bool {
    let concluded: [AllocationView] = current(of: group).filter { allocation in
      guard let life = history.allocation(allocation.id), let end = life.firstTime(\.hasEnded) else { return false }
      let isCutShort: Bool = isOutOfTime(life) || !history.drains(of: life, by: end).isEmpty
      return allocation.hasSucceeded || excuses(.workConcluded, if: isCutShort && !mayResume(allocation))
    }
    return Set(concluded.map(\.index)).count < job.count(of: group)
  }

  /// Counted from the history, because garbage collection removes the earlier attempts.
  private func mayResume(_ allocation: AllocationView) -> Bool {
    let own: [AllocationLife] = history.allocations.filter { other in
      other.job.id == job.id && other.job.createIndex == job.createIndex
        && other.first.group == allocation.group && other.first.index == allocation.index
    }

    // An update in place carries the count on.
    let since: Int = own.reversed().reduce(job.version) { $1.last.version >= $0 ? min($0, $1.first.version) : $0 }
    let attempts: Int = own.count { $0.last.version >= since }
    return shape.checkpoints && attempts <= JobShape.checkpointAttempts
  }

  /// Whether a broken program makes a group fail again and again. A gang fails as a whole.
  private func isFlawed(_ group: Int) -> Bool {
    (shape.isGang ? groups : [group]).contains { shape.group($0).flaw != .sound }
  }

  /// On few nodes the work can take longer than a history lasts. Then it must at least make progress.
  private var isWorkingOffBacklog: Bool {
    let longestWork: Milliseconds = 60_000
    let hasWaited: Bool = view.time > (history.steps.last?.time ?? 0) + 2 * longestWork
    let since: Milliseconds = view.time - longestWork

    // Work with a time limit may never finish, but then the next instance gets its turn.
    let hasBegun: Bool = history.runsByInstance.compactMap(\.first).contains {
      $0.start.time > since && history.shape(of: $0).timeLimit > 0 && history.shape(of: $0).launch != .periodic
    }
    return hasWaited && (hasBegun || history.runs.contains { $0.outcome == .finished && $0.endedAt > since })
  }

  /// A batch job gives an instance up only for a reason that it has accepted.
  private func abandonedWork(of group: Int) -> Violation? {
    let hasBegun: Bool = groups.contains { !current(of: $0).isEmpty }
    guard shape.kind == .batch, !excuses(.awaitsOtherJob, if: !shape.prerequisite.isEmpty && !hasBegun) else {
      return nil
    }

    // A gang ends as a whole.
    if shape.isGang, groups.flatMap(current).contains(where: wasCutShort) { return nil }

    let concluded: [AllocationView] = current(of: group).filter { $0.hasSucceeded || wasCutShort($0) }
    let missing: Int = job.count(of: group) - Set(concluded.map(\.index)).count
    return missing <= 0
      ? nil : broken(.unsettled, "has ended with \(missing) of group \(group) not done")
  }

  /// Whether its last attempt, a time limit, a drain or its last checkpoint may have ended an instance for good.
  private func wasCutShort(_ allocation: AllocationView) -> Bool {
    if excuses(.rescheduleDelay, if: shape.reschedule == .never && allocation.clientStatus == "failed") { return true }
    guard let life = history.allocation(allocation.id), !mayResume(allocation) else { return false }

    let isEvicted: Bool = shape.checkpoints && allocation.desiredStatus == "evict"
    return excuses(
      .workConcluded, if: isOutOfTime(life) || isEvicted || !history.drains(of: life, by: view.time).isEmpty)
  }

  private func isOutOfTime(_ life: AllocationLife) -> Bool {
    guard let limit = shape.workingTime else { return false }

    // A restore can bring back an allocation that had ended. If it then reaches its limit, it ends as `complete`.
    let lastAlive = life.changes.last { !$0.view.hasEnded }?.time ?? 0
    let lastEnd = life.changes.first { $0.time > lastAlive }?.time
    let end = life.last.clientStatus == "complete" ? lastEnd : life.firstTime(\.hasEnded)
    let period = life.placedAfter...max(end ?? view.time, life.placedAfter)
    let age = period.upperBound - period.lowerBound
    if age >= limit { return true }

    // Only the node's wall clock carries the time over a reboot.
    let own = history.steps([.stepClock, .cutPower, .shutDown], from: period.lowerBound, to: period.upperBound)
      .filter { $0.node == life.first.node }
    let hasRebooted = own.contains { $0.action != .stepClock }
    let error = own.filter { $0.action == .stepClock }.reduce(0) { $0 + abs($1.amount) }
    return excuses(.wrongClock, if: hasRebooted && age + error >= limit)
  }

  /// The failed allocations that have no successor yet.
  private func failures(of group: Int) -> [AllocationView] {
    job.allocations(of: group).filter { failed in
      failed.clientStatus == "failed"
        && !job.live(of: group).contains {
          $0.index == failed.index && $0.createIndex > failed.createIndex && !$0.isCanary
        }
    }
  }

  private func awaitsReschedule(_ group: Int) -> Bool {
    guard !failures(of: group).isEmpty else { return false }
    return excuses(.rescheduleDelay, if: shape.reschedule != .soon) || excuses(.brokenProgram, if: isFlawed(group))
  }

  private func placement(of group: Int, replacing replaced: AllocationView? = nil) -> Violation? {
    if excuses(.awaitsDisk, if: history.waitsForDisk(group, of: job, in: view)) { return unexplained }
    return waiting(despite: history.nodes(fitting: group, of: job, in: view, replacing: replaced))
  }

  /// - Parameter nodes: where the work that waits would fit.
  private func waiting(despite nodes: [Int]) -> Violation? {
    guard !excuses(.noCapacity, if: nodes.isEmpty), !history.waitsForReservation(job, in: view) else {
      return unexplained
    }
    return broken(.fitsButWaits, "waits, but fits on nodes \(nodes)")
  }

  // MARK: Services and system jobs

  /// The deployment goes no further without an operator.
  private func isHeld(_ group: Int) -> Bool {
    excuses(
      .deploymentHeld, if: job.deployment.map { $0.status == "failed" || $0.unpromotedGroups.contains(group) } ?? false)
  }

  private var deployment: Violation? {
    guard let deployment = job.deployment, deployment.status == "running" else { return nil }

    // One group that cannot go on is enough to keep the deployment running.
    let unfinished: [Int] = groups.filter {
      deployment.unpromotedGroups.contains($0) || !isRolledOut($0) || !stranded(of: $0).isEmpty
    }
    let delays: [Violation] = unfinished.compactMap { delay(of: $0, in: deployment) }
    return delays.count < unfinished.count ? nil : delays.first ?? broken(.unsettled, "is still being deployed")
  }

  private func isRolledOut(_ group: Int) -> Bool {
    !shape.isOnEveryNode && current(of: group).count(where: \.isLive) >= job.count(of: group)
  }

  private func delay(of group: Int, in deployment: DeploymentView) -> Violation? {
    let current: [AllocationView] = current(of: group)
    if !stranded(of: group).isEmpty { return unexplained }

    // A canary that has been healthy waits for its promotion without a deadline.
    let hasProvenCanary: Bool = current.contains { canary in
      serves(canary)
        || canary.isLive
          && history.runs(of: canary.id).contains { $0.served(for: JobShape.minHealthyTime, by: view.time) }
    }
    if deployment.unpromotedGroups.contains(group), !shape.autoPromotes, excuses(.deploymentHeld, if: hasProvenCanary) {
      return unexplained
    }

    if !job.waitReason(of: group).isEmpty, placement(of: group) == nil { return nil }

    // Its progress deadline begins with its first allocation.
    guard current.allSatisfy({ !$0.isLive }) else { return broken(.unsettled, "is still being deployed") }
    return excuses(.mixedVersions, if: shape.isOnEveryNode) ? unexplained : placement(of: group)
  }

  private func values(of group: Int) -> Violation? {
    guard shape.hasTemplate, history.isValid(view.value, at: view.time) else { return nil }
    let running: [Run] = job.live(of: group).compactMap { history.runs(of: $0.id).last }.filter { $0.outcome == nil }
    guard let stale = running.first(where: { $0.start.value != view.value }) else { return nil }

    let isDown: Bool = !history.isValid(stale.start.value ?? 0, at: view.time)
    if isDown, history.group(of: stale).flaw == .sound {
      return broken(.haltNeverEnds, "keeps a value that has stopped working")
    }
    let failedTries: [Run] = history.runs.filter {
      $0.start.job == job.id && $0.start.group == group && $0.start.value == view.value && hasFailed(trial: $0)
    }
    if excuses(.valueFailed, if: failedTries.contains { !wasDown(before: $0) }) { return unexplained }
    // Rule 4 does not hold while the whole group is down.
    if !failedTries.isEmpty, job.reason.contains("halted"), job.live(of: group).contains(where: serves) {
      return broken(.goodValueHalted, "blames a value for an instance that was down before")
    }

    let isIncomplete: Bool = job.live(of: group).count < job.count(of: group)
    if isIncomplete, unrestoredInstance(of: group) != nil {
      return broken(.valueFrozen, "keeps its old value for an instance that is never restored")
    }

    let isLastOfSeveral: Bool = running.count == 1 && job.count(of: group) > shape.maxParallel
    let lacksBudget: Bool =
      hasFailedNode(in: group) || !job.live(of: group).allSatisfy(serves) || !stranded(of: group).isEmpty
      || isIncomplete && isHeld(group)
    if excuses(.budgetUsedUp, if: isLastOfSeveral || lacksBudget) || awaitsReschedule(group) { return unexplained }

    let wasHalted: Bool = history.runs.contains {
      $0.start.job == job.id && $0.start.group == group && !history.isValid($0.start.value ?? 0, at: $0.start.time)
    }
    return broken(wasHalted ? .haltNeverEnds : .unsettled, "does not get the new value")
  }

  /// Whether a system job has failed on a node that takes work, and has not been started there again.
  private func hasFailedNode(in group: Int) -> Bool {
    shape.kind == .system
      && job.allocations(of: group).contains { failed in
        failed.clientStatus == "failed" && failed.desiredStatus == "run" && view.node(failed.node)?.takesWork == true
          && !job.live(of: group).contains { $0.node == failed.node }
      }
  }

  /// Whether a run crashed, or did not get healthy, in the time that a new value has to prove itself.
  private func hasFailed(trial run: Run) -> Bool {
    let deadline = run.start.time + JobShape.healthyDeadline
    return run.outcome == .crashed && run.endedAt <= deadline
      || !run.served(for: JobShape.minHealthyTime + history.cluster.latency, by: deadline)
  }

  /// Whether the allocation had not served for a while when it was restarted with the value.
  private func wasDown(before trial: Run) -> Bool {
    guard let old = history.runs(of: trial.start.allocation).last(where: { $0.start.time < trial.start.time }),
      let end = old.signalledAt
    else { return false }
    // An allocation that a bad value has taken down counts for the next value.
    return history.isValid(view.value, at: trial.start.time)
      && history.hasBeenValid(old.start.value ?? 0, by: old.start.time)
      && !old.served(from: end - history.cluster.latency, to: end)
  }

  /// A failed or unpromoted deployment forbids only its own version. An instance that has served is still restored, unless
  /// that would hand its data to an older version.
  private func unrestoredInstance(of group: Int) -> Int? {
    guard shape.kind == .service, shape.reschedule == .soon,
      ["not-rescheduled", "deployment"].contains(job.waitReason(of: group)), isHeld(group)
    else { return nil }

    let own = job.allocations(of: group).filter { !$0.isCanary && $0.index < job.count(of: group) }
    let proven = own.filter { history.runs(of: $0.id).contains { !hasFailed(trial: $0) } }
    let missing = Set(proven.map(\.index)).subtracting(own.filter { !$0.hasEnded }.map(\.index))

    return missing.sorted().first { index in
      let last = own.filter { $0.index == index && !$0.isStandby }.max { $0.createIndex < $1.createIndex }
      return !excuses(.awaitsDisk, if: last.map(hasDataOfUnprovenVersion) == true)
        && !excuses(.scaledAway, if: last.map(isAddedAgainByUnpromotedVersion) == true)
    }
  }

  /// A lower count has ended its instance. The higher count that brings the index back waits for its canaries.
  private func isAddedAgainByUnpromotedVersion(_ allocation: AllocationView) -> Bool {
    guard job.deployment?.unpromotedGroups.contains(allocation.group) == true,
      let placed = history.allocation(allocation.id)?.placedBy
    else { return false }

    return history.views(from: placed, to: view.time).contains {
      guard let then = $0.job(job.id), then.deployment?.unpromotedGroups.contains(allocation.group) != true else {
        return false
      }

      // A lower count removes a failed instance before the highest index.
      let others: Set<Int> = Set(then.live(of: allocation.group).filter { !$0.isCanary }.map(\.index))
      let isFull: Bool = !others.contains(allocation.index) && others.count >= then.count(of: allocation.group)
      let hadFailed: Bool = then.allocations.contains {
        $0.id == allocation.id && ["failed", "lost"].contains($0.clientStatus)
      }
      return then.count(of: allocation.group) <= allocation.index || isFull && hadFailed && shape.disk == .ephemeral
    }
  }

  private func hasDataOfUnprovenVersion(_ allocation: AllocationView) -> Bool {
    let hasData = shape.disk != .ephemeral || history.group(of: allocation).writesVolume
    return hasData && !job.deployments.contains { $0.version == allocation.version && $0.status == "successful" }
  }

  private func serviceInstances(of group: Int) -> Violation? {
    let regular: [AllocationView] = job.live(of: group).filter { !$0.isCanary }
    let outdated: [AllocationView] = regular.filter { $0.version != job.version }
    if Set(regular.map(\.index)).count < regular.count { return broken(.unsettled, "has two allocations of one index") }
    if regular.count == job.count(of: group), outdated.isEmpty { return nil }
    if let index = unrestoredInstance(of: group) {
      return broken(.instanceNotRestored, "never restores index \(index)")
    }
    if isHeld(group) { return unexplained }

    // A delay excuses its own index, and the update that waits for it.
    let stranded: [AllocationView] = stranded(of: group)
    if awaitsReschedule(group) {
      let explained = Set((regular + stranded + failures(of: group)).map(\.index))
      return explained.count < job.count(of: group) ? placement(of: group) : unexplained
    }

    if regular.count > job.count(of: group), outdated.isEmpty {
      return broken(.unsettled, "has \(regular.count) of \(job.count(of: group))")
    }
    if Set((regular + stranded).map(\.index)).count < job.count(of: group) { return placement(of: group) }
    if !stranded.isEmpty { return unexplained }

    // The scheduler may begin with any of them.
    let replacements: [Violation] = outdated.compactMap { placement(of: group, replacing: $0) }
    return replacements.count == outdated.count ? replacements.first : nil
  }

  private func systemInstances(of group: Int) -> Violation? {
    let breakdown: Step? = history.steps.first { $0.action == .breakNode }
    let badNode: Int? = breakdown?.node
    let hasFailedOnBadNode: Bool = current(of: group).contains { $0.node == badNode && $0.clientStatus == "failed" }
    let isOutdated: Bool = job.live(of: group).contains { $0.version != job.version && $0.node != badNode }

    // A node that breaks in the middle of a deployment cannot be told from a bad version.
    let deployedAt: Milliseconds = history.views.last { $0.job(job.id)?.version != job.version }?.time ?? 0
    let hadFailedBefore: Bool = job.allocations(of: group).contains { old in
      let failedAt: Milliseconds? = history.allocation(old.id)?.firstTime { $0.clientStatus == "failed" }
      guard let failedAt, let breakdown, old.node == badNode, old.version < job.version else { return false }
      return breakdown.time <= failedAt && failedAt <= deployedAt
    }
    // Rule 4: a node on which an earlier candidate has failed counts.
    let lastFailure: AllocationLife? = history.allocations.last { old in
      old.job.id == job.id && old.last.group == group && old.last.node == badNode && old.last.version < job.version
        && !old.last.isStandby && old.firstTime { $0.clientStatus == "failed" } ?? Run.never <= deployedAt
    }
    let hadFailedCandidate: Bool = lastFailure.map { isUnprovenCandidate($0.last) } ?? false

    // Where the old version served nowhere, nothing has shown that the node is at fault.
    let hadWorkedElsewhere: Bool = job.allocations(of: group).filter { $0.node != badNode }.contains { old in
      history.runs(of: old.id).contains {
        $0.served(from: 0, to: deployedAt - history.cluster.latency) && $0.served(from: deployedAt, to: deployedAt)
      }
    }
    let worksElsewhere: Bool =
      hadWorkedElsewhere && current(of: group).allSatisfy { $0.node == badNode || !$0.isLive || serves($0) }
    // A deployment also fails if any of its groups fits nowhere, the node that it waits for is silent, or it fails on another.
    let hadOtherCause: Bool = history.views(from: deployedAt, to: view.time).contains { view in
      guard let then = view.job(job.id), then.deployment?.status == "running" else { return false }
      let awaitsSilentNode: Bool = then.allocations.contains {
        $0.version == then.version && $0.isLive && !$0.isJudged && view.node($0.node)?.isReady == false
      }
      let hasFailedElsewhere: Bool = then.allocations.contains { other in
        guard other.version == then.version, other.node != badNode else { return false }

        let isSick: Bool = !history.runs(of: other.id).contains { $0.served(from: view.time, to: view.time) }
        return other.clientStatus == "failed" || other.isLive && other.isJudged && isSick
      }
      return awaitsSilentNode || hasFailedElsewhere
        || then.groups.contains { ["quota", "resources"].contains($0.waitReason) }
    }
    let updateFits: Bool = job.live(of: group).contains { old in
      let growth: Int = shape.demand(of: group) - history.shape(revision: old.revision).demand(of: group)
      return old.version != job.version && old.node != badNode && view.node(old.node)?.takesWork == true
        && growth <= min(history.freeCPU(on: old.node, in: view), history.freeQuota(in: view))
    }
    let hasOtherBadNode: Bool = history.steps([.breakNode] + Action.spoilings, from: 0, to: view.time).contains {
      $0.node != badNode
    }
    if hasFailedOnBadNode, hadFailedBefore, !hadFailedCandidate, worksElsewhere, updateFits, !shape.hasCanary,
      !excuses(.failedElsewhere, if: hadOtherCause || hasOtherBadNode),
      !excuses(.brokenProgram, if: shape.groups.contains { $0.flaw != .sound }),
      !history.wasRestored(from: deployedAt, to: view.time),
      !history.wasClockWrong(on: badNode ?? 0, from: deployedAt, to: view.time)
    {
      return broken(.systemUpdateFrozen, "is not updated because of a node that had failed before")
    }

    let vacant = history.nodes(fitting: group, of: job, in: view).filter { node in
      !job.live(of: group).contains { $0.node == node }
    }
    let missing = vacant.filter { node in
      let last = job.allocations(of: group).filter { $0.node == node && !$0.isStandby }.max {
        $0.createIndex < $1.createIndex
      }
      return !excuses(.rescheduleDelay, if: last?.clientStatus == "failed")
    }
    if vacant.isEmpty { return isOutdated ? abandonedUpdate(of: group, besides: badNode) ?? unexplained : nil }
    if missing.isEmpty { return unexplained }
    if isHeld(group) {
      return job.health == "healthy" ? broken(.systemJobSkipsNode, "is missing on nodes \(missing)") : nil
    }
    return waiting(despite: missing)
  }

  private func isUnprovenCandidate(_ allocation: AllocationView) -> Bool {
    guard !allocation.isOutsideDeployment, allocation.version > 0 else { return false }

    return !history.views.contains { view in
      view.job(job.id)?.deployments.contains { $0.version == allocation.version && $0.status == "successful" } == true
    }
  }

  /// Once its deployment has succeeded, a system job keeps an earlier version on a node only for a cause.
  private func abandonedUpdate(of group: Int, besides badNode: Int?) -> Violation? {
    // `deployment` judges one that runs.
    guard job.deployment?.status != "running", !isHeld(group) else { return nil }

    let outdated = job.live(of: group).filter { $0.version != job.version && $0.node != badNode }
    let replaceable = outdated.map(\.node).filter { node in
      let old = outdated.first { $0.node == node }
      return history.nodes(fitting: group, of: job, in: view, replacing: old).contains(node)
    }

    let failed = current(of: group).filter { $0.clientStatus == "failed" }
    let awaitsRetry = failed.contains { failure in !current(of: group).contains { $0.node == failure.node && $0.isLive }
    }
    if excuses(.rescheduleDelay, if: awaitsRetry) || excuses(.budgetUsedUp, if: !job.live(of: group).allSatisfy(serves))
    {
      return nil
    }
    return waiting(despite: replaceable)
  }

  /// What serves is known to, and what does not has a reason.
  private func status(of group: Int) -> Violation? {
    let passing: Int = job.groups.first { $0.number == group }?.passing ?? 0
    let serving: Int = job.live(of: group).count { !$0.isCanary && serves($0) }
    if serving < job.live(of: group).count(where: { !$0.isCanary }), let unexplained { return unexplained }

    return job.health.isEmpty || passing == serving
      || excuses(.canary, if: job.live(of: group).contains(where: \.isCanary))
      ? nil : broken(.falseStatus, "has \(passing) passing, and \(serving) serve")
  }
}
