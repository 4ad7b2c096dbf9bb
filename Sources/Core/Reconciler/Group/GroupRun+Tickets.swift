import Codec
import Model
import State

/// The rows that take a serving instance away, and so ask the budget.
extension GroupRun {
  /// A mistyped image fails on every node, and must not be tried on all of them.
  private static let mostTries: Int = 3

  // MARK: Row 13

  /// Gives tickets until the budget refuses. A drain goes first, because it has a deadline.
  func grantTickets() {
    withdrawRebalancing()
    for wish in [Mark.asksMove, .asksUpdate] { placeSuccessors(for: wish) }
    forEachPermitted(.asksValue) { grantValue(to: $0) }
    removeExcluded()
  }

  private func limit(of wish: Mark, for member: Member) -> Int {
    guard wish == .asksMove else { return goal.parallelUpdates }
    return member.holder?.request.maxParallel ?? goal.group.parallelMoves
  }

  func permits(_ wish: Mark, for member: Member) -> Bool {
    let isMove = wish == .asksMove
    var overlaps = false
    if isMove, let holder = member.holder, prepares(holder) {
      overlaps = goal.allowsOverlap(of: holder, withVersion: goal.nextVersion(of: member))
    }
    return ledger.permitsTicket(for: member, limit: limit(of: wish, for: member), isMove: isMove, overlaps: overlaps)
  }

  /// Whether a holder is worth keeping until a standby is prepared.
  func prepares(_ holder: Copy) -> Bool { holder.stored.map { planner.prepares(for: $0.value) } ?? false }

  /// Whether the rollout lets another instance begin its update, the budget aside.
  private func admitsUpdate(of member: Member) -> Bool {
    // A failed trial puts the version in doubt, so nothing else is risked until the deployment is decided.
    guard ledger.others(.rejected, than: member.place) == 0 else { return false }
    guard goal.isOnEveryNode, goal.strategy != nil else { return true }

    let hasRoom = goal.admits(member) || ledger[.begun] + pendingCanaries < goal.wantedCanaries
    return hasRoom && rollout.nextStepAt <= goal.world.now
  }

  /// Calls `grant` for the instances with a wish, in the order of their ranks, until the budget refuses one of each rank.
  private func forEachPermitted(_ wish: Mark, grant: (Member) -> Void) {
    guard ledger[wish] > 0 else { return }
    refused[wish] = nil

    let tried = unplaceable[wish] ?? []
    for rank in Summary.Rank.allCases where rank != .lastResort || refused[wish] == nil {
      for place in ledger.places(wish, of: rank) where !tried.contains(place) && !surplus.contains(place) {
        guard ledger[place][wish], let member = member(at: place) else { continue }

        let isAdmitted = wish != .asksUpdate || admitsUpdate(of: member)
        if isAdmitted, permits(wish, for: member) {
          grant(member)
          continue
        }
        if isAdmitted, refused[wish] == nil { refused[wish] = place }
        if rank != .owed { break }
      }
    }
  }

  private func placeSuccessors(for wish: Mark) {
    // Another node of a system job may have room. Another instance of a service would meet the same nodes.
    while goal.isOnEveryNode || unplaceable[wish] == nil {
      var order = PlacementOrder(group: name)
      var askers: [Instance.Place: Member] = [:]
      forEachPermitted(wish) { asker in
        var member = asker
        if wish == .asksUpdate, shrink(&member) { return write(member) }

        // The ticket counts from now on, and is given back if no node is found.
        askers[member.place] = member
        let request = request(forSuccessorOf: member, isUpdate: wish == .asksUpdate)
        if !goal.hasTarget(member), request.isCanary { pendingCanaries += 1 }
        member.record.ticket = Instance.Ticket(request.isUpdate ? .update : .move, .preparing)
        write(member)
        order.requests.append(request)
      }
      pendingCanaries = 0
      guard !askers.isEmpty else { return }

      let answer = planner.place([order], mayReplace: true)[0]
      for (request, successor) in answer.placed {
        askers[request.place] = nil
        if let member = member(at: request.place) { begin(successor, in: member, request) }
      }
      guard !askers.isEmpty else { return }

      unplaceable[wish, default: []].formUnion(askers.keys)
      let failed = askers.values.sorted { $0.place < $1.place }
      for member in failed { write(member) }
      for member in failed where wish == .asksMove { moveWithoutNode(member) }

      let hasTried = failed.contains { limitsTries(of: $0) && !$0.record.failedTries.isEmpty }
      if wish == .asksUpdate, hasTried { failure = .preparation }
    }
  }

