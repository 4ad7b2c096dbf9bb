import Codec
import Model
import Reconciler
import State

/// One evaluation being worked on: what has been decided so far and what of the nodes is still free.
struct SchedulingRun {
  let evaluation: Evaluation
  let key: JobKey
  /// The job's current version, unless a rollout or a dependency holds that back; nil when it was purged.
  var job: Shared<Job>?
  /// The deployment to go by: the job's latest, unless that is a rollout's and has not begun.
  var latestDeployment: Deployment?
  let state: StateReader
  /// The leader's, by group.
  let ledgers: [String: Ledger]
  let now: Timestamp
  /// Whether nobody waits for the result any more.
  let shouldStop: () -> Bool
  var use: NodeUse
  var plan = PlanResult()
  var annotations = PlanAnnotations()
  var placementMetrics: [String: AllocMetric] = [:]
  var failed: [String: AllocMetric] = [:]
  var queued: [String: Int] = [:]
  var classEligibility: [String: Bool] = [:]
  var escapesClasses = false
  var present: PresentAllocations
  /// The allocations that the plan has placed since the reconciler was last told, by group.
  var answers: [String: PlacementAnswer] = [:]
  /// For a job that runs on every node, what its placements have met, by group.
  var nodePlacements: [String: NodePlacement] = [:]
  /// Nil unless it is a system or sysbatch job with `distinct_hosts` or `distinct_property`.
  var distinctPlaces: DistinctPlaces?
  /// Allocations that the plan stops, those of other jobs that it preempts included.
  var stopped: Set<Identifier> = []
  /// The allocations whose capacity a placement of the plan waits for.
  private var awaited: Set<Identifier> = []
  /// Gangs that the plan is expected to stop, so that their capacity costs nothing more.
  var condemnedGangs: Set<JobKey> = []
  private(set) var serviceLosses: ServiceLosses = .init()
  /// The allocations whose update the budget has permitted, but whose replacements have found no node.
  var unplacedUpdates: [StoredAllocation] = []
  /// The allocations whose capacity a replacement that has found no node could take over.
  var outgoing: [Shared<StoredAllocation>] = []
  /// Nil until the reconciler has run.
  var outcome: Reconciler.Outcome?
  /// The allocations that are to be replaced together. The plan is used only if it stops them all.
  var swapped: Set<Identifier> = []
  let features: ClusterFeatures
  /// The groups that a dependency keeps from starting.
  var heldGroups: Set<String> = []
  var waits: Waits = .init()
  var placedGroups: Set<String> = []
  /// The description of the blocked evaluation, where the job needs one although no search for a node has failed.
  var blockedDescription: String?
  /// Why the evaluation fails.
  var failure: String?
  let reservations: [Reservation]
  private var hasWithheldReservations: Bool = false
  /// How many allocations of each group stay on their version because of a reservation.
  var keptTimeLimits: [String: UInt64] = [:]
  /// Nil unless a quota limits the job.
  var quota: QuotaLedger?
  /// It only finds out where the job's next allocation, or its gang, would go.
  /// It takes the quota to be free of batch work.
  private(set) var isProbe: Bool = false
  /// The claims on CSI volumes that the plan's placements make.
  var csiClaims: [CSIClaim] = []
  /// The jobs of preempted allocations.
  private var preemptedJobs: [JobKey: Shared<Job>] = [:]
  /// The delayed evaluations of earlier plans that an allocation still waits for.
  private var neededFollowUps: Set<Identifier> = []
  private var nodePlaces: [Identifier: Int] = [:]

  var columns: NodeColumns { use.columns }

