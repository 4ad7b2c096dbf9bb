import Codec
import Lifecycle
import Model
import State

/// What an agent knows of one allocation's preparation and configuration. The turn is the real client's machine.
struct SimulatedRollout {
  var preparedAt: UInt64?
  var preparation: PreparationPhase = .fetching
  var turn: TemplateTurn = TemplateTurn()
  /// The value that it runs with, the last that worked, and the newest that it has seen.
  var (value, lastGood, seen): (Int, Int, Int) = (0, 0, 0)
  /// When the health of a restart is known.
  var judgedAt: UInt64 = 0

  var isRestarting: Bool { turn.status.phase != .idle }

  var condition: AllocationCondition {
    var condition: AllocationCondition = AllocationCondition()
    condition.preparation = preparation
    if turn != TemplateTurn() { condition.templates = turn.status }
    return condition
  }
}

/// One value outside of the cluster that all services read, and what rollouts have done to the guarded service.
struct RolloutWorld {
  /// A service whose count and `max_parallel` never change, and that nobody stops.
  static let guarded: String = "guarded"

  /// Odd ones break whoever runs with them.
  private(set) var value: Int = 0
  /// The guarded service's instances that an update or a turn has taken down, and that do not serve again yet.
  var down: Set<UInt32> = []
  var wasRestored: Bool = false
  var lacksRoom: Bool = false
  /// The servers cannot spare an allocation of which they have not heard yet that it runs.
  var stoppedWhileRunning: Set<Identifier> = []
  /// Each allocation as the last entry has left it.
  var records: [Identifier: StoredAllocation] = [:]

  mutating func changeValue(isBad: Bool) { value = (value / 2 + 1) * 2 + (isBad ? 1 : 0) }
}

extension ClusterWorkload {
  private var maxParallel: Int { nodes.count == 3 ? 2 : 1 }

  func drawRollout() -> CallRequest? {
    if simulator.random.chance(40) {
      rollouts.changeValue(isBad: simulator.random.chance(350))
      simulator.note("the configuration is \(rollouts.value)")
    }
    guard simulator.random.chance(rollouts.records.isEmpty ? 500 : 40) else { return nil }
    var job: Job = drawJob(RolloutWorld.guarded)
    var group: TaskGroup = job.taskGroups[0]
    (group.count, group.constraints, group.networks, group.disconnect, group.volumes) = (4, [], [], nil, [:])
    group.tasks[0].resources?.devices = []
    group.tasks[0].resources?.cpu = 100
    group.tasks[0].volumeMounts = []
    group.update?.maxParallel = maxParallel
    group.update?.canary = 0
    (job.taskGroups, job.priority) = ([group], 100)
    return .change(.register(job))
  }

  // MARK: Agents

  /// Takes the servers' record, and repeats what a restored state has forgotten.
  func follow(_ allocation: Shared<StoredAllocation>, on place: Int) {
    let id: Identifier = allocation.value.id
    guard let run = nodes[place].runs[id], run.phase != .ended else { return }
    nodes[place].runs[id]?.allocation = allocation
    let lacksHealth: Bool = run.isHealthy != nil && allocation.value.deploymentStatus?.healthy == nil
    if allocation.value.condition != run.rollout.condition || lacksHealth, !allocation.value.isClientTerminal,
      nodes[place].index >= nodes[place].reportedAt, nodes[place].reports[id] == nil
    {
      note(id, on: place)
    }
  }

  func prepare(_ id: Identifier, on place: Int) {
    guard let rollout = nodes[place].runs[id]?.rollout, rollout.preparation == .fetching else { return }
    let due: UInt64 = rollout.preparedAt ?? now + simulator.random.between(1_000_000, 1_500_000_000)
    nodes[place].runs[id]?.rollout.preparedAt = due
    if now < due { return }
    if !simulator.isHealing, simulator.random.chance(120) { return end(id, on: place, failed: true) }
    nodes[place].runs[id]?.rollout.preparation = .ready
    note(id, on: place)
  }

  /// A new allocation gets the present value.
  func configure(_ id: Identifier, on place: Int) {
    guard var run = nodes[place].runs[id], readsConfiguration(run) else { return }
    (run.rollout.value, run.rollout.lastGood, run.rollout.seen) = (rollouts.value, rollouts.value, rollouts.value)
    run.isBad = run.isBad || !rollouts.value.isMultiple(of: 2)
    nodes[place].runs[id] = run
  }

  private func readsConfiguration(_ run: SimulatedNode.Run) -> Bool { run.allocation.value.job.value.type == .service }

