import Codec
import Model
import Reconciler
import State

extension SchedulingRun {
  /// Has the reconciler decide about the job's instances, and makes a plan of that.
  mutating func reconcile(random: inout RandomBits) -> SchedulingResult {
    guard let spec = job, spec.value.stop != true, let stored = state.job(key) else {
      stopEverything()
      return finish(followUps: [], random: &random)
    }

    let world = JobSurroundings(of: key, state, columns: columns, now: now)
    if stored.hasContestedPlaces(state) {
      let crowded = holdDistinctPlaces(of: spec.value, state.allocations(ofJob: key)).compactMap(state.allocation)
      for allocation in crowded {
        world.crowded[allocation.value.groupName, default: []].insert(allocation.value.nodeID)
      }
    }
    for group in spec.value.taskGroups where !heldGroups.contains(group.name) { queued[group.name] = 0 }

    let planner = RunPlanner(self, random: random)
    let reconciler = Reconciler(input(for: spec, of: stored, in: world), in: world, planner: planner)
    planner.reconciler = reconciler
    for group in reconciler.presence {
      planner.run.present.byGroup[group.name] = group.copies
      for name in group.formerNames { planner.run.present.renamed[name] = group.name }
    }

    let outcome = reconciler.run { Identifier(using: &planner.random) }
    self = planner.run
    random = planner.random
    plan.deploymentID = reconciler.deploymentID

    take(outcome, of: spec.value, in: world)
    let triggers: [EvaluationTrigger] = [.allocReschedule, .maxDisconnectTimeout]
    let followUps = triggers.flatMap { trigger in
      followUp(
        outcome.timeouts.filter { $0.trigger == trigger }.map { ($0.allocation, $0.due) }, because: trigger,
        random: &random)
    }
    return finish(followUps: followUps, random: &random)
  }

  private func input(for spec: Shared<Job>, of stored: StoredJob, in world: JobSurroundings) -> Reconciler.Input {
    let records = stored.records ?? JobRecords(adopting: stored, as: spec.value, under: latestDeployment, state, world)
    var input = Reconciler.Input(spec, records)
    input.isAdopted = stored.records == nil
    input.ledgers = ledgers
    input.latestDeployment = latestDeployment
    input.isReturn = isReturn
    input.isScaling = stored.scalingEvents.values.joined().contains { $0.createIndex == spec.value.jobModifyIndex }
    input.isWorthRetrying = latestDeployment.map(state.isWorthRetrying) == true
    input.heldGroups = heldGroups
    input.mayPreempt = mayPreempt(spec.value)

    let isLaunch = spec.value.type == .sysbatch && spec.value.parentKey != nil
    input.maySeal = isLaunch && stored.queued.values.allSatisfy { $0 == 0 }
    return input
  }

  private mutating func take(_ outcome: Reconciler.Outcome, of job: Job, in world: JobSurroundings) {
    self.outcome = outcome
    plan.records = outcome.records
    plan.deployment = outcome.deployment
    if plan.deployment?.createIndex == 0 { plan.deployment?.evalPriority = evaluation.priority }
    plan.deploymentUpdates += outcome.deploymentUpdates
    plan.desiredTotals = outcome.desiredTotals
    if outcome.isGangWaiting, blockedDescription == nil { blockedDescription = "waits for the gang to restart" }

    let deployment = outcome.deployment ?? latestDeployment
    for (position, group) in outcome.groups.enumerated() {
      var updates = group.updates
      updates.inPlaceUpdate -= keptTimeLimits[group.name] ?? 0
      updates.ignore += keptTimeLimits[group.name] ?? 0
      annotations.desiredTGUpdates[group.name] = updates
      guard position < job.taskGroups.count else { continue }

      for hold in group.holds {
        waits.add(WaitReason(hold, under: deployment), to: group.name)

        // Without a blocked evaluation, the job would count as dead while its result depends on allocations that are stopping.
        if case .checkpoint = hold { blockedDescription = "waits for a checkpoint to be saved" }
        if case .gang(.finishing) = hold { blockedDescription = "waits for the workers of the gang to stop" }
      }

      if job.runsOnEveryNode, let suitability = world.suitability(of: job) {
        var placement = nodePlacements.removeValue(forKey: group.name) ?? NodePlacement(of: group.name)
        placement.finish(job.taskGroups[position], of: job, group, suitability, &self)
      } else if group.withdrawnRequests > 0 {
        queued[group.name] = max(queued[group.name, default: 0] - group.withdrawnRequests, 0)
      }
    }

    if job.isAllAtOnce, !plan.placements.isEmpty {
      plan.gangVariables = gangVariables(of: job, beside: state.allocations(ofJob: key).filter { !$0.value.isStandby })
    }
  }

  /// A job that is stopped or purged has no instances, and so needs no records.
  private mutating func stopEverything() {
    for record in state.allocations(ofJob: key) where !record.value.isClientTerminal {
      let allocation = record.value
      let loss: StopReason? =
        state.node(allocation.nodeID) == nil ? .nodeGone : state.isCutOff(allocation.nodeID) ? .nodeLost : nil

      if !allocation.isServerTerminal {
        stop(record, loss ?? (allocation.isStandby ? .standbyCancelled : .jobStopped))
        if !allocation.isStandby {
          annotations.desiredTGUpdates[allocation.groupName, default: DesiredUpdates()].stop += 1
        }
      } else if state.contact(withNode: allocation.nodeID) == .down {
        // Nobody will report its end. Drains, dependencies and `max_running` would wait for that for ever.
        change(allocation.id) { $0.clientStatus = .lost }
      }
    }

    if let latestDeployment, latestDeployment.isActive {
      plan.deploymentUpdates.append(.init(latestDeployment.id, .cancelled, "Cancelled because job is stopped"))
    }
    if state.job(key)?.records != nil { plan.records = JobRecords().whole }
  }
}
