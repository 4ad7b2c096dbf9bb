import Codec
import Model
import State

/// Why a deployment has to fail.
package enum DeploymentFailureCause: Sendable {
  /// An allocation is unhealthy, and nothing will replace it.
  case unhealthy
  /// A standby has failed, and gets no further try.
  case preparation
  case deadline
  /// The progress deadline has passed while standbys were being prepared.
  case preparationDeadline
}

/// A deployment's beginning and its end. Its counters are only shown: the ledgers say how far it is.
extension Reconciler {
  /// - Returns: the groups whose new count applies although the gate is held.
  func beginDeployment(newID: () -> Identifier) -> Set<String> {
    guard deployment == nil else { return [] }
    if let earlier = input.latestDeployment, earlier.isActive {
      outcome.deploymentUpdates.append(.init(earlier.id, .cancelled, "Cancelled due to newer version of job"))
    }

    var new = Deployment()
    for group in groups where group.rollout.proven != job.version {
      if let state = group.firstState(isReturn: input.isReturn) {
        new.taskGroups[group.name] = state
      } else if group.goal.count > 0 {
        group.rollout.proven = job.version
      }
    }
    let hasNodes = !job.runsOnEveryNode || groups.contains { $0.ledger[.instance] + $0.ledger[.vacant] > 0 }
    guard !new.taskGroups.isEmpty, hasNodes else { return [] }

    new.id = newID()
    new.namespace = job.namespace ?? "default"
    new.jobID = job.id
    new.jobVersion = job.version ?? 0
    new.jobSpecModifyIndex = job.jobModifyIndex ?? 0
    new.jobCreateIndex = job.createIndex ?? 0

    let scaled = groupsScaledAfterFailure
    if let failed = input.latestDeployment, scaled != nil {
      // A new count must not deploy a version again that has failed.
      new.status = .failed
      new.statusDescription = "Failed with version \(failed.jobVersion), of which this one only changes a count"
      new.failureCause = failed.failureCause
      new.failures = failed.failures
      for name in new.taskGroups.keys { new.taskGroups[name]?.desiredCanaries = 0 }
    } else {
      new.statusDescription = new.runningDescription
    }

    outcome.deployment = new
    deployment = new
    for group in groups { group.updateGoal(deployment: new) }
    return scaled ?? []
  }

  /// Nil unless the target only changes counts of a version whose update has failed.
  private var groupsScaledAfterFailure: Set<String>? {
    // A count of 0 makes no deployment, so the former target need not be the version that has failed.
    guard let failed = input.latestDeployment, failed.status == .failed, failed.jobCreateIndex == job.createIndex,
      let tried = world.version(failed.jobVersion)?.value, let earlier = formerTarget.flatMap(world.version)?.value,
      job.repeats(tried), job.repeats(earlier), earlier.stop != true,
      job.taskGroups.map(\.pinnedImages) == tried.taskGroups.map(\.pinnedImages)
    else { return nil }

    let scaled = Set(zip(job.taskGroups, earlier.taskGroups).filter { $0.count != $1.count }.map(\.0.name))
    let isUpdate = groups.contains(where: \.goal.changesMoreThanCount)
    // An operator who submits the job may mean to try again.
    guard input.isScaling else { return isUpdate && !scaled.isEmpty && !input.isWorthRetrying ? scaled : nil }

    // A promotion has proven the version, also if its deployment has failed afterwards.
    return isUpdate || groups.contains { $0.allMembers.contains(where: $0.needsReplacement) } ? scaled : nil
  }

