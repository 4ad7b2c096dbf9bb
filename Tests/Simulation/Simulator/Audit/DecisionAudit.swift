import Codec
import Model
import Promises
import State

/// The part of the validator that only simulations run: it judges each entry against the state in which the leader made it.
///
/// From outside, a checker has to guess what the servers had heard when they stopped an instance. Here that is known, so no
/// delay excuses anything. Like `PlanValidator`, the audit uses none of the scheduler's code.
struct DecisionAudit {
  struct Findings {
    var violations: [(rule: Rule, text: String)] = []
    var excuses: [Excuse] = []
    /// The allocations whose stop or restart the entry has ordered, and the state could judge.
    var judged: [Identifier] = []
  }

  /// The instances of system jobs that a rollout has stopped while they served, and that have not been available since.
  private(set) var takenDown: Set<AuditedInstance> = []
  /// The instances of system jobs that have shown a failure, and have not served since. An allocation's end clears its checks.
  private(set) var fallen: Set<AuditedInstance> = []
  /// By job, the template values that an operator has let through.
  var promotedValues: [String: [SourceChange]] = [:]

  mutating func judge(_ entry: LogEntry, before: StateReader, after: StateReader) -> Findings {
    var findings = Findings()

    // Closing a node is how an operator says that the node is at fault.
    takenDown = takenDown.filter { $0.node.flatMap(before.node)?.value.schedulingEligibility == .eligible }

    switch entry {
    case .planResult(let plan):
      let allocations = before.allocations(ofJob: JobKey(plan.namespace, plan.jobID)).map(\.value)
      noteOverdue(among: allocations, before, at: after.time)
      judgePlacements(of: plan, before, &findings)
      judgeChanges(of: plan, before, after, &findings)
      judgeTurns(plan.templateOrders?.orders ?? [], before, after, &findings)
      judgeSuccesses(plan.deploymentUpdates, after, &findings)
    case .templateOrders(let payload): judgeTurns(payload.orders, before, after, &findings)
    case .allocationTransitions(let payload) where payload.grantsRestart == true:
      let granted = payload.allocations.compactMap { before.allocation($0)?.value }
      judgeStops(granted.filter { $0.isServing(in: before) && !$0.isExtraCanary }, before, after, &findings)
    case .deploymentStatusUpdates(let payload): judgeSuccesses(payload.updates, after, &findings)
    case .deploymentPromotion(let promotion): judgePromotion(of: promotion.deployment, before, &findings)
    case .nodeRegistration(let payload):
      noteOverdue(among: before.allocations(onNode: payload.node.id).map(\.value), before, at: after.time)
    case .allocationClientUpdates(let reports):
      noteOverdue(among: reports.updates.compactMap { before.allocation($0.id)?.value }, before, at: after.time)
      for allocation in reports.updates.compactMap({ after.allocation($0.id)?.value }) {
        noteReport(of: allocation, after)
      }
    // A snapshot may be from before a stop, but a failure has happened all the same.
    case .restoreEnd: takenDown = []
    default: break
    }

    // The state cannot show whether a check without a result would pass, or whether a missing instance is about to be placed.
    // Such stops are left to the rule that watches the tasks.
    findings.judged.removeAll { before.allocation($0)?.value.condition.checks.first?.status == .pending }
    if findings.excuses.contains(.unplacedInstance) { findings.judged = [] }
    return findings
  }

  /// A report, a registration or an order ends the silence, which does not undo the failure.
  private mutating func noteOverdue(among allocations: [StoredAllocation], _ state: StateReader, at time: Timestamp) {
    for allocation in allocations where allocation.job.value.type == .system && !allocation.isTerminal {
      let isHeard = state.contact(withNode: allocation.nodeID) == .heard
      guard isHeard, !allocation.isStandby, !allocation.isServing(in: state) else { continue }
      if allocation.isOverdue(at: time, in: state) { fallen.insert(AuditedInstance(allocation)) }
    }
  }

  private mutating func noteReport(of allocation: StoredAllocation, _ state: StateReader) {
    guard allocation.job.value.type == .system else { return }

    let instance = AuditedInstance(allocation)
    let isProven = allocation.deploymentID.isNone || allocation.deploymentStatus?.healthy != nil
    let isUp = isProven && allocation.isServing(in: state)

    if isUp {
      takenDown.remove(instance)
      fallen.remove(instance)
    } else if allocation.showsFailure, !allocation.isServerTerminal {
      fallen.insert(instance)
    }
  }

  private func judgePlacements(of plan: PlanResult, _ state: StateReader, _ findings: inout Findings) {
    for node in plan.placements.compactMap({ state.node(plan.nodes[$0.node])?.value })
    where node.status != .ready || node.schedulingEligibility != .eligible {
      findings.violations.append((.constraintBroken, "\(plan.jobID) is placed on \(node.name), which takes no work"))
    }
  }

  // MARK: The budget

