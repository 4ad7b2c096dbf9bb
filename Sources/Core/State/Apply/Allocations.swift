import Codec
import Model

extension State {
  /// An allocation that is not there any more was collected while its client still spoke of it: passed over.
  mutating func apply(_ payload: AllocationClientUpdates, _ changes: inout Changes) {
    for update in payload.updates {
      guard let old = reader.allocations[update.id], old.value.accepts(update) else { continue }
      var allocation = old.value
      allocation.reportSequence = max(allocation.reportSequence, update.sequence)
      // The cause comes with the end. An agent that repeats the end later may know less about it.
      if update.clientStatus != allocation.clientStatus { allocation.reportedEndCause = update.endCause }
      if old.value.clientStatus == .unknown, update.clientStatus != .unknown {
        note(update.clientStatus, in: &allocation)
      }
      allocation.clientStatus = update.clientStatus
      allocation.clientDescription = update.clientDescription
      allocation.convertSentences()
      if !update.taskStates.isEmpty { allocation.taskStates = update.taskStates }
      if allocation.hasRestartGrant, allocation.hasOtherRuns(than: old.value) {
        allocation.changeRare { $0.hasRestartGrant = false }
      }
      if update.networkStatus != nil || !update.allocStates.isEmpty {
        allocation.changeRare { rare in
          if let status = update.networkStatus { rare.networkStatus = status }
          if !update.allocStates.isEmpty { rare.allocStates = update.allocStates }
        }
      }
      if let services = update.services?.services {
        let known = old.value.rare?.value.services ?? []
        allocation.changeRare { $0.services = merged(services, known) }
      }
      if let condition = allocation.isClientTerminal
        ? (update.condition ?? allocation.condition).afterEnd : update.condition,
        condition != allocation.condition
      {
        allocation.changeRare { $0.condition = condition }
        if condition.images != old.value.condition.images { agreeOnImages(of: &allocation) }
        if condition.refusesResize != old.value.condition.refusesResize { allocation.bookReportedSize() }
      }
      let verdict: Bool? =
        allocation.isStandby ? (update.clientStatus == .failed ? false : nil) : update.deploymentStatus?.healthy
      let health = (old.value.deploymentStatus?.healthy, verdict)
      if let healthy = health.1, health.0 != healthy {
        setHealth(healthy, at: update.deploymentStatus?.timestamp ?? reader.time, of: &allocation)
        // One that is to end is none of its deployment's any more.
        if !old.value.isTerminal { countHealth(of: allocation, from: health.0, to: healthy) }
      } else if allocation.isReported(as: old.value) {
        // A client that was started again repeats what it knows. When an allocation ended decides how long it is kept.
        // Only the number is kept, so that an earlier report that is still on its way is recognized as late.
        if allocation.reportSequence != old.value.reportSequence {
          reader.allocations.set(allocation.id, Shared(allocation))
        }
        if reader.node(allocation.nodeID)?.value.hasRebooted(sinceReport: old.value.reportSequence) == true {
          changes.confirmed.append(old)
          changes.jobsWithChangedContact.append(allocation.jobKey)
        }
        continue
      }
      put(allocation, replacing: old, &changes)
      releaseGangLeader(after: allocation, &changes)
      removeUnusedClaims(of: allocation, &changes)
    }
    put(payload.evaluations, &changes)
  }

  mutating func apply(_ payload: AllocationTransitions, _ changes: inout Changes) throws(StateError) {
    for id in payload.allocations where reader.allocations[id] == nil { throw .noSuchAllocation(id) }
    for id in payload.allocations {
      guard let old = reader.allocations[id] else { continue }
      var allocation = old.value
      let asked = payload.transition
      if asked.migrate == true {
        allocation.desiredTransition.prepare = asked.prepare
        allocation.desiredTransition.maxParallel = asked.maxParallel
        allocation.desiredTransition.targetNodeID = asked.targetNodeID
      }
      allocation.desiredTransition.migrate = asked.migrate ?? allocation.desiredTransition.migrate
      allocation.desiredTransition.reschedule = asked.reschedule ?? allocation.desiredTransition.reschedule
      allocation.desiredTransition.forceReschedule =
        asked.forceReschedule ?? allocation.desiredTransition.forceReschedule
      allocation.desiredTransition.noShutdownDelay =
        asked.noShutdownDelay ?? allocation.desiredTransition.noShutdownDelay
      allocation.desiredTransition.migrateDisablePlacement =
        asked.migrateDisablePlacement ?? allocation.desiredTransition.migrateDisablePlacement
      if let isGranted = payload.grantsRestart { allocation.changeRare { $0.hasRestartGrant = isGranted } }
      allocation.allocModifyIndex = reader.index
      put(allocation, replacing: old, &changes)
    }
    put(payload.evaluations, &changes)
  }

  mutating func apply(_ payload: TemplateOrders, _ changes: inout Changes) throws(StateError) {
    try apply(payload.rescheduling, &changes)
    let triedWhileDown = Dictionary(payload.triedWhileDown.map { ($0.allocation, $0.changes) }) { _, last in last }
    for var order in payload.orders {
      guard let old = reader.allocations[order.allocation] else { continue }
      var allocation: StoredAllocation = old.value
      order.index = reader.index
      allocation.changeRare { $0.templateOrder = order }
      if let values = triedWhileDown[order.allocation] { allocation.changeRare { $0.valuesTriedWhileDown = values } }
      allocation.allocModifyIndex = reader.index
      put(allocation, replacing: old, &changes)

      for base in order.changes.compactMap(\.base) { noteUse(of: base) }
    }
  }

