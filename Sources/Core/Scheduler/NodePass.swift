import Codec
import Model
import State

/// One instance of a group of a system or sysbatch job, node by node.
struct NodePass {
  let job: Job
  let group: TaskGroup
  let groupIndex: Int
  /// The number in the names of the allocations.
  var nameIndex: Int = 0
  /// The only nodes that may get a new allocation; nil for all.
  var allowedNodes: Set<Identifier>?
  /// The only node to look at; nil for all.
  var onlySlot: Int?
  /// The allocations that `distinct_hosts` or `distinct_property` does not let stay.
  var crowded: Set<Identifier> = []
  /// The allocations that take a new size in place.
  var resizable: Set<Identifier> = []
  let requirement: GroupRequirement
  let selection: NodeSelection
  var feasibility: ClassFeasibility
  var counts = FilterCounts()
  var updates = DesiredUpdates()
  /// nil where everything is replaced at once.
  let rollout: SystemRollout?
  /// Whether what is placed is part of a deployment.
  var isDeployed = false
  var outcome = SystemRollout.Outcome()
  /// When the next step of the rollout may be taken, where that is only a matter of time.
  var due: Timestamp?
  /// Allocations on nodes that are not heard of, and when they are given up.
  var timeouts: [(allocation: Shared<StoredAllocation>, due: Timestamp)] = []
  /// Nodes that take nothing new and keep what they have, or had: no step of a rollout waits for them.
  private var closed: Set<Int> = []
  /// Allocations that are replaced on request, by a standby on their node.
  private var restarted: [Shared<StoredAllocation>] = []
  private var excluded: ExcludedAllocations = .init()
  /// The nodes on which the group was failing before this version. They get it too, but the rollout does not wait for them.
  private var leftOut: Set<Int> = []
  private var verdicts: [UInt64: Bool] = [:]
  private let usesSpreadAlgorithm: Bool
  private var quotaShortage: QuotaShortage?
  /// The nodes that lack capacity or a CSI volume, with the version that was to run there.
  private var waiting: [(slot: Int, version: UInt64?, lacksVolume: Bool)] = []
  /// The earlier versions that were resumed.
  private var resumed: [(job: Job, group: TaskGroup)] = []
  private var powers = PowerCache()
  /// The plan's placements that are of this group, to get their metric when all counts are known.
  private var placed: [Int] = []
  /// Allocations that ended by themselves and are begun anew later, and when.
  var delayed: [(allocation: Shared<StoredAllocation>, due: Timestamp)] = []
  /// By node, the group's last allocation there; empty where everything is replaced at once.
  private var before: [Int: Shared<StoredAllocation>] = [:]
  /// By node, what is begun anew now, with the attempts so far.
  private var retried: [Int: (allocation: Shared<StoredAllocation>, events: [RescheduleEvent])] = [:]

  init(job: Job, group: TaskGroup, groupIndex: Int, deployment: Deployment?, run: SchedulingRun) {
    self.job = job
    self.group = group
    self.groupIndex = groupIndex
    requirement = GroupRequirement(job: job, group: group, run.state)
    selection = NodeSelection(job, run.columns)
    feasibility = ClassFeasibility(requirement, classes: run.columns.classes.count)
    rollout = SystemRollout(job, group, deployment, isReturn: run.isReturn)
    usesSpreadAlgorithm = run.usesSpreadAlgorithm(job)
  }

