import Codec
import Model
import State

/// The nodes on which a system job's group was failing before the present rollout, through a fault of their own. They are left out
/// of the disruption budget and of deployments.
///
/// Where a deployment has tried a version that is newer than all that work, the fault may be the version's. If that node fails alone,
/// it is taken for bad, so that it cannot hold up every update. Otherwise it is not, or each bad version would take one more node.
struct BadNodes {
  private struct Trial: Hashable {
    let node: Identifier
    let version: UInt64?

    init(_ allocation: StoredAllocation) {
      node = allocation.nodeID
      version = allocation.job.value.version
    }
  }

  private(set) var ids: Set<Identifier> = []
  /// The current version's allocations that have failed on other nodes, and wait for their next attempt.
  private(set) var victims: [Shared<StoredAllocation>] = []

  /// - Parameter all: the group's allocations, standbys included.
  init(of job: Job, among all: [Shared<StoredAllocation>], _ state: StateReader) {
    let last: [Shared<StoredAllocation>] = Self.lastOnEachNode(of: job, among: all, state)
    let failing: [Shared<StoredAllocation>] = last.filter { $0.value.hasFailedOnItsNode(state) }
    guard !failing.isEmpty, let working = last.compactMap({ $0.value.workingVersion(state) }).max() else { return }

    let deployed: [StoredAllocation] = all.map(\.value).filter { !$0.deploymentID.isNone }
    let inRollout: Set<Identifier> = Set(
      deployed.filter { $0.runs(job) && state.deployment($0.deploymentID)?.value.isActive == true }.map(\.nodeID))
    ids = Set(failing.map(\.value.nodeID)).subtracting(inRollout)

    // A rollout that has begun while nothing else served learns only later that a node was bad before.
    let retried: [StoredAllocation] = failing.map(\.value).filter { $0.runs(job) && inRollout.contains($0.nodeID) }
    if !retried.isEmpty {
      ids.formUnion(Self.badEarlier(of: job, among: all, last: last, state).intersection(retried.map(\.nodeID)))
    }

    let doubtful: [StoredAllocation] = failing.map(\.value).filter {
      $0.job.value.version ?? 0 > working && $0.isStillTried(state)
    }
    if doubtful.count > 1 {
      let tried: Set<Trial> = Set(deployed.filter { !$0.isStandby }.map(Trial.init))
      ids.subtract(doubtful.filter { tried.contains(Trial($0)) }.map(\.nodeID))
    }

    victims = failing.filter { [ids] record in
      let allocation: StoredAllocation = record.value
      return allocation.isTerminal && allocation.runs(job) && allocation.isStillTried(state)
        && !ids.contains(allocation.nodeID)
    }
  }

  /// The nodes on which the last earlier version has failed, although that or a later one works on another node.
  private static func badEarlier(
    of job: Job, among all: [Shared<StoredAllocation>], last: [Shared<StoredAllocation>], _ state: StateReader
  ) -> Set<Identifier> {
    // The current version may serve for a moment before it crashes.
    let settled: [StoredAllocation] = last.map(\.value).filter { !$0.runs(job) || $0.deploymentStatus?.healthy == true }
    guard let working = settled.compactMap({ $0.workingVersion(state) }).max() else { return [] }

    let earlier: [StoredAllocation] = lastOnEachNode(of: job, among: all.filter { !$0.value.runs(job) }, state)
      .map(\.value)
    return Set(earlier.filter { $0.hasFailedOnItsNode(state) && $0.job.value.version ?? 0 <= working }.map(\.nodeID))
  }

  /// An earlier version's allocation that had no time to serve or to fail says nothing of its node.
  private static func lastOnEachNode(of job: Job, among all: [Shared<StoredAllocation>], _ state: StateReader)
    -> [Shared<StoredAllocation>]
  {
    let own: [Shared<StoredAllocation>] = all.filter {
      $0.value.job.value.createIndex == job.createIndex && !$0.value.isStandby
    }

    var seen: Set<Identifier> = []
    return own.sorted(by: NodePass.newestFirst).filter { record in
      let allocation: StoredAllocation = record.value
      // A template's turn hides that it has served.
      let tells: Bool = allocation.runs(job) || allocation.hasTemplateTurn || allocation.hasOutcome(state)
      guard tells, !seen.contains(allocation.nodeID) else { return false }

      seen.insert(allocation.nodeID)
      return true
    }
  }
}

extension StoredAllocation {
  /// The version that serves on its node, or did until an update stopped it or the node fell silent.
  fileprivate func workingVersion(_ state: StateReader) -> UInt64? {
    if Availability(of: self, ignoresChecks: false, state).serves { return job.value.version }

    let line: UnfoldFirstSequence<StoredAllocation> = sequence(first: self) {
      state.allocation($0.previousAllocation)?.value
    }
    guard let judged = line.first(where: { $0.hasOutcome(state) }), judged.deploymentStatus?.healthy == true else {
      return nil
    }

    let isSilent: Bool = !isTerminal && contact(in: state) != .heard
    return isSilent || judged.stopReason == .updated ? judged.job.value.version : nil
  }

  /// Whether it still runs, or its node will get another attempt.
  fileprivate func isStillTried(_ state: StateReader) -> Bool {
    guard let node = state.node(nodeID)?.value, node.status == .ready, !isServerTerminal else { return false }
    return !isClientTerminal || node.schedulingEligibility == .eligible
  }

  /// Whether it has shown that it works on its node, or that it does not.
  fileprivate func hasOutcome(_ state: StateReader) -> Bool {
    deploymentStatus?.healthy != nil || hasFailedOnItsNode(state)
      || Availability(of: self, ignoresChecks: false, state).serves
  }

  /// Whether it has failed, keeps crashing, has never become healthy, or has failed a check for its `healthy_deadline`.
  fileprivate func hasFailedOnItsNode(_ state: StateReader) -> Bool {
    if isTerminal { return clientStatus == .failed }

    // In a crash loop it may serve between its crashes.
    let problem: AllocationHealth.Problem? = AllocationHealth(self, state).problem
    if case .crashed = problem, !hasTemplateTurn, !isBrokenByTemplate { return true }
    guard !Availability(of: self, ignoresChecks: false, state).serves else { return false }

    if templates.wasFailing { return true }

    // A new value takes it down on any node. Left out of the budget, it would let that value reach the next one.
    if hasTemplateTurn || isBrokenByTemplate { return false }

    // The check's last change was a change of the allocation too.
    if case .check = problem, state.time - modifyTime >= group?.update?.healthyDeadline ?? .minutes(5) { return true }
    return deploymentStatus?.healthy == false || rescheduleTracker != nil && deploymentStatus?.healthy == nil
  }
}