  private func request(forSuccessorOf member: Member, isUpdate: Bool) -> PlacementRequest {
    var request = request(for: member, running: isUpdate ? goal.spec : goal.version(for: member).spec)
    request.isUpdate = isUpdate
    guard let holder = member.liveHolder else { return request }

    request.previous = holder.stored
    request.inherits = true
    request.ignoredCopies += [member.successor?.stored].compactMap(\.self)
    request.isStandby = prepares(holder)
    if !request.isStandby { request.stopReason = isUpdate ? .updated : .migrating }
    if let target = holder.request.targetNodeID, !isUpdate {
      request.allowedNodes = [target]
      request.isOptional = true
    }

    let tries = member.record.failedTries
    if !isUpdate || !goal.group.leavesDataBehind {
      request.avoidedNodes = rollout.failedNodes.filter { !tries.contains($0) } + tries
    }
    // An operator moves a sick instance to repair it, and the fault may be its node's.
    if !isUpdate, holder.isDown, !goal.group.leavesDataBehind { request.avoidedNodes.insert(holder.node, at: 0) }

    // That node has prepared the group before, whereas all the nodes that the scores prefer may lack the same credentials.
    request.prefersPreviousNode = isUpdate && tries.count >= Self.mostTries - 1 && !tries.contains(holder.node)
    return request
  }

  private func begin(_ successor: Copy, in ticketed: Member, _ request: PlacementRequest) {
    var member = ticketed
    // A standby that is ahead of moving volumes gives way only now. Otherwise it would be placed again and again.
    dismiss(member.successor.take(), of: &member, .standbyCancelled)

    if request.isUpdate {
      hasBegunStep = true
      if limitsTries(of: member), member.record.failedTries.contains(successor.node) { failure = .preparation }
    } else {
      markMoving(&member)
    }

    if successor.isStandby {
      member.successor = successor
    } else {
      noteSwitch(of: &member)
      seat(successor, in: &member, stopsHolder: request.stopReason != nil)
      member.record.ticket?.phase = .trial
      completeChange(of: &member)
      if !goal.isLongRunning { member.record.ticket = nil }
    }
    if request.isUpdate { beganUpdates += 1 } else { updates.migrate += 1 }
    write(member)
  }

  private func markMoving(_ member: inout Member) {
    guard member.holder?.request.migrate != true else { return }
    tell(member.holder, .markMoving)
    member.holder?.request.migrate = true
    member.holder?.request.prepare = true
  }

  /// The servers take an instance down. That says something about what follows if it served, or if no instance does.
  /// - Returns: whether the trial counts.
  @discardableResult private func noteSwitch(of member: inout Member) -> Bool {
    if member.record.ticket?.cause == .move { noteDisplacement(of: member) }

    let wasUp = member.mayServe && member.record.standing != .fallen
    let counts = wasUp || member.place.isCanary || ledger.others(.serving, than: member.place) == 0 && !isRestarting
    if counts, goal.isLongRunning { member.record.standing = .owed }
    return counts
  }

  /// A group whose only serving instances are in their turns is not down.
  private var isRestarting: Bool { ledger[.ticket] - ledger[.ticketWhileDown] > 0 }

  /// A running deployment limits the tries of an update, and makes them at once.
  func limitsTries(of member: Member) -> Bool {
    let isOmitted = goal.isOnEveryNode && member.record.standing == .fallen && goal.rollout.proven != nil
    return goal.progress != nil && !isOmitted
  }

  func hasTryLeft(_ member: Member) -> Bool {
    let isBound = goal.isOnEveryNode || goal.group.keepsData || goal.group.leavesDataBehind
    return !isBound && member.record.failedTries.count < Self.mostTries && goal.progress?.progressDeadline != .zero
  }

  /// A move that finds no node stops its holder all the same, as in Nomad, so that a node can be emptied in a full cluster.
  private func moveWithoutNode(_ asker: Member) {
    var member = asker
    guard let holder = member.holder else { return }

    // A drain that has had a node for it, or that must fail no request, waits for one until its deadline.
    let mustOverlap = goal.group.migrate?.overlap == true && goal.allowsOverlap(of: holder, withVersion: holder.version)
    let waits = holder.isDraining && prepares(holder) && (mustOverlap || !member.record.failedTries.isEmpty)
    let limit = limit(of: .asksMove, for: member)
    let isPermitted = ledger.permitsTicket(for: member, limit: limit, isMove: true, mayFindNoNode: true)
    // A system job's instance has no other node, so a mere restart would end it for good.
    let hasToLeave = holder.request.targetNodeID == nil && (!goal.isOnEveryNode || holder.isDraining)

    if hasToLeave, isPermitted, !waits {
      markMoving(&member)
      noteSwitch(of: &member)
      stopHolder(of: &member, .migrating)
      member.record.isUnplaced = true
      unplaceable[.missing, default: []].insert(member.place)
    } else if holder.isDraining, holder.request.targetNodeID == nil {
      markMoving(&member)
    } else {
      // It has no deadline, so it would ask for ever.
      cancelMove(of: &member)
      if holder.request.targetNodeID == nil { withdrawnRequests += 1 }
    }
    write(member)
  }

