import Codec
public import Model
import Scheduler
public import State

/// The answer of `job why`: the wait reasons of each group, with figures from the nodes where those are the cause.
public struct PlacementExplanation {
  private let stored: StoredJob
  private let job: Job
  private let state: StateReader
  private let columns: NodeColumns
  private let allocations: [StoredAllocation]
  private let waits: Waits
  private let words: WaitWords
  private let showsNodes: Bool

  /// What keeps a job's groups from being placed; nil if there is no such job. Groups that are fully placed are left out.
  /// - Parameters:
  ///   - showsNodes: whether sentences may quote the attributes of nodes.
  ///   - shouldStop: asked before each node. Once it is true the result is incomplete, and must not be used.
  public static func explain(
    _ key: JobKey, _ report: WaitReport, showsNodes: Bool = false, shouldStop: () -> Bool = { false }
  ) -> JobWhyResponse? {
    let state: StateReader = report.cluster.state.reader
    guard let stored = state.job(key) else { return nil }

    var response: JobWhyResponse = .init()
    response.jobID = key.id
    response.namespace = key.namespace
    response.index = state.index
    if let reason = whyNothingRuns(stored) {
      // A periodic job is blocked or failing by its launches.
      response.reasons = [reason, JobHealth(of: stored, in: state, waits: report).reason].filter { !$0.isEmpty }
      return response
    }

    let explanation: PlacementExplanation = .init(stored, report, showsNodes: showsNodes)
    response.groups = explanation.job.taskGroups.compactMap { shouldStop() ? nil : explanation.explain($0, shouldStop) }
    if response.groups.isEmpty { response.reasons = explanation.whyOldVersionRuns }
    if !response.groups.isEmpty, let position = QueueReport(report).position(of: stored) {
      response.reasons.append(position)
    }
    response.waiting = explanation.allocations.filter { !$0.isTerminal }.flatMap { lostWriters(before: $0, state) }
    response.waiting += explanation.waitsOfPlacedWork(besides: Set(response.groups.map(\.name)))
    response.waiting += explanation.waitForCheckpoints
    return response
  }

  /// The first sentence about a group; nil if it is fully placed.
  static func firstReason(of name: String, in key: JobKey, _ report: WaitReport) -> String? {
    guard let job = report.cluster.state.reader.job(key), let group = job.spec.value.group(named: name) else {
      return nil
    }
    return PlacementExplanation(job, report, showsNodes: false).explain(group) { false }?.reasons.first
  }

  private init(_ stored: StoredJob, _ report: WaitReport, showsNodes: Bool) {
    self.stored = stored
    self.showsNodes = showsNodes
    job = stored.spec.value
    state = report.cluster.state.reader
    columns = report.cluster.state.columns
    allocations = state.allocations(ofJob: stored.key).map(\.value).filter { !$0.isStandby }
    waits = report.waits(of: stored.key)
    words = WaitWords(job: stored, state: state, now: report.cluster.now)
  }

  private static func whyNothingRuns(_ stored: StoredJob) -> String? {
    let job: Job = stored.spec.value
    if stored.isStopped { return "the job is stopped; `serai job start \(stored.key.asCommandTarget)` starts it" }
    if job.isParameterized { return "the job is parameterized: only what `job dispatch` launches is placed" }
    return job.launchesChildren ? "the job is periodic: only the jobs that it launches are placed" : nil
  }

  /// Every group has its count, but not of the job's version.
  private var whyOldVersionRuns: [String] {
    guard allocations.contains(where: { !$0.isTerminal && $0.job.value.version != job.version }) else { return [] }

    for group in job.taskGroups {
      let reasons: [WaitReason] = waits[group.name].filter { !$0.isOfPlacedWork }
      guard reasons.contains(where: { $0.code != .evaluation }) else { continue }
      return words.sentences(for: reasons, of: group.name).map { "version \(job.version ?? 0): \($0)" }
    }

    guard let deployment = state.currentDeployment(ofJob: stored.key) else { return [] }
    if deployment.status == .failed {
      return ["the deployment of version \(deployment.jobVersion) failed, so an earlier version keeps running"]
    }
    return deployment.operatorStep(for: nil, state).map { [$0] } ?? []
  }

  /// - Parameter explained: the groups that lack allocations, and so list all their reasons already.
  private func waitsOfPlacedWork(besides explained: Set<String>) -> [String] {
    job.taskGroups.map(\.name).filter { !explained.contains($0) }.flatMap { group in
      words.sentences(for: waits[group].filter(\.isOfPlacedWork), of: group)
    }
  }

  /// One sentence about the allocations that are placed, and whose capacity is still held by suspended work of another job.
  private var waitForCheckpoints: [String] {
    let waiting = allocations.filter { allocation in
      !allocation.isTerminal
        && allocation.startsAfter.contains { id in
          guard let victim = state.allocation(id)?.value else { return false }
          return victim.jobKey != stored.key && victim.isSuspended && !victim.isClientTerminal
        }
    }
    guard let first = waiting.min(by: { $0.name < $1.name }) else { return [] }

    let others = waiting.count > 1 ? " and \(counted(waiting.count - 1, "other"))" : ""
    return ["\(first.name)\(others) cannot start until preempted work has saved its checkpoint and stopped"]
  }

  /// The writers that were lost after this allocation had been placed to succeed them.
  private static func lostWriters(before allocation: StoredAllocation, _ state: StateReader) -> [String] {
    allocation.csiClaims.compactMap { claim in
      guard state.csiClaims[claim.key]?.value.isHeld == false, let other = state.csiClaim(inTheWayOf: claim),
        state.isLostWriter(other)
      else { return nil }
      return "\(allocation.name) cannot start: \(state.describe(inTheWay: other))"
    }
  }

