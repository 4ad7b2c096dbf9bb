import Codec
import Model
import State

/// Row 8: instances without a live holder get one. That takes nothing away, so it does not ask the budget.
extension GroupRun {
  func missingHolders() -> PlacementOrder {
    var order = PlacementOrder(group: name)
    guard goal.position != nil else { return order }

    let tried = unplaceable[.missing] ?? []
    let missing = ledger.places(.missing).filter { !tried.contains($0) && !surplus.contains($0) }.compactMap(member)
    let vacant = ledger.places(.vacant).filter { !tried.contains($0) }.map(member(orNewAt:))

    // An instance that has run goes before a new one, and none must take the place that another is just leaving.
    func rank(_ member: Member) -> Int { member.holder.map { $0.hasEnded ? 1 : 0 } ?? 2 }
    let regular = missing.filter { !$0.place.isCanary }.sorted { rank($0) < rank($1) }
    var canaries = goal.gate == .canaries && goal.isOnEveryNode ? goal.wantedCanaries - ledger[.begun] : 0
    for member in regular + vacant + missing.filter(\.place.isCanary) {
      // Where too few of its nodes stay, a system job proves itself on those that it moves to. An instance that uses the budget
      // goes before those that run, because it may fit no earlier version, and would then keep them from their canary.
      let goesFirst = member.holder?.version == goal.target || ledger[member.place][.down]
      let isCanary = !goal.hasTarget(member) && canaries > (goesFirst ? 0 : ledger[.outdated])
      if isCanary || goal.admits(member) && !goal.hasTarget(member) { canaries -= 1 }

      if let request = request(forHolderOf: member, isCanary: isCanary) { order.requests.append(request) }
    }

    guard !exchange(&hasTriedNewWork, with: true) else { return order }

    // The instances of a batch job are made as they are placed.
    let isBatch = goal.job.type == .batch && ledger[.instance] < goal.count
    let alike = isBatch ? freeIndexes(goal.count - ledger[.instance]) : ledger.queuedIndexes
    let isListed = goal.job.isAllAtOnce || goal.group.keepsData || !goal.group.volumes.isEmpty
    order.backlog = isListed ? 0..<0 : alike.rest.dropFirst()

    for index in alike.gaps + alike.rest.dropLast(order.backlog.count) {
      order.requests.append(request(for: member(orNewAt: Instance.Place(index: index)), running: goal.spec))
    }
    return order
  }

  func request(for member: Member, running spec: Shared<Job>) -> PlacementRequest {
    let position = goal.position(in: spec.value)
    assert(position != nil, "a version that is placed has the group")

    var request = PlacementRequest(at: member.place, of: spec, groupIndex: position ?? 0)
    let hasTarget = spec.value.version == goal.target
    request.isDeployed = hasTarget && goal.progress != nil
    request.isCanary = member.place.isCanary || hasTarget && goal.gate == .canaries && goal.isOnEveryNode
    request.ignoredCopies = member.away.filter(\.isLive).compactMap(\.stored)
    return request
  }

  /// Nil if the node cannot have the version that the instance would get.
  private func request(forHolderOf member: Member, isCanary: Bool) -> PlacementRequest? {
    let spec = isCanary ? goal.spec : goal.version(for: member).spec
    if goal.isOnEveryNode, spec.value.version != goal.target, let group = goal.group(in: spec.value),
      goal.world.fit(of: member.place.node, for: group, of: spec.value) != .open
    {
      unplaceable[.missing, default: []].insert(member.place)
      holds.append(.deployment)
      return nil
    }

    var request = request(for: member, running: spec)
    guard let last = member.holder ?? member.away.last(where: \.isLive), let allocation = last.stored?.value else {
      return request
    }
    request.previous = last.stored
    // What an earlier plan has stopped may have been promised to others since.
    request.inherits = last.isStopped && !last.hasEnded && !allocation.isServerTerminal
    request.avoidedNodes = member.record.failedTries
    if last.condition == .failing, !goal.group.leavesDataBehind { request.avoidedNodes.insert(last.node, at: 0) }

    if case .placed(let event?) = goal.fate(of: member) {
      var tracker = RescheduleTracker()
      tracker.events = goal.history(of: member, failedAt: allocation.failureTime).keptByReplacement + [event]
      tracker.lastReschedule = "ok"
      request.rescheduleTracker = tracker
      request.avoidedNodes = tracker.events.map(\.prevNodeID)
      request.inherits = false
      if !goal.isOnEveryNode { request.stopReason = .rescheduled }
    } else if last.hasFailed {
      // A new version ends the delay, but not the suspicion of the node.
      request.avoidedNodes = goal.isLongRunning ? [last.node] : []
      if !goal.group.keepsData { request.previous = nil }
    } else if allocation.checkpointRule != nil, last.version == goal.target {
      request.rescheduleTracker = allocation.rescheduleTracker
    } else if !goal.isLongRunning, last.version != goal.target, last.hasEnded {
      request.previous = nil
    }
    return request
  }

  func take(_ answer: PlacementAnswer, for order: PlacementOrder) {
    placedHolders += answer.placed.count
    let isOutage = ledger[.serving] == 0
    for (request, holder) in answer.placed {
      var member = self.member(orNewAt: request.place)
      let isNewVersion = member.holder?.version != request.job.value.version
      if let tracker = request.rescheduleTracker, request.previous?.value.isSuspended != true {
        member.record.failures = tracker.events
      } else if isNewVersion, member.holder != nil {
        member.record.failures = []
      }

      // If nothing serves, the failures of this version are the only evidence that there will be.
      if isNewVersion, isOutage, member.record.standing == .fallen { member.record.standing = .owed }
      // A node that has lost its record is still the rollout's doing if its data holds it to an unproven version.
      if goal.isOnEveryNode, member.holder == nil, goal.version(for: member).isHeldByData {
        member.record.standing = .owed
      }
      member.record.ticket = isNewVersion && goal.isLongRunning ? Instance.Ticket(.update, .trial) : nil
      member.record.isUnplaced = false
      seat(holder, in: &member, stopsHolder: request.stopReason != nil)
      write(member)
    }

    let open = Set(order.requests.map(\.place)).subtracting(answer.placed.map(\.request.place))
    for request in order.requests {
      if request.isCanary, !goal.isOnEveryNode, request.previous == nil {
        updates.canary += 1
      } else if request.previous == nil || !request.inherits {
        updates.place += goal.isOnEveryNode && open.contains(request.place) ? 0 : 1
      }
      if request.stopReason == .rescheduled { updates.rescheduleNow += 1 }
    }
    updates.place += UInt64(order.backlog.count)

    unplaceable[.missing, default: []].formUnion(open)
    for var member in open.sorted().compactMap(member) where goal.isLongRunning && !member.record.isRetired {
      member.record.isUnplaced = true
      if answer.ruledOut.contains(member.place) { retire(member, .nodeNoLongerEligible) } else { write(member) }
    }
  }

  /// Makes a new allocation the holder.
  /// - Parameter stopsHolder: whether the planner has stopped the holder so far.
  func seat(_ new: Copy, in member: inout Member, stopsHolder: Bool) {
    var new = new
    if var old = member.holder.take() {
      if stopsHolder { old.isStopped = true }
      keepTrack(of: old, in: &member)
    }
    holdBack(&new, in: member)
    member.holder = new
  }
}
