import Codec
import Model
import State

/// Which instances a group has. The records that are not retired are its count.
extension GroupRun {
  /// What was tried for an earlier target says nothing about this one.
  func beginTarget() {
    // A first deployment can fail on one node, and serve on the others for years.
    if rollout.proven == nil, goal.isLongRunning {
      rollout.proven = allMembers.compactMap { goal.noted($0).goodVersion }.min()
    }

    for var member in allMembers {
      // A new version does all the work again.
      if !goal.isLongRunning, !goal.isGang, member.copies.allSatisfy(\.hasEnded) {
        remove(member.place)
        continue
      }

      member.record.failedTries = []
      member.record.retryAt = .zeroValue
      if member.isOnTrial, member.record.ticket?.cause == .update { member.record.ticket = nil }
      if member.stored != instances[member.place]?.value { write(member) }
    }
  }

  /// Promotes, retires and adds a service's canaries.
  func fitCanaries() {
    var live: Set<Int> = []
    for var canary in members(.canary) where !canary.record.isRetired {
      let last = canary.holder ?? canary.away.last
      if canary.liveHolder?.stored?.value.isCanary == false {
        promote(&canary)
      } else if goal.wantedCanaries == 0 || last.map({ $0.version != goal.target }) == true {
        retire(canary, .canarySuperseded)
      } else {
        live.insert(canary.place.index)
      }
    }

    guard !goal.isOnEveryNode, live.count < goal.wantedCanaries else { return }

    // Canaries bear the names of the instances that they will replace.
    let regular = regularMembers
    let outdated = regular.filter { goal.method(for: $0) != .inPlace && !goal.hasTarget($0) }.map(\.place.index)
    let all = 0..<regular.count + goal.wantedCanaries
    for index in outdated + all where live.count < goal.wantedCanaries && live.insert(index).inserted {
      var canary = member(orNewAt: Instance.Place(index: index, isCanary: true))
      canary.record.standing = .owed
      write(canary)
    }
  }

  /// Makes a canary's holder the overlapping successor of the instance with its index. Row 11 does the rest.
  private func promote(_ canary: inout Member) {
    var member = member(orNewAt: Instance.Place(index: canary.place.index))
    if member.successor != nil { dropSuccessor(of: &member) }

    member.successor = canary.holder.take()
    member.record.ticket = Instance.Ticket(.update, .overlapping)
    member.away += exchange(&canary.away, with: [])
    rollout.proven = member.successor?.version
    write(member)
    retire(canary, .canarySuperseded)
  }

  /// Adds a service's missing instances, and chooses the surplus of any group.
  func fitCount() {
    let count = goal.count
    if goal.job.type == .service, ledger[.instance] < count {
      let free = freeIndexes(count - ledger[.instance])
      for index in free.gaps + free.rest {
        var member = member(orNewAt: Instance.Place(index: index))
        // Its failure is the deployment's.
        if goal.progress != nil { member.record.standing = .owed }
        write(member)
      }
    }

    guard goal.isOnEveryNode ? isNewTarget || count == 0 : ledger[.instance] > count else { return }
    var extra = regularMembers
    if goal.isOnEveryNode {
      extra.removeAll { $0.place.index < count }
    } else {
      let ranks = Dictionary(uniqueKeysWithValues: extra.map { ($0.place, worth(of: $0)) })
      extra.sort { (ranks[$0.place] ?? .nothing, $1.place.index) < (ranks[$1.place] ?? .nothing, $0.place.index) }
      extra.removeLast(count)
    }

    surplus = Set(extra.map(\.place))
    for member in extra where !isWorthKeeping(member) { retireSurplus(member) }
  }

  private enum Worth: Comparable {
    case nothing, leaving, starting, unchecked, unproven, available, beingReplaced, done
  }

  /// A lower count removes what is worth least first. Where data belongs to an index, it removes exactly the highest ones: a high
  /// index that stayed would come back under the free low one, with other data.
  private func worth(of member: Member) -> Worth {
    if goal.isLongRunning, goal.job.hasDataForEachIndex(in: goal.group) { return .nothing }
    guard let holder = member.liveHolder else { return member.holder.map(goal.isDone) == true ? .done : .nothing }

    if holder.isCutOff || holder.isForcedToMove || holder.isDown { return .leaving }
    if goal.isLongRunning, !holder.isSteady { return holder.mayServe ? .unchecked : .starting }
    // A program that keeps crashing serves between its crashes.
    if goal.isLongRunning, !holder.isAvailable { return .unproven }
    return member.successor?.isLive == true ? .beingReplaced : .available
  }

  /// Whether a surplus instance may run on while the new version can still fail to be prepared.
  private func isWorthKeeping(_ member: Member) -> Bool {
    guard goal.job.type == .service, let holder = member.liveHolder else { return false }
    let hasToLeave = holder.isDraining || holder.isCutOff || holder.request.migrate == true
    return !hasToLeave && !holder.isDown && prepares(holder)
  }

  func retireSurplus(_ member: Member) {
    surplus.remove(member.place)
    let isRemoved = goal.position == nil && goal.job.group(named: name) == nil
    retire(member, isRemoved ? .groupRemoved : goal.position == nil ? .updated : .countReduced)
  }

  /// The lowest indexes without an instance: those between the present ones, and those after them.
  func freeIndexes(_ wanted: Int) -> (gaps: [Int], rest: Range<Int>) {
    let present = ledger[.instance]
    let beyond = instances.from(Instance.Place(index: present)).first { _ in true }
    if beyond == nil, instances.count - ledger[.canary] == present { return ([], present..<present + wanted) }

    var gaps: [Int] = []
    var next = 0
    for (place, record) in instances.from(Instance.Place(index: 0)) where !record.value.isRetired {
      gaps += (next..<place.index).prefix(wanted - gaps.count)
      next = place.index + 1
      if gaps.count == wanted { break }
    }
    return (gaps, next..<next + wanted - gaps.count)
  }
}