  init(_ evaluation: Evaluation, in context: SchedulingContext, shouldStop: @escaping () -> Bool) {
    self.evaluation = evaluation
    self.shouldStop = shouldStop
    key = evaluation.jobKey
    state = context.cluster.state.reader
    ledgers = context.ledgers
    present = PresentAllocations(of: key, state)
    now = context.cluster.now
    use = NodeUse(context.cluster.state.columns)
    reservations = context.reservations
    features = context.cluster.features

    job = state.job(key)?.spec
    latestDeployment = state.latestDeployment(ofJob: key)?.value
    quota = job.flatMap { QuotaLedger($0.value, state, reserved: context.reservedQuota, ledgers: context.ledgers) }

    plan.evaluationID = evaluation.id
    plan.namespace = key.namespace
    plan.jobID = key.id
    plan.jobVersion = job?.value.version ?? 0
  }

  /// - Parameter columns: the nodes as they may be later, without what is reserved for other jobs.
  init(probing evaluation: Evaluation, in cluster: ClusterSnapshot, ledgers: [String: Ledger], on columns: NodeColumns)
  {
    self.init(
      evaluation, in: SchedulingContext(cluster: cluster, reservations: [], reservedQuota: [], ledgers: ledgers)
    ) {
      false
    }
    isProbe = true
    use = NodeUse(columns)
    quota = job.flatMap { QuotaLedger($0.value, state, reserved: [], withoutBatch: true) }
  }

  /// Takes the reserved capacity out of the nodes, but for what these groups can use as backfill.
  mutating func withholdReservations(whilePlacing groups: [TaskGroup]) {
    guard let job, !reservations.isEmpty, !groups.isEmpty, !hasWithheldReservations else { return }
    hasWithheldReservations = true

    let limits: [Nanoseconds] = groups.compactMap(\.maxRunDuration)
    let end: Timestamp? = limits.count == groups.count ? limits.max().map { now + $0 } : nil
    for reservation in reservations { use.withhold(reservation, against: job.value, until: end) }
  }

  // MARK: What can be asked of nodes

  /// The algorithm of the job's pool, or the region's.
  func usesSpreadAlgorithm(_ job: Job) -> Bool {
    let pool = state.nodePool(job.nodePool ?? "default")?.value.schedulerConfiguration
    if let algorithm = pool?.schedulerAlgorithm, !algorithm.isEmpty { return algorithm == "spread" }
    return state.schedulerConfiguration.schedulerAlgorithm == "spread"
  }

  /// Whether the job may preempt others.
  func mayPreempt(_ job: Job) -> Bool { !isProbe && PreemptionSwitch.isOn(for: job, state) }

  /// The predecessor whose capacity a placement can take over. Another placement may count on what the plan stops.
  func inheritance(of request: PlacementRequest) -> StoredAllocation? {
    guard request.inherits, let previous = request.previous?.value, previous.holdsResources else { return nil }
    return awaited.contains(previous.id) && !swapped.contains(previous.id) ? nil : previous
  }

  var isReturn: Bool { job.map { state.isReturn($0.value, after: latestDeployment) } ?? false }

  // MARK: Building the plan

  mutating func stop(_ allocation: Shared<StoredAllocation>, _ reason: StopReason) {
    // One that has to leave in any case comes here again when it is replaced or not needed.
    guard stopped.insert(allocation.value.id).inserted else { return }

    var change = AllocationChange()
    change.id = allocation.value.id
    change.desiredStatus = .stop
    change.desiredDescription = reason.text
    change.stopReason = reason
    // One that has ended keeps the status that its client reported.
    if !allocation.value.isClientTerminal { change.clientStatus = reason.clientStatus }
    plan.changes.append(change)
    present.remove(allocation.value)
    quota?.give(allocation.value, isLost: change.clientStatus == .lost)
  }

  mutating func change(_ id: Identifier, _ edit: (inout AllocationChange) -> Void) {
    var change = AllocationChange()
    change.id = id
    edit(&change)
    plan.changes.append(change)
  }

  mutating func updateInPlace(_ allocation: Shared<StoredAllocation>) {
    var change = AllocationChange()
    change.id = allocation.value.id
    change.updatesJob = true
    plan.changes.append(change)

    guard let job = job?.value, job.usesReplacementOptions, let group = job.group(named: allocation.value.groupName)
    else { return }
    takeGrowth(of: allocation.value, for: group)
  }

