public import Codec
public import Model
public import State

/// Says what keeps a group from being placed, and what would have to be relaxed.
///
/// For each node the requirements that it doesn't meet are collected. A set of requirements opens a node when it has all
/// of those; so the sets that matter are the nodes' own, as far as none of them has another one in it.
public struct PlacementExplanation {
  /// No more than so many sets are given for a group.
  public static let maximumRelaxations = 10
  static let examples = 3

  private let stored: StoredJob
  private let job: Job
  private let state: StateReader
  private let columns: NodeColumns
  private let allocations: [Shared<StoredAllocation>]
  private var now: Timestamp?
  private var showsNodes: Bool = false
  /// The answer where nodes are open, but not to this job.
  private var heldRoom: String?

  /// What keeps a job's groups from being placed; nil if there is no such job. Groups that are fully placed are left out.
  /// - Parameters:
  ///   - now: as for `PlacementHold.reasons`.
  ///   - showsNodes: whether sentences may quote the attributes of nodes.
  ///   - place: the job in the queue.
  ///   - shouldStop: asked before each node. Once it is true the result is incomplete, and must not be used.
  public static func explain(
    _ key: JobKey, state: StateReader, columns: NodeColumns, now: Timestamp? = nil, showsNodes: Bool = false,
    place: QueuedJob? = nil, shouldStop: () -> Bool = { false }
  ) -> JobWhyResponse? {
    guard let stored = state.job(key) else { return nil }
    var response = JobWhyResponse()
    (response.jobID, response.namespace, response.index) = (key.id, key.namespace, state.index)
    if let reason = whyNothingRuns(stored) {
      response.reasons = [reason]
      return response
    }
    var explanation = PlacementExplanation(stored, state, columns)
    (explanation.now, explanation.showsNodes) = (now, showsNodes)
    if place?.reason == JobQueue.behindOthers || place?.reason.hasPrefix(QuotaLedger.sentenceStart) == true {
      explanation.heldRoom = place?.reason
    }
    for group in explanation.job.taskGroups where !shouldStop() {
      if let found = explanation.explain(group, shouldStop) { response.groups.append(found.group) }
    }
    if response.groups.isEmpty { response.reasons = explanation.whyOldVersionRuns }
    if let place, stored.spec.value.type == .batch || place.heldNodes > 0 {
      let never: String = place.reason.hasSuffix(JobQueue.neverFits) ? JobQueue.neverFits : ""
      let second: Int64 = place.expectedStart - place.expectedStart % 1_000_000_000
      response.reasons.append(
        "it is number \(place.position) in line" + (place.heldNodes > 0 ? "; \(place.reason)" : "")
          + never + (second > 0 ? "; it is expected to start by \(Timestamp(nanoseconds: second))" : ""))
    }
    response.waiting = explanation.allocations.map(\.value).filter { !$0.isTerminal }.flatMap {
      lostWriters(before: $0, state)
    }
    return response
  }

  /// The first sentence about the nodes, whatever else holds the group back.
  static func lackOfRoom(for name: String, of job: StoredJob, _ state: StateReader, _ columns: NodeColumns) -> String? {
    guard let group = job.spec.value.taskGroups.first(where: { $0.name == name }) else { return nil }
    return PlacementExplanation(job, state, columns).explain(group) { false }?.room.first
  }

  private init(_ stored: StoredJob, _ state: StateReader, _ columns: NodeColumns) {
    (self.stored, job, self.state, self.columns) = (stored, stored.spec.value, state, columns)
    allocations = state.allocations(ofJob: stored.key).filter { !$0.value.isStandby }
  }

  private var isOnEveryNode: Bool { job.type == .system || job.type == .sysbatch }

  private static func whyNothingRuns(_ stored: StoredJob) -> String? {
    let job: Job = stored.spec.value
    if stored.isStopped { return "the job is stopped; `serai job start \(job.id)` starts it" }
    if job.isParameterized { return "the job is parameterized: only what `serai job dispatch` launches is placed" }
    return job.launchesChildren ? "the job is periodic: only the jobs that it launches are placed" : nil
  }