  private mutating func judgeChanges(
    of plan: PlanResult, _ before: StateReader, _ after: StateReader, _ findings: inout Findings
  ) {
    var stopped: [StoredAllocation] = []

    for change in plan.changes where change.desiredStatus ?? .run != .run {
      guard let old = before.allocation(change.id)?.value else { continue }

      // The state does not say who has forced a move. The rule that watches the tasks knows the drains' deadlines.
      let mayBeForcedByDrain = old.isForcedToMove && !old.hasSwitchingVolume(in: before)
      if !mayBeForcedByDrain { findings.judged.append(old.id) }

      // After `job stop` no node serves, so no earlier rollout is to blame for a node that does not come up.
      if change.stopReason == .jobStopped, before.job(old.jobKey)?.isStopped != false {
        takenDown.remove(AuditedInstance(old))
      }
      guard old.isServing(in: before), !old.isExtraCanary else { continue }

      if let excuse = Self.excuse(for: change, of: old, by: plan, in: before) {
        findings.excuses.append(excuse)
      } else {
        stopped.append(old)
      }
    }

    judgeStops(stopped, before, after, &findings)

    // An instance that is removed from its node is not expected back. A later version begins a new one there.
    let removed = plan.changes.filter { $0.stopReason == .nodeNoLongerEligible }
    takenDown.subtract(removed.compactMap { before.allocation($0.id)?.value }.map(AuditedInstance.init))
  }

  /// Nil for a stop that has to keep to the budget. The reason that the scheduler gives counts only if the state bears it out.
  private static func excuse(
    for change: AllocationChange, of old: StoredAllocation, by plan: PlanResult, in state: StateReader
  ) -> Excuse? {
    if change.desiredStatus == .evict, let preemptor = state.job(JobKey(plan.namespace, plan.jobID))?.spec.value {
      // Generated clusters have one setting for all types but system jobs, which always may.
      let mayPreempt =
        preemptor.type == .system || state.schedulerConfiguration.preemptionConfig.serviceSchedulerEnabled
      let lead = (preemptor.priority ?? 0) - (old.job.value.priority ?? 0)
      if mayPreempt, lead >= ClusterShape.leastLeadToPreempt { return .preempted }
    }
    if old.job.value.type == .system, state.node(old.nodeID)?.value.drainStrategy != nil { return .forcedMove }

    let job = state.job(old.jobKey)?.spec.value
    let isJobOver = job?.stop == true || job?.createIndex != old.job.value.createIndex
    let count = job?.group(named: old.groupName)?.count ?? 0

    switch change.stopReason {
    case .jobStopped, .jobReplaced: return isJobOver ? .jobStopped : nil
    case .groupRemoved, .countReduced:
      // Which instances a lower count removes is policy, as long as it keeps as many as it can of those that serve.
      let serving = state.allocations(ofJob: old.jobKey).map(\.value).filter { other in
        other.groupName == old.groupName && other.isServing(in: state) && !other.isExtraCanary
          && !plan.changes.contains { $0.id == other.id && $0.stopReason == .countReduced }
      }
      return old.nameIndex >= count || Set(serving.map(\.nameIndex)).count >= count ? .scaledAway : nil
    default: return old.isForcedToMove ? .forcedMove : nil
    }
  }

  private mutating func judgeTurns(
    _ orders: [TemplateOrder], _ before: StateReader, _ after: StateReader, _ findings: inout Findings
  ) {
    var restarted: [StoredAllocation] = []

    for order in orders where order.verdict == .take || order.verdict == .force {
      findings.judged.append(order.allocation)
      guard let old = before.allocation(order.allocation)?.value, old.isServing(in: before), !old.isExtraCanary else {
        continue
      }

      if order.verdict == .force, let promoted = promotedValues[old.jobKey.id], order.changes.allSatisfy(promoted.has) {
        findings.excuses.append(.valuePromoted)
      } else {
        restarted.append(old)
      }
    }
    judgeStops(restarted, before, after, &findings)
  }

  private mutating func judgeStops(
    _ stopped: [StoredAllocation], _ before: StateReader, _ after: StateReader, _ findings: inout Findings
  ) {
    for (_, victims) in Dictionary(grouping: stopped, by: \.groupName).sorted(by: { $0.key < $1.key }) {
      guard let count = BudgetCount(stopping: victims, before: before, after: after) else { continue }

      if victims[0].job.value.type == .system {
        count.judgeSystemJob(takenDown: takenDown, fallen: fallen, into: &findings)
        takenDown.formUnion(victims.map(AuditedInstance.init))
      } else {
        count.judgeService(into: &findings)
      }
    }
  }

  // MARK: Success

  private func judgePromotion(of id: Identifier, _ state: StateReader, _ findings: inout Findings) {
    guard let deployment = state.deployment(id)?.value else { return }

    let lacksCanary = deployment.taskGroups.values.filter(\.awaitsPromotion).contains { group in
      group.placedCanaries.count { state.allocation($0)?.value.passesChecks(in: state) == true } < group.desiredCanaries
    }
    if lacksCanary {
      findings.violations.append((.deadCanaryPromoted, "\(deployment.jobID) is promoted, but a canary does not serve"))
    }
  }

  private func judgeSuccesses(_ updates: [DeploymentStatusChange], _ state: StateReader, _ findings: inout Findings) {
    for update in updates where update.status == .successful {
      guard let deployment = state.deployment(update.deployment)?.value,
        let job = state.job(JobKey(deployment.namespace, deployment.jobID))
      else { continue }

      let serving = state.allocations(ofJob: job.key).map(\.value).filter {
        $0.job.value.version == deployment.jobVersion && $0.passesChecks(in: state)
      }
      let lacksInstance = deployment.taskGroups.contains { name, group in
        Set(serving.filter { $0.groupName == name }.map(AuditedInstance.init)).count < group.desiredTotal
      }

      let text = "version \(deployment.jobVersion) of \(deployment.jobID) is successful while \(serving.count) serve"
      if lacksInstance || serving.isEmpty { findings.violations.append((.successWhileDown, text)) }
    }
  }
}
