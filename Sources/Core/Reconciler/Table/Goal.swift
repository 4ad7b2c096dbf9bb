package import Codec
package import Model
package import State

/// What one group is to reach, and how far its deployment lets it. Everything that is said about an instance follows from that
/// instance and its goal alone. So an instance needs a new look only when it has changed, or the goal's `basis` has.
package final class Goal {
  enum Gate: Sendable {
    /// Every instance is admitted to the target.
    case open
    case canaries
    case held
  }

  /// The parts of a goal that can change.
  struct Basis: Equatable, Sendable {
    let target: UInt64
    let gate: Gate
    let isWanted: Bool
    let deployment: Identifier?
    let status: DeploymentStatus?
    let proven: UInt64?
    let values: [ValueRollout]
    let isSealed: Bool
  }

  let spec: Shared<Job>
  let group: TaskGroup
  /// The group's place in the job; nil for a group that is removed, or that a dependency holds back.
  let position: Int?
  let rollout: GroupRollout
  /// That of the target version.
  let deployment: Deployment?
  /// The group's part in that deployment, unless it has ended.
  let progress: DeploymentState?
  /// Nil if all instances change at once.
  let strategy: UpdateStrategy?
  let disconnect: DisconnectPolicy
  let gate: Gate
  let world: any Surroundings

  package init(
    _ group: TaskGroup, at position: Int?, of spec: Shared<Job>, rollout: GroupRollout, deployment: Deployment?,
    in world: any Surroundings
  ) {
    self.spec = spec
    self.group = group
    self.position = position
    self.rollout = rollout
    self.deployment = deployment
    self.world = world
    progress = deployment?.isActive == true ? deployment?.taskGroups[group.name] : nil
    strategy = spec.value.rollingUpdate(of: group)
    disconnect = DisconnectPolicy(group)

    let isHalted = strategy != nil && (deployment?.status == .paused || deployment?.status == .failed)
    if position == nil || isHalted {
      gate = .held
    } else if deployment?.taskGroups[group.name]?.awaitsPromotion == true {
      gate = deployment?.isActive == true ? .canaries : .held
    } else {
      gate = .open
    }
  }

  var basis: Basis {
    Basis(
      target: target, gate: gate, isWanted: position != nil, deployment: deployment?.id, status: deployment?.status,
      proven: rollout.proven, values: rollout.values, isSealed: rollout.isSealed)
  }

  var job: Job { _read { yield spec.value } }
  var target: UInt64 { spec.value.version ?? 0 }
  var isLongRunning: Bool { spec.value.isLongRunning }
  var isOnEveryNode: Bool { spec.value.runsOnEveryNode }
  var isGang: Bool { spec.value.gang == true }

  var wantedCanaries: Int { progress.map { $0.awaitsPromotion ? $0.desiredCanaries : 0 } ?? 0 }

  /// How many instances the job asks for: in all, or on each node.
  var count: Int {
    guard position != nil else { return 0 }
    return min(max(group.count ?? 1, 0), spec.value.type == .system ? 1 : .max)
  }

  var parallelUpdates: Int { strategy.map { $0.maxParallel ?? 1 } ?? .max }

  /// Of a job that runs on every node.
  func places(on node: Identifier) -> [Instance.Place] { (0..<count).map { Instance.Place(index: $0, node: node) } }

  func member(_ record: Instance) -> Member {
    let isInDoubt = record.ticket != nil || record.standing != .sound
    func copy(_ id: Identifier) -> Copy? {
      guard !id.isNone, var copy = world.copy(id, in: group) else { return nil }
      if isInDoubt, let time = copy.provenAt {
        copy.doubt(isRestarting: false)
        copy.changesAt = time
      }
      return copy
    }

    var member = Member(record: record, holder: copy(record.holder), successor: copy(record.successor))
    member.away = record.away.compactMap(copy)
    member.leaving = record.leaving.compactMap(copy)
    if isOnEveryNode, position != nil { member.fit = world.fit(of: record.place.node, for: group, of: job) }
    return member
  }

  // MARK: Versions

  func admits(_ member: Member) -> Bool {
    guard gate == .canaries else { return gate == .open }
    guard isOnEveryNode else { return member.place.isCanary }

    // A node that a rollout has broken uses the budget, so no other node could have the canary.
    return member.isBroken || hasTarget(member)
  }

  func hasTarget(_ member: Member) -> Bool {
    member.successor?.version == target || member.holder.map { $0.version == target && !$0.isStopped } == true
  }

  /// The version of an instance's next allocation. An older version is not handed the data of a newer one unasked.
  func version(for member: Member) -> (spec: Shared<Job>, isHeldByData: Bool) {
    if admits(member) { return (spec, false) }

    // A node that a successful deployment has passed over does not go back beyond it.
    let good =
      isOnEveryNode ? member.record.goodVersion.map { max($0, rollout.proven ?? 0) } : member.record.goodVersion
    guard let known = version(good) ?? version(rollout.proven) else { return (spec, false) }

    let last = (member.holder ?? member.away.last)?.job ?? world.lastWriter(at: member.place, in: group)
    if let last, last.value.version ?? 0 > known.value.version ?? 0,
      self.group(in: last.value)?.writesLastingData == true, differ(last.value, from: known.value)
    {
      return (last, true)
    }
    return (isOnlyScaled(from: known.value) ? spec : known, false)
  }

  func nextVersion(of member: Member) -> UInt64 { version(for: member).spec.value.version ?? 0 }

  /// Nil unless the version is kept, and has the group.
  func version(_ number: UInt64?) -> Shared<Job>? {
    number.flatMap(world.version).flatMap { position(in: $0.value) == nil ? nil : $0 }
  }

  func position(in version: Job) -> Int? {
    if version.version == target { return position }
    return ([group.name] + rollout.formerNames).lazy.compactMap { name in
      version.taskGroups.firstIndex { $0.name == name }
    }.first
  }

  func group(in version: Job) -> TaskGroup? { position(in: version).map { version.taskGroups[$0] } }

  func differ(_ one: Job, from other: Job) -> Bool {
    guard let own = group(in: one), let others = group(in: other) else { return true }
    return world.differ(own, of: one, from: others, of: other)
  }

  /// Whether the target has other tasks than the proven version.
  var isUnproven: Bool { version(rollout.proven).map { differ(job, from: $0.value) } ?? false }

  /// Compared with the proven version. Unlike `isUnproven`, this includes what is updated in place.
  var changesMoreThanCount: Bool { version(rollout.proven).map { !isOnlyScaled(from: $0.value) } ?? false }

  /// Whether the target changes nothing of this group but its count. It is then as good as the earlier version.
  private func isOnlyScaled(from earlier: Job) -> Bool {
    var scaled = group(in: earlier)
    scaled?.count = group.count
    let hasSameNodes =
      earlier.constraints == job.constraints && earlier.datacenters == job.datacenters
      && earlier.nodePool == job.nodePool
    return scaled == group && earlier.meta == job.meta && hasSameNodes
  }

  // MARK: Wanted changes

  /// How the holder gets to the target; nil if it is there, or is not live.
  func method(for member: Member) -> UpdateMethod? {
    guard position != nil, let holder = member.liveHolder, let allocation = holder.stored?.value else { return nil }
    if holder.version == target {
      return allocation.version == target && allocation.condition.refusesResize ? .replacement : nil
    }

    let method = member.needsNewAllocation ? .replacement : world.method(toUpdate: allocation, to: group, of: job)
    guard method != .replacement else { return method }
    return world.fit(of: holder.node, for: group, of: job) == .excluded ? .replacement : method
  }

  func wantsMove(_ holder: Copy) -> Bool {
    holder.isAskedToMove || isDrained(holder) && holder.stored?.value.isInTemplateHalt == false
  }

  /// CSI plugins and system jobs leave last, when `NodeDrains` forces them to.
  func isDrained(_ holder: Copy) -> Bool {
    holder.isDraining && spec.value.type == .service && !group.runsCSIPlugin && !holder.volumes.moveIt
  }

  /// Whether a copy of some version may run beside this one. The target says whether that is wanted, and the disks and volumes
  /// of the two copies whether it is safe.
  func allowsOverlap(of old: Copy, withVersion new: UInt64) -> Bool {
    if new != old.version, !job.allowsOverlap(in: group) { return false }

    var asked = group
    let own = old.stored?.value.group
    asked.ephemeralDisk = own?.ephemeralDisk
    asked.volumes = own?.volumes ?? [:]
    return job.allowsOverlap(in: asked)
  }

  /// The copies that have to end before the holder begins. On its own node, the node sees to that.
  func predecessors(of holder: Copy, among leaving: [Copy]) -> [Copy] {
    leaving.filter { old in
      guard !old.hasEnded, !old.isStandby, !old.isHeldBack, old.node != holder.node else { return false }
      let isAwaited =
        switch old.contact {
        case .heard, .silent: true
        case .disconnected: old.stored?.value.forbidsSecondCopy == true
        case .down: isNeverGivenUp(old)
        }
      return isAwaited && !allowsOverlap(of: old, withVersion: holder.version)
    }
  }

  /// With `replace = false`, its replacement waits until its node returns or is purged.
  func isNeverGivenUp(_ stopped: Copy) -> Bool {
    position != nil && !isOnEveryNode && !disconnect.replaces && stopped.contactSince != nil
      && stopped.stored?.value.holdsUpReplacement == true
  }
}
