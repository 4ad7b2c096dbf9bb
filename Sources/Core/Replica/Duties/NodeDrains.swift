internal import Codec
internal import Model
internal import Scheduler
internal import State

/// Empties the nodes that are being drained.
///
/// The reconciler moves services, as their disruption budgets allow.
/// Batch and sysbatch allocations may go on until the deadline. When all of those are gone, system jobs go, unless they are
/// ignored. At the deadline everything that is left goes at once, and batch allocations are not replaced. The drain is complete when the clients have reported that
/// nothing runs any more, and its data has left (`DrainEnd`).
///
/// CSI plugins go last, when the node's volumes are unmounted and detached, or `pluginGrace` after the deadline. A drain
/// that leaves them running waits for the same.
struct NodeDrains {
  private var draining: [Identifier: DrainStrategy] = [:]
  /// Something changed that may let a drain go on.
  private var isDirty = false
  /// Deadlines that were acted on.
  private var expired: Set<Identifier> = []
  /// Until when the CSI plugins of nodes past their deadline may stay; nil once that has been acted on.
  private var pluginDeadlines: [Identifier: Timestamp?] = [:]
  /// Nodes whose drain has ended, perhaps with moves that were granted and have not stopped anything yet.
  private var ended: Set<Identifier> = []
  private static let pluginGrace: Nanoseconds = .minutes(2)

  mutating func begin(_ state: StateReader) {
    self = NodeDrains()
    for (_, node) in state.nodes { note(node) }
  }

  mutating func note(_ node: Shared<Node>) {
    let id = node.value.id

    // It may be the target of a volume that a drain waits for.
    if node.value.status != .ready { markDirty() }

    guard let strategy = node.value.drainStrategy else {
      if draining[id] != nil { ended.insert(id) }
      return forget(id)
    }
    if draining[id] != strategy {
      expired.remove(id)
      pluginDeadlines[id] = nil
    }
    draining[id] = strategy
    isDirty = true
  }

  /// Whether `next` has nothing but deadlines to look after.
  var isQuiet: Bool { ended.isEmpty && (draining.isEmpty || !isDirty) }

  mutating func shift(by step: Nanoseconds) {
    pluginDeadlines = pluginDeadlines.mapValues { deadline in deadline.map { $0 + step } }
  }

  mutating func forget(_ node: Identifier) {
    if draining.isEmpty { return }
    draining[node] = nil
    expired.remove(node)
    pluginDeadlines[node] = nil
  }

  /// After a change of an allocation, which may be the healthy one that a group waited for, or of a job.
  mutating func markDirty() { if !draining.isEmpty { isDirty = true } }

  var nextDeadline: Timestamp? {
    if draining.isEmpty { return nil }
    let open = draining.filter { !expired.contains($0.key) && !$0.value.forceDeadline.isZero }
    return (open.map(\.value.forceDeadline) + pluginDeadlines.values.compactMap { $0 }).min()
  }

