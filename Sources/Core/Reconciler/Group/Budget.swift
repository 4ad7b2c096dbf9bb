package import Codec
import Model
package import State

/// Decides whether an instance may be stopped voluntarily. Updates, moves, restarts and template values all ask here, each with
/// its own `max_parallel` as the limit. Failures use the budget, but never wait for it.
extension Ledger {
  /// A serving holder is stopped only if fewer than `limit` other instances are unavailable.
  /// - Parameters:
  ///   - countsTickets: true when a ticket is taken. At the switch they do not count, or two tickets would block each other.
  ///   - mayFindNoNode: whether the instance may stay down.
  func permitsStop(
    of place: Instance.Place, limit: Int, isMove: Bool, countsTickets: Bool, mayFindNoNode: Bool = false
  ) -> Bool {
    // An instance that has not proven itself, as after an update in place, only needs the others to serve steadily.
    let lack: Mark = !self[place][.available] ? .unsteady : isMove ? .downToMoves : .down
    let aboutToStop = countsTickets ? others(.ticketWhileUp, than: place) : 0
    var unavailable = others(lack, than: place) + aboutToStop

    // The last instance that is up waits even for those that fit nowhere.
    let isLast = others(self[place][.available] ? .available : .steady, than: place) <= aboutToStop
    unavailable += others(isLast || mayFindNoNode ? .unplaced : .stranded, than: place)
    return unavailable < limit
  }

  func permitsTicket(for member: Member, limit: Int, isMove: Bool, overlaps: Bool = false, mayFindNoNode: Bool = false)
    -> Bool
  {
    let place = member.place
    if place.isCanary { return true }

    // A holder that does not serve has nothing to lose, so a broken group can be repaired.
    guard member.mayServe else { return others(.ticketWhileDown, than: place) < limit }
    if overlaps { return others(.ticket, than: place) < limit }
    return permitsStop(of: place, limit: limit, isMove: isMove, countsTickets: true, mayFindNoNode: mayFindNoNode)
  }
}

/// The budget of one group, for those who ask outside of an evaluation: `job restart`, the move of a volume, and the views.
package struct Budget {
  private let goal: Goal
  private let instances: OrderedTable<Instance.Place, Shared<Instance>>
  private var ledger: Ledger

  /// Reads the whole group.
  package init(of instances: OrderedTable<Instance.Place, Shared<Instance>>, _ goal: Goal) {
    self.goal = goal
    self.instances = instances
    ledger = Ledger(of: instances, goal) { record in
      // The leader may not have seen the last reports yet.
      var member = goal.member(record)
      if goal.isLongRunning { member.record = goal.noted(member) }
      return member
    }
  }

  package subscript(mark: Mark) -> Int { ledger[mark] }

  private func member(at place: Instance.Place) -> Member? { instances[place].map { goal.member($0.value) } }
  private func members(_ mark: Mark) -> [Member] { ledger.places(mark).compactMap(member) }

  /// Nil if the allocation is not the holder of one of the group's instances.
  private func member(heldBy allocation: StoredAllocation) -> Member? {
    member(at: Instance.Place(of: allocation)).flatMap { $0.holder?.id == allocation.id ? $0 : nil }
  }

  package func mayServe(_ allocation: StoredAllocation) -> Bool { member(heldBy: allocation)?.mayServe ?? true }

  /// Whether an allocation may be restarted now. One that holds no instance, such as a service's canary, always may.
  package func permits(restarting allocation: StoredAllocation, limit: Int) -> Bool {
    member(heldBy: allocation).map { ledger.permitsTicket(for: $0, limit: limit, isMove: false) } ?? true
  }

  /// Whether an allocation may be stopped for a move, after which it may find no node.
  package func permits(moving allocation: StoredAllocation) -> Bool {
    guard let member = member(heldBy: allocation) else { return true }
    return ledger.permitsTicket(for: member, limit: goal.group.parallelMoves, isMove: true, mayFindNoNode: true)
  }

  /// Counts a restart that was permitted.
  package mutating func charge(_ allocation: StoredAllocation) {
    guard var member = member(heldBy: allocation) else { return }
    member.holder?.doubt(isRestarting: true)
    member.record.ticket = Instance.Ticket(.restart, .trial)
    ledger.set(goal.summary(of: member), at: member.place)
  }

  /// Why no instance that is to leave a draining node can begin to.
  package var drainRefusals: [Hold] {
    let halts = members(.waiting).flatMap(goal.holds).filter { if case .templateHalt = $0 { true } else { false } }

    let asking = members(.asksMove)
    let overlaps = goal.job.allowsOverlap(in: goal.group)
    let isRefused = asking.allSatisfy {
      !ledger.permitsTicket(for: $0, limit: goal.group.parallelMoves, isMove: true, overlaps: overlaps)
    }
    return halts + (isRefused && !asking.isEmpty ? [.budget(unavailable)] : [])
  }

  /// What a refused stop waits for.
  package var unavailable: Shared<StoredAllocation>? { ledger.awaited(member) }

  /// Whether a group of a batch job has work that runs, or is still to run.
  package var hasWorkLeft: Bool {
    ledger[.missing] > 0 || ledger[.vacant] > 0 || !goal.isOnEveryNode && ledger[.instance] < goal.count
      || members(.waiting).contains { !goal.timeouts(of: $0).isEmpty }
  }
}

extension Ledger {
  /// The holder that a refused stop waits for: one that is down rather than one that is on its way up.
  func awaited(_ member: (Instance.Place) -> Member?) -> Shared<StoredAllocation>? {
    let mostLookedAt = 16
    let firsts = Summary.Rank.allCases.flatMap { places(.down, of: $0).prefix(mostLookedAt) }
    let holders = (firsts + [first(.unplaced), first(.prepared)].compactMap(\.self)).compactMap { member($0)?.holder }
    return (holders.first { $0.isDown || !$0.isReachable } ?? holders.first { !$0.isStopped })?.stored
  }
}
