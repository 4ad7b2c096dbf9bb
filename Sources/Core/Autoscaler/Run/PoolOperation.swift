internal import Codec
internal import Model
internal import State

/// One attempt to finish a pool's recorded operation. Each step is derived from the state and the provider's answer, so an
/// attempt can begin wherever an earlier one, of any leader, has stopped.
struct PoolOperation: Sendable {
  /// The key in a drain's metadata whose value is the operation's index.
  static let drainKey: String = "autoscaler_operation"
  /// The key whose value is the policy's name.
  static let policyKey: String = "autoscaler_policy"

  private enum Progress {
    case untouched, draining, drained
    /// An operator has cancelled the drain or made the node eligible.
    case reclaimed
    /// The drain has stopped a job whose volume could not leave. That job is down until the node is released.
    case heldByVolume
  }

  private let record: ClusterScaling
  private let operation: ScalingOperation
  /// Nil if the policy is gone, or must not act any more.
  private let pool: Pool?
  private let limits: ClosedRange<Int>
  /// Whether the pool shrinks whatever runs on it.
  private let isOrdered: Bool
  private var last: Command?
  /// The provider's answer, kept current with what this attempt has done.
  private(set) var status: PoolStatus?
  /// Why the operation is given up.
  private var failure: String?
  private var hasCommandFailed: Bool = false
  private(set) var report: Report?

  /// Until the next attempt or evaluation.
  var pause: Nanoseconds { hasCommandFailed ? .seconds(5) : .seconds(1) }

  init(_ record: ClusterScaling, policy: Policy?) {
    (self.record, operation, limits) = (record, record.operation ?? ScalingOperation(), policy?.limits ?? 0...0)
    pool = if case .pool(let pool)? = policy?.target, policy?.isDryRun == false { pool } else { nil }
    let size = Int(clamping: operation.count)
    isOrdered = size >= (policy?.orderedSize(wanted: size) ?? 0)
    if pool == nil { failure = "the policy was removed, disabled or made a dry run" }
  }

  /// The next command; nil when there is nothing to do but wait.
  /// - Parameter outcome: of the last command; nil at the beginning.
  mutating func next(after outcome: CommandResult?, _ situation: Situation) -> Command? {
    guard situation.state.clusterScaling(record.policy)?.modifyIndex == record.modifyIndex else { return nil }
    switch (last, outcome) {
    case (.record?, _): return nil
    case (.grow?, .failed(let why)?), (.terminate?, .failed(let why)?):
      // The provider may have done it all the same: look again, and give up what is left.
      (failure, status) = (why, nil)
    case (_, .failed(let why)?):
      hasCommandFailed = true
      let failed: Report = Report(status: .error, message: "failed to finish scaling, retrying: \(why)", gist: "retry")
      report = failed
      last = failed.isNews(after: record.events.first) ? update(failed, ends: false) : nil
      return last
    case (_, .pool(let answer)?): status = answer
    case (.grow(_, let count)?, _): status?.count = count
    case (.terminate(_, let instance)?, _):
      status?.instances.removeAll { $0 == instance }
      status?.count -= 1
    default: break
    }
    last = operation.removals.isEmpty ? grow() : shrink(situation.state)
    return last
  }

  private mutating func grow() -> Command? {
    guard let pool else { return end(failure) }
    guard let status else { return .describe(pool) }
    let count: Int = min(Int(clamping: operation.count), limits.upperBound)
    if status.count >= count { return end(nil) }
    return failure == nil ? .grow(pool, to: count) : end(failure)
  }

  private mutating func shrink(_ state: StateReader) -> Command? {
    guard let pool else { return release(operation.removals, state) ?? end(failure) }
    func nodes(_ wanted: Progress) -> [NodeRemoval] { operation.removals.filter { progress($0, state) == wanted } }

    // The rehearsal held for the cluster as it was. Since then another job may have taken the capacity, or a node has failed.
    if failure == nil, !isOrdered, let stranded = strandedService(state) {
      failure = "\(stranded.name) in namespace \(stranded.jobKey.namespace) has found no other node"
    }

    if failure == nil {
      if let next = nodes(.untouched).first { return drain(next.nodeID, pool) }
      let draining: [String] = nodes(.draining).map(\.instanceID)
      if !draining.isEmpty {
        report = Report(status: .draining, message: "draining \(draining.prefix(20).joined(separator: ", "))")
        return nil
      }
    }
    guard let status else { return .describe(pool) }
    let left: [NodeRemoval] = operation.removals.filter { status.instances.contains($0.instanceID) }
    // Somebody else may have made the pool smaller, or protected a machine, during the drain.
    let removable: NodeRemoval? = left.first {
      progress($0, state) == .drained && !(pool.respectsProtection && status.protectedInstances.contains($0.instanceID))
    }
    let keepsMin = status.count > limits.lowerBound && pool.workingMachines(status, state) >= limits.lowerBound
    if failure == nil, keepsMin, let removable {
      return .terminate(pool, instance: removable.instanceID)
    }
    let kept: String = "kept " + left.prefix(20).map(\.instanceID).joined(separator: ", ")
    let why: String =
      failure ?? "the drain was cancelled or left a volume, the machine is protected, or the pool is at its min"
    return release(left, state) ?? end(left.isEmpty ? nil : "\(kept): \(why)")
  }

