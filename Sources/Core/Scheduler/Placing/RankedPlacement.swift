import Codec
import Model
import Reconciler
import State

/// Service and batch jobs: each allocation goes to the best node.
extension SchedulingRun {
  mutating func placeByRank(_ wanted: [PlacementOrder], mayReplace: Bool, random: inout RandomBits) {
    guard let job = job?.value else { return }
    let orders = admit(wanted, of: job)
    guard !orders.isEmpty else { return }

    let groups = orders.compactMap(\.requests.first).map { $0.job.value.taskGroups[$0.groupIndex] }
    withholdReservations(whilePlacing: mayReplace ? job.taskGroups : groups)

    for request in orders.lazy.flatMap(\.requests) {
      // An allocation that moves does not count against its own replacement, unless it has to be kept apart from others.
      guard request.inherits, !request.isUpdate, let old = request.previous?.value, !old.isKeptApart else { continue }
      present.remove(old)
    }

    if job.isAllAtOnce {
      sparingVictims { $0.placeAllAtOnce(orders, random: &random) }
    } else {
      sparingVictims { run in for order in orders { run.place(order, random: &random) } }
    }
  }

  /// Applies the rules of the queue: a gang that may not start yet, and `max_running`.
  /// - Returns: the orders to search nodes for.
  private mutating func admit(_ orders: [PlacementOrder], of job: Job) -> [PlacementOrder] {
    // A probe looks for the nodes on which the gang will restart.
    var isHeldBack: Bool = orders[0].delay != nil && !isProbe
    if let limit = state.reachedLimit(of: job), let parent = job.parentKey {
      isHeldBack = true
      blockedDescription = "waits for another job of \"\(parent.id)\" to end (max_running = \(limit))"
      for order in orders { waits.add(.concurrencyLimit(parent: parent, limit: limit), to: order.group) }
    }

    if isHeldBack {
      for order in orders { queued[order.group, default: 0] += order.requests.count + order.backlog.count }
      return []
    }
    guard isProbe, !job.isAllAtOnce else { return orders }
    return orders.map { PlacementOrder(group: $0.group, requests: [$0.requests[0]]) }
  }

  /// As many as three groups have.
  private static let mostOrdersOfGroups: Int = 6

  /// One group can take the only room that suits another, so those that found none go first in a few more attempts.
  private mutating func placeAllAtOnce(_ orders: [PlacementOrder], random: inout RandomBits) {
    let unplaced: SchedulingRun = self
    var groups: [PlacementOrder] = orders

    for _ in 0..<(groups.count <= 2 ? groups.count : Self.mostOrdersOfGroups) {
      self = unplaced
      for order in groups { place(order, random: &random) }
      if queued == unplaced.queued { return }

      if failed[groups[0].group] != nil { break }
      groups = groups.filter { failed[$0.group] != nil } + groups.filter { failed[$0.group] == nil }
    }
    giveUp(orders, restoring: unplaced)
  }

  /// Either all of a job's placements are made or none (`all_at_once`): what was placed is taken back and waits with what
  /// found no room.
  private mutating func giveUp(_ orders: [PlacementOrder], restoring unplaced: SchedulingRun) {
    let failed = self.failed
    let eligibility = classEligibility
    let escapes = escapesClasses
    let found: Waits = waits
    let obstacle: WaitReason? = failed.keys.sorted().flatMap { found[$0] }.first(where: \.isOfPlacement)

    self = unplaced
    self.failed = failed
    waits = found
    classEligibility = eligibility
    escapesClasses = escapes

    for order in orders {
      queued[order.group, default: 0] += order.requests.count
      if failed[order.group] == nil {
        // It would have room; the counts of the group that has none say why it waits.
        self.failed[order.group] = AllocMetric()
        if let obstacle { waits.add(obstacle, to: order.group) }
      }
      self.failed[order.group]?.coalescedFailures = queued[order.group, default: 0] - 1
      restateQuotaForGang(of: order.group)
    }
  }

  /// Requests of one version share what is known about the nodes. Canaries choose last.
  private mutating func place(_ order: PlacementOrder, random: inout RandomBits) {
    if isProbe, job?.value.isAllAtOnce != true, !plan.placements.isEmpty { return }

    let alike = Dictionary(grouping: order.requests) { $0.isCanary ? .max : $0.job.value.version ?? 0 }
    for (_, requests) in alike.sorted(by: { $0.key < $1.key }) {
      for batch in batches(requests, of: requests[0].job.value.taskGroups[requests[0].groupIndex]) {
        let backlog = batch.last?.place == order.requests.last?.place ? order.backlog : 0..<0
        place(batch, then: backlog, in: order.group, random: &random)
      }
    }
  }