  /// A rebalancing has no deadline, so it ends at the group's first failure. It would otherwise go on some later day.
  private func withdrawRebalancing() {
    guard hasFailedRebalancing || ledger[.failing] > 0 else { return }
    for var member in members(.asksMove) + members(.prepared) where member.holder?.request.targetNodeID != nil {
      cancelMove(of: &member)
      write(member)
    }
  }

  /// - Returns: whether the holder has taken the target in place, with a lower memory limit.
  private func shrink(_ member: inout Member) -> Bool {
    // Only a new allocation can be a canary.
    guard goal.gate == .open, goal.method(for: member) == .shrinking else { return false }
    var shrunk = member
    noteSwitch(of: &shrunk)
    guard updateInPlace(&shrunk) else { return false }

    if goal.progress != nil { shrunk.record.ticket = Instance.Ticket(.update, .trial) }
    shrunk.holder?.isNew = true
    member = shrunk
    return true
  }

  private func grantValue(to asker: Member) {
    var member = asker
    guard let allocation = member.holder?.stored?.value else { return }
    if member.successor != nil { dropSuccessor(of: &member) }

    let counts = noteSwitch(of: &member)
    tell(member.holder, .turn(allocation.order(.take)))
    member.hasOrder = true
    member.holder?.doubt(isRestarting: true)
    member.holder?.isNew = true
    member.record.ticket = Instance.Ticket(.value, .trial, counts: counts)
    write(member)
  }

  /// A node that the target excludes gets no standby that would show the target to work. So its allocation stops only once the
  /// target is available elsewhere, or if the target cannot start anywhere while it runs.
  private func removeExcluded() {
    guard ledger[.rejected] == 0 else { return }
    forEachPermitted(.asksRemoval) { member in
      // A retired instance no longer uses the budget, so its stop is awaited here.
      guard let allocation = member.holder?.stored, ledger[.stopping] < goal.parallelUpdates else { return }

      let hasNotBegun = ledger[.begun] == 0 && ledger[.stopping] == 0
      let staysElsewhere = ledger[.open] > 0
      let isInTheWay = hasNotBegun && planner.isInTheWay(allocation, of: goal.group, staysElsewhere: staysElsewhere)
      guard ledger[.healthy] > 0 || isInTheWay || !member.mayServe && staysElsewhere else { return }
      retire(member, .nodeNoLongerEligible)
    }
  }

  // MARK: Row 10

  /// - Parameter isStepPrepared: whether no standby of the deployment is still downloading. Those of one step take over
  ///   together, so that a mistake in any group stops nothing.
  func switchToPrepared(isStepPrepared: Bool) {
    refused[.prepared] = nil

    for var member in members(.prepared) where !surplus.contains(member.place) {
      guard let cause = member.record.ticket?.cause, cause == .move || isStepPrepared,
        let holder = member.holder, let old = holder.stored?.value,
        var successor = member.successor, let standby = successor.stored?.value
      else { continue }

      // An update can reach an instance before its drain does.
      let isLeaving = (cause == .move || holder.isDraining) && successor.node != holder.node
      if isLeaving, holder.mayServe, goal.allowsOverlap(of: holder, withVersion: successor.version),
        planner.mayRun(standby, beside: old)
      {
        markMoving(&member)
        release(&successor)
        member.successor = successor
        member.record.ticket?.phase = .overlapping
      } else if holder.request.targetNodeID != nil, cause == .move, goal.count <= 1 {
        // A better node is not worth an outage.
        dropSuccessor(of: &member)
        cancelMove(of: &member)
      } else if !permitsSwitch(of: member) {
        if refused[.prepared] == nil { refused[.prepared] = member.place }
        continue
      } else if !planner.mayRelease(standby, replacing: old) {
        dropSuccessor(of: &member)
      } else {
        noteSwitch(of: &member)
        dismiss(member.holder.take(), of: &member, cause == .move ? .migrating : .updated, waitsForNode: true)
        handOver(in: &member)
      }
      write(member)
    }
  }

  func permitsSwitch(of member: Member) -> Bool {
    let isMove = member.record.ticket?.cause == .move
    let limit = limit(of: isMove ? .asksMove : .asksUpdate, for: member)
    return !member.mayServe || member.place.isCanary
      || ledger.permitsStop(of: member.place, limit: limit, isMove: isMove, countsTickets: false)
  }

  // MARK: Row 14

  /// Copying a volume can take hours. So its standby has no ticket, and any ticket displaces it.
  func placeVolumeStandbys() {
    for var member in members(.asksVolumeStandby) where member.record.ticket == nil {
      var request = request(for: member, running: goal.version(for: member).spec)
      request.previous = member.holder?.stored
      member.successor = planner.placeAheadOfVolumes(request, in: name)
      if member.successor != nil { write(member) }
    }
  }
}