  mutating func run(
    _ allocations: [Shared<StoredAllocation>], plan: inout SchedulingRun, random: inout RandomBits
  ) {
    var occupied: Set<Int> = []
    var outdated: [Shared<StoredAllocation>] = []
    // A result that arrives after its replacement was placed takes the node, so that the replacement is stopped.
    let ordered: [Shared<StoredAllocation>] = allocations.sorted(by: Self.newestFirst)
    noteLastAllocations(ordered, plan)

    let isBatch: Bool = job.type == .sysbatch
    func isDone(_ allocation: Shared<StoredAllocation>) -> Bool { isBatch && allocation.value.hasSucceeded }
    for allocation in ordered.filter(isDone) + ordered.filter({ !isDone($0) }) {
      sort(allocation, &occupied, &outdated, &plan)
    }

    // What was told to leave its node, perhaps just now, proves nothing any more: nobody would ask again when it has ended.
    let current: [StoredAllocation] = allocations.map(\.value).filter {
      $0.runs(job) && !$0.isServerTerminal && !plan.stopped.contains($0.id) && !isLeftOut($0, plan)
    }
    outcome.outdated = outdated.count { !isLeftOut($0.value, plan) }
    outcome.nodes = occupied.subtracting(leftOut).subtracting(closed).count

    excluded.successors = current
    excluded.isOneStopping = allocations.contains { $0.value.isServerTerminal && $0.value.holdsResources }
    let moving: Int = excluded.records.isEmpty ? 0 : min(excluded.records.count, openNodes(besides: occupied, &plan))

    let step: SystemRollout.Step =
      rollout?.step(
        outdated: outcome.outdated + moving, nodes: outcome.nodes + moving, current: current, isDeployed: isDeployed,
        now: plan.now)
      ?? .init(replacements: outdated.count)
    outcome.canaries = step.canaries

    let replaced: Set<Identifier> = Set((outdated + restarted).map(\.value.id))
    plan.cancelUnclaimedStandbys { [name = group.name] in
      $0.groupName == name && !replaced.contains($0.previousAllocation)
    }

    let running: Int = outcome.nodes
    fill(besides: occupied, step, &plan, &random)
    countExcludedNodes(plan.columns)
    replace(outdated, step, starting: outcome.nodes - running, &plan, &random)

    let others: Int = current.count { !$0.isTerminal && $0.deploymentStatus?.canary != true }
    outcome.canaryNodes = outcome.nodes - others

    let leaving: Int = excluded.records.count
    outcome.outdated += excluded.records.count { !isLeftOut($0.value, plan) && !plan.stopped.contains($0.value.id) }
    if outcome.nodes > 0 { updates.stop += UInt64(leaving) } else { updates.ignore += UInt64(leaving) }

    // Nothing waits for a full node once another with the same value has taken the instance.
    let stillWanted: [Int32] = counts.exhaustedSlots.filter { distinctObstacle(on: Int($0), &plan) == nil }
    counts.exhaustedSlots = stillWanted
    finish(&plan, runsNowhere: occupied.count == leaving && placed.isEmpty)
  }

  /// They are occupied, so `fill` has not noted what rules them out.
  private mutating func countExcludedNodes(_ columns: NodeColumns) {
    for slot in excluded.records.compactMap({ columns.slot(of: $0.value.nodeID) }) where columns.isCandidate(slot) {
      guard selection.isInPool(slot, columns), selection.isInDatacenter(slot, columns), let node = columns.nodes[slot],
        case .filtered(let reason) = feasibility.verdict(
          class: Int(columns.computedClass[slot]), node: node.value, columns)
      else { continue }

      counts.evaluated += 1
      counts.filter(reason, slot, columns)
    }
  }

  /// How many nodes could take the group, capacity aside.
  private mutating func openNodes(besides occupied: Set<Int>, _ plan: inout SchedulingRun) -> Int {
    selection.slots(plan.columns).map(Int.init).count { slot in
      !occupied.contains(slot) && suits(slot, plan.columns) && distinctObstacle(on: slot, &plan) == nil
    }
  }