  func finishDeployment() {
    for group in groups where group.hasBegunStep && job.runsOnEveryNode {
      group.rollout.nextStepAt = world.now + (group.goal.strategy?.stagger ?? .zero)
    }
    // A version that has reached every instance has worked, also if its deployment has failed.
    for group in groups where group.hasReachedTarget && group.ledger[.healthy] > 0 {
      group.rollout.proven = job.version
      if group.ledger[.stopping] == 0, group.ledger[.waiting] == 0 { group.rollout.formerNames = [] }
    }

    guard var current = deployment, current.isActive else { return }
    let deployed = groups.filter { current.taskGroups[$0.name] != nil }
    if outcome.deployment != nil, job.runsOnEveryNode, groups.allSatisfy({ $0.ledger[.instance] == 0 }) {
      // Where nothing is placed there is nothing to prove.
      outcome.deployment = nil
      deployment = nil
      return
    }

    let hasBegun = deployed.contains { $0.ledger[.begun] > 0 || !$0.rollout.progressBy.isZero }
    for group in deployed {
      group.watchProgress(isRunning: current.status == .running && hasBegun)
      if outcome.failure == nil { outcome.failure = group.failure }
      countInstances(of: group, in: &current)
    }
    guard current.status == .running else { return outcome.failure = nil }

    // Nothing succeeds over nothing.
    let hasNode = deployed.contains { $0.ledger[.healthy] > 0 || $0.ledger[.open] > 0 }
    let isDone = deployed.allSatisfy(\.isDone) && deployed.contains { $0.ledger[.healthy] > 0 }
    let description =
      hasNode || !job.runsOnEveryNode ? current.runningDescription : "Deployment is running but waits for a node"
    if outcome.deployment?.createIndex == 0 {
      outcome.deployment = current
    } else if isDone {
      outcome.deploymentUpdates.append(.init(current.id, .successful, "Deployment completed successfully"))
      outcome.failure = nil
    } else if job.runsOnEveryNode, description != current.statusDescription,
      !current.taskGroups.values.contains(where: \.awaitsPromotion)
    {
      outcome.deploymentUpdates.append(.init(current.id, .running, description))
    }
  }

  /// A system job's totals change with its nodes.
  private func countInstances(of group: GroupRun, in current: inout Deployment) {
    guard job.runsOnEveryNode, let state = current.taskGroups[group.name] else { return }

    let total = group.ledger[.healthy] + group.ledger[.unfinished] - group.ledger[.leavingNode]
    current.taskGroups[group.name]?.desiredTotal = total
    if total != state.desiredTotal, outcome.deployment?.createIndex != 0 { outcome.desiredTotals[group.name] = total }

    // With more canaries than nodes it could never be promoted.
    let nodes = group.ledger[.begun] + max(group.ledger[.outdated], group.ledger[.asksUpdate])
    if state.awaitsPromotion, (1..<state.desiredCanaries).contains(nodes) {
      current.taskGroups[group.name]?.desiredCanaries = nodes
      outcome.deployment = current
    }
  }
}

extension GroupRun {
  /// The group's part in a deployment that begins; nil if it has none.
  fileprivate func firstState(isReturn: Bool) -> DeploymentState? {
    guard let strategy = goal.strategy, goal.job.group(named: name) != nil, goal.group.count != 0 else { return nil }

    var state = DeploymentState()
    state.autoRevert = strategy.autoRevert ?? false
    state.autoPromote = strategy.autoPromote ?? false
    state.progressDeadline = strategy.progressDeadline ?? .minutes(10)
    state.desiredTotal = goal.group.count ?? 1
    state.promoted = isReturn
    if goal.isOnEveryNode, state.progressDeadline != .zero {
      // Waiting for `stagger` is no lack of progress.
      let step = (strategy.stagger ?? .seconds(30)) + (strategy.healthyDeadline ?? .minutes(5))
      state.progressDeadline = max(state.progressDeadline, step)
    }

    let canary = strategy.canary ?? 0
    guard canary > 0, !isReturn else { return state }

    let replaced = allMembers.filter(needsReplacement)
    if goal.isOnEveryNode {
      // For a system job, `canary` is a percentage of its nodes.
      let moving = min(replaced.count { $0.fit == .excluded }, ledger[.vacant])
      let share = ((ledger[.open] + moving) * min(canary, 100) + 99) / 100
      state.desiredCanaries = min(share, replaced.count { $0.fit == .open } + moving)
    } else if !replaced.isEmpty {
      state.desiredCanaries = canary
    }
    return state
  }