  /// - Parameter name: what the target calls the group.
  mutating func place(
    _ placement: Placement, for request: PlacementRequest, in name: String, group: TaskGroup,
    choice: GroupRanking.Choice
  ) {
    var placement = placement
    placement.group = request.groupIndex
    placement.nameIndex = request.nameIndex
    if request.job.value.version != plan.jobVersion { placement.jobVersion = request.job.value.version }
    if let previous = request.previous { placement.previous = previous.value.id }
    placement.canary = request.isCanary
    placement.rescheduleTracker = request.rescheduleTracker
    placement.outsideDeployment = !request.isDeployed
    placement.isStandby = request.isStandby

    if let reason = request.stopReason, let previous = request.previous { stop(previous, reason) }

    let node = columns.ids[choice.slot]
    if let known = nodePlaces[node] {
      placement.node = known
    } else {
      placement.node = plan.nodes.count
      nodePlaces[node] = plan.nodes.count
      plan.nodes.append(node)
    }
    placement.awaitsDisk = group.keepsData
    placement.diskOverheadMB = Int(choice.demand.disk - Demand.disk(of: group))
    placement.ports = choice.granted.ports
    placement.grants = choice.granted.grants
    placement.startsAfter = choice.startsAfter
    awaited.formUnion(choice.startsAfter)
    placement.preempted = choice.victims.map(\.value.id)
    for victim in choice.victims { preempt(victim, for: placement.id) }
    plan.placements.append(placement)
    placedGroups.insert(name)
    answers[name, default: PlacementAnswer()].placed.append(
      (request, Copy(placed: placement.id, on: node, for: request)))
    if !choice.victims.isEmpty { use.evict(placement.preempted, slot: choice.slot) }
    use.take(choice.demand, holdings: choice.holdings, slot: choice.slot, incumbent: choice.takenOver)
    present.count(1, on: node, group: name)
    if quota != nil, !placement.isStandby, !placement.canary {
      let instance = instance(placement.nameIndex, of: group, on: node)
      quota?.inheritDisk(of: instance)
    }
    if !placement.isStandby, let amounts = quota?.amounts(of: group, grants: placement.grants) { quota?.take(amounts) }
  }

  /// Ends an allocation of another job, which gets an evaluation of its own.
  private mutating func preempt(_ victim: Shared<StoredAllocation>, for placement: Identifier) {
    var change = AllocationChange()
    change.id = victim.value.id
    change.desiredStatus = .evict
    change.desiredDescription = "preempted by allocation \(placement)"
    change.preemptedBy = placement
    plan.changes.append(change)
    stopped.insert(victim.value.id)
    serviceLosses.add(victim.value)
    let key = victim.value.jobKey
    if preemptedJobs[key] == nil { preemptedJobs[key] = state.job(key)?.spec ?? victim.value.job }
    if evaluation.annotatePlan {
      annotations.preemptedAllocs.append(
        AllocationListStub(
          victim.value.allocation(includingJob: false), jobType: victim.value.job.value.type ?? .service,
          resources: true))
    }
  }

  /// What was preempted is to be placed anew elsewhere, at once.
  private func evaluationsOfPreemptedJobs(random: inout RandomBits) -> [Evaluation] {
    preemptedJobs.sorted { $0.key < $1.key }.map { key, job in
      var next = successor(.preemption, random: &random)
      next.namespace = key.namespace
      next.jobID = key.id
      next.priority = job.value.priority ?? 50
      next.type = (job.value.type ?? .service).rawValue
      next.jobModifyIndex = job.value.jobModifyIndex ?? 0
      next.status = .pending
      return next
    }
  }

  /// For a rehearsal, which has no ledgers.
  mutating func notePresent(_ allocations: [Shared<StoredAllocation>]) {
    for allocation in allocations where !allocation.value.isTerminal {
      present.count(1, on: allocation.value.nodeID, group: allocation.value.groupName)
    }
  }

  // MARK: Metrics

