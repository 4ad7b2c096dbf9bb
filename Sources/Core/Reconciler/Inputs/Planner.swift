package import Codec
package import Model
package import State

/// Turns the reconciler's decisions into a plan, and knows what still fits.
package protocol Planner: AnyObject {
  /// Finds nodes, and notes why it finds none.
  /// - Parameter mayReplace: whether the evaluation may go on to place successors.
  /// - Returns: one answer for each order.
  func place(_ orders: [PlacementOrder], mayReplace: Bool) -> [PlacementAnswer]

  /// Places a standby on the node to which its predecessor's volumes are moving. The job lacks nothing if that fails.
  func placeAheadOfVolumes(_ request: PlacementRequest, in group: String) -> Copy?

  /// Whether a holder is worth keeping until a standby is prepared.
  func prepares(for holder: StoredAllocation) -> Bool

  /// Whether the job's rules and its quota hold for both copies together.
  func mayRun(_ standby: StoredAllocation, beside holder: StoredAllocation) -> Bool

  /// - Parameter holder: is about to be stopped; nil if it has been, or runs on.
  func mayRelease(_ standby: StoredAllocation, replacing holder: StoredAllocation?) -> Bool

  /// Whether its new size fits its node and the quota, and the distinct rules let it stay.
  func fitsInPlace(_ allocation: StoredAllocation, as group: TaskGroup) -> Bool

  /// Whether a system job's new version has found no node because this allocation has its quota or its distinct value.
  func isInTheWay(_ allocation: Shared<StoredAllocation>, of group: TaskGroup, staysElsewhere: Bool) -> Bool

  func change(_ allocation: Shared<StoredAllocation>, _ change: AllocationOrder)

  /// Keeps an allocation from beginning, or lets it begin. It may be one that this plan places.
  func holdBack(_ id: Identifier, _ isHeld: Bool)
}

/// What a plan can tell an allocation that exists.
package enum AllocationOrder {
  case stop(StopReason)
  /// It has been told to stop, and nobody will report its end.
  case giveUp
  case markUnknown
  case updateInPlace
  case release
  /// Shows in `DesiredTransition` that it is being moved.
  case markMoving
  case cancelMove
  case turn(TemplateOrder)
  /// Ends its reschedule delay.
  case retry
}

/// An allocation that is to be placed.
package struct PlacementRequest: Sendable {
  package var place: Instance.Place
  package let job: Shared<Job>
  package let groupIndex: Int
  /// The allocation that it follows.
  package var previous: Shared<StoredAllocation>?
  /// Whether it may take over what `previous` holds on its node, and of the quota.
  package var inherits: Bool = false
  /// `previous` stops if a node is found.
  package var stopReason: StopReason?
  package var isStandby: Bool = false
  package var isUpdate: Bool = false
  package var isCanary: Bool = false
  package var isDeployed: Bool = false
  package var rescheduleTracker: RescheduleTracker?
  /// Where the instance has failed. They are used only if no other node fits, the first of them first.
  package var avoidedNodes: [Identifier] = []
  package var prefersPreviousNode: Bool = false
  /// The only nodes to consider; nil for all.
  package var allowedNodes: Set<Identifier>?
  /// The job lacks nothing if no node is found.
  package var isOptional: Bool = false
  /// The instance's disconnected copies, and a standby that gives way. Only one copy stays in the end, so the distinct rules do not count them.
  package var ignoredCopies: [Shared<StoredAllocation>] = []

  package init(at place: Instance.Place, of job: Shared<Job>, groupIndex: Int) {
    self.place = place
    self.job = job
    self.groupIndex = groupIndex
  }

  package var nameIndex: Int { place.index }
}

/// What one group wants placed.
package struct PlacementOrder: Sendable {
  package let group: String
  package var requests: [PlacementRequest] = []
  /// The indexes of further new instances that are just like the last request. Few of them will fit, so they are not listed.
  package var backlog: Range<Int> = 0..<0
  /// They only wait in the queue, for this reason.
  package var delay: String?

  package init(group: String, requests: [PlacementRequest] = []) {
    self.group = group
    self.requests = requests
  }
}

package struct PlacementAnswer: Sendable {
  package var placed: [(request: PlacementRequest, copy: Copy)] = []
  /// The nodes of a system job that are not just full: a distinct rule or a volume closes them.
  package var ruledOut: Set<Instance.Place> = []

  package init() {}
}