  func advanceTurns(on place: Int) {
    for id in nodes[place].runs.keys.sorted() {
      guard var run = nodes[place].runs[id], run.phase == .running else { continue }
      let (allocation, before): (StoredAllocation, TemplateTurn) = (run.allocation.value, run.rollout.turn)
      if readsConfiguration(run) { advanceTurn(of: &run) }
      nodes[place].runs[id] = run
      if run.rollout.turn != before { note(id, on: place) }
      if run.rollout.turn.status.phase == .broken, simulator.random.chance(100) { end(id, on: place, failed: true) }
      if run.serves, allocation.jobKey.id == RolloutWorld.guarded { rollouts.down.remove(allocation.nameIndex) }
    }
  }

  private func advanceTurn(of run: inout SimulatedNode.Run) {
    let allocation: StoredAllocation = run.allocation.value
    let time: Timestamp = Timestamp(nanoseconds: Int64(now))
    var rollout: SimulatedRollout = run.rollout
    if rollout.isRestarting, now >= rollout.judgedAt {
      if rollout.value.isMultiple(of: 2) {
        rollout.turn.becameHealthy()
        rollout.lastGood = rollout.value
      } else if rollout.turn.becameUnhealthy("it is odd", canRevert: allocation.group?.update?.autoRevert == true) {
        simulator.result.coverage.note(.turnReverted)
        (rollout.value, rollout.judgedAt) = (rollout.lastGood, now + 300_000_000)
      }
    }
    // Nodes learn of a value at different times.
    if simulator.random.chance(400) { rollout.seen = rollouts.value }
    let changes: [SourceChange] =
      rollout.seen == rollout.value ? [] : [SourceChange(template: "t", source: "s", mark: rollout.seen)]
    rollout.turn.hold(changes, splay: .milliseconds(100), now: Lifecycle.Moment(wall: time, steady: time))
    var situation: TemplateTurn.Situation = TemplateTurn.Situation()
    situation.order = allocation.templateOrder
    situation.isAlone = simulator.bug == .takesNoTurns
    situation.works = rollout.value.isMultiple(of: 2)
    if situation.order?.verdict == .halt { simulator.result.coverage.note(.turnHalted) }
    if rollout.turn.takes(in: situation, now: Lifecycle.Moment(wall: time, steady: time)) {
      simulator.result.coverage.note(.turnTaken)
      simulator.note("\(allocation.name) \(allocation.id) restarts with \(rollout.seen)")
      if run.serves { takeDown(allocation, "a turn") }
      (rollout.value, rollout.judgedAt) = (rollout.seen, now + simulator.random.between(200_000_000, 900_000_000))
    }
    run.rollout = rollout
  }

  // MARK: What must hold

  func noteStop(of allocation: StoredAllocation, on place: Int) {
    guard simulator.plan.hasRollouts else { return }
    guard allocation.isStoppedByUpdate else { return excuse(allocation.id, on: place) }
    if nodes[place].runs[allocation.id]?.serves == true, rollouts.stoppedWhileRunning.contains(allocation.id) {
      takeDown(allocation, "an update")
    }
  }

  /// A fault or a drain has hit an instance, which no rollout can be blamed for.
  func excuse(_ id: Identifier, on place: Int) {
    guard let allocation = nodes[place].runs[id]?.allocation.value, allocation.jobKey.id == RolloutWorld.guarded else {
      return
    }
    rollouts.down.remove(allocation.nameIndex)
  }

  /// Rollouts together never have more instances down than `max_parallel`. A restored state voids that.
  private func takeDown(_ allocation: StoredAllocation, _ cause: String) {
    guard allocation.jobKey.id == RolloutWorld.guarded, !rollouts.wasRestored,
      rollouts.records[allocation.id]?.isClientTerminal != true
    else { return }
    let hasTwin: Bool = nodes.contains {
      $0.runs.contains {
        $0.key != allocation.id && $0.value.serves && $0.value.allocation.value.name == allocation.name
      }
    }
    if hasTwin { return }
    rollouts.down.insert(allocation.nameIndex)
    if rollouts.down.count > maxParallel {
      simulator.checker.fail(
        "\(cause) takes \(allocation.name) down, and so \(rollouts.down.sorted()) are; max_parallel is \(maxParallel)")
    }
  }

