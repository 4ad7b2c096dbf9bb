import Codec
import Model
import State

/// The entries of the queue that wait for a change: their order, and which of them are worth an attempt.
struct ParkedJobs: Sendable {
  typealias ClassID = Int

  private(set) var classes: [ClassID: EquivalenceClass] = [:]
  private(set) var members: OrderedTable<JobKey, (classID: ClassID, sortKey: SortKey)> = .init()
  /// The number of batch classes that each tenant has.
  private(set) var batchTenants: [String: Int] = [:]
  private var classIDs: [EquivalenceClass.Key: ClassID] = [:]
  private var lastClassID: ClassID = 0

  private var standings: Standings = .init()
  /// The classes by the rank of their first job.
  private var order: OrderedTable<QueueRank, ClassID> = .init()
  private var woken: OrderedTable<QueueRank, ClassID> = .init()

  /// The nodes that have gained free capacity. A scan offers them to one class after the other, so that the classes behind the
  /// one that takes the capacity need no attempt.
  private var freedSlots: Set<Int> = []
  private var scannedThrough: QueueRank?

  var isEmpty: Bool { members.isEmpty }
  var isQuiet: Bool { woken.isEmpty && freedSlots.isEmpty }

  func equivalenceClass(of job: JobKey) -> EquivalenceClass? { members[job].flatMap { classes[$0.classID] } }

  func evaluation(of job: JobKey) -> Identifier? { members[job].flatMap { classes[$0.classID]?.jobs[$0.sortKey] } }

  func rank(of job: JobKey, by other: Standings? = nil) -> QueueRank? {
    guard let member = members[job], let key = classes[member.classID]?.key else { return nil }
    return (other ?? standings).rank(of: member.sortKey, in: key)
  }

  /// The classes behind a rank, or all, in their order.
  func classes(behind rank: QueueRank?) -> some Sequence<(key: QueueRank, value: ClassID)> {
    (rank.map(order.from) ?? IteratorSequence(order.makeIterator())).lazy.drop { $0.key == rank }
  }

  // MARK: Membership

  /// - Parameter conditions: from the job's last attempt. Without them, a new class is tried once to learn them.
  mutating func insert(
    _ sortKey: SortKey, evaluation: Identifier, into key: EquivalenceClass.Key, conditions: WakeConditions?,
    filter: () -> NodeFilter
  ) {
    if classIDs[key] == nil {
      var new: EquivalenceClass = .init(key: key, filter: filter())
      if let conditions {
        new.conditions = conditions
        new.isWoken = false
      }

      lastClassID += 1
      classIDs[key] = lastClassID
      classes[lastClassID] = new
      countClass(key, 1)
    }
    guard let id = classIDs[key] else { return }

    classes[id]?.jobs.set(sortKey, evaluation)
    members.set(sortKey.job, (id, sortKey))
    updateRank(of: id)
  }

  mutating func remove(_ job: JobKey) {
    guard let (id, sortKey) = members.remove(job) else { return }
    classes[id]?.jobs.remove(sortKey)
    updateRank(of: id)

    guard classes[id]?.jobs.isEmpty == true, let key = classes.removeValue(forKey: id)?.key else { return }
    classIDs[key] = nil
    countClass(key, -1)
  }

  private mutating func countClass(_ key: EquivalenceClass.Key, _ change: Int) {
    guard key.type == .batch else { return }
    let count: Int = batchTenants[key.tenant, default: 0] + change
    batchTenants[key.tenant] = count > 0 ? count : nil
  }

  // MARK: The order

  mutating func reorder(by new: Standings) {
    let holders: Set<JobKey> = Set(standings.seniority.keys).union(new.seniority.keys)
    let moved: [ClassID] =
      new.scores == standings.scores
      ? holders.filter { new.seniority[$0] != standings.seniority[$0] }.compactMap { members[$0]?.classID }
      : Array(classes.keys)

    standings = new
    for id in moved { updateRank(of: id) }
  }

  private mutating func updateRank(of id: ClassID) {
    guard let entry = classes[id] else { return }
    if let old = entry.rank {
      order.remove(old)
      woken.remove(old)
    }
    guard let head = entry.jobs.lowest?.key else { return }

    let rank: QueueRank = standings.rank(of: head, in: entry.key)
    classes[id]?.rank = rank
    order.set(rank, id)
    if entry.isWoken { woken.set(rank, id) }

    // It must not slip past a scan that has not reached it.
    if let old = entry.rank, rank < old { scannedThrough = nil }
  }

  // MARK: Waking

  mutating func noteFreeCapacity(on slots: [Int]) {
    guard !isEmpty, !slots.isEmpty else { return }
    freedSlots.formUnion(slots)
    scannedThrough = nil
  }

  mutating func wake(on events: Set<WakeConditions.Event>) {
    if events.isEmpty { return }
    wake(classes.compactMap { $0.value.conditions.events.isDisjoint(with: events) ? nil : $0.key })
  }

  mutating func wake(_ ids: [ClassID]) {
    for id in ids {
      guard let rank = classes[id]?.rank else { continue }
      classes[id]?.isWoken = true
      woken.set(rank, id)
    }
  }

  /// The first class that is woken, or that may fit on a node with new free capacity.
  mutating func firstWorthTrying(_ columns: NodeColumns) -> QueueRank? {
    let firstWoken: QueueRank? = woken.lowest?.key
    if freedSlots.isEmpty { return firstWoken }

    for (rank, id) in classes(behind: scannedThrough) {
      if let firstWoken, firstWoken <= rank { return firstWoken }
      if classes[id]?.mayFit(onAnyOf: freedSlots, columns) == true { return rank }
      scannedThrough = rank
    }
    freedSlots = []
    return firstWoken
  }

  /// The job at this rank has had its attempt. If it leaves its class, the next job there is still worth one.
  mutating func noteAttempt(at rank: QueueRank) {
    woken.remove(rank)
    scannedThrough = max(scannedThrough ?? rank, rank)
  }

  /// A job stays blocked, so its whole class sleeps until one of the conditions holds.
  mutating func sleep(_ job: JobKey, until conditions: WakeConditions, filter: NodeFilter) {
    guard let id = members[job]?.classID else { return }
    classes[id]?.isWoken = false
    classes[id]?.conditions = conditions
    classes[id]?.filter = filter
  }
}