  /// Splits requests into those that have the same nodes to choose from.
  private func batches(_ requests: [PlacementRequest], of group: TaskGroup) -> [[PlacementRequest]] {
    func hasOwnNode(_ request: PlacementRequest) -> Bool {
      onlyNode(for: request, of: group) != nil || request.allowedNodes != nil
        || keptDisk(for: request, of: group) != nil
        || !state.bindingClaims(of: key, group: group, index: request.nameIndex).isEmpty
    }
    let targeted: [PlacementRequest] = requests.filter(hasOwnNode)
    guard !targeted.isEmpty else { return batchesByCSIVolumes(requests, of: group) }

    // Those that have no choice go first, so that no other takes their node.
    let others: [PlacementRequest] = requests.filter { !hasOwnNode($0) }
    return targeted.map { [$0] } + batchesByCSIVolumes(others, of: group)
  }

  private func onlyNode(for request: PlacementRequest, of group: TaskGroup) -> Identifier? {
    pinningDisk(for: request, of: group)?.nodeID
  }

  /// How many nodes an explanation of a placement shows.
  static var explainedNodes: Int { 5 }
  /// Up to so many placements are explained one by one; of more, the first one's explanation stands for all: an evaluation
  /// of a thousand would otherwise spend its time on explaining itself.
  static var explainedPlacements: Int { 4 }

  /// - Parameters:
  ///   - requests: of one group of one version.
  ///   - name: what the target calls that group.
  mutating func place(
    _ requests: [PlacementRequest], then backlog: Range<Int> = 0..<0, in name: String, random: inout RandomBits
  ) {
    guard let first = requests.first, !shouldStop() else { return }
    let spec = first.job
    let group = spec.value.taskGroups[first.groupIndex]

    for request in state.disks.isEmpty ? [] : requests where !request.isCanary {
      let owner = instance(request.nameIndex, of: group)
      use.freeKeptDisk(of: owner, state)
    }

    var requirement = GroupRequirement(job: spec.value, group: group, state)
    requirement.respectClaims(of: key, state)
    let selection = NodeSelection(spec.value, columns)
    var candidates = selection.slots(columns)
    if let target = onlyNode(for: requests[0], of: group) { candidates.removeAll { columns.ids[Int($0)] != target } }
    if let allowed = requests[0].allowedNodes { candidates.removeAll { !allowed.contains(columns.ids[Int($0)]) } }
    let unclaimed = excludeByClaims(&candidates, for: requests[0], of: group)
    let doubted = excludeByDoubts(&candidates, for: requests, of: group)
    let withoutVolume = unclaimed.nodes + doubted + excludeByCSIVolumes(&candidates, for: requests[0], of: group)
    let owners = absentOwners(before: first, of: group, named: name)
    let ownersSlots = owners.keys.compactMap { columns.slot(of: $0) }.sorted()
    let excluded = withoutVolume + excludeByPorts(&candidates, of: owners, requirement.network)
    let total = requests.count + backlog.count
    let seed = random.next()
    let usesSpread = usesSpreadAlgorithm(spec.value)
    var ranking = GroupRanking(
      requirement, candidates: candidates, occupants: present.occupants(group: name, and: owners), use: use,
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
      guard isListed || lastPlaced == position - 1 else { return fail(name, times: total - position) }
      var request = requests[min(position, requests.count - 1)]
      if !isListed { request.place.index = backlog.lowerBound + position - requests.count }
      let incumbent = incumbent(of: request)
      let vacated: [Int] = requirement.distinctProperties.isEmpty ? [] : slotsOfCopies(replacedBy: request)
      // What has failed once fails again, but for who may take the place that its predecessor leaves.
      // With volumes that have the allocations' numbers in their names, every number has nodes of its own.
      let hasOwnPlace: Bool = !vacated.isEmpty || incumbent.map { columns.isCandidate($0.slot) } == true
      if hasFailed, requirement.volumesPerAllocation.isEmpty, !hasOwnPlace {
        fail(name)
        continue
      }
      if asksQuota, waitsForQuota(request, in: name, of: group) { continue }
      let avoided = request.avoidedNodes.compactMap { columns.slot(of: $0) } + ownersSlots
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
      if chosen == nil, request.isOptional {
        ranking.countForProperties(1, on: vacated, columns)
        continue
      }

      if chosen == nil, let priority = preemptionPriority(of: spec.value, replacing: request.previous?.value.id) {
        if preemption == nil {
          preemption = PreemptionRanking(
            NodePreemption(
              requirement: requirement, state: state, priority: priority, own: present, condemnedGangs: condemnedGangs),
            ranking: ranking, use: use, stopped: ending, losses: serviceLosses)
        }
        chosen = preemption?.choose(
          index: request.nameIndex, replacing: incumbent, explaining: explains ? Self.explainedNodes : 0,
          ranking: &ranking, use: use, stopped: ending, random: &random)
      }
      ranking.countForProperties(1, on: vacated, columns)
      guard let choice = chosen else {
        hasFailed = true
        fail(name)
        if !hasShortage {
          hasShortage = true

          // The distinct rules do not keep a replacement off its predecessor's node, so that node lacks something else.
          var others = present
          if let incumbent { others.remove(incumbent.allocation) }

          // Counted anew: earlier placements of this plan may be what exhausts a node now.
          var fresh = GroupRanking(
            requirement, candidates: candidates, occupants: others.occupants(group: name, and: owners), use: use,
            usesSpreadAlgorithm: usesSpread, seed: seed, placements: 1)
          _ = fresh.choose(
            index: request.nameIndex, avoiding: [], replacing: nil, preferring: nil, explaining: 0, use: use,
            random: &random)
          let disk: InstanceDisk? = pinningDisk(for: request, of: group)
          let withoutDisk: [(slot: Int, reason: String)] = disk.map { nodes(without: $0, in: selection) } ?? []
          var metric = fresh.counts.adding(excluded + withoutDisk, columns).metric(columns, group)
          availability(selection, into: &metric)
          var shortage: Shortage = .init(job: spec.value, group: group, metric: metric)
          shortage.claim = unclaimed.claim
          let ofDisk: WaitReason? = disk.map { .disk($0, shortage) }
          note(shortage, in: name, as: ofDisk ?? shortage.reason(lacksVolume: !withoutVolume.isEmpty, state, columns))
          classEligibility.merge(fresh.feasibility.eligibility(columns)) { $0 || $1 }
          escapesClasses = escapesClasses || fresh.feasibility.escapesClasses
        }
        continue
      }
      // Only now are the models of its devices and the MHz of its cores known.
      if !choice.granted.grants.isEmpty, waitsForQuota(request, in: name, of: group, grants: choice.granted.grants) {
        hasFailed = true
        continue
      }
      if explains {
        var explained = ranking.counts.adding(excluded, columns).metric(columns, group)
        availability(selection, into: &explained)
        explained.scoreMetaData = choice.bestNodes
        if placementMetrics[name] == nil { placementMetrics[name] = explained }
        metric = plan.metrics.count
        plan.metrics.append(PlacementMetric(explained))
      }
      // The old allocation runs until its standby is ready, and for good if that fails: no other instance may take its place yet.
      let staysCounted: Bool = request.isStandby && requirement.keepsApart && incumbent?.slot != choice.slot
      if request.isStandby, !staysCounted, let old = request.previous?.value { present.remove(old) }

      var placement = Placement()
      placement.id = identifiers.next(using: &random)
      placement.metric = metric
      place(placement, for: request, in: name, group: group, choice: choice)
      lastPlaced = position
      claimCSIVolumes(of: group, index: request.nameIndex, slot: choice.slot)
      ranking.placed(choice, replacing: staysCounted ? nil : incumbent, use: use)
      preemption?.changed(choice.slot, ranking: ranking, use: use, stopped: ending)
    }
  }

