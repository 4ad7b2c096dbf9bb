package import Codec
package import Model
package import State

/// Decides whether an instance of a group may be stopped voluntarily. Updates, drains, templates and restarts all ask here, each
/// with its own `max_parallel`. It is derived from the state, and never stored.
///
/// 1. At most `max_parallel` instances change at a time. One changes from its stop until its replacement, or its restarted
///    task, has been healthy for `min_healthy_time`.
/// 2. One that serves is stopped only if `desired - max_parallel` others are available.
///
/// Failures consume the budget, but never wait for it. An instance that does not serve is bound by the first rule alone, so a
/// broken service can be repaired.
package struct DisruptionBudget {
  /// What the stop is for.
  package enum Purpose {
    /// An update, or a restart in place. The `update` block says what counts as healthy.
    case update
    /// A drain, a rebalancing or a restart on another node. The `migrate` block says what counts as healthy.
    case move
  }

  private struct Member {
    enum Role {
      case steady
      /// It is being replaced or restarted, or has yet to prove itself.
      case changing
      /// It has taken a new version without a stop, serves, and has yet to get its verdict.
      case updatedInPlace
      /// It has had its verdict, and has crashed, been restarted or been broken by a value since.
      /// It may never get over that.
      case recovering
      /// It still serves, but a stop has been granted to it.
      case leaving
    }

    let allocation: Shared<StoredAllocation>
    let availability: Availability
    var role: Role = .steady
    /// Whether it is up, in the sense of the second rule. Of two copies of an instance only one counts.
    var counts: Bool = false
  }

  private struct Tally {
    var changing: Int = 0
    /// These two are parts of `changing`.
    var updatedInPlace: Int = 0
    var recovering: Int = 0
    var leaving: Int = 0
    var serving: Int = 0
    var available: Int = 0

    mutating func add(_ member: Member, times: Int) {
      if member.role != .steady, member.role != .leaving { changing += times }
      if member.role == .recovering { recovering += times }
      if member.role == .updatedInPlace { updatedInPlace += times }
      if member.role == .leaving { leaving += times }
      if member.counts { serving += times }
      if member.counts, member.availability.isAvailable { available += times }
    }
  }

  private var members: [Identifier: Member] = [:]
  private var tally: Tally = .init()
  private let headcount: Headcount
  /// The allocations that have a standby.
  private let prepared: Set<Identifier>

  /// - Parameters:
  ///   - all: the group's allocations, standbys included, without those that a plan in the making stops.
  ///   - asking: those that the caller wants to stop. What was granted to them earlier is asked for again.
  ///   - starting: the instances that a plan in the making tries to place.
  ///   - omitted: how many further instances are available, whose allocations are not in `all`.
  package init(
    for purpose: Purpose, in group: TaskGroup, of job: Job, _ all: [Shared<StoredAllocation>], asking: Set<Identifier>,
    starting: Int = 0, omitted: Int = 0, _ state: StateReader
  ) {
    let healthCheck: String? = purpose == .update ? group.update?.healthCheck : group.migrate?.healthCheck
    prepared = .init(
      all.lazy.map(\.value).filter { $0.isStandby && !$0.isTerminal && !state.isAheadOfVolumes($0) }.map(
        \.previousAllocation))
    var copies: [Instance: Member] = [:]

    headcount = Headcount(of: group, in: job, all, starting: starting, omitted: omitted, state)
    tally.serving = omitted
    tally.available = omitted

    for record in headcount.live {
      let availability: Availability = .init(of: record.value, ignoresChecks: healthCheck == "task_states", state)
      var member: Member = .init(allocation: record, availability: availability)
      member.role = Self.role(
        of: member, for: purpose, isAsking: asking.contains(record.value.id),
        hasStandby: prepared.contains(record.value.id))
      members[record.value.id] = member

      let instance: Instance = .init(record.value)
      if copies[instance].map({ Self.worth(of: $0) < Self.worth(of: member) }) ?? true { copies[instance] = member }
    }

    for member in copies.values where Self.worth(of: member) > 0 { members[member.allocation.value.id]?.counts = true }
    for member in members.values { tally.add(member, times: 1) }
  }

  private static func role(of member: Member, for purpose: Purpose, isAsking: Bool, hasStandby: Bool) -> Member.Role {
    let allocation: StoredAllocation = member.allocation.value

    // Nobody knows when an allocation will be done that is unreachable, or whose data is.
    guard member.availability.isReachable, allocation.missingDisk == nil else { return .steady }
    if allocation.restartsInPlace { return .changing }
    if isAsking { return .steady }

    let transition: DesiredTransition = allocation.desiredTransition
    if transition.migrate == true, transition.prepare != true { return .changing }

    // In a move that overlaps, it is the replacement that changes.
    let awaitsNode: Bool = transition.migrate == true && allocation.nextAllocation.isNone
    // A move may wait for a node for ever, and asks again when it finds one. So until then it holds up only other moves.
    let isGranted: Bool = hasStandby || awaitsNode && purpose == .move
    if isGranted { return member.availability.mayServe ? .leaving : .changing }
    guard member.availability.isUnproven else { return .steady }
    if allocation.deploymentStatus?.healthy != nil { return .recovering }

    let isOlderThanVersion = allocation.createIndex < allocation.job.value.jobModifyIndex ?? 0
    let lacksOnlyVerdict = member.availability.serves && !allocation.condition.isVerifying
    return isOlderThanVersion && lacksOnlyVerdict ? .updatedInPlace : .changing
  }

  /// 0 for one that is down or about to be, 1 for one that serves, 2 for one that is available.
  private static func worth(of member: Member) -> Int {
    let transition: DesiredTransition = member.allocation.value.desiredTransition
    let isAboutToStop: Bool =
      member.role == .leaving || member.allocation.value.restartsInPlace
      || transition.migrate == true && transition.prepare != true

    guard member.availability.serves, !isAboutToStop else { return 0 }
    return member.availability.isAvailable ? 2 : 1
  }

  /// Whether the allocation may be stopped now. One that holds no instance, such as a service's canary, always may.
  /// - Parameter mayFindNoNode: whether the instance may stay down. Where its replacement has a place, the instances without
  ///   one do not count, because they would hold it up for ever.
  package func permits(stopping id: Identifier, maxParallel: Int, mayFindNoNode: Bool = false) -> Bool {
    guard let member = members[id] else { return true }
    var others: Tally = tally
    others.add(member, times: -1)

    // A template's turn ends by itself, so it is no reason to take an instance away for good.
    let isMissed: Bool = member.availability.mayServe || mayFindNoNode && member.allocation.value.hasTemplateTurn

    // What has been granted to a serving instance waits for this one to be repaired, and must not hold that up. Nor must
    // the instances that a revert has only updated in place.
    guard isMissed else { return others.changing - others.updatedInPlace < maxParallel }
    guard others.changing + others.leaving < maxParallel else { return false }

    // After an update in place all instances are unproven. Then it is enough that the others serve.
    let remaining: Int = member.availability.isUnproven ? others.serving : others.available

    // The last instance that serves waits for the missing ones, whatever keeps them away. One that is leaving asks again.
    let isLast: Bool = remaining + others.leaving == 0
    let wanted: Int = mayFindNoNode || isLast ? headcount.desired : headcount.expected
    return remaining >= wanted - maxParallel
  }

  /// Whether a second copy of the allocation may be started now. That takes nothing away, so only the first rule applies.
  func permits(overlapping id: Identifier, maxParallel: Int) -> Bool {
    guard let member = members[id], member.availability.mayServe else { return false }

    var others: Tally = tally
    others.add(member, times: -1)
    return others.changing - others.recovering + others.leaving < maxParallel
  }

  /// Counts a stop that was permitted, or that does not need to be.
  package mutating func charge(_ id: Identifier) {
    guard var member = members[id] else { return }
    tally.add(member, times: -1)

    member.role = .changing
    member.counts = false
    members[id] = member
    tally.add(member, times: 1)
  }

  /// Whether the allocation takes requests now, or is not known not to.
  package func serves(_ id: Identifier) -> Bool { members[id]?.availability.mayServe ?? false }

  /// Sorts what is least missed first: what does not serve, then what is unproven.
  package func order(of id: Identifier) -> Int {
    guard let availability = members[id]?.availability, availability.mayServe else { return 0 }
    return availability.isAvailable ? 2 : 1
  }

  /// The reason for a refusal.
  package var waitReason: WaitReason { .disruptionBudget(unavailable: unavailable) }

  /// Whether a refused stop waits for an allocation whose move has been granted, and has not got under way.
  var awaitsMoveWithoutStandby: Bool {
    guard let awaited = unavailable?.value, !awaited.isTerminal, !prepared.contains(awaited.id) else { return false }
    return awaited.desiredTransition.migrate == true && awaited.desiredTransition.prepare == true
      && awaited.nextAllocation.isNone
  }

  /// What a refused stop waits for: an instance that is down rather than one that is on its way up.
  var unavailable: Shared<StoredAllocation>? {
    func rank(_ member: Member) -> (Int, UInt32, Identifier) {
      (member.role == .steady ? 0 : 1, member.allocation.value.nameIndex, member.allocation.value.id)
    }

    let first: Member? = members.values.filter { $0.role != .steady || !$0.availability.isAvailable }
      .min { rank($0) < rank($1) }
    let isDown: Bool = first?.role == .steady
    return isDown ? first?.allocation : headcount.failed ?? first?.allocation
  }
}

extension StoredAllocation {
  /// Whether the budget has let its tasks restart, which their states may not show yet.
  var restartsInPlace: Bool { hasTemplateTurn || hasRestartGrant }
}
