import Codec
import Model
import State

extension SchedulingRun {
  /// Service and batch jobs: as many allocations as the groups' counts say, each on the best node.
  mutating func scheduleByCount(random: inout RandomBits) -> SchedulingResult {
    let allocations: [Shared<StoredAllocation>] = listStandbys()
    let suitability = NodeSuitability(job: job?.value, columns: columns)
    let resizable: Set<Identifier> = resizable(among: allocations)
    let shared: Shared<StateReader> = Shared(state)
    let reconciler = JobReconciler(
      job: job?.value, allocations: allocations, latestDeployment: latestDeployment, now: now,
      evaluationPriority: evaluation.priority, isReturn: isReturn,
      nodeCondition: { shared.value.condition(ofNode: $0) },
      stillSuits: { suitability.suits(group: $0, node: $1) }, score: { suitability.score(group: $0, node: $1) },
      state: shared, resizable: resizable,
      waitsForNewVersion: { [self] in waitsForNewVersion($0) },
      heldGroups: heldGroups, crowded: crowdedAllocations(suitability, resizable: resizable), scope: scope)
    var decision = reconciler.decide(random: &random)

    if let deployment = decision.deployment {
      plan.deploymentID = deployment.id
      if decision.beginsDeployment { plan.deployment = deployment }
    }
    plan.deploymentUpdates = decision.deploymentChanges
    plan.desiredTotals = decision.desiredTotals
    store(decision.rollouts)
    var surplus: [Stop] = []
    for group in decision.groups {
      annotations.desiredTGUpdates[group.name] = group.updates
      for stop in group.stops {
        let isSurplus: Bool = stop.reason == .countReduced || stop.reason == .groupRemoved
        if isSurplus, waitsForNewVersion(stop.allocation.value) {
          surplus.append(stop)
        } else {
          self.stop(stop.allocation, stop.reason)
        }
      }
      for allocation in group.cancelledMoves { cancelMove(of: allocation.value) }
      if group.overlaps { isReplacing = true }
      for allocation in group.inPlace where !keepsTimeLimit(allocation.value) { updateInPlace(allocation) }
      for allocation in group.unknown { markUnknown(allocation) }
      for reason in group.waits { waits.add(reason, to: group.name) }
    }

    offerVolumeStandbys()
    advanceReplacements(of: &decision, beside: surplus)
    cancelUnclaimedStandbys()
    admit(&decision)
    if decision.groups.contains(where: { !$0.placements.isEmpty }) { noteOmittedInstances() }

    if let job = job?.value, job.isAllAtOnce {
      sparingVictims { $0.placeAllAtOnce(decision, random: &random) }
      plan.gangVariables = gangVariables(of: job, beside: allocations)
    } else {
      for id in swapped { present.remove(id) }
      sparingVictims { run in
        for group in decision.groups { run.place(group, deployment: decision.deployment, random: &random) }
      }
    }
    finishReplacements(of: decision)
    stopSurplus(surplus, of: decision)
    prepareVolumeMoves(of: allocations, decision, random: &random)

    var followUps = followUp(decision.groups.flatMap(\.delayed), random: &random)
    followUps += followUp(decision.groups.flatMap(\.timeouts), because: .maxDisconnectTimeout, random: &random)
    return finish(followUps: followUps, random: &random)
  }

  /// Applies the rules of the queue: a gang that may not start yet, `max_running`, and reservations.
  private mutating func admit(_ decision: inout JobReconciler.Decision) {
    guard let job = job?.value else { return }
    let placing: [Int] = decision.groups.indices.filter { !decision.groups[$0].placements.isEmpty }

    // A probe looks for the nodes on which the gang will restart.
    var isHeldBack: Bool = decision.gangKeepsPosition && !isProbe
    if decision.gangKeepsPosition { blockedDescription = "waits for the gang to restart" }
    if let stops = decision.awaitedStops { blockedDescription = stops }

    if !placing.isEmpty, let limit = state.reachedLimit(of: job), let parent = job.parentKey {
      isHeldBack = true
      blockedDescription = "waits for another job of \"\(parent.id)\" to end (max_running = \(limit))"
      for index in placing {
        waits.add(.concurrencyLimit(parent: parent, limit: limit), to: decision.groups[index].name)
      }
    }

    if isHeldBack {
      for index in placing {
        queued[decision.groups[index].name] =
          decision.groups[index].placements.count + decision.groups[index].backlog.count
        decision.groups[index].placements = []
      }
    } else if isProbe, !job.isAllAtOnce {
      for index in placing {
        decision.groups[index].placements.removeSubrange(1...)
        decision.groups[index].backlog = 0..<0
      }
    } else {
      withholdReservations(
        whilePlacing: placing.compactMap { decision.groups[$0].groupIndex }.map { job.taskGroups[$0] })
    }
  }

