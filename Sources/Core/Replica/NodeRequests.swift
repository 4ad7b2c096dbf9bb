public import Codec
public import Model
internal import Scheduler
public import State

// What the leader makes of a node's requests. The server and the simulator share it.

extension AllocationStatusChange {
  /// What is new in a client's report; nil if the report must not count.
  public init?(_ update: AllocationClientUpdate, in state: StateReader) {
    let stored: StoredAllocation? = state.allocation(update.id)?.value

    // A client that could not store a failure has forgotten it. The failure stands.
    if update.clientStatus == .complete, stored?.clientStatus == .failed { return nil }

    self.init()
    id = update.id
    clientStatus = update.clientStatus
    clientDescription = update.clientDescription
    endCause = update.endCause
    sequence = update.sequence
    taskStates = update.taskStates
    networkStatus = update.networkStatus

    // Every report has all services and checks, and few change any: the log gets what is new.
    let knownServices: [OfferedService] = stored?.reportedServices.map(\.asReported) ?? []
    if knownServices != update.services { services = OfferedServices(update.services) }

    if update.clientStatus.isTerminal {
      let kept: AllocationCondition = update.condition.afterEnd
      if kept != AllocationCondition(), kept != stored?.condition { condition = kept }
    } else if update.condition != stored?.condition {
      condition = update.condition
    }

    // A verdict from the time of another deployment is late.
    if update.deploymentID == stored?.deploymentID { deploymentStatus = update.deploymentStatus }
  }
}

/// One evaluation for every job that wants an instance on each node.
/// - Parameter node: the only one that has changed; `none` to have all looked at.
public func systemEvaluations(for node: Identifier, _ state: StateReader, random: inout some RandomNumberGenerator)
  -> [Evaluation]
{
  state.jobsOnEveryNode.compactMap { key, _ in
    guard let job = state.job(key), !job.isStopped, !job.spec.value.launchesChildren else { return nil }

    // A finished launch has nothing to do on any node, unless it lost work there.
    let isFinishedLaunch: Bool = job.status == .dead && job.spec.value.parentKey != nil
    if isFinishedLaunch, !state.allocations(ofJob: job.key).contains(where: \.value.isServerTerminal) { return nil }

    var evaluation: Evaluation = .init(of: job.spec.value, because: .nodeUpdate, random: &random)
    evaluation.nodeID = node
    return evaluation
  }
}
