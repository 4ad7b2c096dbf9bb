package import Codec
package import Model
package import State

/// All that the reconciler can see besides its records. It cannot list allocations, so it cannot guess from history.
package protocol Surroundings: AnyObject {
  var now: Timestamp { get }

  /// Nil if the allocation has been collected.
  /// - Parameter group: says what counts as healthy.
  func copy(_ id: Identifier, in group: TaskGroup) -> Copy?

  /// The version that has last written to the data of an index. That data can outlast the instance's record.
  func lastWriter(at place: Instance.Place, in group: TaskGroup) -> Shared<Job>?

  /// When the last allocation that this one has preempted ended, or now if one has yet to. Nil without any.
  func endOfVictims(of allocation: StoredAllocation) -> Timestamp?

  /// A version of the job; nil if nothing keeps it any more.
  func version(_ number: UInt64) -> Shared<Job>?

  /// What an allocation of another version needs in order to run this group.
  func method(toUpdate allocation: StoredAllocation, to group: TaskGroup, of job: Job) -> UpdateMethod

  /// Whether two versions of a group have other tasks.
  func differ(_ group: TaskGroup, of job: Job, from other: TaskGroup, of otherJob: Job) -> Bool

  func fit(of node: Identifier, for group: TaskGroup, of job: Job) -> NodeFit

  /// The nodes whose fit is `open`.
  func openNodes(for group: TaskGroup, of job: Job) -> [Identifier]

  /// What `disconnect { reconcile = "best_score" }` compares.
  func score(of node: Identifier, for group: TaskGroup, of job: Job) -> Double
}

package enum UpdateMethod: Sendable {
  case inPlace
  /// In place, with a lower memory limit. That may kill it, so it asks the budget.
  case shrinking
  case replacement
}

/// What a node is to a group, capacity aside.
package enum NodeFit: Sendable {
  case open
  /// It keeps what it has, and takes nothing new for the moment.
  case unavailable
  /// An operator has drained it, or made it ineligible.
  case closed
  /// The group must not run there.
  case excluded
  case gone
}