  /// As many as three groups have.
  private static let mostOrdersOfGroups: Int = 6

  /// One group can take the only room that suits another, so those that found none go first in a few more attempts.
  private mutating func placeAllAtOnce(_ decision: JobReconciler.Decision, random: inout RandomBits) {
    let unplaced: SchedulingRun = self
    var groups: [GroupDecision] = decision.groups
    for _ in 0..<(groups.count <= 2 ? groups.count : Self.mostOrdersOfGroups) {
      self = unplaced
      for group in groups { place(group, deployment: decision.deployment, random: &random) }
      if failed.isEmpty { return }
      if failed[groups[0].name] != nil { break }
      groups = groups.filter { failed[$0.name] != nil } + groups.filter { failed[$0.name] == nil }
    }
    giveUp(decision, restoring: unplaced)
  }

  /// Either all of a job's placements are made or none (`all_at_once`): what was placed is taken back and waits with what
  /// found no room.
  private mutating func giveUp(_ decision: JobReconciler.Decision, restoring unplaced: SchedulingRun) {
    let (failed, eligibility, escapes) = (failed, classEligibility, escapesClasses)
    let found: Waits = waits
    let obstacle: WaitReason? = failed.keys.sorted().flatMap { found[$0] }.first(where: \.isOfPlacement)
    self = unplaced
    self.failed = failed
    waits = found
    classEligibility = eligibility
    escapesClasses = escapes
    for group in decision.groups where group.groupIndex != nil {
      queued[group.name] = group.placements.count
      guard !group.placements.isEmpty else { continue }
      if failed[group.name] == nil {
        // It would have room; the counts of the group that has none say why it waits.
        self.failed[group.name] = AllocMetric()
        if let obstacle { waits.add(obstacle, to: group.name) }
      }
      self.failed[group.name]?.coalescedFailures = group.placements.count - 1
      restateQuotaForGang(of: group.name)
    }
  }

  private mutating func place(_ group: GroupDecision, deployment: Deployment?, random: inout RandomBits) {
    guard let job, let groupIndex = group.groupIndex else { return }
    queued[group.name] = queued[group.name] ?? 0
    if group.placements.isEmpty || isProbe && !job.value.isAllAtOnce && !plan.placements.isEmpty { return }
    let isDeployed = deployment?.taskGroups[group.name] != nil
    // Requests of one version share what is known about the nodes.
    var others: [UInt64: (spec: Shared<Job>, requests: [PlacementRequest])] = [:]
    var own: [PlacementRequest] = []
    for request in group.placements {
      if let other = request.otherVersion {
        others[other.value.version ?? 0, default: (other, [])].requests.append(request)
      } else {
        own.append(request)
      }
    }
    // A canary must not take the place that a moving instance has just left for its own replacement.
    let hasCanary: Bool = own.contains(where: \.isCanary)
    if hasCanary { place(others, inGroup: group.name, random: &random) }

    for batch in batches(own, of: job.value.taskGroups[groupIndex]) {
      let backlog = batch.last?.nameIndex == own.last?.nameIndex ? group.backlog : 0..<0
      place(
        batch, then: backlog, of: job, groupIndex: groupIndex, isOtherVersion: false, isDeployed: isDeployed,
        random: &random)
    }

    if !hasCanary { place(others, inGroup: group.name, random: &random) }
  }

  private mutating func place(
    _ others: [UInt64: (spec: Shared<Job>, requests: [PlacementRequest])], inGroup name: String,
    random: inout RandomBits
  ) {
    for version in others.keys.sorted() {
      guard let (spec, requests) = others[version],
        let index = spec.value.taskGroups.firstIndex(where: { $0.name == name })
      else { continue }
      for batch in batches(requests, of: spec.value.taskGroups[index]) {
        place(batch, of: spec, groupIndex: index, isOtherVersion: true, isDeployed: false, random: &random)
      }
    }
  }

  /// Splits requests into those that have the same nodes to choose from.
  private func batches(_ requests: [PlacementRequest], of group: TaskGroup) -> [[PlacementRequest]] {
    func hasOwnNode(_ request: PlacementRequest) -> Bool {
      onlyNode(for: request, of: group) != nil || keptDisk(for: request, of: group) != nil
    }
    let targeted: [PlacementRequest] = requests.filter(hasOwnNode)
    guard !targeted.isEmpty else { return batchesByCSIVolumes(requests, of: group) }

    // Those that have no choice go first, so that no other takes their node.
    let others: [PlacementRequest] = requests.filter { !hasOwnNode($0) }
    return targeted.map { [$0] } + batchesByCSIVolumes(others, of: group)
  }

