import Codec
import Model
import State

/// Decides what becomes of the allocations that the group has.
extension NodePass {
  mutating func sort(
    _ allocation: Shared<StoredAllocation>, _ occupied: inout Set<Int>,
    _ outdated: inout [Shared<StoredAllocation>], _ plan: inout SchedulingRun
  ) {
    let value = allocation.value
    let isCurrent = value.job.value.version == job.version && value.job.value.createIndex == job.createIndex
    if isCurrent, value.desiredTransition.migrateDisablePlacement == true,
      let slot = plan.columns.slot(of: value.nodeID),
      value.isServerTerminal || plan.columns.isCandidate(slot)
    {
      // A sysbatch allocation that a drain's deadline stops does not run on its node again.
      if !value.isTerminal { plan.stop(allocation, .drainDeadline) }
      if occupied.insert(slot).inserted, !value.hasSucceeded {
        plan.waits.add(.notRescheduled(allocation, .drainDeadline), to: group.name)
      }
      return
    }
    if value.isServerTerminal, !value.hasSucceeded { return }
    if value.isClientTerminal {
      // A sysbatch allocation runs once on each node; of the other kind any that has ended is made up for.
      if job.type == .sysbatch, isCurrent, !value.wasInterrupted, let slot = plan.columns.slot(of: value.nodeID) {
        if occupied.insert(slot).inserted, value.clientStatus == .failed {
          plan.waits.add(.notRescheduled(allocation, .oncePerNode), to: group.name)
        }
        updates.ignore += 1
      } else if job.type == .system, isCurrent, value.clientStatus != .lost, !crowded.contains(value.id) {
        retry(allocation, &occupied, &plan)
      }
      return
    }
    switch plan.condition(of: value.nodeID) {
    case .down(let since): return keepOrLose(allocation, silentSince: since, &plan)
    case .gone: return end(allocation, .nodeGone, &plan)
    case .available: break
    }
    guard let slot = plan.columns.slot(of: value.nodeID) else { return end(allocation, .nodeGone, &plan) }
    if value.job.value.createIndex != job.createIndex { return end(allocation, .jobReplaced, &plan) }
    if plan.awaitsRestart(value), crowded.contains(value.id) || !suits(slot, plan.columns) {
      // Its node could not have a replacement. If the allocation has to leave, that is for the rollout to decide.
      plan.cancelMove(of: value)
    } else if value.desiredTransition.migrate == true {
      updates.migrate += 1
      if plan.awaitsRestart(value), occupied.insert(slot).inserted {
        if !plan.columns.isCandidate(slot) { closed.insert(slot) }
        return restarted.append(allocation)
      }
      plan.stop(allocation, value.desiredTransition.migrateDisablePlacement == true ? .drainDeadline : .migrating)
      // On a node that still takes allocations the stop was meant as a restart.
      if !plan.columns.isCandidate(slot), occupied.insert(slot).inserted { closed.insert(slot) }
      return
    }
    guard occupied.insert(slot).inserted else { return end(allocation, .countReduced, &plan) }
    if crowded.contains(value.id) || !letsStay(on: slot, plan.columns) {
      closed.insert(slot)
      guard value.awaitsRollout(of: job) else { return end(allocation, .nodeNoLongerEligible, &plan) }

      return excluded.records.append(allocation)
    }
    if isCurrent, !value.condition.refusesResize {
      updates.ignore += 1
    } else if needsReplacement(value, on: slot) || shrinks(value) || rollout?.isHalted == true {
      if plan.columns.isCandidate(slot), suits(slot, plan.columns) {
        outdated.append(allocation)
      } else {
        closed.insert(slot)
        updates.ignore += 1
      }
    } else {
      plan.updateInPlace(allocation)
      updates.inPlaceUpdate += 1
    }
  }

  /// What ends by itself is begun anew on its node: at once, and later each time when it goes on ending. (The `reschedule`
  /// block is not for system jobs; without any delay a task that can't run would fill the state with its attempts.)
  mutating func retry(_ allocation: Shared<StoredAllocation>, _ occupied: inout Set<Int>, _ plan: inout SchedulingRun) {
    guard let slot = plan.columns.slot(of: allocation.value.nodeID), plan.columns.isCandidate(slot),
      allocation.value.nextAllocation.isNone, !occupied.contains(slot), retried[slot] == nil
    else { return }

    var events = allocation.value.rescheduleTracker?.events ?? []
    // One that has run for an hour since was well.
    if let last = events.last, allocation.value.failureTime - Timestamp(nanoseconds: last.rescheduleTime) > .hours(1) {
      events = []
    }
    var policy = ReschedulePolicy()
    policy.delay = .seconds(15)
    policy.delayFunction = "exponential"
    policy.maxDelay = .hours(1)
    policy.unlimited = true
    let history = RescheduleHistory(policy: policy, events: events, failedAt: allocation.value.failureTime)
    let isForced: Bool = events.isEmpty || allocation.value.desiredTransition.forceReschedule == true
    switch history.decide(allocation: allocation.value, now: plan.now, force: isForced) {
    case .now(let event): retried[slot] = (allocation, history.keptByReplacement + [event])
    case .later(let due):
      occupied.insert(slot)
      delayed.append((allocation, due))
      updates.ignore += 1
      updates.rescheduleLater += 1
    case .never:
      occupied.insert(slot)
      updates.ignore += 1
      plan.waits.add(.notRescheduled(allocation, .attempts), to: group.name)
    }
  }

