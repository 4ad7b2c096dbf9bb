import Codec
package import Model
package import State

/// The parked jobs in their order, for pages that keep the order of their first.
package struct QueueListing: Sendable {
  package struct Entry {
    package let job: JobKey
    /// From 1.
    package let position: Int
    package let reservation: Reservation?
  }

  private typealias Jobs = IteratorSequence<OrderedTable<SortKey, Identifier>.Iterator>

  /// The part of a class that is still to be listed.
  private struct Cursor: Ranked {
    var rank: QueueRank
    var rest: Jobs
    let key: EquivalenceClass.Key

    func comes(before other: Cursor) -> Bool { rank < other.rank }
  }

  private let cluster: ClusterSnapshot
  private var queue: WaitQueue
  private var tenants: [String: QueueTenant]
  private let standings: Standings
  private let epoch: Int

  /// - Parameter mark: where the listing stands that this one continues.
  package init(_ dryRun: inout DryRun, continuing mark: QueueBookmark?) {
    cluster = dryRun.cluster
    queue = dryRun.queue
    queue.updateOrder(in: cluster)

    tenants = queue.shares.tenants(waiting: queue.parked, in: cluster)
    for name in tenants.keys {
      if let score = mark?.scores[QueueBookmark.digest(ofTenant: name)] { tenants[name]?.score = score }
    }

    let epoch: Int = mark?.epoch ?? queue.book.lastSeniority
    let seniority: [JobKey: Int] = queue.book.holders.mapValues(\.seniority).filter { $0.value <= epoch }
    self.epoch = epoch
    standings = Standings(scores: tenants.mapValues(\.score), seniority: seniority)

    queue.reserve(aheadOf: .last(of: .min), in: cluster)
  }

  package func tenant(of job: Job) -> String { queue.shares.configuration.tenant(of: job) }

  /// The tenants that have work in a namespace that the caller sees, the next first.
  package func tenants(sees: (String) -> Bool) -> [QueueTenant] {
    var namespaces: [String: Set<String>] = queue.shares.accounts.mapValues(\.namespaces)
    for entry in queue.parked.classes.values {
      if let head = entry.head { namespaces[entry.key.tenant, default: []].insert(head.job.namespace) }
    }

    return tenants.values.filter { namespaces[$0.name]?.contains(where: sees) == true }
      .sorted { ($1.score, $0.name) < ($0.score, $1.name) }
  }

  package func hasPosition(_ job: JobKey) -> Bool { queue.parked.equivalenceClass(of: job)?.key.hasPosition == true }

  package func entry(of job: JobKey) -> Entry? {
    hasPosition(job) ? entries(from: bookmark(at: job) { _ in false }, isVisible: true).first { $0.job == job } : nil
  }

  /// Whether a parked job would fit if all batch work had ended.
  package mutating func canEverFit(_ job: JobKey) -> Bool {
    queue.parked.members[job].flatMap { queue.prospect(of: $0.classID, in: cluster) } != nil
  }

  /// Where a job stands.
  /// - Parameter sees: the namespaces that are listed.
  package func bookmark(at job: JobKey, sees: (String) -> Bool) -> QueueBookmark {
    let rank: QueueRank? = hasPosition(job) ? queue.parked.rank(of: job, by: standings) : nil
    var mark: QueueBookmark = .init(job: job, rank: rank, epoch: epoch)

    // One tenant's jobs keep their order anyway, and their positions stay current.
    let listed: [QueueTenant] = tenants(sees: sees).filter { $0.waiting > 0 }
    for tenant in listed.prefix(QueueBookmark.mostScores) where listed.count > 1 {
      mark.scores[QueueBookmark.digest(ofTenant: tenant.name)] = tenant.score
    }
    return mark
  }

  /// The jobs from a bookmark on, or all. The classes are merged as the sequence is read.
  /// - Parameter isVisible: whether the caller may know about the bookmark's job.
  package func entries(from mark: QueueBookmark?, isVisible: Bool) -> some Sequence<Entry> {
    let start: QueueRank? = mark.flatMap { isVisible ? currentRank(of: $0) : $0.rank }
    var heap: Heap<Cursor> = .init()
    var position: Int = 0

    for entry in queue.parked.classes.values where entry.key.hasPosition && mark?.isPastPositions != true {
      let cursor: Cursor? = cursor(in: entry, from: start)
      position += cursor.map { entry.jobs.count(below: $0.rank.sortKey) } ?? entry.jobs.count
      if let cursor { heap.insert(cursor) }
    }

    let reservations: [Reservation] = queue.book.round.reservations.map(\.reservation)
    return AnyIterator {
      guard let first = heap.first else { return nil }
      heap.removeFirst()
      if let next = cursor(at: first.rest, first.key) { heap.insert(next) }

      position += 1
      let job: JobKey = first.rank.sortKey.job
      return Entry(job: job, position: position, reservation: reservations.first { $0.job == job })
    }
  }

  /// Its tenant's score may have changed, if the bookmark does not fix it.
  private func currentRank(of mark: QueueBookmark) -> QueueRank? {
    guard var rank = mark.rank, rank.isOfBatchJob else { return mark.rank }

    let name: String = cluster.state.reader.job(mark.job).map { tenant(of: $0.spec.value) } ?? mark.job.namespace
    rank.score = standings.scores[name] ?? rank.score
    return rank
  }

  private func cursor(at jobs: Jobs, _ key: EquivalenceClass.Key) -> Cursor? {
    var rest: Jobs = jobs
    guard let first = rest.next()?.key else { return nil }
    return Cursor(rank: standings.rank(of: first, in: key), rest: rest, key: key)
  }

  /// At the first job of a class that is not before `start`.
  private func cursor(in entry: EquivalenceClass, from start: QueueRank?) -> Cursor? {
    let head: Cursor? = cursor(at: IteratorSequence(entry.jobs.makeIterator()), entry.key)
    guard let start, let head, head.rank < start else { return head }

    let second: Cursor? = cursor(at: head.rest, entry.key)
    guard let second, second.rank < start else { return second }

    // Only the head can have a reservation, so the ranks of the others differ in their sort keys alone.
    return cursor(at: entry.jobs.from(start.sortKey), entry.key).flatMap { $0.rank < start ? nil : $0 }
  }
}
