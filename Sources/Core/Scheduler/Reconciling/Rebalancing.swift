public import Codec
import Model
import Reconciler
public import State

/// One allocation that would be placed on another node if it were placed now.
public struct RebalancingMove: Sendable {
  /// As it was when the move was planned.
  public let allocation: StoredAllocation
  /// The node that it is to go to.
  public let target: Identifier

  /// The request for the move. From then on it is a replacement like that of a drain.
  public func request<G: RandomNumberGenerator>(random: inout G) -> AllocationTransitions {
    var request: AllocationTransitions = .init()
    request.allocations = [allocation.id]
    request.transition.migrate = true
    request.transition.prepare = true
    request.transition.targetNodeID = target
    request.evaluations = [Evaluation(of: allocation.job.value, because: .allocStop, random: &random)]

    // Nothing forces this move, so it leaves one instance up even where `max_parallel` would not.
    let others: Int = (allocation.group?.count ?? 1) - 1
    request.transition.maxParallel = max(min(allocation.group?.parallelMoves ?? 1, others), 1)
    return request
  }
}

/// Moves allocations in the copy, the greatest gain first, until the scheduler would put none on a better node. So a second run
/// finds nothing to do.
extension DryRun {
  /// Scores are means of unlike parts, so nothing proves that the search ends by itself.
  private static let mostRebalancingPasses: Int = 20

  /// The moves that restore the spreads, affinities and algorithm of these jobs.
  /// - Parameter shouldStop: once it is true the result is incomplete, and must not be used.
  public mutating func rebalance(_ jobs: [JobKey], shouldStop: () -> Bool = { false }) throws(StateError)
    -> [RebalancingMove]
  {
    let groups: [(job: Job, position: Int)] = jobs.sorted().flatMap(movableGroups)
    var origins: [Identifier: StoredAllocation] = [:]
    var order: [Identifier] = []

    for _ in 0..<Self.mostRebalancingPasses {
      let movesSoFar: Int = order.count

      for (job, position) in groups {
        for _ in 0..<(job.taskGroups[position].count ?? 1) {
          guard !shouldStop(), let (old, plan) = bestMove(inGroup: position, of: job) else { break }
          try apply(.planResult(plan))

          let new: Identifier = plan.placements[0].id
          origins[new] = origins.removeValue(forKey: old.id) ?? old
          order.append(new)
        }
      }
      if order.count == movesSoFar { break }
    }

    // An allocation that has moved several times in the copy moves once, or not at all.
    return order.compactMap { id in
      guard let origin = origins[id], let target = cluster.state.reader.allocation(id)?.value.nodeID else { return nil }
      return target == origin.nodeID ? nil : RebalancingMove(allocation: origin, target: target)
    }
  }

  private func movableGroups(of key: JobKey) -> [(job: Job, position: Int)] {
    let state: StateReader = cluster.state.reader
    guard let job = state.job(key)?.spec.value, job.type == .service, job.stop != true,
      state.latestDeployment(ofJob: key)?.value.isActive != true
    else { return [] }

    let live: [StoredAllocation] = state.allocations(ofJob: key).map(\.value).filter { !$0.isTerminal }
    return job.taskGroups.enumerated().compactMap { position, group in
      let own: [StoredAllocation] = live.filter { $0.groupName == group.name }
      let isAtRest: Bool =
        own.count == group.count ?? 1
        && own.allSatisfy { allocation in
          allocation.runs(job) && allocation.desiredTransition.migrate != true
            && Availability(of: allocation, ignoresChecks: group.migrate?.healthCheck == "task_states", state)
              .isAvailable
        }
      let staysUp: Bool = own.count > 1 || job.allowsOverlap(in: group) && cluster.features.usesStandbys

      return isAtRest && staysUp && !group.leavesDataBehind && !group.runsCSIPlugin ? (job, position) : nil
    }
  }