  /// Fills in `before` and `leftOut`.
  /// - Parameter allocations: the newest first.
  private mutating func noteLastAllocations(_ allocations: [Shared<StoredAllocation>], _ plan: SchedulingRun) {
    guard let rollout else { return }

    for allocation in allocations where allocation.value.job.value.createIndex == job.createIndex {
      if let slot = plan.columns.slot(of: allocation.value.nodeID), before[slot] == nil { before[slot] = allocation }
    }

    // What was placed outside of the deployment stays so, also if it recovers.
    if let deployment = rollout.deployment, deployment.isActive {
      leftOut = Set(before.filter { $0.value.value.runs(job) && $0.value.value.deploymentID != deployment.id }.keys)
    }

    // That look at every allocation is worth its cost only in a rollout.
    guard
      rollout.deployment?.isActive == true
        || allocations.contains(where: { !$0.value.runs(job) && !$0.value.isTerminal })
    else { return }

    // An earlier version's allocation that had no time to serve or to fail says nothing of its node.
    var judged: [Identifier: Shared<StoredAllocation>] = [:]
    for record in allocations where record.value.job.value.createIndex == job.createIndex {
      guard judged[record.value.nodeID] == nil, record.value.runs(job) || record.value.hasOutcome(plan.state) else {
        continue
      }
      judged[record.value.nodeID] = record
    }

    let bad: [Shared<StoredAllocation>] = DisruptionBudget.onBadNodes(Array(judged.values), of: job, plan.state)
    let all: Set<Int> = leftOut.union(bad.compactMap { plan.columns.slot(of: $0.value.nodeID) })

    guard !bad.isEmpty else { return }

    // The version has to prove itself somewhere, if need be on a bad node. A node that is only silent will do.
    let inUse: [Int] = before.filter { !$0.value.value.isTerminal }.map(\.key)
    let nodes: [Int] = selection.slots(plan.columns).map(Int.init) + inUse
    let hasOtherNode: Bool = nodes.contains { !all.contains($0) && suits($0, plan.columns) }
    if hasOtherNode { leftOut = all }
  }

  private func isLeftOut(_ allocation: StoredAllocation, _ plan: SchedulingRun) -> Bool {
    !leftOut.isEmpty && plan.columns.slot(of: allocation.nodeID).map(leftOut.contains) == true
  }

  /// Advances the updates and restarts, as far as the rollout and the budget allow.
  /// - Parameter starting: how many nodes have got an allocation just now.
  private mutating func replace(
    _ outdated: [Shared<StoredAllocation>], _ step: SystemRollout.Step, starting: Int, _ plan: inout SchedulingRun,
    _ random: inout RandomBits
  ) {
    var replacements: [Replacement] =
      outdated.map { Replacement(updating: $0, in: group, of: job) }
      + restarted.map { Replacement(moving: $0, in: group, of: job) }
    replacements += excluded.records.map { Replacement(updating: $0, in: group, of: job) }
    guard !replacements.isEmpty else { return }

    let removed: Set<Identifier> = Set(excluded.records.map(\.value.id))

    let ignored: Set<Identifier> = Set(leftOut.compactMap { before[$0]?.value.id })
    var budget: DisruptionBudget = plan.budget(
      for: &replacements, in: group, of: job, without: ignored, starting: starting)
    var underWay: Int = 0
    var isRefused: Bool = false

    for var replacement in replacements where !removed.contains(replacement.old.value.id) {
      let old: StoredAllocation = replacement.old.value
      let isUpdate: Bool = replacement.cause == .update
      let isCounted: Bool = !isLeftOut(old, plan)
      guard let slot = plan.columns.slot(of: old.nodeID) else { continue }

      // An outdated allocation gets no standby. The next evaluation gives its node the version that the rollout allows.
      if !isUpdate, !old.runs(job) {
        if !stop(replacement, replacement.stopReason, within: &budget, &plan) { isRefused = true }
        continue
      }

      let isTooEarly: Bool = step.due != nil && plan.standbys.unclaimed[old.id] == nil
      let isHeld: Bool =
        isCounted ? underWay >= step.replacements || isTooEarly : !isForAllNodes(step)
      if isUpdate, isHeld {
        updates.ignore += 1
        due = step.due
        continue
      }

      replacement.isCanary = isUpdate ? step.areCanaries && isCounted : step.needsCanary(after: old)
      let progress: Replacement.Progress = plan.advance(
        replacement, in: group, isDeployed: isDeployed && isCounted, within: &budget)
      if progress == .refused {
        isRefused = true
        if isUpdate { updates.ignore += 1 }
        continue
      }
      if isUpdate, replacement.isCanary { updates.canary += 1 } else if isUpdate { updates.destructiveUpdate += 1 }

      // Where the new version does not fit, the next node gets its turn, and capacity is waited for.
      if progress == .underWay
        || place(on: slot, replacing: replacement, isCanary: replacement.isCanary, &plan, &random)
      {
        budget.charge(old.id)
        if isUpdate, isCounted { underWay += 1 }
      } else if isUpdate {
        plan.unplacedUpdates.append(old)
      } else if plan.leavesWithoutPlace(replacement) {
        plan.stop(replacement.old, replacement.stopReason)
      }
    }

    let removals: [Replacement] = replacements.filter { removed.contains($0.old.value.id) }
    if !remove(removals, step, within: &budget, &plan) { isRefused = true }

    if isRefused { plan.waits.add(budget.waitReason, to: group.name) }
  }

