import Codec
package import Model
import State

/// A request to put a new allocation in the place of one that still runs. The reconcilers make it in every evaluation until it
/// has happened, and `SchedulingRun.advance` takes it one step further.
///
/// | phase | what the state has |
/// |---|---|
/// | requested | only the old allocation |
/// | preparing | a standby, which its node downloads and checks |
/// | ready | a standby that waits for the budget |
/// | switching | the old one is stopping, and the new one waits for its end; where they overlap, the other way round |
/// | verifying | the new one runs, and counts against `max_parallel` until it is proven |
/// | failed | a standby that has failed; the old one keeps running |
///
/// Where there is nothing to gain by preparing, it goes from requested to switching.
struct Replacement: Sendable {
  enum Cause: Sendable {
    case update
    /// A group has got another name. The new one may need the old one's ports.
    case rename
    /// A drain, `job restart -reschedule` or `operator rebalance`.
    case move
    /// A drain's deadline, `-force` or `alloc stop`.
    case forcedMove
  }

  /// What `advance` leaves to its caller.
  enum Progress {
    case needsPlacement
    case underWay
    /// The budget does not let it go on.
    case refused
  }

  let old: Shared<StoredAllocation>
  let cause: Cause
  /// How many instances may be down for it; nil if it does not wait for the budget.
  let maxParallel: Int?
  /// The version that it runs where that is not the job's current one.
  var otherVersion: Shared<Job>?
  var isCanary: Bool = false
  /// The old allocation can stay, with a lower memory limit. That may kill it, so it is a step like any other.
  private(set) var shrinksInPlace: Bool = false
  /// Its volumes are moving, so it always begins as a standby.
  private(set) var followsVolumes: Bool = false
  /// Whether the budget would let the instance stay down.
  var mayStayDown: Bool = true

  /// - Parameter group: of the job's current version, whose rules count.
  init(updating old: Shared<StoredAllocation>, in group: TaskGroup, of job: Job, shrinks: Bool = false) {
    self.old = old
    shrinksInPlace = shrinks
    cause = .update
    maxParallel = job.rollingUpdate(of: group).map { $0.maxParallel ?? 1 }
  }

  /// For an allocation that has been told to migrate.
  init(moving old: Shared<StoredAllocation>, in group: TaskGroup, of job: Job) {
    let transition: DesiredTransition = old.value.desiredTransition
    let isVoluntary: Bool = transition.prepare == true && job.isLongRunning

    self.old = old
    cause = isVoluntary ? .move : .forcedMove
    maxParallel = isVoluntary ? transition.maxParallel ?? group.parallelMoves : nil
  }

  /// `VolumeMoveStep` asks the budget for it, when the volumes have been copied.
  init(followingVolumes old: Shared<StoredAllocation>) {
    self.old = old
    followsVolumes = true
    cause = .move
    maxParallel = nil
  }

  init(renaming old: Shared<StoredAllocation>) {
    self.old = old
    cause = .rename
    maxParallel = nil
  }

  var stopReason: StopReason {
    switch cause {
    case .update: .updated
    case .rename: .groupRemoved
    case .move, .forcedMove: .migrating
    }
  }

  /// Whether the instance has to leave its node, and may take its time. An update can reach it before its drain does.
  func isVoluntaryMove(_ state: StateReader) -> Bool {
    cause == .move || cause == .update && state.isDraining(old.value.nodeID)
  }

  /// The only node that it may go to.
  var targetNode: Identifier? { cause == .move ? old.value.desiredTransition.targetNodeID : nil }
}

extension TaskGroup {
  /// The `max_parallel` of its `migrate` block. With 0 a drain could never begin.
  package var parallelMoves: Int { max(migrate?.maxParallel ?? 1, 1) }
}
