package import Codec
import Model
package import State

/// What can be said of one instance. The ledger counts the instances with each mark, and lists those of the first marks.
package enum Mark: UInt8, CaseIterable, Sendable {
  /// A row of `Row` applies.
  case due
  /// Row 8: it needs a holder.
  case missing
  /// Row 8 too, but it is one of a service's instances that have never had a holder, found no node, and are all alike.
  case queued
  /// A node that suits a system job has no instance.
  case vacant
  /// Row 10: its standby is prepared.
  case prepared
  /// Row 13: it asks for a ticket.
  case asksUpdate, asksMove, asksValue
  /// Row 13: it runs on a node that the target excludes.
  case asksRemoval
  /// Row 14: it needs a standby where its volumes are going.
  case asksVolumeStandby
  /// It has a `Hold`, or a copy that is away.
  case waiting
  /// It has a copy that was told to stop, and has not ended.
  case stopping
  /// A service's canary, also a retired one.
  case canary
  /// It uses the budget.
  case down
  /// The same, but it fits on no node, or cannot get its disk there.
  case unplaced
  /// Its marks change at a time. An evaluation is stored for that time, or else the leader has to wake the job.
  case expires, wakes

  /// It is neither retired nor a service's canary.
  case instance
  /// An instance whose node takes work.
  case open
  /// It has a copy that is to go on.
  case live
  /// It runs on although an operator has closed its node.
  case lingering
  /// It is `unplaced`, and has data to return to. It is likely to be a member of a quorum, so it still uses the budget.
  case stranded
  case serving, available
  /// It serves, and not only because its restart has yet to begin or a check has no result.
  case steady
  /// Like `down`, by the `migrate` block's `health_check`, and by whether it is steady.
  case downToMoves, unsteady
  case ticket, ticketWhileUp, ticketWhileDown
  case failing
  /// Its holder or its successor has the target.
  case begun
  /// It is healthy with the target.
  case healthy
  /// The rollout has to reach it, and has not.
  case unfinished
  /// It runs an earlier version: on a node that takes work, or on one that the target excludes.
  case outdated, leavingNode
  /// The servers took it down for the target, and its trial is over.
  case rejected
  /// Its failure ends the deployment.
  case spent
  /// The standby of its update is not prepared, or has to be tried again; and that standby is still downloading.
  case preparing, fetching
  /// Batch work that has not ended, and has not been given up before.
  case working

  var isListed: Bool { rawValue <= Mark.wakes.rawValue }
}

/// What the ledger knows of one instance.
struct Summary: Equatable, Sendable {
  private var bits: UInt64 = 0
  /// Who asks for a ticket first.
  var rank: Rank = .available
  var expiresAt: Timestamp = .zeroValue
  var wakesAt: Timestamp = .zeroValue
  /// The nodes of its live copies, unless the job runs on every node.
  var nodes: [Identifier] = []

  /// Instances of one rank get the same answer from the budget, except for the first rank.
  enum Rank: Int64, CaseIterable, Sendable {
    /// The servers have taken it down, or it has a ticket already.
    case owed
    case down, serving, available
    /// A node that was down before says little about a canary.
    case lastResort
  }

  init(_ marks: Mark...) { for mark in marks { self[mark] = true } }

  subscript(mark: Mark) -> Bool {
    get { bits & 1 << UInt64(mark.rawValue) != 0 }
    set { bits = bits & ~(1 << UInt64(mark.rawValue)) | (newValue ? 1 : 0) << UInt64(mark.rawValue) }
  }

  func forEachMark(_ body: (Mark) -> Void) {
    var rest = bits
    while let mark = Mark(rawValue: UInt8(rest.trailingZeroBitCount)) {
      body(mark)
      rest &= rest - 1
    }
  }

  func order(under mark: Mark) -> Int64 {
    switch mark {
    case .asksUpdate, .asksMove, .asksValue, .asksRemoval, .down: rank.rawValue
    case .expires: expiresAt.nanoseconds
    case .wakes: wakesAt.nanoseconds
    default: 0
    }
  }
}

