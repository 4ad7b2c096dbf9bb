import Codec
import Model
import Reconciler
import State

/// Places one group of a system or sysbatch job on the nodes that it is asked to, and counts why some cannot take it.
struct NodePlacement {
  private let name: String
  private var counts: FilterCounts = .init()
  private var powers: PowerCache = .init()
  /// By version.
  private var requirements: [UInt64?: GroupRequirement] = [:]
  private var doubtedNodes: [UInt64?: Set<Identifier>] = [:]
  /// The plan's placements that are of this group. They get their metric when all counts are known.
  private var placed: [Int] = []
  /// The nodes that lack capacity or a volume, with what was to run there.
  private var waiting: [(slot: Int, request: PlacementRequest, lacksVolume: Bool)] = []
  /// Sysbatch runs that were cut short, and that another node with the same distinct values may make up for.
  private var cutShort: [StoredAllocation]?
  private(set) var quotaShortage: QuotaShortage?
  /// Whether `distinct_hosts` or `distinct_property` has kept the group off a node.
  private(set) var hasMetDistinctRule: Bool = false

  init(of name: String) { self.name = name }

  mutating func place(_ request: PlacementRequest, _ run: inout SchedulingRun, _ random: inout RandomBits) {
    let columns = run.columns
    guard !run.shouldStop(), let slot = columns.slot(of: request.place.node), columns.isCandidate(slot),
      let node = columns.nodes[slot]
    else { return }

    let job = request.job.value
    let requirement =
      requirements[job.version] ?? GroupRequirement(job: job, group: job.taskGroups[request.groupIndex], run.state)
    requirements[job.version] = requirement
    let group = requirement.group
    counts.evaluated += 1

    func ruleOut(_ reason: String) {
      counts.filter(reason, slot, columns)
      run.answers[name, default: PlacementAnswer()].ruledOut.insert(request.place)
    }

    // A replacement keeps its predecessor's place. But that a failed allocation holds it says nothing about another version's rules.
    let place = DistinctPlaces.Place(group: group.name, index: request.nameIndex, node: node.value.id)
    let isRestored = job.version != run.plan.jobVersion
    if requirement.keepsApart, !request.inherits || isRestored, request.stopReason == nil, !request.isStandby,
      let reason = isRestored
        ? run.distinctPlaces?.conflict(at: place, on: node.value, under: requirement)
        : run.distinctPlaces?.obstacle(to: place, on: node.value, under: requirement)
    {
      hasMetDistinctRule = true
      return ruleOut(reason)
    }

    let doubted = doubtedNodes[job.version] ?? run.nodesWithDoubtedVolumes(of: group, index: request.nameIndex)
    doubtedNodes[job.version] = doubted
    if doubted.contains(node.value.id) {
      counts.exhaust(SchedulingRun.doubtedVolume, slot)
      return waiting.append((slot, request, lacksVolume: true))
    }

    let predecessor = request.inherits ? request.previous : nil
    if let volumes = run.csiFeasibility(of: group, index: request.nameIndex, replacing: predecessor?.value.id),
      let obstacle = volumes.obstacles(on: node.value).first ?? volumes.obstacles.first
    {
      guard !obstacle.rulesNodeOut else { return ruleOut(obstacle.reason) }
      counts.exhaust(obstacle.reason, slot)
      return waiting.append((slot, request, lacksVolume: true))
    }

    let owner = run.state.disks.isEmpty ? nil : run.instance(request.nameIndex, of: group, on: node.value.id)
    if let owner { run.use.freeKeptDisk(of: owner, run.state) }

    let held = run.inheritance(of: request)
    guard let (choice, free) = room(on: slot, for: requirement, of: job, replacing: held, run, &random) else {
      return waiting.append((slot, request, lacksVolume: false))
    }
    if let shortage = run.quotaShortage(of: group, grants: choice.granted.grants, replacing: predecessor, for: owner) {
      quotaShortage = shortage
      return counts.exhaust("quota", slot)
    }

    var placement = Placement()
    placement.id = Identifier(using: &random)
    if request.previous == nil { placement.previous = takeRunCutShort(for: node.value, requirement, run) ?? .none }
    placement.nodeScore = score(choice.demand, on: slot, free: free, spreads: run.usesSpreadAlgorithm(job), columns)

    placed.append(run.plan.placements.count)
    run.place(placement, for: request, in: name, group: group, choice: choice)
    run.distinctPlaces?.hold(place, on: node)
    run.claimCSIVolumes(of: group, index: request.nameIndex, slot: slot)
  }

