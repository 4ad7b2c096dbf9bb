internal import Codec
internal import Model
internal import Scheduler
internal import State

/// Has a job evaluated when one of its replacements can go on: a standby is ready, the disruption budget has recovered, or a
/// predecessor has ended. It knows none of these rules. After each change of such a job it asks the scheduler.
struct ReplacementWatch {
  private var replacing: Set<JobKey> = []
  private var changed: Set<JobKey> = []

  var isQuiet: Bool { changed.isEmpty }

  mutating func begin(_ state: StateReader) {
    self = ReplacementWatch()

    for (_, record) in state.allocations where !record.value.isTerminal && !replacing.contains(record.value.jobKey) {
      let allocation: StoredAllocation = record.value
      let isOutdated: Bool = state.job(allocation.jobKey)?.spec.value.version != allocation.job.value.version
      let isLeaving: Bool = allocation.desiredTransition.migrate == true || allocation.condition.refusesResize

      let hasSuccessor: Bool = !allocation.nextAllocation.isNone
      if isOutdated || isLeaving || hasSuccessor || allocation.isStandby || allocation.awaitsPredecessor {
        replacing.insert(allocation.jobKey)
      }
    }

    for (_, deployment) in state.deployments where deployment.value.status == .failed {
      replacing.insert(JobKey(deployment.value.namespace, deployment.value.jobID))
    }
    changed = replacing
  }

  mutating func note(_ allocation: StoredAllocation) {
    if allocation.condition.refusesResize { replacing.insert(allocation.jobKey) }
    if !replacing.isEmpty { note(allocation.jobKey) }
  }

  mutating func note(_ key: JobKey) { if replacing.contains(key) { changed.insert(key) } }

  mutating func note(node: Node, _ state: StateReader) {
    let isClosed: Bool = node.schedulingEligibility == .ineligible || node.status != .ready
    guard isClosed || !replacing.isEmpty else { return }

    for allocation in state.allocations(onNode: node.id).lazy.map(\.value) {
      // Under `distinct_property`, a system job that cannot be tried here again may go to another node.
      let awaitsRetry: Bool =
        allocation.job.value.type == .system && allocation.isClientTerminal && !allocation.isServerTerminal
      if isClosed, awaitsRetry { changed.insert(allocation.jobKey) } else { note(allocation.jobKey) }
    }
  }

  /// Learns from an evaluation whether a job has replacements under way.
  mutating func note(_ result: SchedulingResult, of key: JobKey) {
    guard result.coversWholeJob else { return }

    // Until all servers read log format 6, the proven version is not stored. While a deployment withholds its own version, any
    // report can then change which earlier one an instance gets.
    let isWithheld: Bool = result.waits.byGroup.values.joined().contains { reason in
      let version: UInt64 = reason.shortage?.job.version ?? result.plan.jobVersion
      return reason.code == .deployment || version != result.plan.jobVersion
    }
    if result.isReplacing || isWithheld { replacing.insert(key) } else { replacing.remove(key) }

    // The plan itself can open the way, as when it finds that an instance fits nowhere.
    if result.evaluation.triggeredBy != .rollingUpdate { note(key) }
  }

  /// The evaluation of a job that would get further; nil if none would.
  mutating func next(in cluster: ClusterSnapshot, _ queue: inout WaitQueue, random: inout RandomBits) -> LogEntry? {
    let state: StateReader = cluster.state.reader

    while let key = changed.min() {
      changed.remove(key)
      guard let job = state.job(key)?.spec.value else {
        replacing.remove(key)
        continue
      }
      if state.pendingEvaluations(ofJob: key).contains(where: \.value.isDueForWholeJob) { continue }

      let evaluation: Evaluation = .init(of: job, because: .rollingUpdate, random: &random)
      var trialBits: RandomBits = random
      let trial: SchedulingResult = Scheduler.schedule(
        evaluation, in: queue.context(for: key, in: cluster), random: &trialBits)

      // What finds no capacity needs a blocked evaluation, or nothing would wake it.
      let isNewlyQueued: Bool = trial.evaluation.queuedAllocations.contains {
        $0.value > 0 && state.job(key)?.queued[$0.key, default: 0] == 0
      }
      guard trial.advances || isNewlyQueued else {
        note(trial, of: key)
        continue
      }

      var update: EvaluationUpdate = .init()
      update.evaluations = [evaluation]
      return .evaluationUpdate(update)
    }
    return nil
  }
}

extension Evaluation {
  /// That of a node may look at this node alone.
  fileprivate var isDueForWholeJob: Bool { waitUntil == nil && nodeID.isNone }
}
