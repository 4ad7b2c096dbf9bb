import Codec
import Model
import State

// Rule 4 for system jobs. A node on which the proven version is down would use up the disruption budget for ever, so it is left
// out. A node that a candidate has broken must count, or each bad version would take one more node. A node that serves always counts.

extension Rollout {
  /// Fills in `leftOutNodes` as the rollout begins.
  /// - Parameter instances: the last allocation on each node.
  mutating func leaveOutNodes(
    among instances: [StoredAllocation], of job: Job, after previous: Rollout?, _ state: StateReader
  ) {
    let leftOutBefore = Set(previous?.leftOutNodes ?? [])
    let isUnderWay = state.currentDeployment(ofJob: job.storedKey)?.isActive == true
    let inconclusive: UInt64? = previous?.versionWithUntriedValue(among: instances, state)

    let down = instances.filter { last in
      // The rollout has begun without a record, and has placed this allocation outside of its deployment.
      if last.runs(job) { return isUnderWay && last.deploymentID.isNone }

      // The last rollout gave the node its candidate, which has not brought it up.
      if leftOutBefore.contains(last.nodeID), last.deploymentID.isNone { return !last.serves(state) }
      if last.hasTurnOnTrial, !last.isRetry(state) { return false }

      let runsProvenRevision = runsProvenTasks(last, state) && last.version != inconclusive
      return last.isDown(state) && (runsProvenRevision || last.hasNeverServedOnNewNode(state))
    }

    // Stopping a failed allocation, as for a constraint that the next version takes back, has not mended its node.
    let vacated = leftOutBefore.subtracting(instances.map(\.nodeID)).filter { state.node($0) != nil }

    leftOutNodes = Self.nodes(of: down, among: instances, state).union(vacated).sorted()
  }

  /// A node that recovers before it is replaced loses something by the candidate, so it counts from then on. So does a node on which
  /// the deployment has proven the candidate for want of another.
  mutating func includeRecoveredNodes(among instances: [StoredAllocation], _ state: StateReader) {
    let leftOut = Set(leftOutNodes)
    let recovered = instances.filter { last in
      guard leftOut.contains(last.nodeID) else { return false }
      return last.version == candidate ? last.deploymentStatus?.healthy == true : last.serves(state)
    }
    leftOutNodes = leftOut.subtracting(recovered.map(\.nodeID)).sorted()
  }

  /// Returns the nodes that use none of the disruption budget now.
  /// - Parameter instances: the last allocation on each node.
  func nodesOutsideBudget(among instances: [StoredAllocation], of job: Job, _ state: StateReader) -> Set<Identifier> {
    let leftOut = Set(leftOutNodes)
    let isUnderWay =
      state.currentDeployment(ofJob: job.storedKey)?.isActive ?? !instances.contains { $0.runs(job) }
    let inconclusive: UInt64? = versionWithUntriedValue(among: instances, state)

    let down = instances.filter { last in
      if isUnderWay, proven != nil { return leftOut.contains(last.nodeID) && !last.mayServe(state) }

      if last.hasTurnOnTrial, !leftOut.contains(last.nodeID) { return false }

      // A restart or a new value has no stored set, and may itself have made a check fail a moment ago.
      return last.isDown(checkGrace: last.healthyDeadline, state)
        && (leftOut.contains(last.nodeID) || runsProvenTasks(last, state) && last.version != inconclusive)
    }

    return Self.nodes(of: down, among: instances, state)
  }

  /// Fills in `hasFailedOnProvenValues`.
  mutating func noteFailure(among instances: [StoredAllocation], of job: Job, _ state: StateReader) {
    let hasFailed = state.currentDeployment(ofJob: job.storedKey)?.status == .failed
    if hasFailed, !instances.contains(where: \.holdsValueBack) { hasFailedOnProvenValues = true }
  }

  /// Returns the candidate if it may have started with a value that the earlier versions hold back untried. Even the failure of a
  /// revert then says nothing about its node.
  private func versionWithUntriedValue(among instances: [StoredAllocation], _ state: StateReader) -> UInt64? {
    if hasFailedOnProvenValues { return nil }

    // An allocation that serves with the candidate hands its old value on to the candidate's new allocations.
    let holders = instances.filter { $0.holdsValueBack && $0.serves(state) }
    return holders.isEmpty || holders.contains { $0.version == candidate } ? nil : candidate
  }

  /// Where a group is down on all nodes, that may be an outage of a moment. What still runs then keeps to the budget.
  private static func nodes(of down: [StoredAllocation], among instances: [StoredAllocation], _ state: StateReader)
    -> Set<Identifier>
  {
    let suspects = down.count == instances.count ? down.filter(\.isTerminal) : down
    return Set(suspects.filter { !$0.isTakenByValue && !$0.followsHaltingFailure(state) }.map(\.nodeID))
  }
}

extension StoredAllocation {
  fileprivate var holdsValueBack: Bool { !isTerminal && !templates.waiting.isEmpty }

  /// Such an allocation looks down, but may only have been starting when it got its turn with a template value.
  fileprivate var hasTurnOnTrial: Bool { isOnTrial && hasTemplateTurn }

  /// Whether a template value has ended its instance's allocation. The replacements may have to start with that value too.
  fileprivate func followsHaltingFailure(_ state: StateReader) -> Bool {
    state.allocations(onNode: nodeID).lazy.map(\.value).contains {
      $0.jobKey == jobKey && $0.groupName == groupName && $0.isCauseOfOpenHalt(state)
    }
  }

  /// Whether its node has joined after its version was submitted, and never had an earlier one.
  fileprivate func hasNeverServedOnNewNode(_ state: StateReader) -> Bool {
    let isNew = state.node(nodeID)?.value.createIndex ?? 0 > job.value.jobModifyIndex ?? 0
    guard isNew, deploymentStatus?.healthy != true else { return false }

    // A node that joins while canaries wait gets the proven version first.
    return !state.allocations(onNode: nodeID).lazy.map(\.value).contains { earlier in
      guard earlier.jobKey == jobKey, earlier.groupName == groupName, earlier.version < version else { return false }
      return earlier.stopReason == .updated && earlier.clientStatus == .complete
    }
  }
}