  /// What the group gets on a node, if need be by preemption. Otherwise counts what the node lacks.
  private mutating func room(
    on slot: Int, for requirement: GroupRequirement, of job: Job, replacing held: StoredAllocation?,
    _ run: SchedulingRun, _ random: inout RandomBits
  ) -> (choice: GroupRanking.Choice, free: NodeUse.Free)? {
    guard let node = run.columns.nodes[slot]?.value else { return nil }
    let (demand, free) = requirement.fit(on: slot, replacing: held, run.use)
    var choice = GroupRanking.Choice(slot: slot, score: 0, demand: demand, takenOver: held?.demand)
    choice.startsAfter = held.map { [$0.id] } ?? []

    let dimension = free.lacking(demand)
    var obstacle = dimension?.text
    if obstacle == nil, requirement.asksNamedThings {
      var holdings = run.use.holdings(slot)
      if let held { holdings.give(held) }
      do throws(PortAssignment.Obstacle) {
        choice.granted = try requirement.grant(
          on: node, cores: run.columns.cores[slot], index: 0, from: &holdings, random: &random)
        if let held { holdings.take(held) }
        choice.holdings = holdings
      } catch {
        obstacle = error.text
      }
    }
    guard let obstacle else { return (choice, free) }

    if let preempting = preempting(on: slot, for: requirement, of: job, replacing: held?.id, run, &random) {
      return (preempting, run.use.free(slot, without: run.stopped.union(preempting.startsAfter)))
    }

    if let dimension {
      counts.exhausted[dimension.rawValue] += 1
      counts.exhaustedSlots.append(Int32(slot))
    } else {
      counts.exhaust(obstacle, slot)
    }
    return nil
  }

  /// The choice of a node on which allocations of lower priority make room; nil where that is switched off or not enough.
  private func preempting(
    on slot: Int, for requirement: GroupRequirement, of job: Job, replacing incumbent: Identifier?,
    _ run: SchedulingRun, _ random: inout RandomBits
  ) -> GroupRanking.Choice? {
    guard let priority = run.preemptionPriority(of: job, replacing: incumbent) else { return nil }

    // The predecessor ends, too.
    let stopped = incumbent.map { run.ending.union([$0]) } ?? run.ending
    var preemption = NodePreemption(
      requirement: requirement, state: run.state, priority: priority, own: run.present,
      condemnedGangs: run.condemnedGangs)
    guard let solution = preemption.solve(slot, use: run.use, stopped: stopped, losses: run.serviceLosses) else {
      return nil
    }
    return preemption.choice(slot, solution, index: 0, use: run.use, stopped: stopped, random: &random)
  }

  /// The run on another node whose work a placement on this one does.
  private mutating func takeRunCutShort(for node: Node, _ requirement: GroupRequirement, _ run: SchedulingRun)
    -> Identifier?
  {
    guard let job = run.job?.value, job.type == .sysbatch, !requirement.distinctProperties.isEmpty else { return nil }
    if cutShort == nil {
      cutShort = run.state.allocations(ofJob: run.key).map(\.value).filter { last in
        let isOver = last.wasInterrupted || last.isServerTerminal || run.stopped.contains(last.id)
        return isOver && last.groupName == name && last.runs(job) && !last.hasSucceeded && last.nextAllocation.isNone
          && last.desiredTransition.migrateDisablePlacement != true
      }
    }

    let properties = requirement.distinctProperties.map { Operand($0.text) }
    let position = cutShort?.firstIndex { last in
      guard last.nodeID != node.id, let other = run.state.node(last.nodeID)?.value else { return false }
      return properties.allSatisfy { $0.value(on: other) == $0.value(on: node) }
    }
    return position.flatMap { cutShort?.remove(at: $0).id }
  }

  /// How full the placement makes its node, in millionths. Nothing is chosen by it: `alloc status -verbose` shows it.
  private mutating func score(_ demand: Demand, on slot: Int, free: NodeUse.Free, spreads: Bool, _ columns: NodeColumns)
    -> Int
  {
    let cpu = powers.tenTo(free: free.cpu - demand.cpu, of: columns.cpuTotal[slot])
    let memory = powers.tenTo(free: free.memory - demand.memory, of: columns.memoryTotal[slot])
    return Int((FitScore.share(cpu: cpu, memory: memory, usesSpread: spreads) * 1e6).rounded())
  }

