public import Codec
internal import Model
internal import Scheduler
public import State

/// What clients say about their allocations, as an entry of the log: one for all who report at the same time.
public struct AllocationUpdateBatch {
  private var payload = AllocationClientUpdates()
  /// Jobs that need an evaluation.
  private var jobs: [JobKey: EvaluationTrigger] = [:]
  /// Where in `payload` the numbered report of each allocation is.
  private var positions: [Identifier: Int] = [:]

  /// Nobody has spoken.
  public init() {}

  /// The number of changes.
  public var count: Int { payload.updates.count }

  /// Takes in the changes that concern allocations of the node. Their job needs an evaluation when something failed. The queue
  /// itself wakes whoever waits for the capacity.
  /// - Parameter node: who reports; a client reports only on allocations that are on its node.
  public mutating func add(_ changes: [AllocationStatusChange], from node: Identifier, _ state: StateReader) {
    for report in changes {
      guard let allocation = state.allocation(report.id)?.value, allocation.nodeID == node else { continue }
      let change: AllocationStatusChange = DeviceFaults.judge(report, of: allocation, in: state)
      guard !change.precedes(allocation.reportSequence), insert(change) else { continue }

      let cause: EndCause? = allocation.endCause(after: change)
      let ended = [.failed, .complete, .lost].contains(change.clientStatus) && !allocation.isClientTerminal
      let unhealthy = change.deploymentStatus?.healthy == false && allocation.deploymentStatus?.healthy != false
      // Heard of again: somebody may run in its place.
      let isBack: Bool =
        allocation.clientStatus == .unknown && change.clientStatus != .unknown
        || ended && state.evaluation(allocation.followupEvalID)?.value.status == .pending
      // A gang starts again when the last of its members has stopped. It stops when one is out of time, or is the leader.
      let movesGang: Bool =
        ended && (allocation.isServerTerminal || cause == .timedOut || allocation.group?.leader == true)
        && state.job(allocation.jobKey).map { $0.spec.value.gang == true && !$0.isStopped } == true
      let mayResume: Bool =
        ended && (allocation.isServerTerminal || cause == .timedOut) && allocation.checkpointRule != nil
      if unhealthy || movesGang || mayResume || ended && Self.needsAnother(allocation, cause, state) {
        jobs[allocation.jobKey] = .allocFailure
      } else if cause == .succeeded, jobs[allocation.jobKey] == nil, Self.mayHaveAnotherCopy(allocation, state) {
        jobs[allocation.jobKey] = .reconnect
      } else if isBack, jobs[allocation.jobKey] == nil {
        jobs[allocation.jobKey] = .reconnect
      }
    }
  }

  /// Of an allocation's numbered reports only the newest stays. Each leaves out what equals the stored state, so the newer
  /// could not undo what the older changes.
  /// - Returns: false if a newer one is here already.
  private mutating func insert(_ change: AllocationStatusChange) -> Bool {
    if change.sequence != 0 {
      if let position = positions[change.id] {
        if change.precedes(payload.updates[position].sequence) { return false }
        payload.updates[position] = change
        return true
      }
      positions[change.id] = payload.updates.count
    }

    payload.updates.append(change)
    return true
  }

  /// The changes, with one evaluation for each job that needs it.
  public consuming func entry<G: RandomNumberGenerator>(
    _ state: StateReader, random: inout G
  ) -> AllocationClientUpdates {
    for (key, trigger) in jobs.sorted(by: { $0.key < $1.key }) {
      guard let job = state.job(key)?.spec.value else { continue }
      payload.evaluations.append(Evaluation(of: job, because: trigger, random: &random))
    }
    return payload
  }

  /// Whether something is to run where an allocation has ended: it was wanted, and has not done what it was for.
  private static func needsAnother(_ allocation: StoredAllocation, _ cause: EndCause?, _ state: StateReader) -> Bool {
    guard allocation.desiredStatus == .run else { return false }
    switch allocation.job.value.type {
    case .batch, .sysbatch:
      // An update can have missed it while its node was silent. Without an evaluation the job would now count as complete.
      let isOutdated: Bool = state.job(allocation.jobKey)?.spec.value.version != allocation.job.value.version
      return isOutdated || cause?.concludesBatchWork != true
    default: return true
    }
  }

  /// Whether its success may make another copy needless: the one that has taken its place, or its disconnected original.
  private static func mayHaveAnotherCopy(_ allocation: StoredAllocation, _ state: StateReader) -> Bool {
    guard !allocation.hasSucceeded, let job = state.job(allocation.jobKey), !job.isStopped, job.status != .dead else {
      return false
    }
    let instance: Shared<Instance>? = job.records?.groups[allocation.groupName]?.instances[
      Instance.Place(of: allocation)]
    if allocation.isServerTerminal || instance?.value.away.contains(allocation.id) == true { return true }

    return job.spec.value.type == .batch && state.activity[job.key]?.groups.contains { $0.unknown > 0 } == true
  }
}
