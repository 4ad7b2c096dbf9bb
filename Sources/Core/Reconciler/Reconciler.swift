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
    /// `job scale` or an autoscaler has made the target.
    package var isScaling: Bool = false
    /// The latest deployment has failed for a cause that may be gone.
    package var isWorthRetrying: Bool = false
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

  var job: Job { _read { yield input.job.value } }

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

  /// For each group, its former names and how many live copies it has on each node.
  package var presence: [(name: String, formerNames: [String], copies: [Identifier: Int])] {
    groups.map { ($0.name, $0.rollout.formerNames, $0.ledger.copiesByNode) }
  }

  // MARK: The job's step

  /// A group that comes while another goes is taken for the same one under a new name, and is updated within the budget.
  private func renameGroups(_ stored: inout [String: JobRecords.Group]) {
    guard job.isLongRunning else { return }
    let names = Set(job.taskGroups.map(\.name))
    let gone = stored.filter { !names.contains($0.key) && $0.value.instances.contains { !$0.value.value.isRetired } }
    let added = job.taskGroups.filter { $0.count != 0 && $0.dependency == nil }
    let earlier = formerTarget.flatMap(world.version)?.value

    // The most alike are paired first.
    let pairs = gone.keys.sorted().flatMap { old in
      added.map {
        (old: old, new: $0.name, likeness: $0.traits.intersection(earlier?.group(named: old)?.traits ?? []).count)
      }
    }
    for (old, new, _) in pairs.sorted(by: { $0.likeness > $1.likeness }) where stored[old] != nil && stored[new] == nil
    {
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
      let earlier = exchange(&rollout, with: GroupRollout())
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
      // A failed version can still get to serve on all instances, if there is no other to place.
      let hasWorked = group.rollout.proven == job.version
      if isOpen || hasWorked || scaled.contains(group.name) { group.fitCount() }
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
    var writes: Int { groups.reduce(0) { $0 + $1.writes } }
    var writesWhenSettled = 0

    repeat {
      // What the surplus gives back of the quota, the new instances may have.
      let isUpdating = groups.contains { $0.ledger[.asksUpdate] + $0.ledger[.preparing] > 0 && $0.goal.gate == .open }
      if !isUpdating || input.mayPreempt { retireSurplus() }
      for group in groups { group.settle() }
      if groups.contains(where: { $0.ledger[.spent] > 0 }) { outcome.failure = .unhealthy }
      writesWhenSettled = writes

      placeHolders()
      for group in groups { group.grantTickets() }
      if groups.allSatisfy({ $0.ledger[.preparing] == 0 }) { retireSurplus() }

      let isStepPrepared = groups.allSatisfy { $0.ledger[.fetching] == 0 }
      for group in groups { group.switchToPrepared(isStepPrepared: isStepPrepared) }
      outcome.brokenInvariant = groups.first(where: \.isRestless).map { "group \"\($0.name)\" does not come to rest" }
    } while writes > writesWhenSettled && outcome.brokenInvariant == nil

    for group in groups { group.placeVolumeStandbys() }
  }

  /// An update that could not be prepared stops nothing, not even a group that it removes.
  private func retireSurplus() {
    for group in groups where deployment?.hasFailedToPrepare != true || group.goal.position != nil {
      for member in group.surplus.sorted().compactMap(group.member) { group.retireSurplus(member) }
    }
  }

  /// Row 8 for all groups at once, because some jobs start only as a whole.
  private func placeHolders() {
    let wanted = groups.map { (group: $0, order: $0.missingHolders()) }.filter { !$0.order.requests.isEmpty }
    guard !wanted.isEmpty else { return }

    let mayReplace = groups.contains { $0.ledger[.asksUpdate] > 0 || $0.ledger[.asksMove] > 0 }
    let answers = planner.place(wanted.map(\.order), mayReplace: mayReplace)
    for (item, answer) in zip(wanted, answers) { item.group.take(answer, for: item.order) }
  }

  // MARK: The outcome

  private func report(_ group: GroupRun) {
    let goal = group.goal
    let ledger = group.ledger
    var holds = group.holds
    var updates = group.updates

    for member in group.members(.waiting) {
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
    let begun = max(group.beganUpdates, min(asking, goal.parallelUpdates))
    if goal.gate == .canaries { updates.canary += UInt64(begun) } else { updates.destructiveUpdate = UInt64(begun) }

    let added =
      goal.isOnEveryNode ? 0 : ledger[.queued] + (group.unplaceable[.missing]?.count { ledger[$0][.missing] } ?? 0)
    let changed = Int(updates.migrate + updates.inPlaceUpdate) + begun + group.placedHolders + added
    updates.ignore = UInt64(max(ledger[.instance] + ledger[.canary] - changed, 0))

    let hasNoNode = goal.isOnEveryNode && goal.count > 0 && ledger[.open] == 0
    let isLeaving = goal.progress != nil || ledger[.asksRemoval] > 0
    let runsNowhere = hasNoNode && (isLeaving || ledger[.live] == 0) && (job.isLongRunning || ledger[.instance] == 0)
    outcome.groups.append(
      Outcome.Group(
        name: group.name, updates: updates, holds: holds, withdrawnRequests: group.withdrawnRequests,
        runsNowhere: runsNowhere, isNewTarget: group.isNewTarget))

    let times = [ledger.nextWake, group.rollout.progressBy, ledger[.asksUpdate] > 0 ? group.rollout.nextStepAt : nil]
    outcome.wakeAt = (times + [outcome.wakeAt]).compactMap(\.self).filter { $0 > world.now }.min()
  }

  private var recordChanges: RecordChanges? {
    // The removed groups come after the job's own.
    let kept =
      groups.prefix(job.taskGroups.count) + groups.dropFirst(job.taskGroups.count).filter { !$0.instances.isEmpty }
    // A job that only waits in the queue has nothing to remember.
    if input.isAdopted, kept.allSatisfy(\.instances.isEmpty), outcome.deployment == nil { return nil }

    var changes = RecordChanges()
    changes.isWhole = rewritesRecords || kept.count < groups.count
    changes.groups = kept.compactMap { $0.changes(isWhole: changes.isWhole) }
    return changes == RecordChanges() ? nil : changes
  }
}

extension TaskGroup {
  /// What tends to stay when a group gets a new name.
  fileprivate var traits: Set<String> {
    let ofServices = (services + tasks.flatMap(\.services)).map { "service \($0.name)" }
    let ofTasks = tasks.flatMap { ["task \($0.name)", "config \(JSON.text($0.config))"] }
    return Set(ofServices + ofTasks + ["count \(count ?? 1)"])
  }
}

extension Deployment {
  package func deploys(_ job: Job) -> Bool { jobVersion == job.version && jobCreateIndex == job.createIndex }
}