  /// Remembers when an allocation became unknown, and when it was heard of again.
  func note(_ status: AllocationClientStatus, in allocation: inout StoredAllocation) {
    var state = AllocState()
    state.field = AllocState.clientStatusField
    state.value = status.rawValue
    state.time = reader.time
    allocation.changeRare { rare in
      rare.allocStates.append(state)
      if rare.allocStates.count > Self.keptAllocationStates { rare.allocStates.removeFirst() }
    }
  }

  func setHealth(_ healthy: Bool, at time: Timestamp, of allocation: inout StoredAllocation) {
    var status = allocation.deploymentStatus ?? AllocDeploymentStatus()
    status.healthy = healthy
    status.timestamp = time.isZero ? reader.time : time
    status.modifyIndex = reader.index
    allocation.deploymentStatus = status
  }

  /// An allocation that ends without having been unhealthy (its node was lost or drained) proves nothing for its deployment:
  /// what takes its place has to.
  mutating func leaveDeployment(_ allocation: StoredAllocation) {
    let healthy = allocation.deploymentStatus?.healthy
    guard healthy != false, reader.deployments[allocation.deploymentID]?.value.isActive == true,
      var state = deploymentState(of: allocation)
    else { return }
    state.placedAllocs = max(state.placedAllocs - 1, 0)
    if healthy == true { state.healthyAllocs = max(state.healthyAllocs - 1, 0) }
    recountedGroups[allocation.deploymentID, default: [:]][allocation.groupName] = state
  }

  /// Moves an allocation between the counts of its deployment. One that became healthy is progress.
  mutating func countHealth(of allocation: StoredAllocation, from old: Bool?, to new: Bool) {
    guard reader.deployments[allocation.deploymentID] != nil else { return }
    var state = deploymentState(of: allocation) ?? DeploymentState()
    if old == true { state.healthyAllocs -= 1 }
    if old == false { state.unhealthyAllocs -= 1 }
    if new { state.healthyAllocs += 1 } else { state.unhealthyAllocs += 1 }
    if new, !state.progressDeadline.isZero, movesProgressDeadlines {
      let deadline = (allocation.deploymentStatus?.timestamp ?? reader.time) + state.progressDeadline
      if state.requireProgressBy < deadline { state.requireProgressBy = deadline }
    }
    recountedGroups[allocation.deploymentID, default: [:]][allocation.groupName] = state
  }

  /// Keeps a deployment's count of standbys in step. Preparing and getting healthy have one `progress_deadline` each.
  mutating func countStandby(_ old: StoredAllocation?, _ new: StoredAllocation) {
    let (counted, counts): (Bool, Bool) = (
      old.map { $0.isStandby && !$0.isTerminal } ?? false, new.isStandby && !new.isTerminal
    )
    guard counted || counts, let before = deploymentState(of: new) else { return }
    var state: DeploymentState = before
    state.preparingAllocs += (counts ? 1 : 0) - (counted ? 1 : 0)
    if state.preparingAllocs == 0 {
      state.preparation = ""
    } else if counts, !new.clientDescription.isEmpty, new.condition.preparation != .ready || state.preparingAllocs == 1
    {
      state.preparation = "\(new.clientDescription) (node \"\(new.nodeName)\")"
    }
    if !new.isStandby || state.requireProgressBy.isZero, !state.progressDeadline.isZero, movesProgressDeadlines {
      state.requireProgressBy = max(state.requireProgressBy, reader.time + state.progressDeadline)
    }
    if state != before { recountedGroups[new.deploymentID, default: [:]][new.groupName] = state }
  }

  private func deploymentState(of allocation: StoredAllocation) -> DeploymentState? {
    let (id, group) = (allocation.deploymentID, allocation.groupName)
    return recountedGroups[id]?[group] ?? reader.deployments[id]?.value.taskGroups[group]
  }

  /// Writes `recountedGroups` into their deployments. Must precede any other change of a deployment.
  mutating func storeDeploymentCounts(_ changes: inout Changes) {
    if recountedGroups.isEmpty { return }
    for (id, groups) in recountedGroups.sorted(by: { $0.key < $1.key }) {
      guard var deployment = reader.deployments[id]?.value else { continue }
      deployment.taskGroups.merge(groups) { _, recounted in recounted }
      put(deployment, &changes)
    }
    recountedGroups = [:]
  }
}

extension StoredAllocation {
  /// Whether a report may change the allocation.
  fileprivate func accepts(_ report: AllocationStatusChange) -> Bool {
    if report.precedes(reportSequence) { return false }

    // A node that lost power may have forgotten the success that it reported.
    if reportedEndCause == .succeeded { return report.clientStatus == .complete }

    // What has ended or is given up holds nothing, and its room may be others' by now: a word that it runs is late, or of
    // a client that was not heard of. That client is told to end it, and lets nothing begin in its place before.
    return !isClientTerminal || report.clientStatus == .complete || report.clientStatus == .failed
  }

  /// Whether a client's word about it says nothing but what was known.
  fileprivate func isReported(as known: StoredAllocation) -> Bool {
    clientStatus == known.clientStatus && clientDescription == known.clientDescription
      && encodedTaskStates == known.encodedTaskStates && rare?.value == known.rare?.value
  }
}

extension StoredAllocation {
  /// Whether a task has ended or restarted since an earlier report. Its events alone do not show that.
  fileprivate func hasOtherRuns(than earlier: StoredAllocation) -> Bool {
    let before: [String: TaskState] = earlier.taskStates
    return taskStates.contains { name, task in
      task.state != before[name]?.state || task.restarts != before[name]?.restarts
    }
  }
}
