import Codec
import Model
import State

/// Gives nodes their allocations.
extension NodePass {
  /// Places the group on the nodes that lack it. The canaries that this uses up are taken from the step.
  mutating func fill(
    besides occupied: Set<Int>, _ step: inout SystemRollout.Step, _ plan: inout SchedulingRun,
    _ random: inout RandomBits
  ) {
    // In the order of the nodes' ids: slots depend on who registered first.
    let ids: [Identifier] = plan.columns.ids
    var empty: [Int] = selection.slots(plan.columns, among: scope).map(Int.init).filter { !occupied.contains($0) }
    empty.sort { ids[$0] < ids[$1] }

    // Rule 4: a node that an earlier candidate has broken gets the canary. It uses the budget, so no other node could.
    for slot in empty where step.areCanaries && step.replacements > 0 && isBroken(slot) {
      guard allowedNodes == nil, suits(slot, plan.columns), distinctObstacle(on: slot, &plan) == nil else { continue }

      counts.evaluated += 1
      empty.removeAll { $0 == slot }
      guard place(on: slot, replacing: nil, isCanary: true, &plan, &random) else { continue }

      step.replacements -= 1
      updates.place += 1
      outcome.nodes += 1
    }

    // Where too few of its nodes stay, the version proves itself on those that it moves to.
    let canaries: Int = step.areCanaries ? step.replacements - outcome.outdated : 0
    fill(empty, canaries: canaries, step, &plan, &random)
  }

  /// Whether an earlier version has failed on a node that the rollout does not leave out.
  func isBroken(_ slot: Int) -> Bool {
    guard let last = before[slot]?.value, !leftOut.contains(slot) else { return false }
    return last.clientStatus == .failed && !last.isServerTerminal && !last.runs(job)
  }

  /// Places the group on a node whose allocation this plan stops. Left empty until the next evaluation, the node would not
  /// count against the disruption budget.
  mutating func refill(
    _ slot: Int, _ step: SystemRollout.Step, _ plan: inout SchedulingRun, _ random: inout RandomBits
  ) {
    guard !closed.contains(slot) else { return }

    if !leftOut.contains(slot) { outcome.nodes -= 1 }
    fill([slot], canaries: 0, step, &plan, &random)
  }

  /// - Parameter canaries: how many of these nodes may get a canary although they have no allocation to replace.
  private mutating func fill(
    _ slots: [Int], canaries: Int, _ step: SystemRollout.Step, _ plan: inout SchedulingRun, _ random: inout RandomBits
  ) {
    let columns: NodeColumns = plan.columns
    var newCanaries: Int = canaries
    var others: [UInt64: (spec: Job, slots: [Int])] = [:]

    for slot in slots {
      if plan.shouldStop() { break }
      if allowedNodes?.contains(columns.ids[slot]) == false { continue }

      let isNewCanary: Bool = newCanaries > 0 && !excluded.records.isEmpty && !leftOut.contains(slot)
      counts.evaluated += 1
      if let reason = failedConstraint(on: slot, columns) {
        counts.filter(reason, slot, columns)
        continue
      }
      if let reason = distinctObstacle(on: slot, &plan) {
        excluded.hasMetDistinctRule = true
        counts.filter(reason, slot, columns)
        continue
      }
      // Only now: where the present version doesn't suit, an earlier one would be stopped again.
      if !isNewCanary, let earlier = earlierVersion(for: slot, step, columns) {
        others[earlier.version ?? 0, default: (earlier, [])].slots.append(slot)
        continue
      }
      let isCanary: Bool = isNewCanary || step.needsCanary(after: before[slot]?.value)
      if place(on: slot, replacing: nil, isCanary: isCanary, &plan, &random) {
        if isCanary { newCanaries -= 1 }
        updates.place += 1
        if !leftOut.contains(slot) { outcome.nodes += 1 }
      }
    }
    for (_, other) in others.sorted(by: { $0.key < $1.key }) { resume(other.spec, on: other.slots, &plan, &random) }
  }

  /// Nil if the node gets the current version. A deployment that runs tries its own allocations again, but adds no canary
  /// beyond its number: draining one node after the other would otherwise promote the version.
  private func earlierVersion(for slot: Int, _ step: SystemRollout.Step, _ columns: NodeColumns) -> Job? {
    let last: StoredAllocation? = before[slot]?.value
    if let last, last.runs(job), rollout?.isHalted != true, !step.hasMadeUp(for: last) { return nil }

    let instance = Instance(group: group.name, index: nameIndex, node: columns.ids[slot])
    return versions?.choice(for: instance, after: last).version?.value
  }