  // MARK: Reporting

  /// Enters the figures and the wait reasons into the plan.
  mutating func finish(
    _ group: TaskGroup, of job: Job, _ outcome: Reconciler.Outcome.Group, _ suitability: NodeSuitability,
    _ run: inout SchedulingRun
  ) {
    let columns = run.columns
    dropNeedlessWaits(withdrawn: outcome.withdrawnRequests, &run)

    // Counting all nodes is for those who ask why some lack the group. A node that joins must not pay for it.
    let explains = outcome.isNewTarget || outcome.runsNowhere || !counts.exhaustedSlots.isEmpty
    guard explains || !placed.isEmpty else { return }
    for slot in explains ? suitability.candidates : [] {
      guard let reason = suitability.failedConstraint(of: group, on: slot) else { continue }
      counts.evaluated += 1
      counts.filter(reason, slot, columns)
    }

    var metric = counts.metric(columns, group)
    if explains { run.availability(NodeSelection(job, columns), into: &metric) }
    addWaits(metric, to: &run)
    if outcome.runsNowhere, run.waits[name].isEmpty {
      let shortage = Shortage(job: job, group: group, metric: metric, nodes: [])
      run.waits.add(shortage.reasonWithoutFeasibleNode(among: 0..<columns.count, run.state, columns), to: name)
    }

    if !placed.isEmpty {
      for index in placed { run.plan.placements[index].metric = run.plan.metrics.count }
      run.plan.metrics.append(PlacementMetric(metric))
    }

    run.queued[name] = counts.exhaustedSlots.count
    guard !counts.exhaustedSlots.isEmpty else { return run.placementMetrics[name] = metric }

    metric.coalescedFailures = counts.exhaustedSlots.count - 1
    metric.quotaExhausted = quotaShortage?.excess.map(\.metricText) ?? []
    run.failed[name] = metric
    guard let feasibility = suitability.feasibility(of: group) else { return }
    run.classEligibility.merge(feasibility.eligibility(columns)) { $0 || $1 }
    run.escapesClasses = run.escapesClasses || feasibility.escapesClasses
  }

  /// Nothing waits for a full node once another with the same value has taken the instance, or its restart has been given up.
  private mutating func dropNeedlessWaits(withdrawn: Int, _ run: inout SchedulingRun) {
    let cancelled = withdrawn == 0 ? [] : Set(run.plan.changes.lazy.filter(\.cancelsMigration).map(\.id))
    var needless: Set<Int> = []
    for (slot, request, _) in waiting {
      if request.previous.map({ cancelled.contains($0.value.id) }) == true { needless.insert(slot) }
    }

    for slot in run.distinctPlaces == nil ? [] : counts.exhaustedSlots.map(Int.init) {
      guard let requirement = requirements[run.plan.jobVersion], let node = run.columns.nodes[slot]?.value else {
        continue
      }
      let place = DistinctPlaces.Place(group: name, index: 0, node: node.id)
      let isNew = !waiting.contains { $0.slot == slot && $0.request.inherits }
      if isNew, run.distinctPlaces?.obstacle(to: place, on: node, under: requirement) != nil { needless.insert(slot) }
    }
    counts.exhaustedSlots.removeAll { needless.contains(Int($0)) }
  }

  private func addWaits(_ metric: AllocMetric, to run: inout SchedulingRun) {
    let exhausted = Set(counts.exhaustedSlots.map(Int.init))
    if let quotaShortage, !exhausted.isEmpty { run.waits.add(quotaShortage.reason, to: name) }

    let byVersion = Dictionary(grouping: waiting.filter { exhausted.contains($0.slot) }) {
      $0.request.job.value.version ?? 0
    }
    for (_, nodes) in byVersion.sorted(by: { $0.key > $1.key }) {
      let job = nodes[0].request.job.value
      let position = nodes[0].request.groupIndex
      let ids = Set(nodes.map(\.request.place.node))
      let shortage = Shortage(job: job, group: job.taskGroups[position], metric: metric, nodes: ids)
      run.waits.add(nodes.allSatisfy(\.lacksVolume) ? .volume(shortage) : .resources(shortage), to: name)
    }
  }
}