  func availability(_ selection: NodeSelection, into metric: inout AllocMetric) {
    let columns = columns
    // Local references: reading a column through the struct costs a call each time.
    let (flags, places) = (columns.flags, columns.datacenter)
    var byDatacenter = [Int](repeating: 0, count: columns.datacenters.names.count)
    var inPool = 0
    let pool = selection.pools(columns)
    for slot in flags.indices where flags[slot].isSuperset(of: .candidate) && !flags[slot].contains(.draining) {
      guard pool.contains(slot) else { continue }
      inPool += 1
      byDatacenter[Int(places[slot])] += 1
    }
    for number in byDatacenter.indices where !selection.isDatacenter(number) { byDatacenter[number] = 0 }
    metric.nodesInPool = inPool
    for (number, count) in byDatacenter.enumerated() where count > 0 {
      metric.nodesAvailable[columns.datacenters.names[number]] = count
    }
    // A datacenter that is asked for by name and has no node is worth a word.
    for name in job?.value.datacenters ?? [] where !name.contains("*") && metric.nodesAvailable[name] == nil {
      metric.nodesAvailable[name] = 0
    }
  }

  // MARK: The evaluations at the end

  /// Looks at allocations again later: one evaluation for all that are due within a few seconds of each other.
  mutating func followUp(
    _ delayed: [(allocation: Shared<StoredAllocation>, due: Timestamp)],
    because trigger: EvaluationTrigger = .allocReschedule, random: inout RandomBits
  ) -> [Evaluation] {
    let window = Nanoseconds.seconds(5)
    var evaluations: [Evaluation] = []
    let open = delayed.filter { item in
      let known = item.allocation.value.followupEvalID
      guard !known.isNone, known != evaluation.id, let waiting = state.evaluation(known) else { return true }
      // One that comes much later waits for something else, such as a node that was not heard of and is back.
      if waiting.value.status != .pending || (waiting.value.waitUntil ?? .zeroValue) > item.due + window { return true }
      neededFollowUps.insert(known)
      return false
    }
    for item in open.sorted(by: { ($0.due, $0.allocation.value.id) < ($1.due, $1.allocation.value.id) }) {
      if let last = evaluations.last, let wait = last.waitUntil, item.due - wait <= window {
        annotate(item.allocation, followUp: last.id)
        continue
      }
      var next = successor(trigger, random: &random)
      next.status = .pending
      next.statusDescription =
        trigger == .maxDisconnectTimeout
        ? "created to give up disconnected allocations" : "created for delayed rescheduling"
      next.waitUntil = item.due
      annotate(item.allocation, followUp: next.id)
      evaluations.append(next)
    }
    return evaluations
  }

  /// Cancels the delayed evaluations of batch work that nothing waits for any more. While one is open its job does not end,
  /// which would hold up `-wait`, dependent jobs and the next periodic launch.
  private var obsoleteFollowUps: [Evaluation] {
    guard job?.value.isLongRunning == false else { return [] }

    return state.pendingEvaluations(ofJob: key).compactMap { record in
      var delayed: Evaluation = record.value
      guard delayed.waitUntil != nil else { return nil }
      guard delayed.triggeredBy == .allocReschedule || delayed.triggeredBy == .maxDisconnectTimeout else { return nil }
      guard delayed.id != evaluation.id, !neededFollowUps.contains(delayed.id) else { return nil }

      delayed.status = .canceled
      delayed.statusDescription = "no allocation waits for it any more"
      return delayed
    }
  }

  private mutating func annotate(_ allocation: Shared<StoredAllocation>, followUp: Identifier) {
    var change = AllocationChange()
    change.id = allocation.value.id
    change.followupEvalID = followUp
    plan.changes.append(change)
  }

  func successor(_ trigger: EvaluationTrigger, random: inout RandomBits) -> Evaluation {
    var next = Evaluation()
    next.id = Identifier(using: &random)
    next.namespace = key.namespace
    next.priority = evaluation.priority
    next.type = evaluation.type
    next.triggeredBy = trigger
    next.jobID = key.id
    next.jobModifyIndex = evaluation.jobModifyIndex
    next.previousEval = evaluation.id
    next.snapshotIndex = state.index
    next.createTime = now.nanoseconds
    next.modifyTime = now.nanoseconds
    return next
  }