  /// Stops the failed allocations on nodes that the job excludes by now, or whose place another node has taken. As long as they
  /// are to run, they count as instances that are down.
  /// - Parameter allocations: the newest first.
  mutating func giveUpFailures(
    among allocations: [Shared<StoredAllocation>], besides occupied: Set<Int>, _ plan: inout SchedulingRun
  ) {
    guard job.type == .system else { return }

    var seen: Set<Identifier> = []
    for last in allocations where seen.insert(last.value.nodeID).inserted {
      guard last.value.clientStatus == .failed, !last.value.isServerTerminal,
        let slot = plan.columns.slot(of: last.value.nodeID), plan.columns.isCandidate(slot), !occupied.contains(slot),
        !suits(slot, plan.columns) || distinctObstacle(on: slot, &plan) != nil
      else { continue }

      plan.stop(last, .nodeNoLongerEligible)
    }
  }

  /// - Parameter allocations: the newest first.
  func runsCutShort(among allocations: [Shared<StoredAllocation>], _ plan: SchedulingRun) -> [StoredAllocation] {
    var seen: Set<Identifier> = []
    return allocations.map(\.value).filter { run in
      guard seen.insert(run.nodeID).inserted, run.runs(job), !run.hasSucceeded, run.nextAllocation.isNone,
        run.desiredTransition.migrateDisablePlacement != true
      else { return false }
      return run.wasInterrupted || run.isServerTerminal || plan.stopped.contains(run.id)
    }
  }

  /// Nobody stands in for it: its place is on that node.
  private mutating func keepOrLose(
    _ allocation: Shared<StoredAllocation>, silentSince since: Timestamp, _ plan: inout SchedulingRun
  ) {
    switch DisconnectPolicy(group).verdict(on: allocation.value, silentSince: since, now: plan.now) {
    case .lost: end(allocation, .nodeLost, &plan)
    case .unknown(let end):
      plan.waits.add(.disconnected(allocation, until: end), to: group.name)
      if allocation.value.clientStatus != .unknown {
        plan.markUnknown(allocation)
        updates.disconnect += 1
      } else {
        updates.ignore += 1
      }
      if let end { timeouts.append((allocation, end)) }
    case .running(let end):
      plan.waits.add(.disconnected(allocation, until: end), to: group.name)
      updates.ignore += 1
      timeouts.append((allocation, end))
    }
  }

  private mutating func end(_ allocation: Shared<StoredAllocation>, _ reason: StopReason, _ plan: inout SchedulingRun) {
    plan.stop(allocation, reason)
    updates.stop += 1
  }

  private mutating func letsStay(on slot: Int, _ columns: NodeColumns) -> Bool {
    guard selection.isInPool(slot, columns), selection.isInDatacenter(slot, columns), let node = columns.nodes[slot]
    else { return false }
    return feasibility.letsStay(class: Int(columns.computedClass[slot]), node: node.value, columns)
  }

  /// Whether the allocation can stay, with a lower memory limit.
  func shrinks(_ allocation: StoredAllocation) -> Bool {
    resizable.contains(allocation.id) && allocation.losesMemory(in: group)
      && !UpdateEffect.runsOtherImage(allocation, than: group)
  }

  private mutating func needsReplacement(_ allocation: StoredAllocation, on slot: Int) -> Bool {
    // An update in place would make a failing allocation a part of the deployment.
    if leftOut.contains(slot) || allocation.runs(job) && allocation.condition.refusesResize { return true }
    if UpdateEffect.runsOtherImage(allocation, than: group) { return true }
    if resizable.contains(allocation.id) { return false }

    let version = allocation.job.value.version ?? 0
    if let known = verdicts[version] { return known }
    let result = UpdateEffect.needsReplacement(allocation, toRun: group, of: job)
    verdicts[version] = result
    return result
  }
}
