import Codec
import Model
import Reconciler
public import State

/// What is reserved for the jobs at the head of the queue.
struct ReservationBook: Sendable {
  /// Bounds the searches of one round.
  static let mostReservations: Int = 8
  /// A reservation is on the nodes that are expected to be ready first. That guess has failed once the running batch work has
  /// been replaced this many times, and at least `fewestPasses` later allocations have started.
  /// Fewer would leave over 5 % of the GPUs of the benchmark's trace idle.
  static let turnovers: Int = 3
  static let fewestPasses: Int = 8
  /// Ahead of every job that has got its reservation by waiting.
  static let firstSeniority: Int = 0

  /// A job that has a reservation. It stays a holder from round to round, until its next allocation is placed.
  struct Holder: Sendable {
    let seniority: Int
    /// After so many allocations of later jobs have started, its amount is reserved on twice as many nodes.
    let passLimit: Int
    var passes: Int = 0
    var claims: [Identifier: NodeClaim] = [:]

    var isOverdue: Bool { passes >= passLimit }

    /// How many nodes are reserved for each that it needs. One that is waiting for a whole node empties all that it reserves,
    /// so reserving them all at once would leave much of a large cluster idle.
    var width: Int { 1 << min(passes / passLimit, Int32.bitWidth) }
  }

  /// The reservations for the cluster as it is. They are made in the queue's order, and only when a later job asks.
  struct Round: Sendable {
    var examinedThrough: QueueRank?
    var searches: Int = 0
    var reservations: [(rank: QueueRank, reservation: Reservation)] = []
    /// A slot of each computed class of nodes that has no reservation. One reservation for each class prevents starvation.
    var openNodeClasses: [UInt32: Int]?
    /// By quota, where that has been worked out.
    var quotas: [String: QuotaReservation?] = [:]
  }

  var round: Round = .init()
  var holders: [JobKey: Holder] = [:]
  var lastSeniority: Int = ReservationBook.firstSeniority
  /// The nodes without their batch work.
  var emptiedNodes: NodeColumns?
  /// How each class would be placed on those, where that has been worked out.
  var prospects: [ParkedJobs.ClassID: ReservationSearch.Probe?] = [:]

  mutating func forgetProspects() {
    emptiedNodes = nil
    prospects = [:]
  }
}

extension WaitQueue {
  /// What the scheduler has to know to evaluate a job. The leader and every dry run ask here.
  public mutating func context(for key: JobKey, in cluster: ClusterSnapshot) -> SchedulingContext {
    let ledgers = ledgers.current(of: key, in: cluster)
    let isContested: Bool = !parked.isEmpty || !vacancies.isEmpty
    guard isContested, let job = cluster.state.reader.job(key), !job.isStopped else {
      return SchedulingContext(cluster: cluster, reservations: [], reservedQuota: [], ledgers: ledgers)
    }

    updateOrder(in: cluster)
    let ofVacancies: [Reservation] = vacancies.reservations(against: job.spec.value, cluster.state.columns)
    return SchedulingContext(
      cluster: cluster,
      reservations: ofVacancies + reservations(aheadOf: job, in: cluster),
      reservedQuota: reservedQuota(against: job, in: cluster),
      ledgers: ledgers)
  }

  /// Counts a new allocation against the holders that it passes.
  mutating func notePlacement(of allocation: StoredAllocation, _ columns: NodeColumns) {
    book.holders[allocation.jobKey] = nil
    guard allocation.job.value.type == .batch, let slot = columns.slot(of: allocation.nodeID) else { return }

    let end: Timestamp? = allocation.group?.maxRunDuration.map { allocation.createTime + $0 }
    for (key, holder) in book.holders {
      guard let entry = parked.equivalenceClass(of: key), entry.filter.mayBeFeasible(slot, columns) else { continue }

      let isBackfill: Bool = holder.claims[allocation.nodeID]?.admitsBackfill(until: end) == true
      if !isBackfill, allocation.job.value.effectivePriority <= entry.key.priority {
        book.holders[key]?.passes += 1
      }
    }
  }

  // MARK: Capacity

  private mutating func reservations(aheadOf job: StoredJob, in cluster: ClusterSnapshot) -> [Reservation] {
    // A service yields only before it first runs, so that its updates and replacements never wait for the queue.
    let isNewService: Bool =
      job.spec.value.type == .service && cluster.state.reader.activity[job.key]?.allocations ?? 0 == 0
    guard job.spec.value.type == .batch || isNewService else { return [] }

    let rank: QueueRank = parked.rank(of: job.key) ?? .last(of: QueueRank.level(of: job.spec.value))
    reserve(aheadOf: rank, in: cluster)
    return book.round.reservations.filter { $0.rank < rank }.map(\.reservation)
  }

  /// Continues the round up to a rank.
  mutating func reserve(aheadOf end: QueueRank, in cluster: ClusterSnapshot) {
    // Without batch work there is nothing whose end could be waited for.
    if shares.accounts.isEmpty { return }

    for (rank, id) in parked.classes(behind: book.round.examinedThrough) {
      guard rank < end, book.round.searches < ReservationBook.mostReservations else { return }
      if book.round.openNodeClasses?.isEmpty == true { return }

      book.round.examinedThrough = rank
      guard let search = search(for: id, in: cluster), let reservation = makeReservation(for: id, search) else {
        book.holders[rank.sortKey.job] = nil
        continue
      }
      enter(reservation, at: rank)

      // A job that is pinned to single nodes leaves the rest of their class to the next.
      if search.evaluation.escapedComputedClass { continue }
      for slot in reservation.claims.keys.compactMap(cluster.state.columns.slot(of:)) {
        book.round.openNodeClasses?[cluster.state.columns.computedClass[slot]] = nil
      }
    }
  }

