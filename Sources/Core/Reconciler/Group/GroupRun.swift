import Codec
import Model
import State

/// One group during one evaluation: its records as the plan leaves them, and a ledger that follows every change.
final class GroupRun {
  let planner: any Planner
  private(set) var goal: Goal
  var rollout: GroupRollout
  private(set) var ledger: Ledger
  private(set) var instances: OrderedTable<Instance.Place, Shared<Instance>>
  private let stored: JobRecords.Group
  /// The instances that the plan has touched. They know what it has told their allocations.
  private var touched: [Instance.Place: Member] = [:]
  private var removed: Set<Instance.Place> = []

  /// The instances that a lower count removes once the update's first standbys are prepared. They ask for nothing.
  var surplus: Set<Instance.Place> = []
  /// The places for which no node was found, by what they asked for.
  var unplaceable: [Mark: Set<Instance.Place>] = [:]
  /// The first instance whose wish the budget has refused.
  var refused: [Mark: Instance.Place] = [:]

  var updates: DesiredUpdates = .init()
  var holds: [Hold] = []
  var failure: DeploymentFailureCause?
  /// Whether this evaluation is the first for the target, or has adopted the job.
  var isNewTarget: Bool = false
  var hasProgressed: Bool = false
  var hasBegunStep: Bool = false
  var hasFailedRebalancing: Bool = false
  var hasRetriedFailures: Bool = false
  var hasTriedNewWork: Bool = false
  /// The canaries of a system job that have their ticket, and no node yet.
  var pendingCanaries: Int = 0
  var beganUpdates: Int = 0
  var placedHolders: Int = 0
  /// How many moves that found no node were given up.
  var withdrawnRequests: Int = 0

  /// How often an instance has been written or removed.
  private(set) var writes: Int = 0
  /// No instance needs more than a few rows, so a large number means that two of them undo each other.
  var isRestless: Bool { writes > 64 * (touched.count + removed.count + 1) }

  /// - Parameter ledger: the leader's, if it has one.
  init(_ stored: JobRecords.Group, _ goal: Goal, ledger: Ledger?, planner: any Planner) {
    self.stored = stored
    self.goal = goal
    self.planner = planner
    rollout = goal.rollout
    instances = stored.instances
    self.ledger = ledger.flatMap { $0.isValid(for: goal) ? $0 : nil } ?? Ledger(of: stored.instances, goal)
  }

  var name: String { goal.group.name }

  /// Takes over a change of `rollout` or of the deployment. If that concerns every instance, all are judged again.
  func updateGoal(deployment: Deployment? = nil) {
    goal = Goal(
      goal.group, at: goal.position, of: goal.spec, rollout: rollout, deployment: deployment ?? goal.deployment,
      in: goal.world)
    guard !ledger.isValid(for: goal) else { return }
    ledger = Ledger(of: instances, goal) { touched[$0.place] ?? goal.member($0) }
  }

  /// The instances that have a mark.
  func members(_ mark: Mark) -> [Member] { ledger.places(mark).compactMap(member) }

  func member(at place: Instance.Place) -> Member? {
    touched[place] ?? instances[place].map { goal.member($0.value) }
  }

  var allMembers: [Member] { instances.compactMap { member(at: $0.key) } }
  /// Those that make up the count.
  var regularMembers: [Member] { allMembers.filter { !$0.place.isCanary && !$0.record.isRetired } }

  /// A new instance inherits the allocations that a retired one still waits for.
  func member(orNewAt place: Instance.Place) -> Member {
    let present = member(at: place)
    if let present, !present.record.isRetired { return present }
    return Member(record: Instance(at: place), leaving: present?.leaving ?? [])
  }

  func write(_ member: Member) {
    writes += 1
    touched[member.place] = member
    removed.remove(member.place)
    instances.set(member.place, Shared(member.stored))
    ledger.set(goal.summary(of: member), at: member.place)
  }

  func remove(_ place: Instance.Place) {
    writes += 1
    touched[place] = nil
    removed.insert(place)
    instances.remove(place)
    ledger.set(goal.summary(ofEmpty: place), at: place)
  }

  /// Nil if the plan changes none of the group's records.
  /// - Parameter isWhole: whether to list those that stay as they are, too.
  func changes(isWhole: Bool) -> RecordChanges.Group? {
    var changes = RecordChanges.Group(name)
    if isWhole || rollout != stored.rollout { changes.rollout = rollout }
    changes.removed = removed.filter { !isWhole && stored.instances[$0] != nil }.sorted()

    let places = isWhole ? instances.map(\.key) : touched.keys.sorted()
    changes.instances = places.compactMap { instances[$0]?.value }.filter {
      isWhole || $0 != stored.instances[$0.place]?.value
    }
    return changes == RecordChanges.Group(name) ? nil : changes
  }
}