  /// An update stops what runs only for a replacement that is ready.
  func checkRollouts(_ changes: Changes) {
    if changes.isRestoration { (rollouts.records, rollouts.wasRestored) = ([:], true) }
    // What a failed deployment leaves down may stay so, and must not hold up a configuration for ever.
    for case .deployment(let row) in changes.records
    where row.value.status == .failed && row.value.jobID == RolloutWorld.guarded {
      rollouts.down = []
    }
    // Nor must what finds no room.
    for case .evaluation(let row) in changes.records
    where row.value.jobID == RolloutWorld.guarded && row.value.status == .complete {
      rollouts.lacksRoom = row.value.queuedAllocations.values.contains { $0 > 0 }
    }
    // A stop that reaches a node after it was given up takes nothing that the servers count on.
    for case .node(let row) in changes.records where row.value.status != .ready {
      rollouts.stoppedWhileRunning.subtract(rollouts.records.filter { $1.nodeID == row.value.id }.keys)
    }
    var after: [Identifier: StoredAllocation] = [:]
    for case .allocation(let row) in changes.records { after[row.value.id] = row.value }
    defer { rollouts.records.merge(after) { _, new in new } }
    if rollouts.lacksRoom {
      let placed: [UInt32] = rollouts.records.merging(after) { _, new in new }.values
        .filter { $0.jobKey.id == RolloutWorld.guarded && !$0.isTerminal && !$0.isStandby }.map(\.nameIndex)
      rollouts.down.formIntersection(placed)

      // The stop of such an instance may still be on its way to the node.
      rollouts.stoppedWhileRunning.subtract(rollouts.records.filter { !placed.contains($1.nameIndex) }.keys)
    }
    for (id, new) in after.sorted(by: { $0.key < $1.key }) {
      guard let old = rollouts.records[id] else { continue }
      if !old.isTerminal, old.clientStatus == .running, new.isServerTerminal { rollouts.stoppedWhileRunning.insert(id) }
      if new.clientStatus == .lost, !new.isStandby, new.jobKey.id == RolloutWorld.guarded {
        rollouts.down.remove(new.nameIndex)
      }
      if old.isStandby, !old.isTerminal, !new.isStandby || new.isTerminal {
        simulator.result.coverage.note(
          !new.isStandby ? .standbyReleased : new.clientStatus == .failed ? .standbyFailed : .standbyCancelled)
      }
      guard !old.isTerminal, old.clientStatus == .running, new.isStoppedByUpdate, new.job.value.isLongRunning,
        new.nextAllocation != old.nextAllocation, let next = after[new.nextAllocation],
        next.condition.preparation != .ready
      else { continue }
      simulator.checker.fail("\(account(of: new)) is stopped before \(account(of: next)) is prepared")
    }
  }

  /// No rollout is stuck: in the end the value is good, and everything runs with it as far as the budget allows.
  func rolloutUnrest(_ state: StateReader) -> String? {
    for node in nodes where simulator.plan.hasRollouts {
      for (_, run) in node.runs.sorted(by: { $0.key < $1.key })
      where run.phase == .running && readsConfiguration(run) {
        if run.rollout.value == rollouts.value, !run.rollout.isRestarting { continue }
        if run.serves, state.lacksInstanceOfFailedDeployment(run.allocation.value.jobKey) { continue }
        if run.serves, state.isLastOfSeveral(run.allocation.value) { continue }
        return
          "\(run.allocation.value.name) has \(run.rollout.value), not \(rollouts.value)\(account(of: run.allocation.value.jobKey, state))"
      }
    }
    return nil
  }
}

extension StateReader {
  /// Where the count exceeds `max_parallel`, the last instance is not stopped.
  func isLastOfSeveral(_ allocation: StoredAllocation) -> Bool {
    guard let group = job(allocation.jobKey)?.spec.value.group(named: allocation.groupName) else { return false }

    let live: Int = allocations(ofJob: allocation.jobKey).count {
      $0.value.groupName == group.name && !$0.value.isTerminal && !$0.value.isStandby
        && $0.value.deploymentStatus?.canary != true
    }
    // A lower count waits for the promotion.
    let isCountHeld: Bool = currentDeployment(ofJob: allocation.jobKey)?.taskGroups[group.name]?.awaitsPromotion == true
    let count: Int = max(group.count ?? 1, isCountHeld ? allocation.group?.count ?? 1 : 0)
    return live == 1 && count > group.update?.maxParallel ?? 1
  }

  /// Such an instance uses up the disruption budget until an operator acts.
  fileprivate func lacksInstanceOfFailedDeployment(_ job: JobKey) -> Bool {
    guard let deployment = latestDeployment(ofJob: job)?.value, deployment.status == .failed else { return false }

    return allocations(ofJob: job).map(\.value).contains {
      $0.deploymentID == deployment.id && $0.isClientTerminal && !$0.isServerTerminal && $0.nextAllocation.isNone
        && !$0.isStandby
    }
  }
}

extension SimulatedNode.Run {
  fileprivate var serves: Bool { phase == .running && !isBad && !rollout.isRestarting }
}

extension StoredAllocation {
  fileprivate var isStoppedByUpdate: Bool { desiredDescription == "replaced by an update of the job" }
}