  /// Stops allocations on excluded nodes.
  /// - Returns: false if they wait for another instance to be available.
  private func remove(
    _ removals: [Replacement], _ step: SystemRollout.Step, within budget: inout DisruptionBudget,
    _ plan: inout SchedulingRun
  ) -> Bool {
    guard !removals.isEmpty, rollout?.isHalted != true, !step.isInDoubt else { return true }
    plan.isReplacing = true

    let isPromoted: Bool = step.canaries == 0
    let isProven: Bool = isPromoted && excluded.isNewVersionAvailable(in: group, plan.state)
    let hasBegun: Bool = !placed.isEmpty || !excluded.successors.isEmpty || updates.inPlaceUpdate > 0
    let blocker: Identifier? =
      isPromoted && !hasBegun
      ? excluded.inTheWay(of: group, lacksQuota: quotaShortage != nil, staysSomewhere: outcome.nodes > 0, plan) : nil

    var hasStopped: Bool = false
    for removal in removals {
      let id: Identifier = removal.old.value.id
      // One that is down would use up the budget that the updates on other nodes need.
      let holdsUpUpdates: Bool = outcome.outdated > 0 && !budget.serves(id)
      guard isProven || id == blocker || holdsUpUpdates else { continue }
      if stop(removal, .nodeNoLongerEligible, within: &budget, &plan) { hasStopped = true }
    }
    return hasStopped || !isPromoted || !hasBegun
  }

  /// False while canaries have to prove the version, and when its deployment is paused or has failed.
  private func isForAllNodes(_ step: SystemRollout.Step) -> Bool { step.canaries == 0 && rollout?.isHalted != true }

  /// Stops an allocation that has no standby.
  /// - Returns: false if the budget refuses.
  private func stop(
    _ replacement: Replacement, _ reason: StopReason, within budget: inout DisruptionBudget, _ plan: inout SchedulingRun
  ) -> Bool {
    let id: Identifier = replacement.old.value.id
    plan.isReplacing = true
    guard budget.permits(stopping: id, maxParallel: replacement.maxParallel ?? 1) else { return false }

    budget.charge(id)
    plan.stop(replacement.old, reason)
    return true
  }

