import Codec
import Model
import State

/// An allocation that is to be placed.
struct PlacementRequest: Sendable {
  enum Cause: Sendable {
    case new
    case lost
    /// Runs while another is unknown, which may come back.
    case disconnected
    case rescheduled
    /// Takes the place of an allocation that still runs.
    case replacing
  }

  var cause: Cause
  let nameIndex: Int
  /// The allocation whose place it takes.
  var previous: Shared<StoredAllocation>?
  /// The version that it runs where that isn't the job's current one.
  var otherVersion: Shared<Job>?
  var rescheduleTracker: RescheduleTracker?
  /// It is to prove a new version, beside those of the old one.
  var isCanary = false
  /// Where it ran and failed.
  var avoidedNodes: [Identifier] = []
  /// The only nodes to consider; nil for all.
  var allowedNodes: Set<Identifier>?
  /// With the cause `replacing`.
  var replacement: Replacement?

  init(_ cause: Cause, nameIndex: Int, previous: Shared<StoredAllocation>? = nil) {
    self.cause = cause
    self.nameIndex = nameIndex
    self.previous = previous
  }

  init(_ replacement: Replacement) {
    self.init(.replacing, nameIndex: Int(replacement.old.value.nameIndex), previous: replacement.old)
    self.replacement = replacement
    otherVersion = replacement.otherVersion
  }
}

/// What is to be done about one group.
struct GroupDecision: Sendable {
  let name: String
  /// The group's place in the job; nil for one that the job doesn't have (any more).
  let groupIndex: Int?
  var stops: [(allocation: Shared<StoredAllocation>, reason: StopReason)] = []
  /// Take over the new version while they run, where their node still suits.
  var inPlace: [Shared<StoredAllocation>] = []
  /// Are replaced as soon as the disruption budget allows.
  var replacements: [Replacement] = []
  /// How many are outdated, but held by the deployment.
  var waiting = 0
  /// Whether one copy of an instance keeps running until the other serves.
  var overlaps: Bool = false
  /// Stay after all, because their replacements have failed.
  var cancelledMoves: [Shared<StoredAllocation>] = []
  var placements: [PlacementRequest] = []
  /// The indexes of further new instances that are just like the last of `placements`. Few of them will fit, so they are not listed.
  var backlog: Range<Int> = 0..<0
  /// Become unknown now: their node is not heard of.
  var unknown: [Shared<StoredAllocation>] = []
  /// Allocations on nodes that are not heard of, and when they are given up.
  var timeouts: [(allocation: Shared<StoredAllocation>, due: Timestamp)] = []
  /// Failed allocations that are replaced later.
  var delayed: [(allocation: Shared<StoredAllocation>, due: Timestamp)] = []
  /// Why allocations are missing that no placement is requested for.
  var waits: [WaitReason] = []
  var updates = DesiredUpdates()

  /// Whether anything moves the group towards the job's current version.
  var advancesVersion: Bool {
    !inPlace.isEmpty || !replacements.isEmpty || waiting > 0
      || placements.contains { $0.cause != .lost && $0.cause != .disconnected }
  }

  /// Whether an allocation of another version has to be replaced.
  var isOutdated: Bool { waiting > 0 || replacements.contains { $0.cause == .update } }
}