  /// The next entry that a drain needs; nil when none does.
  mutating func next(_ state: StateReader, now: Timestamp, random: inout RandomBits)
    -> LogEntry?
  {
    if let entry = withdrawMoves(state, &random) { return entry }
    if draining.isEmpty { return nil }
    for (id, strategy) in draining where Self.isOver(strategy, now) && expired.insert(id).inserted {
      pluginDeadlines[id] = now + Self.pluginGrace
      isDirty = true
    }
    for case (let id, let deadline?) in pluginDeadlines where deadline <= now {
      pluginDeadlines.updateValue(nil, forKey: id)
      isDirty = true
    }
    guard isDirty else { return nil }
    let nodes = draining.keys.sorted()
    var moving: [Identifier] = []
    for id in nodes {
      guard let strategy = draining[id] else { continue }
      let live = state.allocations(onNode: id).map(\.value).filter { !$0.isClientTerminal }
      let left = live.filter { !(strategy.ignoreSystemJobs && $0.isOfSystemJob) }
      let isReleasingVolumes = state.csiClaims(onNode: id).contains(where: state.hasEnded)
      let isGraceOver = pluginDeadlines[id] == .some(nil)
      if left.isEmpty {
        // The machine of a drained node may be switched off at once, with whatever a mounted volume has not written yet.
        if isReleasingVolumes, !isGraceOver, live.contains(where: \.runsCSIPlugin) { continue }

        let end = DrainEnd(of: id, isPastDeadline: expired.contains(id), state)
        if end == .notYet { continue }
        return .nodeDrainUpdate(Self.ending(id, isComplete: end == .complete))
      }

      // A disconnected node may never report. Its allocations keep their marks, and so leave if it returns.
      let isDisconnected = state.node(id)?.value.status == .disconnected
      if isDisconnected, expired.contains(id), left.allSatisfy({ $0.isTerminal || $0.isForcedToMove }) {
        return .nodeDrainUpdate(Self.ending(id, isComplete: false))
      }

      let others: [StoredAllocation] = left.filter { !$0.runsCSIPlugin }
      if expired.contains(id) || others.allSatisfy(\.isOfSystemJob) { moving += others.filter(\.canBeMoved).map(\.id) }
      // Work that resumes from a checkpoint loses nothing by leaving at once.
      if !expired.contains(id) { moving += others.filter { $0.canBeMoved && $0.mayResume }.map(\.id) }
      // A standby here is cancelled, and nothing waits for one past the deadline.
      moving += left.filter { $0.isStandby && $0.canBeMoved && !moving.contains($0.id) }.map(\.id)
      if expired.contains(id) {
        moving += left.filter { !$0.isTerminal && $0.desiredTransition.prepare == true }.map(\.id)
      }
      let isIdle: Bool = others.isEmpty && !isReleasingVolumes
      if isIdle || isGraceOver {
        moving += left.filter { $0.runsCSIPlugin && $0.canBeMoved }.map(\.id)
      }
    }
    let batch = moving.filter { id in
      let type = state.allocation(id)?.value.job.value.type
      return type == .batch || type == .sysbatch
    }
    if !batch.isEmpty {
      // An entry carries one transition; the other allocations follow in the next.
      var payload = Self.transitions(batch, state, &random)
      payload.transition.migrateDisablePlacement = true
      return .allocationTransitions(payload)
    }
    if !moving.isEmpty { return .allocationTransitions(Self.transitions(moving, state, &random)) }
    isDirty = false
    return nil
  }

  /// -1 for at once.
  private static func isOver(_ strategy: DrainStrategy, _ now: Timestamp) -> Bool {
    strategy.deadline < .zero || (!strategy.forceDeadline.isZero && strategy.forceDeadline <= now)
  }

  /// After a cancelled drain a move could only restart an instance for nothing, perhaps on the same node.
  private mutating func withdrawMoves(_ state: StateReader, _ random: inout RandomBits) -> LogEntry? {
    if ended.isEmpty { return nil }

    let nodes: [Identifier] = exchange(&ended, with: []).sorted()
    let staying: [Identifier] = nodes.flatMap { state.allocations(onNode: $0) }.filter(\.value.awaitsDrainMove).map(
      \.value.id)
    if staying.isEmpty { return nil }

    var payload: AllocationTransitions = Self.transitions(staying, state, &random)
    payload.transition.migrate = false
    return .allocationTransitions(payload)
  }

  private static func ending(_ node: Identifier, isComplete: Bool) -> NodeDrainUpdate {
    var update = NodeDrainUpdate()
    update.node = node
    update.completed = isComplete
    return update
  }

  private static func transitions(
    _ allocations: [Identifier], _ state: StateReader, _ random: inout RandomBits
  ) -> AllocationTransitions {
    var payload = AllocationTransitions()
    payload.allocations = allocations
    payload.transition.migrate = true
    var seen: Set<JobKey> = []
    for id in allocations {
      guard let allocation = state.allocation(id)?.value, seen.insert(allocation.jobKey).inserted else { continue }
      let job = state.job(allocation.jobKey)?.spec.value ?? allocation.job.value
      var evaluation = Evaluation(of: job, because: .nodeDrain, random: &random)
      evaluation.nodeID = allocation.nodeID
      payload.evaluations.append(evaluation)
    }
    return payload
  }
}

extension StoredAllocation {
  /// Work of a sysbatch job may go on until it is done, as that of any batch job.
  fileprivate var isOfSystemJob: Bool { job.value.type == .system }
  fileprivate var runsCSIPlugin: Bool { group?.runsCSIPlugin == true }
  /// Its replacement has not begun. A restart names its batch size, and rebalancing its target.
  fileprivate var awaitsDrainMove: Bool {
    let asked: DesiredTransition = desiredTransition
    let isOfDrain: Bool =
      asked.migrate == true && asked.prepare == true && asked.maxParallel == nil && asked.targetNodeID == nil
    return isOfDrain && !isTerminal && nextAllocation.isNone
  }
  /// Runs, and nobody has asked it to move yet.
  fileprivate var canBeMoved: Bool { !isTerminal && desiredTransition.migrate != true }
}