  /// Places the group on the nodes that lack it.
  private mutating func fill(
    besides occupied: Set<Int>, _ step: SystemRollout.Step, _ plan: inout SchedulingRun, _ random: inout RandomBits
  ) {
    // Not yet proven, failed or halted by hand, a version goes to no further nodes, and those that had another one keep to that.
    let isForAll: Bool = isForAllNodes(step)
    // Where too few of its nodes stay, the version proves itself on those that it moves to.
    var newCanaries: Int = step.areCanaries ? step.replacements - outcome.outdated : 0
    var others: [UInt64: [Int]] = [:]
    let columns = plan.columns
    // In the order of the nodes' ids: slots depend on who registered first.
    let ids = columns.ids
    let order = selection.slots(columns, among: scope).sorted { ids[Int($0)] < ids[Int($1)] }
    for slot32 in order where !occupied.contains(Int(slot32)) {
      if plan.shouldStop() { break }
      let slot = Int(slot32)
      if allowedNodes?.contains(ids[slot]) == false { continue }
      let isNewCanary: Bool = newCanaries > 0 && !excluded.records.isEmpty && !leftOut.contains(slot)
      let last: Job? = isForAll || isNewCanary ? nil : before[slot]?.value.job.value
      if !isForAll, !isNewCanary, last == nil {
        if suits(slot, columns), distinctObstacle(on: slot, &plan) == nil { waitForDeployment(&plan) }
        continue
      }
      counts.evaluated += 1
      guard let node = columns.nodes[slot] else { continue }
      if case .filtered(let reason) = feasibility.verdict(
        class: Int(columns.computedClass[slot]), node: node.value, columns)
      {
        counts.filter(reason, slot, columns)
        continue
      }
      if let reason = distinctObstacle(on: slot, &plan) {
        excluded.hasMetDistinctRule = true
        counts.filter(reason, slot, columns)
        continue
      }
      // Only now: where the present version doesn't suit, an earlier one would be stopped again.
      if let last, last.version != job.version {
        others[last.version ?? 0, default: []].append(slot)
        continue
      }
      let isCanary: Bool = isNewCanary || step.needsCanary(after: before[slot]?.value)
      if place(on: slot, replacing: nil, isCanary: isCanary, &plan, &random) {
        if isCanary { newCanaries -= 1 }
        updates.place += 1
        if !leftOut.contains(slot) { outcome.nodes += 1 }
      }
    }
    for version in others.keys.sorted() { resume(version, on: others[version] ?? [], &plan, &random) }
  }

  private var scope: Range<Int>? { onlySlot.map { $0..<$0 + 1 } }

  private func waitForDeployment(_ plan: inout SchedulingRun) {
    plan.waits.add(.deployment(.init(rollout?.deployment)), to: group.name)
  }

  private func distinctPlace(on node: Node) -> DistinctPlaces.Place {
    .init(group: group.name, index: nameIndex, node: node.id)
  }

  private func distinctObstacle(on slot: Int, _ plan: inout SchedulingRun) -> String? {
    guard requirement.keepsApart, let node = plan.columns.nodes[slot]?.value else { return nil }
    return plan.distinctPlaces?.obstacle(to: distinctPlace(on: node), on: node, under: requirement)
  }