  private func onlyNode(for request: PlacementRequest, of group: TaskGroup) -> Identifier? {
    pinningDisk(for: request, of: group)?.nodeID ?? request.replacement?.targetNode
  }

  /// How many nodes an explanation of a placement shows.
  static var explainedNodes: Int { 5 }
  /// Up to so many placements are explained one by one; of more, the first one's explanation stands for all: an evaluation
  /// of a thousand would otherwise spend its time on explaining itself.
  static var explainedPlacements: Int { 4 }

  mutating func place(
    _ requests: [PlacementRequest], then backlog: Range<Int> = 0..<0, of spec: Shared<Job>, groupIndex: Int,
    isOtherVersion: Bool, isDeployed: Bool,
    random: inout RandomBits
  ) {
    let group = spec.value.taskGroups[groupIndex]
    if requests.isEmpty || shouldStop() { return }
    for request in state.disks.isEmpty ? [] : requests where !request.isCanary {
      let owner = instance(request.nameIndex, of: group)
      use.freeKeptDisk(of: owner, state)
    }

    var requirement = GroupRequirement(job: spec.value, group: group, state)
    requirement.stickyClaims = state.hostVolumeClaims(of: key).filter { $0.taskGroupName == group.name }
    let selection = NodeSelection(spec.value, columns)
    var candidates = selection.slots(columns)
    if let target = onlyNode(for: requests[0], of: group) { candidates.removeAll { columns.ids[Int($0)] != target } }
    if let allowed = requests[0].allowedNodes { candidates.removeAll { !allowed.contains(columns.ids[Int($0)]) } }
    let excluded = excludeByCSIVolumes(&candidates, for: requests[0], of: group)
    let total = requests.count + backlog.count
    let seed = random.next()
    let usesSpread = usesSpreadAlgorithm(spec.value)
    var ranking = GroupRanking(
      requirement, candidates: candidates, occupants: present.occupants(group: group.name), use: use,
      usesSpreadAlgorithm: usesSpread, seed: seed, placements: total)

    // A larger quota would not help a group that no node can take.
    let asksQuota: Bool = quota != nil && !ranking.suitableSlots.isEmpty

    var preemption: PreemptionRanking?
    var metric: Int?
    var hasFailed = false
    var hasShortage: Bool = false
    var identifiers = PlacementIdentifiers(count: total)
    var lastPlaced: Int?
    for position in 0..<total {
      if shouldStop() { return }

      let isListed = position < requests.count
      guard isListed || lastPlaced == position - 1 else { return fail(group.name, times: total - position) }
      let request =
        isListed
        ? requests[position] : PlacementRequest(.new, nameIndex: backlog.lowerBound + position - requests.count)

      let incumbent = incumbent(of: request)
      let vacated: [Int] = requirement.distinctProperties.isEmpty ? [] : slotsOfCopies(replacedBy: request, in: group)
      // What has failed once fails again, but for who may take the place that its predecessor leaves.
      // With volumes that have the allocations' numbers in their names, every number has nodes of its own.
      let hasOwnPlace: Bool = !vacated.isEmpty || incumbent.map { columns.isCandidate($0.slot) } == true
      if hasFailed, requirement.volumesPerAllocation.isEmpty, !hasOwnPlace {
        fail(group.name)
        continue
      }
      if asksQuota, waitsForQuota(request, of: group) { continue }
      let avoided = request.avoidedNodes.compactMap { columns.slot(of: $0) }
      let sticky =
        requirement.prefersPreviousNode ? nodeWithData(for: request, of: group).flatMap(columns.slot(of:)) : nil
      let explains = total <= Self.explainedPlacements || metric == nil
      ranking.countForProperties(-1, on: vacated, columns)
      // The search for victims has dropped the nodes that were closed until now.
      if !vacated.isEmpty { preemption = nil }
      let besideData = keptDisk(for: request, of: group).flatMap {
        ranking.choice(inheriting: $0, index: request.nameIndex, use: use, random: &random)
      }
      var chosen =
        besideData
        ?? ranking.choose(
          index: request.nameIndex, avoiding: avoided, replacing: incumbent, preferring: sticky,
          explaining: explains ? Self.explainedNodes : 0, use: use, random: &random)
      if chosen == nil, let move = request.replacement, move.targetNode != nil {
        cancelMove(of: move.old.value)
        continue
      }
      if chosen == nil, let priority = preemptionPriority(of: spec.value, replacing: request.previous?.value.id) {
        if preemption == nil {
          preemption = PreemptionRanking(
            NodePreemption(
              requirement: requirement, state: state, priority: priority, own: present, condemnedGangs: condemnedGangs),
            ranking: ranking, use: use, stopped: ending)
        }
        chosen = preemption?.choose(
          index: request.nameIndex, replacing: incumbent, explaining: explains ? Self.explainedNodes : 0,
          ranking: &ranking, use: use, stopped: ending, random: &random)
      }
      ranking.countForProperties(1, on: vacated, columns)
      guard let choice = chosen else {
        hasFailed = true
        fail(group.name)
        if !hasShortage {
          hasShortage = true

          // The distinct rules do not keep a replacement off its predecessor's node, so that node lacks something else.
          var others = present
          if let incumbent { others.remove(incumbent.allocation.id) }

          // Counted anew: earlier placements of this plan may be what exhausts a node now.
          var fresh = GroupRanking(
            requirement, candidates: candidates, occupants: others.occupants(group: group.name), use: use,
            usesSpreadAlgorithm: usesSpread, seed: seed, placements: 1)
          _ = fresh.choose(
            index: request.nameIndex, avoiding: [], replacing: nil, preferring: nil, explaining: 0, use: use,
            random: &random)
          let disk: InstanceDisk? = pinningDisk(for: request, of: group)
          let withoutDisk: [(slot: Int, reason: String)] = disk.map { nodes(without: $0, in: selection) } ?? []
          var metric = fresh.counts.adding(excluded + withoutDisk, columns).metric(columns, group)
          availability(selection, into: &metric)
          let shortage: Shortage = .init(job: spec.value, group: group, metric: metric)
          let ofDisk: WaitReason? = disk.map { .disk($0, shortage) }
          note(shortage, as: ofDisk ?? shortage.reason(lacksVolume: !excluded.isEmpty, state, columns))
          classEligibility.merge(fresh.feasibility.eligibility(columns)) { $0 || $1 }
          escapesClasses = escapesClasses || fresh.feasibility.escapesClasses
        }
        continue
      }
      // Only now are the models of its devices and the MHz of its cores known.
      if !choice.granted.grants.isEmpty, waitsForQuota(request, of: group, grants: choice.granted.grants) {
        hasFailed = true
        continue
      }
      if explains {
        var explained = ranking.counts.adding(excluded, columns).metric(columns, group)
        availability(selection, into: &explained)
        explained.scoreMetaData = choice.bestNodes
        if placementMetrics[group.name] == nil { placementMetrics[group.name] = explained }
        metric = plan.metrics.count
        plan.metrics.append(PlacementMetric(explained))
      }
      var placement = Placement()
      placement.id = identifiers.next(using: &random)
      placement.group = groupIndex
      placement.nameIndex = request.nameIndex
      placement.metric = metric
      if isOtherVersion { placement.jobVersion = spec.value.version }
      placement.previous = request.previous?.value.id ?? .none
      placement.canary = request.isCanary
      placement.rescheduleTracker = request.rescheduleTracker
      placement.outsideDeployment = !isDeployed
      placement.isStandby = request.replacement.map(prepares) == true

      // The old allocation runs until its standby is ready, and for good if that fails: no other instance may take its place yet.
      let staysCounted: Bool = placement.isStandby && requirement.keepsApart && incumbent?.slot != choice.slot
      if let replacement = request.replacement, !placement.isStandby {
        stop(replacement.old, replacement.stopReason)
      } else if let replacement = request.replacement, !staysCounted {
        present.remove(replacement.old.value.id)
      } else if request.cause == .rescheduled, let previous = request.previous {
        stop(previous, previous.value.desiredTransition.reschedule == true ? .rescheduleRequested : .rescheduled)
      }
      place(placement, group: group, choice: choice)
      lastPlaced = position
      claimCSIVolumes(of: group, index: request.nameIndex, slot: choice.slot)
      ranking.placed(choice, replacing: staysCounted ? nil : incumbent, use: use)
      preemption?.changed(choice.slot, ranking: ranking, use: use, stopped: ending)
    }
  }