  /// An allocation that a drain of this operation has told to move, and whose instance is unschedulable elsewhere.
  private func strandedService(_ state: StateReader) -> StoredAllocation? {
    // The job of a moving volume waits for the copy, not for capacity. `heldByVolume` covers a move that fails.
    let sources = Set(state.hostVolumes.compactMap { $0.value.value.move?.source })
    let nodes = operation.removals.map(\.nodeID).filter { !sources.contains($0) }

    return nodes.flatMap { state.allocations(onNode: $0) }.map(\.value).first { old in
      let wasAsked = old.desiredTransition.migrate == true && old.modifyIndex > operation.createIndex
      let queued = state.job(old.jobKey)?.queued[old.groupName] ?? 0
      guard old.job.value.type == .service, wasAsked, queued > 0 else { return false }

      return !state.allocations(ofJob: old.jobKey).map(\.value).contains {
        $0.name == old.name && $0.nodeID != old.nodeID && !$0.isTerminal
      }
    }
  }

  private func progress(_ removal: NodeRemoval, _ state: StateReader) -> Progress {
    guard let node = state.node(removal.nodeID)?.value else { return .drained }
    guard isDrainedByThis(node) else { return .untouched }
    if node.drainStrategy != nil { return .draining }
    guard node.schedulingEligibility == .ineligible else { return .reclaimed }
    if node.isHeldByVolume(state) { return .heldByVolume }
    return node.lastDrain?.status == .complete ? .drained : .reclaimed
  }

  private func isDrainedByThis(_ node: Node) -> Bool {
    node.lastDrain?.meta[Self.drainKey] == "\(operation.createIndex)"
  }

  private func drain(_ node: Identifier, _ pool: Pool) -> Command {
    var spec: DrainSpec = DrainSpec()
    (spec.deadline, spec.ignoreSystemJobs) = (pool.drainDeadline, pool.ignoresSystemJobs)
    var request: NodeUpdateDrainRequest = NodeUpdateDrainRequest()
    request.drainSpec = spec
    request.meta = ["message": "scaling in by policy \(record.policy)", Self.drainKey: "\(operation.createIndex)"]
    request.meta[Self.policyKey] = record.policy
    return .drain(node, request)
  }

  /// Gives a node that is not terminated after all back to the scheduler.
  private func release(_ removals: [NodeRemoval], _ state: StateReader) -> Command? {
    let held: NodeRemoval? = removals.first {
      state.node($0.nodeID) != nil && [.draining, .drained, .heldByVolume].contains(progress($0, state))
    }
    var request: NodeUpdateDrainRequest = NodeUpdateDrainRequest()
    request.markEligible = true
    return held.map { .drain($0.nodeID, request) }
  }

  private mutating func end(_ problem: String?) -> Command {
    let terminated: String = operation.removals.prefix(20).map(\.instanceID).joined(separator: ", ")
    let ending: Report =
      problem.map { Report(status: .error, message: "failed to scale to \(operation.count): \($0)", gist: "operation") }
      ?? Report(
        status: .scaled,
        message: terminated.isEmpty ? "the provider has taken the new size" : "drained and terminated \(terminated)")
    report = ending
    return update(ending, ends: true)
  }

  private func update(_ report: Report, ends: Bool) -> Command {
    var update: ClusterScalingUpdate = ClusterScalingUpdate()
    (update.policy, update.expectedIndex, update.endsOperation) = (record.policy, record.modifyIndex, ends)
    update.event = report.event(count: nil, previous: status?.count)
    return .record(update)
  }
}