  /// Begins an earlier version of the group anew on nodes that had it.
  private mutating func resume(
    _ version: UInt64, on slots: [Int], _ plan: inout SchedulingRun, _ random: inout RandomBits
  ) {
    // The allocations know their version, also when the job has forgotten it. What was stopped with the job stays so.
    guard let spec = slots.first.flatMap({ before[$0] })?.value.job.value,
      let index = spec.taskGroups.firstIndex(where: { $0.name == group.name }),
      let versions = plan.state.job(plan.key)?.versions,
      !versions.contains(where: { $0.spec.value.stop == true && ($0.spec.value.version ?? 0) > version })
    else {
      for _ in slots { waitForDeployment(&plan) }
      return
    }
    var pass = NodePass(job: spec, group: spec.taskGroups[index], groupIndex: index, deployment: nil, run: plan)
    pass.counts = counts
    pass.updates = updates
    var delayed: Set<Int> = []
    for slot in slots where distinctObstacle(on: slot, &plan) == nil {
      guard pass.suits(slot, plan.columns), pass.distinctObstacle(on: slot, &plan) == nil else {
        waitForDeployment(&plan)
        continue
      }
      if let last = before[slot], !last.value.isServerTerminal, last.value.isClientTerminal,
        last.value.clientStatus != .lost
      {
        pass.retry(last, &delayed, plan)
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

  private static func newestFirst(_ left: Shared<StoredAllocation>, _ right: Shared<StoredAllocation>) -> Bool {
    (right.value.createIndex, right.value.id) < (left.value.createIndex, left.value.id)
  }

  private mutating func sort(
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
        retry(allocation, &occupied, plan)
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
    if value.desiredTransition.migrate == true {
      updates.migrate += 1
      if plan.awaitsRestart(value), suits(slot, plan.columns), occupied.insert(slot).inserted {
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
    } else if needsReplacement(value, on: slot) {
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
  private mutating func retry(_ allocation: Shared<StoredAllocation>, _ occupied: inout Set<Int>, _ plan: SchedulingRun)
  {
    guard let slot = plan.columns.slot(of: allocation.value.nodeID), !occupied.contains(slot), retried[slot] == nil
    else {
      return
    }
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
    case .never: break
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

  private mutating func suits(_ slot: Int, _ columns: NodeColumns) -> Bool {
    guard selection.isInPool(slot, columns), selection.isInDatacenter(slot, columns), let node = columns.nodes[slot],
      case .feasible = feasibility.verdict(class: Int(columns.computedClass[slot]), node: node.value, columns)
    else { return false }
    return true
  }

  private mutating func letsStay(on slot: Int, _ columns: NodeColumns) -> Bool {
    guard selection.isInPool(slot, columns), selection.isInDatacenter(slot, columns), let node = columns.nodes[slot]
    else { return false }
    return feasibility.letsStay(class: Int(columns.computedClass[slot]), node: node.value, columns)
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

  /// Places the group's allocation on a node where it fits; otherwise counts why it doesn't.
  @discardableResult
  private mutating func place(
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
    let demand = requirement.demand(on: node.value)
    var choice = GroupRanking.Choice(slot: slot, score: 0, demand: demand, takenOver: held?.demand)
    choice.startsAfter = held.map { [$0.id] } ?? []
    var obstacle: (dimension: Dimension?, text: String)?
    var free = held.map { plan.use.free(slot, replacing: $0.demand) } ?? plan.use.free(slot)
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
    if let shortage = plan.quotaShortage(of: group, grants: choice.granted.grants, replacing: incumbent) {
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
    placement.previous = incumbent?.value.id ?? .none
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

  private func addWaits(_ metric: AllocMetric, to plan: inout SchedulingRun) {
    for (allocation, due) in delayed
    where plan.columns.slot(of: allocation.value.nodeID).map(plan.columns.isCandidate) == true {
      plan.waits.add(.delay(allocation, until: due), to: group.name)
    }

    let exhausted: Set<Int> = Set(counts.exhaustedSlots.map(Int.init))
    if let quotaShortage, !exhausted.isEmpty { plan.waits.add(quotaShortage.reason, to: group.name) }

    for version in [(job: job, group: group)] + resumed {
      let nodes = waiting.filter { $0.version == version.job.version && exhausted.contains($0.slot) }
      if nodes.isEmpty { continue }

      let ids: Set<Identifier> = Set(nodes.map { plan.columns.ids[$0.slot] })
      let shortage: Shortage = .init(job: version.job, group: version.group, metric: metric, nodes: ids)
      plan.waits.add(nodes.allSatisfy(\.lacksVolume) ? .volume(shortage) : .resources(shortage), to: group.name)
    }
  }

  private func finish(_ plan: inout SchedulingRun, runsNowhere: Bool) {
    plan.annotations.desiredTGUpdates[group.name] = updates
    var metric = counts.metric(plan.columns, group)
    plan.availability(selection, among: scope, into: &metric)

    addWaits(metric, to: &plan)
    if runsNowhere, nameIndex == 0, plan.waits[group.name].isEmpty {
      let shortage: Shortage = .init(job: job, group: group, metric: metric, nodes: [])
      let slots: Range<Int> = scope ?? 0..<plan.columns.count
      plan.waits.add(shortage.reasonWithoutFeasibleNode(among: slots, plan.state, plan.columns), to: group.name)
    }

    if !placed.isEmpty {
      for index in placed { plan.plan.placements[index].metric = plan.plan.metrics.count }
      plan.plan.metrics.append(PlacementMetric(metric))
    }
    plan.queued[group.name, default: 0] += counts.exhaustedSlots.count
    if counts.exhaustedSlots.isEmpty {
      plan.placementMetrics[group.name] = metric
    } else {
      metric.coalescedFailures = counts.exhaustedSlots.count - 1
      metric.quotaExhausted = quotaShortage?.excess.map(\.metricText) ?? []
      plan.failed[group.name] = metric
      plan.classEligibility.merge(feasibility.eligibility(plan.columns)) { $0 || $1 }
      plan.escapesClasses = plan.escapesClasses || feasibility.escapesClasses
    }
  }
}