  /// Where the instance that a request places is still counted: as its predecessor, or as an original that is disconnected.
  /// Only one copy stays in the end, so they do not count against it.
  private func slotsOfCopies(replacedBy request: PlacementRequest, in group: TaskGroup) -> [Int] {
    var copies: [Shared<StoredAllocation>] = request.isCanary ? [] : disconnected[request.nameIndex] ?? []
    if let previous = request.previous, !copies.contains(where: { $0 === previous }) { copies.append(previous) }

    return copies.filter { $0.value.groupName == group.name && present.contains($0.value.id) }
      .compactMap { columns.slot(of: $0.value.nodeID) }
  }

  /// Counts a placement as failed if it would exceed the quota.
  private mutating func waitsForQuota(
    _ request: PlacementRequest, of group: TaskGroup, grants: [String: TaskGrant] = [:]
  ) -> Bool {
    let replaces: Bool = request.cause == .replacing || request.cause == .rescheduled
    let previous = replaces ? request.previous : nil
    let owner = request.isCanary ? nil : instance(request.nameIndex, of: group)
    guard let shortage = quotaShortage(of: group, grants: grants, replacing: previous, for: owner) else {
      return false
    }

    fail(group.name)
    let reason: WaitReason = shortage.reason
    if !waits[group.name].contains(where: { $0.code == reason.code }) {
      waits.add(reason, to: group.name)
      failed[group.name, default: AllocMetric()].quotaExhausted += shortage.excess.map(\.metricText)
    }
    return true
  }