  private func waitForDeployment(_ plan: inout SchedulingRun) {
    plan.waits.add(.deployment(.init(rollout?.deployment)), to: group.name)
  }

  /// Begins an earlier version of the group on these nodes.
  private mutating func resume(
    _ spec: Job, on slots: [Int], _ plan: inout SchedulingRun, _ random: inout RandomBits
  ) {
    guard let index = spec.taskGroups.firstIndex(where: { $0.name == group.name }) else {
      return assertionFailure("a restored version has the group")
    }
    var pass = NodePass(job: spec, group: spec.taskGroups[index], groupIndex: index, deployment: nil, run: plan)
    pass.counts = counts
    pass.updates = updates
    var delayed: Set<Int> = []
    for slot in slots where distinctObstacle(on: slot, &plan) == nil {
      guard pass.suits(slot, plan.columns), pass.keepsDistinctRules(on: slot, &plan) else {
        waitForDeployment(&plan)
        continue
      }
      if let last = before[slot], !last.value.isServerTerminal, last.value.isClientTerminal,
        last.value.clientStatus != .lost
      {
        pass.retry(last, &delayed, &plan)
      }
      if delayed.contains(slot) {
        if !leftOut.contains(slot) { outcome.nodes += 1 }
      } else if pass.place(on: slot, replacing: nil, &plan, &random) {
        pass.updates.place += 1
        if !leftOut.contains(slot) { outcome.nodes += 1 }
      }
    }
    counts = pass.counts
    updates = pass.updates
    placed += pass.placed
    quotaShortage = quotaShortage ?? pass.quotaShortage
    waiting += pass.waiting
    resumed.append((spec, pass.group))
    self.delayed += pass.delayed
  }

  /// The failed allocation that is being replaced holds its place, but only under the current version's rules.
  private func keepsDistinctRules(on slot: Int, _ plan: inout SchedulingRun) -> Bool {
    guard requirement.keepsApart, let node = plan.columns.nodes[slot]?.value else { return true }
    return plan.distinctPlaces?.conflict(at: distinctPlace(on: node), on: node, under: requirement) == nil
  }