/// The tally and the work lists of one group. It is derived from the records, and never stored.
///
/// The leader keeps it between evaluations, and judges an instance again only when a log entry has marked it. An evaluation takes
/// its work from the lists, so it costs the same in a group of any size. Its tables cost nothing to copy.
package struct Ledger: Sendable {
  private struct Entry: Comparable, Sendable {
    let mark: UInt8
    let order: Int64
    let place: Instance.Place

    static func < (left: Entry, right: Entry) -> Bool {
      if left.mark != right.mark { return left.mark < right.mark }
      return left.order == right.order ? left.place < right.place : left.order < right.order
    }
  }

  let basis: Goal.Basis
  private var asOf: Timestamp
  private var summaries: OrderedTable<Instance.Place, Summary> = .init()
  private var entries: OrderedTable<Entry, Bool> = .init()
  private var counts: [Int] = .init(repeating: 0, count: Mark.allCases.count)
  /// How many live copies the group has on each node.
  package private(set) var copiesByNode: [Identifier: Int] = [:]

  /// Reads the whole group.
  package init(of instances: OrderedTable<Instance.Place, Shared<Instance>>, _ goal: Goal) {
    self.init(of: instances, goal) { goal.member($0) }
  }

  init(of instances: OrderedTable<Instance.Place, Shared<Instance>>, _ goal: Goal, member: (Instance) -> Member) {
    basis = goal.basis
    asOf = goal.world.now
    for (place, record) in instances { set(goal.summary(of: member(record.value)), at: place) }

    guard goal.isOnEveryNode, goal.count > 0, !goal.rollout.isSealed else { return }
    for node in goal.world.openNodes(for: goal.group, of: goal.job) {
      for place in goal.places(on: node) where instances[place] == nil { set(Summary(.vacant), at: place) }
    }
  }

  /// Whether `update` is enough to bring it up to date.
  package func isValid(for goal: Goal) -> Bool { basis == goal.basis && asOf <= goal.world.now }

  /// Judges these places again, and those whose time has come.
  /// - Parameter nodes: the nodes that have changed.
  package mutating func update(
    _ places: Set<Instance.Place>, nodes: Set<Identifier>, in instances: OrderedTable<Instance.Place, Shared<Instance>>,
    _ goal: Goal
  ) {
    asOf = goal.world.now
    var places = places
    for mark in [Mark.expires, .wakes] {
      places.formUnion(list(mark).prefix { $0.order <= asOf.nanoseconds }.map(\.place))
    }
    if goal.isOnEveryNode { places.formUnion(nodes.flatMap(goal.places)) }

    for place in places {
      set(instances[place].map { goal.summary(of: goal.member($0.value)) } ?? goal.summary(ofEmpty: place), at: place)
    }
  }

  mutating func set(_ summary: Summary?, at place: Instance.Place) {
    let old = summary.map { summaries.set(place, $0) } ?? summaries.remove(place)
    guard old != summary else { return }

    if let old { count(old, at: place, times: -1) }
    if let summary { count(summary, at: place, times: 1) }
    guard old?.nodes != summary?.nodes else { return }

    for node in old?.nodes ?? [] { copiesByNode.count(-1, for: node) }
    for node in summary?.nodes ?? [] { copiesByNode.count(1, for: node) }
  }

  private mutating func count(_ summary: Summary, at place: Instance.Place, times: Int) {
    summary.forEachMark { mark in
      counts[Int(mark.rawValue)] += times
      guard mark.isListed else { return }

      let entry = Entry(mark: mark.rawValue, order: summary.order(under: mark), place: place)
      if times > 0 { entries.set(entry, true) } else { entries.remove(entry) }
    }
  }

  // MARK: Reading

  package subscript(mark: Mark) -> Int { counts[Int(mark.rawValue)] }

  subscript(place: Instance.Place) -> Summary { summaries[place] ?? Summary() }

  /// How many instances besides one have a mark.
  func others(_ mark: Mark, than place: Instance.Place) -> Int { self[mark] - (self[place][mark] ? 1 : 0) }

  private func list(_ mark: Mark, from order: Int64 = .min, index: Int? = nil) -> some Sequence<Entry> {
    assert(mark.isListed)
    let first = Entry(
      mark: mark.rawValue, order: order, place: Instance.Place(index: index ?? .min, isCanary: index == nil))
    return entries.from(first).lazy.map { $0.key }.prefix { $0.mark == mark.rawValue }
  }

  func first(_ mark: Mark) -> Instance.Place? { self[mark] == 0 ? nil : list(mark).first { _ in true }?.place }

  package func places(_ mark: Mark) -> [Instance.Place] { self[mark] == 0 ? [] : list(mark).map(\.place) }

  func places(_ mark: Mark, of rank: Summary.Rank) -> some Sequence<Instance.Place> {
    list(mark, from: rank.rawValue).lazy.prefix { $0.order == rank.rawValue }.map { $0.place }
  }

  /// The indexes of the `queued` instances. Mostly they have no gap, and are not read.
  var queuedIndexes: (gaps: [Int], rest: Range<Int>) {
    let lowest = first(.queued)?.index ?? 0
    let end = lowest + self[.queued]
    let hasGap = list(.queued, from: 0, index: end).contains { _ in true }
    return hasGap ? (places(.queued).map(\.index), 0..<0) : ([], lowest..<end)
  }

  var nextWake: Timestamp? { first(.wakes).map { self[$0].wakesAt } }

  /// Whether an evaluation could do nothing that the queue does not wake the job for.
  package var isQuiet: Bool {
    let work: [Mark] = [
      .due, .missing, .queued, .vacant, .prepared, .asksUpdate, .asksMove, .asksValue, .asksRemoval, .asksVolumeStandby,
      .wakes, .waiting,
    ]
    return work.allSatisfy { self[$0] == 0 }
  }

  /// The instances on which two ledgers disagree.
  package func differences(from other: Ledger) -> [String] {
    let places = Set(summaries.map(\.key) + other.summaries.map(\.key)).filter {
      // An instance that is due is judged again anyway.
      self[$0] != other[$0] && !(self[$0][.due] && other[$0][.due])
    }
    return places.sorted().map { "\($0) is \(self[$0]), not \(other[$0])" }
  }
}

extension [Identifier: Int] {
  /// Keeps only positive counts.
  package mutating func count(_ amount: Int, for node: Identifier) {
    let total = self[node, default: 0] + amount
    self[node] = total > 0 ? total : nil
  }
}