  private mutating func bestMove(inGroup position: Int, of job: Job) -> (old: StoredAllocation, plan: PlanResult)? {
    let evaluation: Evaluation = .init(of: job, because: .allocStop, random: &random)
    var run: SchedulingRun = .init(evaluation, in: queue.context(for: evaluation.jobKey, in: cluster)) { false }
    let all: [Shared<StoredAllocation>] = run.state.allocations(ofJob: run.key)
    run.notePresent(all)
    run.withholdReservations(whilePlacing: [job.taskGroups[position]])

    // The allocations of a group on one node are all alike.
    var nodes: Set<Identifier> = []
    var best: (old: Shared<StoredAllocation>, choice: GroupRanking.Choice, gain: Double)?
    for old in all.sorted(by: { $0.value.nameIndex > $1.value.nameIndex }) {
      guard !old.value.isTerminal, old.value.groupIndex == position, nodes.insert(old.value.nodeID).inserted,
        let (choice, gain) = run.betterNode(for: old, of: job, random: &random), gain > best?.gain ?? 0
      else { continue }
      best = (old, choice, gain)
    }
    guard let best else { return nil }

    var placement: Placement = .init()
    placement.id = Identifier(using: &random)
    let request = PlacementRequest(at: Instance.Place(of: best.old.value), of: best.old.value.job, groupIndex: position)
    let group = job.taskGroups[position]
    run.place(placement, for: request, in: group.name, group: group, choice: best.choice)

    run.stop(best.old, .migrating)
    run.plan.changes[0].clientStatus = .complete
    return (best.old.value, run.plan)
  }
}

extension SchedulingRun {
  /// Less than this is a rounding error.
  private static let smallestGain: Double = 1e-6
  /// After this time a node on which the group has failed may have been repaired.
  private static let failureMemory: Nanoseconds = .minutes(5)

  private func nodesWithRecentFailure(of group: TaskGroup) -> Set<Identifier> {
    let failures = state.allocations(ofJob: key).map(\.value).filter {
      $0.groupName == group.name && $0.clientStatus == .failed && now - $0.modifyTime < Self.failureMemory
    }
    return Set(failures.map(\.nodeID))
  }

  /// The node that an allocation would get if it were placed now, and by how much its score is better than that of its own.
  fileprivate func betterNode(for old: Shared<StoredAllocation>, of job: Job, random: inout RandomBits)
    -> (choice: GroupRanking.Choice, gain: Double)?
  {
    guard let group = old.value.group, let own = columns.slot(of: old.value.nodeID) else { return nil }

    var without: SchedulingRun = self
    without.present.remove(old.value)
    without.use.cancel(old.value)

    let requirement: GroupRequirement = .init(job: job, group: group, state)
    func choose(among candidates: [Int32]) -> GroupRanking.Choice? {
      var ranking: GroupRanking = .init(
        requirement, candidates: candidates, occupants: without.present.occupants(group: group.name), use: without.use,
        usesSpreadAlgorithm: usesSpreadAlgorithm(job), seed: 0, placements: 1)
      return ranking.choose(
        index: Int(old.value.nameIndex), avoiding: [], replacing: nil, preferring: nil, explaining: 2, use: without.use,
        random: &random)
    }

    var candidates: [Int32] = NodeSelection(job, columns).slots(columns)
    _ = excludeByCSIVolumes(
      &candidates, for: PlacementRequest(succeeding: old, with: old.value.job, groupIndex: Int(old.value.groupIndex)),
      of: group)

    // Rule 5 comes before spreads and affinities, which are all that a rebalancing is for.
    let failed: Set<Identifier> = nodesWithRecentFailure(of: group)
    candidates.removeAll { $0 != own && failed.contains(columns.ids[Int($0)]) }

    // An allocation on an ineligible node is for a drain to move.
    guard candidates.contains(Int32(own)), let best = choose(among: candidates), best.slot != own,
      let pair = choose(among: [Int32(own), Int32(best.slot)].sorted()), pair.slot != own, pair.bestNodes.count == 2
    else { return nil }

    let gain: Double = pair.bestNodes[0].normScore - pair.bestNodes[1].normScore
    return gain > Self.smallestGain ? (best, gain) : nil
  }
}
