package import Codec
package import Model
package import State

/// An allocation that an instance names, as it is once the plan in the making is applied.
package struct Copy: Sendable {
  /// How far an allocation is. The scheduler derives it from its node's reports.
  package enum Condition: Sendable {
    /// It is a standby that is not prepared, or it has been told not to begin yet.
    case waiting
    case prepared
    case starting
    /// It takes requests, but has yet to do so for `min_healthy_time`.
    case serving
    case available
    case failing
    case unreachable
    case ended
  }

  /// What the move of a host volume means for an allocation.
  package struct Volumes: Sendable {
    /// A drain leaves it to the move of a volume to stop the allocation.
    package var moveIt: Bool = false
    /// The node on which the allocation needs a standby.
    package var target: Identifier?
    /// The phases of the moves that have yet to bring a volume to the allocation's node.
    package var awaited: [HostVolumeMove.Phase] = []
  }

  package let id: Identifier
  package let node: Identifier
  /// Nil if the plan in the making places it.
  package let stored: Shared<StoredAllocation>?
  var job: Shared<Job>

  package var condition: Condition = .waiting
  /// When `condition` changes without a report.
  package var changesAt: Timestamp?
  /// No node judges its start, and it has not run for `min_healthy_time` before this.
  package var provenAt: Timestamp?
  /// It serves, or lacks only the first result of a check. Stopping it may take something away.
  package var mayServe: Bool = false
  /// Others can rely on it: its checks have passed, and it is not in a template's turn.
  package var isSteady: Bool = false
  /// It has proven itself, and nothing has failed since. Unlike `available`, this includes a paused task.
  package var isHealthy: Bool = false
  /// It is available by the `health_check` of the `migrate` block. `condition` goes by the `update` block.
  package var isAvailableToMoves: Bool = false
  /// Each further attempt would cost a device.
  package var breaksDevices: Bool = false

  package var contact: NodeContact = .heard
  /// Since when its node has that contact; nil if the node is no longer registered.
  package var contactSince: Timestamp? = .zeroValue
  package var isDraining: Bool = false
  package var volumes: Volumes = .init()

  var request: DesiredTransition = .init()
  var isStopped: Bool = false
  var isStandby: Bool = false
  var isHeldBack: Bool = false
  var isUnknown: Bool = false
  /// The servers have given it up, and its node has not said how it ended.
  var isLost: Bool = false
  /// The plan in the making places or releases it. No row looks at its instance before that plan is applied.
  var isNew: Bool = false

  package init(_ record: Shared<StoredAllocation>) {
    let allocation = record.value
    id = allocation.id
    node = allocation.nodeID
    stored = record
    job = allocation.job
    request = allocation.desiredTransition
    isStopped = allocation.isServerTerminal
    isStandby = allocation.isStandby
    isHeldBack = allocation.awaitsPredecessor
    isUnknown = allocation.clientStatus == .unknown
    isLost = isStopped && allocation.clientStatus == .lost && allocation.endCause == .lost
  }

  package init(placed id: Identifier, on node: Identifier, for request: PlacementRequest) {
    self.id = id
    self.node = node
    stored = nil
    job = request.job
    isStandby = request.isStandby
    isNew = true
  }

  var reasonOfLoss: StopReason { contactSince == nil ? .nodeGone : .nodeLost }
  var version: UInt64 { job.value.version ?? 0 }
  var hasEnded: Bool { condition == .ended }
  /// It has not ended, and is to go on.
  var isLive: Bool { !isStopped && !hasEnded }
  var serves: Bool { !isStopped && (condition == .serving || condition == .available) }
  var isAvailable: Bool { !isStopped && condition == .available }
  var isReachable: Bool { condition != .unreachable }
  /// Its node has missed its heartbeat, and replacement is not on hold.
  var isCutOff: Bool { contact == .down || contact == .disconnected }

  /// It has ended although nobody stopped it, and has not done its work.
  var hasFailed: Bool {
    guard hasEnded, !isStopped, let allocation = stored?.value else { return false }
    return allocation.clientStatus == .failed || job.value.isLongRunning && !allocation.wasInterrupted
  }

  /// It is down through a failure. A copy that is only starting, or unreachable, is not.
  var isDown: Bool { hasFailed || !isStopped && condition == .failing }

  var awaitsDiskOfLostNode: Bool {
    guard let order = stored?.value.diskOrder else { return false }
    return order.action == .wait && order.loss?.cause == .unreachable
  }

  /// What its node or an operator has said about its start.
  var verdict: Bool? { version == stored?.value.version ? stored?.value.deploymentStatus?.healthy : nil }

  var isForcedToMove: Bool {
    request.migrate == true && (request.prepare != true || !job.value.isLongRunning)
      || request.reschedule == true && job.value.type == .batch
  }

  var isAskedToMove: Bool { request.migrate == true && !isForcedToMove }

  func isOlder(than other: Copy) -> Bool {
    (stored?.value.createIndex ?? .max, id) < (other.stored?.value.createIndex ?? .max, other.id)
  }

  /// Why it stops when another copy of its instance stays.
  func reasonToYield(to other: Copy?) -> StopReason { other.map(isOlder) == true ? .replacementKept : .originalKept }

  /// The servers stop waiting for its node.
  mutating func giveUp() {
    condition = .ended
    isLost = true
  }

  /// From now on it restarts, or has to prove itself anew.
  mutating func doubt(isRestarting: Bool) {
    isHealthy = false
    isAvailableToMoves = false
    if isRestarting { condition = .starting } else if condition == .available { condition = .serving }
  }
}
