package import Codec
package import Model
package import State

/// Decides what happens to the instances of one job. docs/reference/updates.md has its rules.
///
/// It sees the job's versions, its records, the allocations that those name, and their nodes. It never asks whose fault a failure
/// is, and remembers only whether the servers took an instance down.
///
/// An evaluation takes the job's step: a new target, promotions, the count. Then it repeats the rows of the table until none
/// changes anything. `Row` lists them.
package final class Reconciler {
  package struct Input {
    /// The target.
    package let job: Shared<Job>
    package let records: JobRecords
    /// Whether `records` are not stored yet.
    package var isAdopted: Bool = false
    /// The leader's, by group. Any that is missing or out of date is made anew.
    package var ledgers: [String: Ledger] = [:]
    package var latestDeployment: Deployment?
    /// A failed deployment has gone back to the target, which therefore needs no canaries.
    package var isReturn: Bool = false
    /// The groups that a dependency keeps from starting.
    package var heldGroups: Set<String> = []
    /// Capacity that a surplus instance keeps would then be taken from other jobs.
    package var mayPreempt: Bool = false
    /// Whether a launch whose work is over is sealed now.
    package var maySeal: Bool = false

    package init(_ job: Shared<Job>, _ records: JobRecords) {
      self.job = job
      self.records = records
    }
  }

  /// What the reconciler has decided, besides what it has told its planner.
  package struct Outcome {
    package var records: RecordChanges?
    /// The deployment that the plan begins or changes.
    package var deployment: Deployment?
    package var deploymentUpdates: [DeploymentStatusChange] = []
    package var desiredTotals: [String: Int] = [:]
    /// The deployment has to fail. The plan is then not to be used.
    package var failure: DeploymentFailureCause?
    package var groups: [Group] = []
    package var timeouts: [Timeout] = []
    /// When the job needs another look that no evaluation is stored for.
    package var wakeAt: Timestamp?
    /// The gang may not restart yet, and keeps its place in the queue.
    package var isGangWaiting: Bool = false
    /// Whether the plan leaves a standby in preparation, or waiting for its switch.
    package var isPreparing: Bool = false
    package var brokenInvariant: String?

    package struct Group {
      package let name: String
      package let updates: DesiredUpdates
      package let holds: [Hold]
      /// How many of its failed placements nothing waits for any more.
      package let withdrawnRequests: Int
      /// Whether a system job has no instance on a node that takes work.
      package let runsNowhere: Bool
      package let isNewTarget: Bool
    }
  }

  let input: Input
  let world: any Surroundings
  let planner: any Planner
  private(set) var groups: [GroupRun] = []
  var outcome: Outcome = .init()
  /// That of the target.
  var deployment: Deployment?
  /// The version that was the target until this evaluation.
  private(set) var formerTarget: UInt64?
  private var rewritesRecords: Bool

  var job: Job { input.job.value }

  package init(_ input: Input, in world: any Surroundings, planner: any Planner) {
    self.input = input
    self.world = world
    self.planner = planner
    rewritesRecords = input.isAdopted
    deployment = input.latestDeployment.flatMap { $0.deploys(input.job.value) ? $0 : nil }

    var stored = input.records.groups
    formerTarget = stored.values.lazy.map(\.rollout.target).first { $0 != job.version }
    if formerTarget != nil { renameGroups(&stored) }

    for (position, group) in job.taskGroups.enumerated() {
      add(group, at: input.heldGroups.contains(group.name) ? nil : position, stored.removeValue(forKey: group.name))
    }
    for (name, records) in stored.sorted(by: { $0.key < $1.key }) {
      var removed = TaskGroup()
      removed.name = name
      add(removed, at: nil, records)
    }
  }

  /// The active deployment that placements belong to.
  package var deploymentID: Identifier { deployment?.isActive == true ? deployment?.id ?? .none : .none }

  /// For each group, its former names and how many live copies it had on each node.
  package var presence: [(name: String, formerNames: [String], copies: OrderedTable<Identifier, Int>)] {
    groups.map { ($0.name, $0.rollout.formerNames, $0.copiesBefore) }
  }

  // MARK: The job's step

  /// A group that comes while another goes is taken for the same one under a new name, and is updated within the budget.
  private func renameGroups(_ stored: inout [String: JobRecords.Group]) {
    guard job.isLongRunning else { return }
    let names = Set(job.taskGroups.map(\.name))
    let earlier = formerTarget.flatMap(world.version)?.value.taskGroups.map(\.name) ?? stored.keys.sorted()
    let gone = earlier.filter { !names.contains($0) && stored[$0]?.instances.isEmpty == false }
    let added = job.taskGroups.filter { stored[$0.name] == nil && $0.count != 0 && $0.dependency == nil }

    for (old, new) in zip(gone, added.map(\.name)) {
      stored[new] = stored.removeValue(forKey: old)
      stored[new]?.rollout.formerNames.removeAll { names.contains($0) }
      stored[new]?.rollout.formerNames.append(old)
      rewritesRecords = true
    }
  }

  private func add(_ group: TaskGroup, at position: Int?, _ stored: JobRecords.Group?) {
    var rollout = stored?.rollout ?? GroupRollout()
    let isNewTarget = stored == nil || rollout.target != job.version
    if isNewTarget {
      let earlier = rollout
      rollout = GroupRollout()
      rollout.target = job.version ?? 0
      rollout.proven = earlier.proven
      rollout.values = earlier.values
      rollout.formerNames = earlier.formerNames
    }

    let goal = Goal(group, at: position, of: input.job, rollout: rollout, deployment: deployment, in: world)
    let ledger = rewritesRecords ? nil : input.ledgers[group.name]
    let run = GroupRun(stored ?? JobRecords.Group(), goal, ledger: ledger, planner: planner)
    run.isNewTarget = isNewTarget || input.isAdopted
    groups.append(run)
    if stored == nil { rewritesRecords = true }
  }

  /// - Parameter newID: names a deployment that begins.
  package func run(newID: () -> Identifier) -> Outcome {
    if job.gang == true {
      reconcileGang()
    } else {
      takeStep(newID: newID)
      takeRows()
      finishDeployment()
    }

    for group in groups { report(group) }
    outcome.records = recordChanges
    outcome.isPreparing = groups.contains { $0.ledger[.preparing] + $0.ledger[.prepared] > 0 }
    return outcome
  }

  private func takeStep(newID: () -> Identifier) {
    for group in groups where group.rollout.target != input.records.groups[group.name]?.rollout.target {
      group.beginTarget()
    }
    // A promotion may have come just before the new version.
    for group in groups where group.ledger[.canary] > 0 && deployment == nil { group.fitCanaries() }
    sealFinishedLaunch()

    let scaled = beginDeployment(newID: newID)
    for group in groups {
      group.fitCanaries()
      group.updateGoal()
      let isOpen = group.goal.gate == .open || group.goal.position == nil
      if isOpen || scaled.contains(group.name) { group.fitCount() }
    }
  }

  /// A periodic or dispatched launch that is over may make up for a run that was lost, but begins none on a further node.
  private func sealFinishedLaunch() {
    guard input.maySeal, groups.contains(where: { $0.ledger[.instance] > 0 }),
      groups.allSatisfy({ $0.ledger[.working] == 0 })
    else { return }

    for group in groups {
      group.rollout.isSealed = true
      group.updateGoal()
    }
  }

  // MARK: The rows

  private func takeRows() {
    var hasChanged = true
    while hasChanged, outcome.brokenInvariant == nil {
      // What the surplus gives back of the quota, the new instances may have.
      let defersSurplus = !input.mayPreempt && groups.contains { $0.ledger[.outdated] > 0 && $0.goal.gate == .open }
      if !defersSurplus { _ = retireSurplus() }
      settle()
      if groups.contains(where: { $0.ledger[.spent] > 0 }) { outcome.failure = .unhealthy }

      hasChanged = placeHolders()
      for group in groups where group.grantTickets() { hasChanged = true }
      if groups.allSatisfy({ $0.ledger[.preparing] == 0 }), retireSurplus() { hasChanged = true }

      let isStepPrepared = groups.allSatisfy { $0.ledger[.fetching] == 0 }
      for group in groups where group.switchToPrepared(isStepPrepared: isStepPrepared) { hasChanged = true }
    }
    for group in groups { group.placeVolumeStandbys() }
  }

  private func settle() {
    for group in groups {
      group.settle()
      if group.steps > group.mostSteps { outcome.brokenInvariant = "group \"\(group.name)\" does not come to rest" }
    }
  }

  /// An update that could not be prepared stops nothing, not even a group that it removes.
  private func retireSurplus() -> Bool {
    let keepsRemovedGroups = deployment?.hasFailedToPrepare == true
    return groups.filter { !keepsRemovedGroups || $0.goal.position != nil }.count { $0.retireSurplus() } > 0
  }

  /// Row 8 for all groups at once, because some jobs start only as a whole.
  private func placeHolders() -> Bool {
    let wanted = groups.map { (group: $0, wanted: $0.missingHolders()) }.filter { !$0.wanted.order.requests.isEmpty }
    guard !wanted.isEmpty else { return false }

    let mayReplace = groups.contains { $0.ledger[.asksUpdate] > 0 || $0.ledger[.asksMove] > 0 }
    let answers = planner.place(wanted.map(\.wanted.order), mayReplace: mayReplace)
    for (item, answer) in zip(wanted, answers) { item.group.take(answer, for: item.wanted) }
    return true
  }

  // MARK: The outcome

  private func report(_ group: GroupRun) {
    let (goal, ledger) = (group.goal, group.ledger)
    var holds = group.holds
    var updates = group.updates

    for member in ledger.places(.waiting).compactMap(group.member) {
      let timeouts = goal.timeouts(of: member)
      holds += goal.holds(of: member)
      outcome.timeouts += timeouts
      updates.rescheduleLater += UInt64(timeouts.count { $0.trigger == .allocReschedule })
    }

    // A ticket that found no node has been given back since.
    let isRefused = group.refused.contains { wish, place in
      guard wish != .asksValue, ledger[place][wish], let member = group.member(at: place) else { return false }
      return wish == .prepared ? !group.permitsSwitch(of: member) : !group.permits(wish, for: member)
    }
    if isRefused { holds.append(.budget(ledger.awaited(group.member))) }
    if goal.gate != .open, !goal.isOnEveryNode, ledger[.instance] < goal.count { holds.append(.deployment) }

    // A plan shows the size of a step, also when the step has to wait for the budget.
    let goesOn = goal.gate == .open && (ledger[.rejected] == 0 || group.isNewTarget)
    let asking = goesOn ? ledger[.asksUpdate] + ledger[.preparing] : 0
    let begun = max(group.beganUpdates, min(asking, goal.strategy.map { $0.maxParallel ?? 1 } ?? .max))
    if goal.gate == .canaries { updates.canary += UInt64(begun) } else { updates.destructiveUpdate = UInt64(begun) }

    let added = goal.isOnEveryNode ? 0 : group.unplaceable[.missing]?.count { group.instances[$0] != nil } ?? 0
    let changed = Int(updates.migrate + updates.inPlaceUpdate) + begun + group.placedHolders + added
    updates.ignore = UInt64(max(ledger[.instance] + ledger[.canary] - changed, 0))

    let runsNowhere = goal.isOnEveryNode && goal.count > 0 && ledger[.open] == 0
    let hasBegun = goal.progress != nil || ledger[.asksRemoval] > 0
    outcome.groups.append(
      Outcome.Group(
        name: group.name, updates: updates, holds: holds, withdrawnRequests: group.withdrawnRequests,
        runsNowhere: runsNowhere && (hasBegun || ledger.copiesByNode.isEmpty)
          && (job.isLongRunning || ledger[.instance] == 0),
        isNewTarget: group.isNewTarget))

    let times = [ledger.nextWake, group.rollout.progressBy, ledger[.asksUpdate] > 0 ? group.rollout.nextStepAt : nil]
    outcome.wakeAt = (times + [outcome.wakeAt]).compactMap(\.self).filter { $0 > world.now }.min()
  }

  private var recordChanges: RecordChanges? {
    let kept = groups.filter { !$0.instances.isEmpty || job.group(named: $0.name) != nil }
    guard rewritesRecords || kept.count < groups.count else {
      var changes = RecordChanges()
      changes.groups = groups.compactMap(\.changes)
      return changes.groups.isEmpty ? nil : changes
    }

    // A job that only waits in the queue has nothing to remember.
    let isUnused = kept.allSatisfy(\.instances.isEmpty) && outcome.deployment == nil
    if isUnused, input.isAdopted { return nil }

    var records = JobRecords()
    for group in kept { records.groups[group.name] = group.records }
    return records.whole
  }
}

extension Deployment {
  package func deploys(_ job: Job) -> Bool { jobVersion == job.version && jobCreateIndex == job.createIndex }
}