  /// The evaluation keeps the figures of a group's first failed search.
  private mutating func note(_ shortage: Shortage, as reason: WaitReason) {
    let name: String = shortage.group.name
    waits.add(reason, to: name)
    guard failed[name]?.lacksOnlyQuota != false else { return }

    var metric: AllocMetric = shortage.metric
    metric.coalescedFailures = failed[name]?.coalescedFailures ?? 0
    metric.quotaExhausted = failed[name]?.quotaExhausted ?? []
    failed[name] = metric
  }

  private mutating func fail(_ group: String, times: Int = 1) {
    failed[group]?.coalescedFailures += times
    queued[group, default: 0] += times
  }

  /// What the predecessor still holds: its replacement can have that on the same node, after its release. An allocation
  /// that is lost or has ended holds nothing.
  private func incumbent(of request: PlacementRequest) -> GroupRanking.Incumbent? {
    // A probe counts the room of batch work as free already.
    if isProbe, job?.value.type == .batch { return nil }
    guard request.cause == .replacing, let previous = request.previous?.value,
      previous.holdsResources, let slot = columns.slot(of: previous.nodeID)
    else { return nil }
    let isPreferred: Bool =
      request.replacement.map { $0.cause == .update && standbys.owesTry(toNodeOf: previous, version: version(of: $0)) }
      ?? false
    return GroupRanking.Incumbent(
      slot: slot, allocation: previous, isCounted: present.contains(previous.id), isPreferred: isPreferred)
  }
}

/// Whether nodes still meet what a job asks, for allocations that could go on running there under a new version.
final class NodeSuitability {
  private let job: Job?
  private let columns: NodeColumns
  private let selection: NodeSelection?
  private var feasibility: [String: ClassFeasibility] = [:]

  init(job: Job?, columns: NodeColumns) {
    self.job = job
    self.columns = columns
    selection = job.map { NodeSelection($0, columns) }
  }

  /// How good a node is for one of the group's allocations that it has already: how full it is, and the affinities.
  func score(group: TaskGroup, node: Identifier) -> Double {
    guard let job, let slot = columns.slot(of: node) else { return -.infinity }
    var known =
      feasibility[group.name]
      ?? ClassFeasibility(GroupRequirement(job: job, group: group), classes: columns.classes.count)
    defer { feasibility[group.name] = known }
    let affinity = known.affinity(class: Int(columns.computedClass[slot]), slot: slot, columns)
    func share(_ total: Int32, _ used: Int32) -> Double { total > 0 ? Double(total - used) / Double(total) : 1 }
    let fit = FitScore.binPack(
      freeCPU: share(columns.cpuTotal[slot], columns.cpuUsed[slot]),
      freeMemory: share(columns.memoryTotal[slot], columns.memoryUsed[slot]))
    return affinity == 0 ? fit / FitScore.maximum : (fit / FitScore.maximum + affinity) / 2
  }

  /// A node that takes no new allocations may keep those that it has.
  func suits(group: TaskGroup, node: Identifier) -> Bool {
    guard let job, let selection, let slot = columns.slot(of: node), let record = columns.nodes[slot] else {
      return false
    }
    guard selection.isInPool(slot, columns), selection.isInDatacenter(slot, columns) else { return false }
    var known =
      feasibility[group.name]
      ?? ClassFeasibility(GroupRequirement(job: job, group: group), classes: columns.classes.count)
    defer { feasibility[group.name] = known }
    return known.letsStay(class: Int(columns.computedClass[slot]), node: record.value, columns)
  }
}
