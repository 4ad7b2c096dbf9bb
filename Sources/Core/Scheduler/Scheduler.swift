public import Codec
public import Model
public import State

/// Decides where work runs: a function of the state, the time and some random bits.
///
/// It runs on the thread that owns the state, against the live state, one evaluation after the other, so its plans don't
/// conflict. What is proposed and not yet applied has to be in what it is given: `columns` with every placement under
/// way, and no second evaluation of a job while a plan of the same job is under way.
///
/// Where it leaves what Nomad's scheduler is documented to do:
/// - Every feasible node is scored, not a sample; nodes are not shuffled. Equal nodes are told apart by random bits.
/// - What a plan stops is not free for the same plan. Only the replacement of an allocation may count on that one's place,
///   on the same node, and a placement that preempts on its victims' place: `Placement.startsAfter` names whom its client
///   waits for before it starts it (rule 6 of docs/develop/architecture.md).
/// - Who is preempted is the smallest sacrifice on any node (`PreemptionCost`), whatever the node's score and the victims'
///   `migrate` block; room that stopping allocations are about to give is waited for before anybody is preempted.
/// - Every task with `cores` has cores of its own, also tasks that never run at the same time.
/// - Filtered nodes are counted under the constraint that filtered them, not as "computed class ineligible".
/// - A service's allocation whose tasks all completed by themselves is rescheduled like a failed one, with its delays.
/// - A failed allocation is not tried again within a deployment without a progress deadline; otherwise the group's
///   `reschedule` block decides there too, without a word from the deployment's watcher.
/// - An allocation with `disconnect { replace = false }` is never given up: it stays unknown until its node comes back.
/// - Several spreads are even in their combinations, too, where each by itself leaves a choice; what a spread's targets leave
///   open is shared by all other values; an even spread adds nothing where it is even.
/// - An allocation is placed while the claim before it on a CSI volume is still being released; its node waits for that.
///   It is not placed while that claim is a lost node's which may still write.
public enum Scheduler {
  /// Works on one evaluation.
  /// - Parameters:
  ///   - evaluation: names the job; its `id` is how what follows refers to it.
  ///   - state: the state to decide on.
  ///   - columns: the nodes and what is used of them, plans under way included.
  ///   - now: the leader's clock.
  ///   - random: names new things, chooses dynamic ports and decides between equal nodes.
  ///   - usesStandbys: whether replacements are prepared before what they replace is stopped.
  ///   - reservations: room that is held for other jobs.
  ///   - heldQuota: the part of its quota that is.
  ///   - shouldStop: asked before each placement. Once it is true the result is incomplete, and must not be used.
  public static func schedule(
    _ evaluation: Evaluation, state: StateReader, columns: NodeColumns, now: Timestamp, random: inout RandomBits,
    usesStandbys: Bool = false, reservations: [Reservation] = [], heldQuota: QuotaAmounts = QuotaAmounts(),
    shouldStop: @escaping () -> Bool = { false }
  ) -> SchedulingResult {
    var run = SchedulingRun(evaluation: evaluation, state: state, columns: columns, now: now)
    (run.shouldStop, run.standbys.areUsed, run.reservations) = (shouldStop, usesStandbys, reservations)
    run.quota?.held = heldQuota
    return run.decide(random: &random)
  }

  /// What registering a job would do, without doing it: the same decision on a copy of the state in which the job is
  /// registered. Copies of the state cost nothing.
  /// - Parameters:
  ///   - job: canonical, as it would be registered.
  ///   - reservations: as for `schedule`.
  ///   - shouldStop: as for `schedule`.
  /// - Throws: why the job would be refused.
  public static func plan(
    _ job: Job, on state: State, now: Timestamp, random: inout RandomBits, reservations: [Reservation] = [],
    shouldStop: @escaping () -> Bool = { false }
  ) throws(StateError) -> SchedulingResult {
    var copy = state
    var registration = JobRegistration()
    registration.job = job
    registration.forcesVersion =
      state.reader.currentDeployment(ofJob: JobKey(job.namespace ?? "default", job.id))?.hasFailedToPrepare == true
    switch copy.apply(.jobRegistration(registration), index: state.reader.index + 1, time: now) {
    case .failure(let error): throw error
    case .success: break
    }
    let key = JobKey(job.namespace ?? "default", job.id)
    if let deployment = copy.reader.currentDeployment(ofJob: key), deployment.isHeld {
      // The plan shows what happens when it is this region's turn.
      var (turn, change) = (DeploymentStatusUpdates(), DeploymentStatusChange())
      (change.deployment, change.status) = (deployment.id, .initializing)
      turn.updates = [change]
      _ = try copy.apply(.deploymentStatusUpdates(turn), index: copy.reader.index + 1, time: now).get()
    }
    var evaluation = Evaluation()
    evaluation.id = Identifier(using: &random)
    evaluation.namespace = job.namespace ?? "default"
    evaluation.jobID = job.id
    evaluation.type = (job.type ?? .service).rawValue
    evaluation.priority = job.priority ?? 50
    evaluation.triggeredBy = .jobRegister
    evaluation.annotatePlan = true
    evaluation.jobModifyIndex = copy.reader.index
    var result = schedule(
      evaluation, state: copy.reader, columns: copy.columns, now: now, random: &random, reservations: reservations,
      shouldStop: shouldStop)
    if !result.plan.evaluations.isEmpty { result.plan.evaluations[0].planAnnotations = result.annotations }
    return result
  }
}

extension SchedulingRun {
  /// Schedules the version that a rollout or a dependency lets run.
  mutating func decide(random: inout RandomBits) -> SchedulingResult {
    if let stored = state.job(key),
      let gate = DependencyGate(stored, state, now: now, triesAgain: evaluation.triggeredBy == .jobRegister)
    {
      return schedule(behind: gate, random: &random)
    }
    guard job?.value.multiregion != nil, let deployment = state.currentDeployment(ofJob: key) else {
      return schedule(random: &random)
    }
    if deployment.isHeld { return maintainPrecedingVersion(while: deployment, random: &random) }
    return deployment.status == .initializing ? begin(deployment, random: &random) : schedule(random: &random)
  }

  /// Schedules by the job's type. Stopping is the same for all.
  mutating func schedule(random: inout RandomBits) -> SchedulingResult {
    let type: JobType = job?.value.type ?? JobType(rawValue: evaluation.type)
    if let job, job.value.stop != true, type == .system || type == .sysbatch {
      return scheduleOnEveryNode(job, random: &random)
    }
    return scheduleByCount(random: &random)
  }
}
