import Codec
public import Model
public import State

/// A copy of the leader's state and queue, on which the scheduler can be tried. It serves `job plan`, the preview of a drain,
/// the autoscaler and every view of what waits.
public struct DryRun: Sendable {
  /// With what the dry run has applied.
  public private(set) var cluster: ClusterSnapshot
  /// A follower has none, and builds it from the state only if it is needed.
  lazy var queue: WaitQueue = .init(cluster.state)
  /// The same question gets the same answer.
  package var random: RandomBits

  /// - Parameter queue: the leader's; nil on a follower.
  public init(_ cluster: ClusterSnapshot, queue: WaitQueue?) {
    self.cluster = cluster
    random = .init(seed: RandomBits.mix(cluster.state.reader.index))
    if let queue { self.queue = queue }
  }

  /// Applies an entry to the copy.
  public mutating func apply(_ entry: LogEntry) throws(StateError) {
    var state: State = cluster.state
    let changes: Changes = try state.apply(entry, index: state.reader.index + 1, time: cluster.now).get()

    queue.note(changes, state.reader, state.columns)
    cluster = .init(state, now: cluster.now, features: cluster.features)
  }

  /// Evaluates a job, and applies the plan to the copy.
  /// - Parameter shouldStop: as for `Scheduler.schedule`.
  public mutating func run(
    _ job: Job, because trigger: EvaluationTrigger, shouldStop: @escaping () -> Bool = { false }
  ) throws(StateError) -> SchedulingResult {
    let result: SchedulingResult = schedule(Evaluation(of: job, because: trigger, random: &random), shouldStop)
    try apply(.planResult(result.plan))
    return result
  }

  /// What registering a job would do. Afterwards the copy has the job, but not the plan.
  /// - Parameters:
  ///   - job: canonical, as it would be registered.
  ///   - shouldStop: as for `Scheduler.schedule`.
  /// - Throws: why the job would be refused.
  public mutating func plan(_ job: Job, shouldStop: @escaping () -> Bool = { false }) throws(StateError)
    -> SchedulingResult
  {
    var evaluation: Evaluation = .init(of: job, because: .jobRegister, random: &random)
    let key: JobKey = evaluation.jobKey

    var registration: JobRegistration = .init()
    registration.job = job
    registration.forcesVersion = cluster.state.reader.retriesUnchangedJob(key)
    try apply(.jobRegistration(registration))

    // The plan shows what happens when the rollout reaches this region.
    if let deployment = cluster.state.reader.currentDeployment(ofJob: key), deployment.isHeld {
      var release: DeploymentStatusUpdates = .init()
      release.updates = [DeploymentStatusChange(deployment.id, .initializing, "")]
      try apply(.deploymentStatusUpdates(release))
    }

    evaluation.annotatePlan = true
    evaluation.jobModifyIndex = cluster.state.reader.index
    var result: SchedulingResult = schedule(evaluation, shouldStop)
    result.plan.evaluations[0].planAnnotations = result.annotations
    result.waits = allWaits(after: result, of: key)
    return result
  }

  /// Why a job lacks allocations now.
  package mutating func waits(of job: StoredJob) -> Waits {
    guard !job.isStopped, !job.spec.value.launchesChildren else { return Waits() }

    // This trigger asks for nothing new: it neither retries a failed dependency nor reopens a finished launch.
    var copy: RandomBits = random
    let evaluation: Evaluation = .init(of: job.spec.value, because: .nodeUpdate, random: &copy)
    let context: SchedulingContext = queue.context(for: job.key, in: cluster)
    let result: SchedulingResult = Scheduler.schedule(evaluation, in: context, random: &copy)

    var waits: Waits = allWaits(after: result, of: job.key)
    guard !isPaused else { return waits }

    let isDue: Bool = cluster.state.reader.activity[job.key]?.openEvaluations ?? 0 > 0
    let refusal: String? = cluster.state.reader.planRefusal(of: job.key)
    for group in result.placedGroups {
      // The next step of a rolling update is a placement too, but the group lacks nothing until then.
      let isMissing: Bool = (result.annotations.desiredTGUpdates[group]?.place ?? 0) > 0
      let isQueued: Bool = job.queued[group, default: 0] > 0
      if let refusal {
        waits.add(.planRefused(refusal), to: group)
      } else if isMissing || isQueued {
        waits.add(.evaluation(isDue: isDue), to: group)
      }
    }
    return waits
  }

  /// The jobs that have a queue position, in their order.
  package var queuedJobs: [JobKey] {
    var copy: DryRun = self
    return QueueListing(&copy, continuing: nil).entries(from: nil, isVisible: true).map(\.job)
  }

  /// The first queued job that differs from this one in nothing that placement looks at; nil if the job is not queued.
  package mutating func headOfClass(of key: JobKey) -> JobKey? { queue.parked.equivalenceClass(of: key)?.head?.job }

  private var isPaused: Bool { cluster.state.reader.schedulerConfiguration.pauseEvalBroker }

  /// The scheduler's reasons, and those that it has no part in: its own pause, and lost disks.
  private func allWaits(after result: SchedulingResult, of key: JobKey) -> Waits {
    var waits: Waits = result.waits
    if isPaused {
      for group in result.placedGroups.union(waits.byGroup.keys) { waits.add(.schedulerPaused, to: group) }
    }

    let state: StateReader = cluster.state.reader
    guard let job = state.job(key) else { return waits }

    // A planned version that does not require the disk ends the wait.
    for record in state.allocations(ofJob: key) where !record.value.isTerminal {
      let group: String = record.value.groupName
      guard let loss = record.value.missingDisk else { continue }

      let deciding = job.version(decidingDiskOf: group, heldBy: state.allocation(loss.allocID)?.value)
      guard deciding.requiresDisks(ofGroup: group) else { continue }
      waits.add(.lostDisk(record, loss), to: group)
    }
    return waits
  }

  private mutating func schedule(_ evaluation: Evaluation, _ shouldStop: @escaping () -> Bool) -> SchedulingResult {
    let context: SchedulingContext = queue.context(for: evaluation.jobKey, in: cluster)
    return Scheduler.schedule(evaluation, in: context, random: &random, shouldStop: shouldStop)
  }
}