  /// Ends the evaluation: complete, or, where something found no place, with one that waits for room. An evaluation that
  /// waited already goes on waiting itself.
  mutating func finish(followUps: [Evaluation], random: inout RandomBits) -> SchedulingResult {
    // The job's specification, which is what the reconcilers see, does not have it.
    if plan.deployment?.createIndex == 0 { plan.deployment?.jobModifyIndex = state.job(key)?.modifyIndex ?? 0 }
    var done: Evaluation = finishedEvaluation
    var blocked: Evaluation?
    if !failed.isEmpty || blockedDescription != nil {
      let other: String? = failed.isEmpty ? blockedDescription : nil
      if evaluation.triggeredBy == .queuedAllocs, evaluation.nodeID.isNone, failure == nil {
        done.status = .blocked
        done.statusDescription = other ?? "waits for capacity for the remaining placements"
        done.classEligibility = classEligibility
        done.escapedComputedClass = escapesClasses
      } else {
        var waiting = successor(.queuedAllocs, random: &random)
        waiting.status = .blocked
        waiting.statusDescription = other ?? "created to place remaining allocations"
        waiting.classEligibility = classEligibility
        waiting.escapedComputedClass = escapesClasses
        waiting.failedTGAllocs = failed
        waiting.queuedAllocations = queued
        waiting.quotaLimitReached = done.quotaLimitReached
        done.blockedEval = waiting.id
        blocked = waiting
      }
    }
    plan.evaluations = [done] + (blocked.map { [$0] } ?? []) + followUps
    if !evaluation.annotatePlan { plan.evaluations += obsoleteFollowUps }
    return result(random: &random)
  }

  var finishedEvaluation: Evaluation {
    var done: Evaluation = evaluation
    done.snapshotIndex = state.index
    done.failedTGAllocs = failed
    done.queuedAllocations = queued
    done.quotaLimitReached = failed.values.contains { !$0.quotaExhausted.isEmpty } ? quota?.name ?? "" : ""
    done.deploymentID = plan.deploymentID.isNone ? repeatedFailure : plan.deploymentID
    done.modifyTime = now.nanoseconds
    done.status = failure == nil ? .complete : .failed
    done.statusDescription = failure ?? ""
    return done
  }

  /// The failed deployment of a job that is run again unchanged. `job run` follows it, and must not report a success.
  private var repeatedFailure: Identifier {
    guard evaluation.triggeredBy == .jobRegister, let current = state.currentDeployment(ofJob: key) else {
      return .none
    }
    return current.status == .failed ? current.id : .none
  }

  /// The plan has the job's own evaluations by now.
  mutating func result(random: inout RandomBits) -> SchedulingResult {
    plan.evaluations += evaluationsOfPreemptedJobs(random: &random)
    return SchedulingResult(
      plan: plan, annotations: annotations, placementMetrics: placementMetrics, waits: waits,
      placedGroups: placedGroups,
      outgoing: outgoing, deploymentFailure: outcome?.failure, wakeAt: outcome?.wakeAt,
      problem: outcome?.brokenInvariant)
  }
}

extension StateReader {
  /// Whether the job's version is what a failed deployment has gone back to. That one has proven itself before, and
  /// canaries of it would only keep the failed one running until somebody promotes them.
  func isReturn(_ job: Job, after latest: Deployment?) -> Bool {
    guard let latest, latest.status == .failed, latest.taskGroups.values.contains(where: \.autoRevert),
      latest.jobCreateIndex == job.createIndex, latest.jobVersion + 1 == job.version,
      let stored = self.job(JobKey(job.namespace ?? "default", job.id))
    else { return false }
    return stored.versions.dropFirst().contains { $0.stable && stored.repeats($0) }
  }
}