  private mutating func enter(_ reservation: Reservation, at rank: QueueRank) {
    if book.holders[reservation.job] == nil {
      let passes: Int = max(ReservationBook.turnovers * running.byID.count, ReservationBook.fewestPasses)
      book.lastSeniority += 1
      book.holders[reservation.job] = .init(seniority: book.lastSeniority, passLimit: passes)
    }

    book.holders[reservation.job]?.claims = reservation.claims
    book.round.reservations.append((rank, reservation))
  }

  private mutating func makeReservation(for id: ParkedJobs.ClassID, _ search: ReservationSearch) -> Reservation? {
    let cluster: ClusterSnapshot = search.cluster
    let job: Job = search.job.spec.value
    var columns: NodeColumns = cluster.state.columns

    let open: [UInt32: Int] = book.round.openNodeClasses ?? Self.nodeClasses(of: columns)
    book.round.openNodeClasses = open
    guard canExpectCapacity(job), open.values.contains(where: { search.filter.mayBeFeasible($0, columns) }),
      let prospect = prospect(of: id, in: cluster)
    else { return nil }

    // Capacity would stand idle for a job that lacks quota.
    let reserved: [QuotaReservation] = reservedQuota(against: search.job, in: cluster)
    if QuotaLedger(job, cluster.state.reader, reserved: reserved)?.excess(of: prospect.quota).isEmpty == false {
      return nil
    }

    for earlier in book.round.reservations {
      for slot in earlier.reservation.claims.keys.compactMap(columns.slot(of:)) { columns.close(slot) }
    }
    for slot in 0..<columns.count where open[columns.computedClass[slot]] == nil { columns.close(slot) }
    for vacancy in vacancies.reservations(against: job, columns) {
      vacancy.withhold(from: &columns, against: job, until: nil)
    }

    book.round.searches += 1
    return search.reservation(on: columns, prospect: prospect, holder: book.holders[search.job.key])
  }

  private static func nodeClasses(of columns: NodeColumns) -> [UInt32: Int] {
    (0..<columns.count).lazy.filter(columns.isCandidate).reduce(into: [:]) { $0[columns.computedClass[$1]] = $1 }
  }

  /// Only the end of batch work is worth waiting for, and a gang's own restart.
  private func canExpectCapacity(_ job: Job) -> Bool { !running.byID.isEmpty || job.gang == true }

  /// For the head of a class; nil if that can have no reservation.
  private mutating func search(for id: ParkedJobs.ClassID, in cluster: ClusterSnapshot) -> ReservationSearch? {
    guard let entry = parked.classes[id], entry.key.hasPosition, let head = entry.jobs.lowest,
      let job = cluster.state.reader.job(head.key.job), cluster.state.reader.reachedLimit(of: job.spec.value) == nil,
      let evaluation = cluster.state.reader.evaluation(head.value)
    else { return nil }
    return ReservationSearch(
      evaluation: evaluation.value, job: job, filter: entry.filter, running: running, cluster: cluster,
      ledgers: ledgers.current(of: job.key, in: cluster))
  }

  /// How the head of a class would be placed if all batch work had ended; nil if it would not.
  mutating func prospect(of id: ParkedJobs.ClassID, in cluster: ClusterSnapshot) -> ReservationSearch.Probe? {
    guard let search = search(for: id, in: cluster) else { return nil }
    if let known = book.prospects[id] { return known }

    let columns: NodeColumns = cluster.state.columns
    let emptied: NodeColumns =
      book.emptiedNodes ?? (0..<columns.count).reduce(into: columns) { running.empty($1, in: &$0) }
    book.emptiedNodes = emptied

    let prospect: ReservationSearch.Probe? = search.prospect(on: emptied)
    book.prospects[id] = .some(prospect)
    return prospect
  }

  // MARK: Quota

  private mutating func reservedQuota(against job: StoredJob, in cluster: ClusterSnapshot) -> [QuotaReservation] {
    guard let quota = cluster.state.reader.quotaName(of: job.key.namespace) else { return [] }
    let ofVacancies: [QuotaReservation] = vacancies.reservations(
      ofQuota: quota, against: job.spec.value, cluster.state.reader)
    guard job.spec.value.type == .batch else { return ofVacancies }

    let first: QuotaReservation? = book.round.quotas[quota] ?? reserve(quota: quota, in: cluster)
    book.round.quotas[quota] = .some(first)
    guard let first, first.job != job.key, first.priority >= job.spec.value.effectivePriority else {
      return ofVacancies
    }
    return [first] + ofVacancies
  }

  /// A quota is reserved for the most urgent and oldest job that can ever fit, so that small jobs cannot starve it. Fair share
  /// plays no part: it would move the reservation before it is met.
  private mutating func reserve(quota: String, in cluster: ClusterSnapshot) -> QuotaReservation? {
    let heads: [(rank: QueueRank, id: ParkedJobs.ClassID)] = parked.classes.compactMap { id, entry in
      guard let head = entry.head, cluster.state.reader.quotaName(of: head.job.namespace) == quota else { return nil }
      return (Standings().rank(of: head, in: entry.key), id)
    }

    for (rank, id) in heads.sorted(by: { $0.rank < $1.rank }) {
      guard let job = cluster.state.reader.job(rank.sortKey.job), canExpectCapacity(job.spec.value),
        let prospect = prospect(of: id, in: cluster)
      else { continue }
      return QuotaReservation(job: job.key, priority: job.spec.value.effectivePriority, amounts: prospect.quota)
    }
    return nil
  }
}