  /// Where the instance that a request places is still counted: as its predecessor, or as an original that is disconnected.
  /// Only one copy stays in the end, so they do not count against it.
  private func slotsOfCopies(replacedBy request: PlacementRequest) -> [Int] {
    var copies: [Shared<StoredAllocation>] = request.ignoredCopies
    if let previous = request.previous, !copies.contains(where: { $0 === previous }) { copies.append(previous) }
    return copies.filter { present.contains($0.value.id) }.compactMap { columns.slot(of: $0.value.nodeID) }
  }

  /// Counts a placement as failed if it would exceed the quota.
  private mutating func waitsForQuota(
    _ request: PlacementRequest, in name: String, of group: TaskGroup, grants: [String: TaskGrant] = [:]
  ) -> Bool {
    let previous = request.inherits || request.stopReason != nil ? request.previous : nil
    let owner = request.isCanary ? nil : instance(request.nameIndex, of: group)
    guard let shortage = quotaShortage(of: group, grants: grants, replacing: previous, for: owner) else {
      return false
    }

    fail(name)
    let reason: WaitReason = shortage.reason
    if !waits[name].contains(where: { $0.code == reason.code }) {
      waits.add(reason, to: name)
      failed[name, default: AllocMetric()].quotaExhausted += shortage.excess.map(\.metricText)
    }
    return true
  }

  /// The evaluation keeps the figures of a group's first failed search.
  private mutating func note(_ shortage: Shortage, in name: String, as reason: WaitReason) {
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
    guard let previous = inheritance(of: request), let slot = columns.slot(of: previous.nodeID) else { return nil }
    return GroupRanking.Incumbent(
      slot: slot, allocation: previous, isCounted: present.contains(previous.id),
      isPreferred: request.prefersPreviousNode)
  }
}
