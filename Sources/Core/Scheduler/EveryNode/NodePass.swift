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
  /// What was true when the rollout began.
  var record: Rollout = .init()
  /// Nil while every node gets the current version.
  var versions: RestoredVersions?
  /// Whether what is placed is part of a deployment.
  var isDeployed = false
  var outcome = SystemRollout.Outcome()
  /// When the next step of the rollout may be taken, where that is only a matter of time.
  var due: Timestamp?
  /// Allocations on nodes that are not heard of, and when they are given up.
  var timeouts: [(allocation: Shared<StoredAllocation>, due: Timestamp)] = []
  /// Nodes that take nothing new and keep what they have, or had: no step of a rollout waits for them.
  var closed: Set<Int> = []
  /// Allocations that are replaced on request, by a standby on their node.
  var restarted: [Shared<StoredAllocation>] = []
  var excluded: ExcludedAllocations = .init()
  /// The nodes on which the group was failing before this version. They get it too, but the rollout does not wait for them.
  var leftOut: Set<Int> = []
  var verdicts: [UInt64: Bool] = [:]
  let usesSpreadAlgorithm: Bool
  var quotaShortage: QuotaShortage?
  /// The nodes that lack capacity or a CSI volume, with the version that was to run there.
  var waiting: [(slot: Int, version: UInt64?, lacksVolume: Bool)] = []
  /// The earlier versions that were resumed.
  var resumed: [(job: Job, group: TaskGroup)] = []
  var powers = PowerCache()
  /// The plan's placements that are of this group, to get their metric when all counts are known.
  var placed: [Int] = []
  /// Allocations that ended by themselves and are begun anew later, and when.
  var delayed: [(allocation: Shared<StoredAllocation>, due: Timestamp)] = []
  /// By node, the group's last allocation there; empty where everything is replaced at once.
  var before: [Int: Shared<StoredAllocation>] = [:]
  /// Sysbatch runs that were cut short, and that another node with the same distinct values may make up for.
  var cutShort: [StoredAllocation] = []
  /// By node, what is begun anew now, with the attempts so far.
  var retried: [Int: (allocation: Shared<StoredAllocation>, events: [RescheduleEvent])] = [:]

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

    if isBatch, !requirement.distinctProperties.isEmpty { cutShort = runsCutShort(among: ordered, plan) }

    // What was told to leave its node, perhaps just now, proves nothing any more: nobody would ask again when it has ended.
    let current: [StoredAllocation] = allocations.map(\.value).filter {
      $0.runs(job) && !$0.isServerTerminal && !plan.stopped.contains($0.id) && !isLeftOut($0, plan)
        && !$0.hasFailedOnClosedNode(plan.state)
    }
    outcome.outdated = outdated.count { !isLeftOut($0.value, plan) }
    outcome.nodes = occupied.subtracting(leftOut).subtracting(closed).count

    excluded.successors = current
    excluded.isOneStopping = allocations.contains { $0.value.isServerTerminal && $0.value.holdsResources }
    let moving: Int = excluded.records.isEmpty ? 0 : min(excluded.records.count, openNodes(besides: occupied, &plan))

    // A deployment that waits for its canary can have it on a broken node, also if nothing else is left to replace.
    let broken: Int = rollout?.state?.awaitsPromotion == true ? before.keys.count(where: isBroken) : 0
    var step: SystemRollout.Step =
      rollout?.step(
        outdated: outcome.outdated + moving + broken, nodes: outcome.nodes + moving, current: current,
        isDeployed: isDeployed,
        now: plan.now)
      ?? .init(replacements: outdated.count)
    outcome.canaries = step.canaries
    if !isForAllNodes(step) { versions = RestoredVersions(record, of: group, in: job, plan.state) }

    let replaced: Set<Identifier> = Set((outdated + restarted).map(\.value.id))
    plan.cancelUnclaimedStandbys { [name = group.name] in
      $0.groupName == name && !replaced.contains($0.previousAllocation)
    }

    let running: Int = outcome.nodes
    fill(besides: occupied, &step, &plan, &random)
    giveUpFailures(among: ordered, besides: occupied, &plan)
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

    // Closed nodes prove nothing, so a rollout that has begun waits for another. Before that, the job's health names them.
    let hasBegun: Bool = leaving > 0 || isDeployed && rollout?.state != nil
    let counted: Set<Int> = hasBegun ? occupied.subtracting(closed) : occupied
    finish(&plan, runsNowhere: counted.isEmpty && placed.isEmpty)
  }

  /// How many nodes could take the group, capacity aside.
  private mutating func openNodes(besides occupied: Set<Int>, _ plan: inout SchedulingRun) -> Int {
    selection.slots(plan.columns).map(Int.init).count { slot in
      !occupied.contains(slot) && suits(slot, plan.columns) && distinctObstacle(on: slot, &plan) == nil
    }
  }

  /// False while canaries have to prove the version, and when its deployment is paused or has failed.
  func isForAllNodes(_ step: SystemRollout.Step) -> Bool { step.canaries == 0 && rollout?.isHalted != true }

  var scope: Range<Int>? { onlySlot.map { $0..<$0 + 1 } }

  func distinctPlace(on node: Node) -> DistinctPlaces.Place {
    .init(group: group.name, index: nameIndex, node: node.id)
  }

  func distinctObstacle(on slot: Int, _ plan: inout SchedulingRun) -> String? {
    guard requirement.keepsApart, let node = plan.columns.nodes[slot]?.value else { return nil }
    return plan.distinctPlaces?.obstacle(to: distinctPlace(on: node), on: node, under: requirement)
  }

  static func newestFirst(_ left: Shared<StoredAllocation>, _ right: Shared<StoredAllocation>) -> Bool {
    (right.value.createIndex, right.value.id) < (left.value.createIndex, left.value.id)
  }

  mutating func failedConstraint(on slot: Int, _ columns: NodeColumns) -> String? {
    guard let node = columns.nodes[slot]?.value,
      case .filtered(let reason) = feasibility.verdict(class: Int(columns.computedClass[slot]), node: node, columns)
    else { return nil }
    return reason
  }

  mutating func suits(_ slot: Int, _ columns: NodeColumns) -> Bool {
    guard selection.isInPool(slot, columns), selection.isInDatacenter(slot, columns), let node = columns.nodes[slot],
      case .feasible = feasibility.verdict(class: Int(columns.computedClass[slot]), node: node.value, columns)
    else { return false }
    return true
  }
}