  /// Nil for a group that is fully placed.
  private func explain(_ spec: TaskGroup, _ shouldStop: () -> Bool) -> JobWhyGroup? {
    let reasons: [WaitReason] = waits[spec.name]
    guard let first = reasons.first else { return nil }

    let own: [StoredAllocation] = allocations.filter { $0.groupName == spec.name && hasItsPlace($0) }
    let excluded: Set<Identifier> = spec.excluded(among: own, in: job, columns)
    let live: [StoredAllocation] = own.filter { !excluded.contains($0.id) }
    let queued: Int = stored.queued[spec.name] ?? 0
    let canaries: Int = canariesInProof(of: spec.name)
    let outdated: [StoredAllocation] = queued > 0 && canaries == 0 ? live.filter(isOutdated) : []
    let ended: [StoredAllocation] = reasons.compactMap(\.endedAllocation)

    var group: JobWhyGroup = .init()
    group.name = spec.name
    group.desired = (spec.count ?? 1) + canaries
    if job.runsOnEveryNode {
      // What runs and waits to be replaced has its place, and the new version has none.
      let withheld: Int = reasons.count { $0.code == .deployment }
      group.desired = live.count + ended.count + withheld + max(queued - outdated.count, 0)
    }

    let reachable: Int = live.count { $0.isTerminal || !isUnreachable($0) }
    // What waits to move has its place. It is the replacement that has none.
    let leaving: [StoredAllocation] = live.filter { $0.awaitsNodeToMoveTo && !isOutdated($0) }
    let missing: Int = max(queued - leaving.count, 0)
    group.placed = queued > 0 ? max(min(reachable - outdated.count, group.desired - missing), 0) : reachable

    let runsNowhere: Bool = job.runsOnEveryNode && group.desired == 0 && spec.count != 0
    let cannotMove: Bool = queued > 0 && !leaving.isEmpty
    guard group.placed < group.desired || runsNowhere || cannotMove else { return nil }

    // A sysbatch group may want several allocations on a node.
    let occupants: [StoredAllocation] = job.runsOnEveryNode && spec.count ?? 1 == 1 ? live + ended : []
    let taken: Set<Identifier> = Set(occupants.map(\.nodeID)).subtracting(outdated.map(\.nodeID))
    let obstacles: NodeObstacles = .init(
      job, spec, state, columns, live: live, outdated: outdated, all: allocations, isWaiting: queued > 0)
    guard let survey = NodeSurvey(job, obstacles, columns, skipping: taken, shouldStop: shouldStop) else { return nil }

    group.nodes = survey.nodeCount
    group.relaxations = survey.relaxations
    group.waitReason = first.code
    group.metrics = metrics(of: reasons)

    // A job for every node misses nothing on the nodes that it was never meant for.
    let farthest: NodeSurvey.Distance = job.runsOnEveryNode && !runsNowhere ? .full : .infeasible
    group.reasons = words.sentences(
      for: reasons, of: spec.name, nodes: survey.sentences(upTo: farthest, showsNodes: showsNodes))
    if first.code == .resources, survey.isPriorityTooClose {
      group.reasons.append(
        "work of a lower priority holds the capacity, but that priority is too close to the job's own: "
          + "preemption needs a difference of \(NodeObstacles.priorityGap)")
    }
    if case let earlier = outdated.count + excluded.count, earlier > 0 {
      group.reasons.append("an earlier version keeps running with \(counted(earlier, "allocation"))")
    }
    if cannotMove {
      group.reasons.append("the group keeps \(counted(leaving.count, "allocation")) running that cannot move yet")
    }
    return group
  }

  private func metrics(of reasons: [WaitReason]) -> AllocMetric? {
    guard reasons.contains(where: \.isOfPlacement) else { return nil }

    var metric: AllocMetric = reasons.compactMap(\.shortage).first?.metric ?? AllocMetric()
    metric.quotaExhausted = reasons.compactMap(\.quotaShortage).flatMap(\.excess).map(\.metricText)
    return metric
  }

  private func isUnreachable(_ allocation: StoredAllocation) -> Bool {
    [.disconnected, .down].contains(allocation.contact(in: state))
  }

  /// It runs or is to, or is batch work of this version that is done.
  private func hasItsPlace(_ allocation: StoredAllocation) -> Bool {
    guard allocation.isTerminal else { return true }
    return allocation.endCause?.concludesBatchWork == true && allocation.nextAllocation.isNone
      && (job.type == .batch || job.type == .sysbatch) && allocation.job.value.version == job.version
  }

  /// How many canaries the group is to have beside its count.
  private func canariesInProof(of name: String) -> Int {
    guard job.type == .service, let deployment = state.currentDeployment(ofJob: stored.key), deployment.isActive,
      let group = deployment.taskGroups[name], !group.promoted
    else { return 0 }
    return group.desiredCanaries
  }

  private func isOutdated(_ allocation: StoredAllocation) -> Bool {
    !allocation.isTerminal && allocation.job.value.version != job.version
      && UpdateEffect.needsReplacement(group: allocation.groupName, old: allocation.job.value, new: job)
  }
}

extension StoredAllocation {
  /// Whether it has been told to move, and runs on without a successor.
  fileprivate var awaitsNodeToMoveTo: Bool {
    !isTerminal && !job.value.runsOnEveryNode && desiredTransition.migrate == true && nextAllocation.isNone
  }
}
