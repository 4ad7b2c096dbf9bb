import Codec
import Model
import Reconciler
import Scheduler
import State

/// Takes a job further when one of its instances can go on: a standby is ready, the budget has recovered, a predecessor has ended,
/// a deadline has passed. It knows none of these rules. After each change of a job it asks the scheduler.
struct InstanceWatch {
  private struct Timer: Comparable {
    let time: Timestamp
    let job: JobKey

    static func < (left: Timer, right: Timer) -> Bool { (left.time, left.job) < (right.time, right.job) }
  }

  private var changed: OrderedTable<JobKey, Bool> = .init()
  private var timers: OrderedTable<Timer, Bool> = .init()
  private var times: [JobKey: Timestamp] = [:]

  var isQuiet: Bool { changed.isEmpty }
  var nextDeadline: Timestamp? { timers.lowest?.key.time }

  func isDue(now: Timestamp) -> Bool { !isQuiet || nextDeadline.map { $0 <= now } == true }

  mutating func begin(_ state: StateReader) {
    self = InstanceWatch()
    for (key, job) in state.jobs where job.spec.value.isLongRunning || state.activity[key]?.liveAllocations ?? 0 > 0 {
      changed.set(key, true)
    }
  }

  mutating func note(_ changes: Changes, _ state: StateReader) {
    if let key = changes.instances?.job { note(key, state) }
    for allocation in changes.confirmed { note(allocation.value, state) }

    for record in changes.records {
      switch record {
      case .allocation(let allocation): note(allocation.value, state)
      case .allocationRemoved(let allocation): note(allocation.value.jobKey, state)
      case .node(let node), .nodeRemoved(let node):
        for allocation in state.allocations(onNode: node.value.id) { note(allocation.value, state) }
      case .evaluation(let evaluation) where evaluation.value.status != .pending:
        note(JobKey(evaluation.value.namespace, evaluation.value.jobID), state)
      case .deployment(let deployment): note(JobKey(deployment.value.namespace, deployment.value.jobID), state)
      case .jobRemoved(let key): wake(key, at: nil)
      case .schedulerConfiguration: begin(state)
      case .row(let row) where row.table == .hostVolumes:
        for (key, job) in state.jobs where job.spec.value.taskGroups.contains(where: { !$0.volumes.isEmpty }) {
          note(key, state)
        }
      default: break
      }
    }
  }

  /// The reports of batch work bring their own evaluations, unless it was told to stop or has missed an update.
  private mutating func note(_ allocation: StoredAllocation, _ state: StateReader) {
    let isWatched = allocation.job.value.isLongRunning || allocation.isServerTerminal || allocation.awaitsPredecessor
    guard isWatched || state.job(allocation.jobKey)?.spec.value.version != allocation.job.value.version else { return }
    changed.set(allocation.jobKey, true)
  }

  private mutating func note(_ key: JobKey, _ state: StateReader) {
    if state.job(key)?.spec.value.isLongRunning == true { changed.set(key, true) }
  }

  private mutating func wake(_ key: JobKey, at time: Timestamp?) {
    if let old = times[key] { timers.remove(Timer(time: old, job: key)) }
    times[key] = time
    if let time { timers.set(Timer(time: time, job: key), true) }
  }

  /// The next entry that a job needs; nil if none of this step's jobs does. Unless it `isQuiet` then, more jobs wait.
  mutating func next(in cluster: ClusterSnapshot, _ queue: inout WaitQueue, random: inout RandomBits) -> LogEntry? {
    while let timer = timers.lowest?.key, timer.time <= cluster.now {
      wake(timer.job, at: nil)
      changed.set(timer.job, true)
    }

    for _ in 0..<Duties.jobsPerStep {
      guard let key = changed.lowest?.key else { break }
      changed.remove(key)
      if let entry = step(of: key, in: cluster, &queue, random: &random) { return entry }
    }
    return nil
  }

  private mutating func step(
    of key: JobKey, in cluster: ClusterSnapshot, _ queue: inout WaitQueue, random: inout RandomBits
  )
    -> LogEntry?
  {
    let state = cluster.state.reader
    wake(key, at: nil)
    guard let job = state.job(key), !job.isStopped, !job.spec.value.launchesChildren else { return nil }
    // A finished job has no instance left to wait for, and one that has never been evaluated is about to be.
    guard job.spec.value.isLongRunning ? state.activity[key] != nil : job.status != .dead else { return nil }

    let deployment = state.currentDeployment(ofJob: key)
    if let promotion = deployment.flatMap({ DeploymentWatch.promotion(of: $0, state, random: &random) }) {
      return promotion
    }

    let isPending = state.pendingEvaluations(ofJob: key).contains { $0.value.waitUntil == nil || $0.value.wait > .zero }
    if isPending, !state.schedulerConfiguration.pauseEvalBroker { return nil }
    if queue.isAtRest(key, in: cluster) { return nil }

    var evaluation = Evaluation(of: job.spec.value, because: .rollingUpdate, random: &random)
    var trialBits = random
    let trial = Scheduler.schedule(evaluation, in: queue.context(for: key, in: cluster), random: &trialBits)
    wake(key, at: trial.wakeAt)

    if let deployment, let cause = trial.deploymentFailure {
      return DeploymentWatch.failure(of: deployment, because: cause, DryRun(cluster, queue: queue), random: &random)
    }

    // What finds no capacity needs a blocked evaluation, or nothing would wake it.
    let changesQueue = trial.evaluation.queuedAllocations.contains { ($0.value > 0) != (job.queued[$0.key] ?? 0 > 0) }
    if trial.advances || changesQueue || trial.brokenInvariant != nil {
      guard !isPending else { return nil }
      if trial.plan.changes.contains(where: { $0.beginsOverlap && state.isOnDrainingNode($0.id) }) {
        evaluation.triggeredBy = .nodeDrain
      } else if let deployment, deployment.isActive {
        evaluation.triggeredBy = .deploymentWatcher
        evaluation.deploymentID = deployment.id
      }

      var update = EvaluationUpdate()
      update.evaluations = [evaluation]
      return .evaluationUpdate(update)
    }

    // What takes no capacity need not pass through the queue.
    guard trial.changesState else { return nil }
    var plan = trial.plan
    plan.evaluationID = .none
    plan.evaluations = []
    return .planResult(plan)
  }
}

extension StateReader {
  fileprivate func isOnDrainingNode(_ id: Identifier) -> Bool {
    allocation(id).flatMap { node($0.value.nodeID) }?.value.drainStrategy != nil
  }
}