  /// Places the group's allocation on a node where it fits; otherwise counts why it doesn't.
  @discardableResult
  mutating func place(
    on slot: Int, replacing replacement: Replacement?, isCanary: Bool = false, _ plan: inout SchedulingRun,
    _ random: inout RandomBits
  ) -> Bool {
    let incumbent: Shared<StoredAllocation>? = replacement?.old
    let columns = plan.columns
    guard columns.isCandidate(slot), let node = columns.nodes[slot] else { return false }
    if let volumes = plan.csiFeasibility(of: group, index: nameIndex, replacing: incumbent?.value.id),
      let obstacle = volumes.obstacles(on: node.value).first ?? volumes.obstacles.first
    {
      if obstacle.rulesNodeOut {
        counts.filter(obstacle.reason, slot, columns)
      } else {
        counts.exhaust(obstacle.reason, slot)
        waiting.append((slot, job.version, lacksVolume: true))
      }
      return false
    }
    let held = incumbent.flatMap { $0.value.holdsResources ? $0.value : nil }
    let owner = plan.state.disks.isEmpty ? nil : plan.instance(nameIndex, of: group, on: node.value.id)
    if let owner { plan.use.freeKeptDisk(of: owner, plan.state) }
    let fit = requirement.fit(on: slot, replacing: held, plan.use)
    let demand = fit.demand
    var choice = GroupRanking.Choice(slot: slot, score: 0, demand: demand, takenOver: held?.demand)
    choice.startsAfter = held.map { [$0.id] } ?? []
    var obstacle: (dimension: Dimension?, text: String)?
    var free = fit.free
    if let dimension = free.lacking(demand) {
      obstacle = (dimension, dimension.text)
    } else if requirement.asksNamedThings {
      var holdings = plan.use.holdings(slot)
      if let held { holdings.give(held) }
      do throws(PortAssignment.Obstacle) {
        choice.granted = try requirement.grant(
          on: node.value, cores: columns.cores[slot], index: 0, from: &holdings, random: &random)
        if let held { holdings.take(held) }
        choice.holdings = holdings
      } catch {
        obstacle = (nil, error.text)
      }
    }
    if let obstacle {
      guard let preempting = preempting(on: slot, replacing: held?.id, plan, &random) else {
        if let dimension = obstacle.dimension {
          counts.exhausted[dimension.rawValue] += 1
          counts.exhaustedSlots.append(Int32(slot))
        } else {
          counts.exhaust(obstacle.text, slot)
        }
        waiting.append((slot, job.version, lacksVolume: false))
        return false
      }
      choice = preempting
      free = plan.use.free(slot, without: plan.stopped.union(choice.startsAfter))
    }
    if let shortage = plan.quotaShortage(of: group, grants: choice.granted.grants, replacing: incumbent, for: owner) {
      quotaShortage = shortage
      counts.exhaust("quota", slot)
      return false
    }
    var placement = Placement()
    placement.id = Identifier(using: &random)
    placement.group = groupIndex
    placement.nameIndex = nameIndex
    // Outside of the deployment, only a placement that names its version gets the images that the version runs.
    if job.version != plan.plan.jobVersion || isDeployed && leftOut.contains(slot) {
      placement.jobVersion = job.version
    }
    placement.previous = incumbent?.value.id ?? takeRunCutShort(forNode: node.value, plan.state) ?? .none
    if incumbent == nil, let retried = retried[slot] {
      placement.previous = retried.allocation.value.id
      var tracker = RescheduleTracker()
      tracker.events = retried.events
      tracker.lastReschedule = "ok"
      placement.rescheduleTracker = tracker
    }
    placement.canary = isCanary
    placement.outsideDeployment = !isDeployed || leftOut.contains(slot)
    placement.nodeScore = score(choice.demand, on: slot, free: free, columns)
    placement.isStandby = replacement.map(plan.prepares) ?? false
    if let replacement, !placement.isStandby { plan.stop(replacement.old, replacement.stopReason) }
    placed.append(plan.plan.placements.count)
    plan.place(placement, group: group, choice: choice)
    plan.distinctPlaces?.hold(distinctPlace(on: node.value), on: node)
    plan.claimCSIVolumes(of: group, index: nameIndex, slot: slot)
    return true
  }

  /// The run on another node whose work a placement on this one does.
  private mutating func takeRunCutShort(forNode node: Node, _ state: StateReader) -> Identifier? {
    let properties: [Operand] = cutShort.isEmpty ? [] : requirement.distinctProperties.map { Operand($0.text) }
    let position: Int? = cutShort.firstIndex { run in
      guard run.nodeID != node.id, let other = state.node(run.nodeID)?.value else { return false }
      return properties.allSatisfy { $0.value(on: other) == $0.value(on: node) }
    }
    return position.map { cutShort.remove(at: $0).id }
  }

  /// How full the placement makes its node, in millionths. Nothing is chosen by it: `alloc status -verbose` shows it.
  private mutating func score(_ demand: Demand, on slot: Int, free: NodeUse.Free, _ columns: NodeColumns) -> Int {
    let cpu = powers.tenTo(free: free.cpu - demand.cpu, of: columns.cpuTotal[slot])
    let memory = powers.tenTo(free: free.memory - demand.memory, of: columns.memoryTotal[slot])
    return Int((FitScore.share(cpu: cpu, memory: memory, usesSpread: usesSpreadAlgorithm) * 1e6).rounded())
  }

  /// The choice of a node on which allocations of lower priority make room; nil where that is switched off or not enough.
  private func preempting(
    on slot: Int, replacing incumbent: Identifier?, _ plan: SchedulingRun, _ random: inout RandomBits
  ) -> GroupRanking.Choice? {
    guard let priority = plan.preemptionPriority(of: job, replacing: incumbent) else { return nil }
    // The predecessor ends, too.
    let stopped = incumbent.map { plan.ending.union([$0]) } ?? plan.ending
    var preemption = NodePreemption(
      requirement: requirement, state: plan.state, priority: priority, own: plan.present)
    guard let solution = preemption.solve(slot, use: plan.use, stopped: stopped) else { return nil }
    return preemption.choice(slot, solution, index: 0, use: plan.use, stopped: stopped, random: &random)
  }
}