  fileprivate func needsReplacement(_ member: Member) -> Bool {
    var running = member
    running.holder = member.liveHolder ?? member.away.last(where: \.isLive)
    guard let method = goal.method(for: running), let allocation = running.holder?.stored?.value else { return false }
    return method != .inPlace || !planner.fitsInPlace(allocation, as: goal.group)
  }

  fileprivate var hasReachedTarget: Bool {
    goal.isLongRunning && goal.position != nil && goal.wantedCanaries == 0 && ledger[.unfinished] == 0
      && (goal.gate == .open || ledger[.outdated] == 0)
  }

  /// Nodes that are full or away are not waited for, unless there is no other.
  fileprivate var isDone: Bool {
    let hasCount = goal.isOnEveryNode || ledger[.instance] == goal.count
    let isUntried = ledger[.healthy] == 0 && ledger[.instance] + ledger[.vacant] > 0
    return hasReachedTarget && goal.gate == .open && hasCount && !isUntried
  }

  /// Whether the group waits for an operator, a dependency or capacity. Its deadline then starts anew afterwards.
  private var waitsWithoutDeadline: Bool {
    let hasNoNode = goal.isOnEveryNode && ledger[.open] + ledger[.lingering] == 0
    if isDone || goal.position == nil || hasNoNode { return true }

    // Where no version is proven, a service's other instances get the target too.
    let canaries = goal.isOnEveryNode ? ledger[.healthy] : ledger.places(.canary).count { ledger[$0][.healthy] }
    if goal.gate == .canaries { return canaries >= goal.wantedCanaries }

    // The version is not to blame while all are up but those that wait for the node with their data.
    if ledger[.stranded] > 0, ledger[.down] == 0 { return true }

    // An update that has replaced all that ran is not to blame for instances that fit nowhere.
    return ledger[.healthy] > 0 && ledger[.unfinished] == ledger[.unplaced] && goal.isUnproven
  }

  /// An instance that has failed is left out: a crash loop that preempts at each try would put the deadline off for ever.
  private var endOfVictims: Timestamp? {
    let copies = allMembers.filter(\.record.failures.isEmpty).flatMap(\.copies).filter { $0.version == goal.target }
    return copies.compactMap { $0.stored.flatMap { goal.world.endOfVictims(of: $0.value) } }.max()
  }

  fileprivate func watchProgress(isRunning: Bool) {
    // Only a new high is progress, so instances that keep crashing and recovering do not put the deadline off.
    if ledger[.healthy] > rollout.reached { hasProgressed = true }
    rollout.reached = max(rollout.reached, ledger[.healthy])

    guard isRunning, let length = goal.progress?.progressDeadline, length > .zero, !waitsWithoutDeadline else {
      return rollout.progressBy = .zeroValue
    }

    if rollout.progressBy.isZero || hasProgressed {
      rollout.progressBy = goal.world.now + length
    } else if rollout.progressBy <= goal.world.now, failure == nil {
      // A victim may take long to save its checkpoint, which is no fault of the version.
      if let freed = endOfVictims, freed + length > goal.world.now { return rollout.progressBy = freed + length }

      let onlyPrepares = ledger[.preparing] > 0 && ledger[.begun] - ledger[.preparing] <= ledger[.healthy]
      failure = onlyPrepares ? .preparationDeadline : .deadline
    }
  }
}

extension Deployment {
  fileprivate var runningDescription: String {
    let unpromoted = taskGroups.values.filter(\.awaitsPromotion)
    if unpromoted.isEmpty { return "Deployment is running" }
    return unpromoted.allSatisfy(\.autoPromote)
      ? "Deployment is running pending automatic promotion" : "Deployment is running but requires manual promotion"
  }
}
