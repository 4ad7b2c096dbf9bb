import Codec
import Model
import State

/// Tells the nodes on which a system job's group fails from those that a bad version has taken down. The first kind is left
/// out of the disruption budget. If the second were too, each bad version would take one more node.
struct BadNodes {
  private struct Trial: Hashable {
    let node: Identifier
    let version: UInt64?
  }

  private let job: Job
  private let state: StateReader
  /// Where a deployment has tried a version that works nowhere.
  private let trials: Set<Trial>

  /// - Parameter all: the group's allocations; none to blame every failure on its node.
  init(of job: Job, among all: [Shared<StoredAllocation>], _ state: StateReader) {
    self.job = job
    self.state = state

    var proven: Set<UInt64?> = Set(
      state.job(JobKey(job.namespace ?? "default", job.id))?.provenVersions.map(\.spec.value.version) ?? [])
    for record in all where record.value.showsThatItsVersionWorks(state) {
      proven.insert(record.value.job.value.version)
    }

    let deployed: [Shared<StoredAllocation>] = all.filter {
      !proven.contains($0.value.job.value.version) && !$0.value.deploymentID.isNone && !$0.value.isStandby
    }
    trials = Set(deployed.map { Trial(node: $0.value.nodeID, version: $0.value.job.value.version) })
  }

  private func isOfUnprovenUpdate(_ allocation: StoredAllocation) -> Bool {
    trials.contains(Trial(node: allocation.nodeID, version: allocation.job.value.version))
  }

  /// The last allocations of the nodes on which the current version has failed, and that wait for their next attempt.
  func victims(among all: [Shared<StoredAllocation>]) -> [Shared<StoredAllocation>] {
    guard !trials.isEmpty else { return [] }

    let served: Set<Identifier> = Set(all.lazy.map(\.value).filter { !$0.isTerminal }.map(\.nodeID))
    return all.filter { record in
      let allocation: StoredAllocation = record.value
      guard allocation.runs(job), allocation.clientStatus == .failed, !allocation.isServerTerminal,
        allocation.nextAllocation.isNone, !served.contains(allocation.nodeID), isOfUnprovenUpdate(allocation),
        let node = state.node(allocation.nodeID)?.value
      else { return false }
      return node.status == .ready && node.schedulingEligibility == .eligible
    }
  }

  /// Those that were failing before the present rollout, through a fault of their nodes.
  /// - Parameter last: the group's last allocation on each node.
  func allocations(among last: [Shared<StoredAllocation>]) -> [Shared<StoredAllocation>] {
    // Where the group serves nowhere, it is the version that has failed and not the nodes.
    let worksSomewhere: Bool = last.map(\.value).contains { allocation in
      // Updates may just have taken down the only one that served, or its node may have fallen silent.
      let line: UnfoldFirstSequence<StoredAllocation> = sequence(first: allocation) {
        state.allocation($0.previousAllocation)?.value
      }
      let judged: StoredAllocation? = line.first { $0.hasOutcome(state) }
      let isSilent: Bool = !allocation.isTerminal && allocation.contact(in: state) != .heard
      let hasJustServed: Bool =
        (isSilent || judged?.stopReason == .updated) && judged?.deploymentStatus?.healthy == true
      return hasJustServed || Availability(of: allocation, ignoresChecks: false, state).serves
    }
    guard worksSomewhere else { return [] }

    return last.filter { record in
      let isInRollout: Bool =
        record.value.runs(job) && state.deployment(record.value.deploymentID)?.value.isActive == true
      return !isInRollout && !isOfUnprovenUpdate(record.value) && record.value.hasFailedOnItsNode(state)
    }
  }
}

extension StoredAllocation {
  /// The next version may come before any verdict. Until then a first run that serves will do, but not a crash loop's next run.
  fileprivate func showsThatItsVersionWorks(_ state: StateReader) -> Bool {
    if let verdict = deploymentStatus?.healthy { return verdict }
    guard !isTerminal, rescheduleTracker == nil, taskStates.values.allSatisfy({ $0.restarts == 0 }) else {
      return false
    }
    return Availability(of: self, ignoresChecks: false, state).serves
  }

  /// Whether it has shown that it works on its node, or that it does not.
  func hasOutcome(_ state: StateReader) -> Bool {
    deploymentStatus?.healthy != nil || hasFailedOnItsNode(state)
      || Availability(of: self, ignoresChecks: false, state).serves
  }

  /// Whether it has failed, keeps crashing, has never become healthy, or has failed a check for its `healthy_deadline`.
  func hasFailedOnItsNode(_ state: StateReader) -> Bool {
    if isTerminal { return clientStatus == .failed }
    guard !Availability(of: self, ignoresChecks: false, state).serves else { return false }

    if templates.wasFailing { return true }

    // A new value takes it down on any node. Left out of the budget, it would let that value reach the next one.
    if hasTemplateTurn || isBrokenByTemplate { return false }

    switch AllocationHealth(self, state).problem {
    case .crashed: return true
    // The check's last change was a change of the allocation too.
    case .check where state.time - modifyTime >= group?.update?.healthyDeadline ?? .minutes(5): return true
    default: break
    }
    return deploymentStatus?.healthy == false || rescheduleTracker != nil && deploymentStatus?.healthy == nil
  }
}