  /// Every group has its count, but not of the job's version.
  private var whyOldVersionRuns: [String] {
    guard allocations.contains(where: { !$0.value.isTerminal && $0.value.job.value.version != job.version }) else {
      return []
    }
    if state.schedulerConfiguration.pauseEvalBroker { return [PlacementHold.pausedScheduler] }
    if let hold = job.taskGroups.first.flatMap(stored.dependencyHold) {
      return ["version \(job.version ?? 0): \(hold.text)"]
    }
    guard let deployment = state.currentDeployment(ofJob: stored.key) else { return [] }
    if deployment.isHeld { return ["version \(deployment.jobVersion) has not had this region's turn in the rollout"] }
    if deployment.status == .failed {
      return ["the deployment of version \(deployment.jobVersion) failed, so an earlier version keeps running"]
    }
    return PlacementHold.pause(of: deployment, group: nil, state).map { [$0] } ?? []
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
  private func explain(_ spec: TaskGroup, _ shouldStop: () -> Bool) -> (group: JobWhyGroup, room: [String])? {
    let own: [Shared<StoredAllocation>] = allocations.filter { $0.value.groupName == spec.name }
    let live: [StoredAllocation] = own.map(\.value).filter(hasItsPlace)
    let heard: Int = live.count { $0.isTerminal || !state.isSilent($0) }
    let queued: Int = stored.queued[spec.name] ?? 0
    let canaries: Int = canariesInProof(of: spec.name)
    let outdated: [StoredAllocation] = queued > 0 && canaries == 0 ? live.filter(isOutdated) : []
    let hold = PlacementHold(job, spec, own, state, now: now)
    var group = JobWhyGroup()
    group.name = spec.name
    // What runs and waits to be replaced has its place, the new version has none.
    group.desired =
      isOnEveryNode
      ? live.count + hold.ended.count + queued - min(outdated.count, queued) : (spec.count ?? 1) + canaries
    group.placed = queued > 0 ? max(min(heard, group.desired - queued), 0) : heard
    let runsNowhere: Bool = isOnEveryNode && group.desired == 0 && spec.count != 0
    guard group.placed < group.desired || runsNowhere else { return nil }

    var obstacles = NodeObstacles(
      job, spec, state, columns, live: live, outdated: outdated, all: allocations.map(\.value), isWaiting: queued > 0)
    // A sysbatch group may want several on a node.
    let isOnePerNode: Bool = isOnEveryNode && (spec.count ?? 1) == 1
    let taken = Set(isOnePerNode ? (live + hold.ended).map(\.nodeID) : []).subtracting(outdated.map(\.nodeID))
    var nodesOfSet: [[Int]: [Int]] = [:]
    for slot in 0..<columns.count {
      if shouldStop() { return nil }
      guard columns.flags[slot].contains(.present), let node = columns.nodes[slot]?.value else { continue }
      group.nodes += 1
      if !taken.contains(node.id) { nodesOfSet[obstacles.obstacles(slot, node), default: []].append(slot) }
    }
    let sets = nodesOfSet.keys.sorted { $0.count == $1.count ? $0.lexicographicallyPrecedes($1) : $0.count < $1.count }
    var minimal: [NodeSet] = []
    for candidate in sets where !minimal.contains(where: { Set($0.unmet).isSubset(of: candidate) }) {
      if shouldStop() { return nil }
      minimal.append(NodeSet(unmet: candidate, slots: nodesOfSet[candidate] ?? []))
    }
    minimal.sort { ($0.unmet.count, $1.slots.count) < ($1.unmet.count, $0.slots.count) }
    group.relaxations = minimal.prefix(Self.maximumRelaxations).map { relaxation($0, obstacles) }

    let room: [String]
    if let open = minimal.first, open.unmet.isEmpty {
      room = hold.seeksNode ? [heldRoom ?? whyNotYet(spec.name, openNodes: open.slots.count)] : []
    } else {
      // A job for every node misses nothing on the nodes that were never meant.
      let wanted: [NodeSet] = minimal.filter {
        !isOnEveryNode || runsNowhere || queued > 0 && distance($0, obstacles) == 0
      }
      room = wanted.sorted { distance($0, obstacles) < distance($1, obstacles) }.prefix(Self.maximumRelaxations).map {
        sentence($0, obstacles, nodes: group.nodes)
      }
    }
    group.reasons = hold.reasons + (group.nodes == 0 ? ["there are no nodes; start an agent as a client"] : room)
    if group.reasons.isEmpty { group.reasons = [whyNotYet(spec.name, openNodes: 0)] }
    // They are not among those placed, although they run.
    if !outdated.isEmpty, group.nodes > 0 {
      group.reasons.append("an earlier version goes on with \(counted(outdated.count, "allocation"))")
    }
    return (group, group.nodes == 0 ? group.reasons.suffix(1) : room)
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

  /// Nothing is known to be in the way. The scheduler has the last word: it also sees dynamic ports and NUMA nodes.
  private func whyNotYet(_ name: String, openNodes: Int) -> String {
    let open: [Evaluation] = state.evaluations(ofJob: stored.key).map(\.value).filter(\.isOpen)
    if open.contains(where: { $0.status == .pending && $0.waitUntil ?? .zeroValue <= now ?? state.time }) {
      return (openNodes > 0 ? "\(counted(openNodes, "node")) would take one now; " : "")
        + "the job's evaluation is pending"
    }
    let last: Evaluation? = state.evaluations(ofJob: stored.key).map(\.value).filter { $0.failedTGAllocs[name] != nil }
      .max { $0.modifyIndex < $1.modifyIndex }
    guard open.contains(where: { $0.status == .blocked }), let metric = last?.failedTGAllocs[name] else {
      return "no evaluation of the job is due; `serai job eval \(job.id)` makes one"
    }
    return "at the scheduler's last attempt, " + PlacementFailure(metric, job, group: name).sentence()
  }

  // MARK: Sets of requirements

  /// Nodes that fail exactly the same requirements.
  private struct NodeSet {
    let unmet: [Int]
    let slots: [Int]
  }

  /// 0 for nodes that are only full, 1 for those that take nothing now, 2 for those that the group is not meant for.
  private func distance(_ set: NodeSet, _ obstacles: NodeObstacles) -> Int {
    if set.unmet.contains(where: { obstacles.unmet[$0].kind.rulesNodeOut }) { return 2 }
    return set.slots.contains(where: columns.isCandidate) ? 0 : 1
  }

  private func relaxation(_ set: NodeSet, _ obstacles: NodeObstacles) -> JobWhyRelaxation {
    var result = JobWhyRelaxation()
    result.opensNodes = set.slots.count
    result.examples = Array(set.slots.map { columns.ids[$0] }.sorted().prefix(Self.examples))
    result.requirements = set.unmet.map { number in
      var requirement: JobWhyRequirement = obstacles.unmet[number].requirement
      requirement.available = obstacles.available(number, on: set.slots)
      return requirement
    }
    return result
  }

  private func sentence(_ set: NodeSet, _ obstacles: NodeObstacles, nodes: Int) -> String {
    Shortfall.sentence(
      set.unmet.map { (obstacles.unmet[$0].shortfall, obstacles.available($0, on: set.slots)) },
      on: set.slots.compactMap { columns.nodes[$0]?.value }, of: nodes, showsNodes: showsNodes)
  }
}
