public import Codec
public import Model
public import State

/// Whose turn it is, and what room is held for the jobs before it.
extension JobQueue {
  /// Searches for reservations in one order of the lines.
  static let mostReservations: Int = 8

  struct Order: Sendable {
    var tenants: [String: QueueTenant]
    /// The first job of each line.
    var ranks: [QueueRank] = []
    /// How far the pass has come.
    var cursor: Int = 0
    /// How many lines have been considered for a reservation. Nothing is reserved until a later job could take the room.
    var examined: Int = 0
    var searches: Int = 0
    var reservations: [(position: Int, reservation: Reservation)] = []
    /// A node of each computed class that has no reservation. One for each class is enough that nothing starves.
    var openClasses: [Int: Int]?
  }

  /// The evaluation of the next batch job that may fit; nil when the pass is over.
  public mutating func next(in state: State, now: Timestamp) -> Evaluation? {
    if pass.nodes.isEmpty, pass.forced.isEmpty { return nil }
    let ranks: [QueueRank] = ranks(in: state, now: now)
    for position in (order?.cursor ?? 0)..<ranks.count {
      let number: Int = ranks[position].line
      guard !pass.tried.contains(number), let line = lines[number], line.shape.isBatch,
        pass.forced.contains(number) || line.need.mayFit(on: pass.nodes, state.columns),
        let (job, waiting) = first(of: line, state.reader), quotaShortage(of: job, waiting, in: state, now: now) == nil
      else { continue }
      var evaluation: Evaluation = waiting
      order?.cursor = position
      evaluation.priority = line.shape.priority
      return evaluation
    }
    pass = Pass()
    return nil
  }

  /// Takes the scheduler's answer to `next`.
  /// - Returns: whether the plan says anything new.
  public mutating func tried(_ evaluation: Evaluation, _ plan: PlanResult, _ state: StateReader) -> Bool {
    guard let line = places[JobKey(evaluation.namespace, evaluation.jobID)]?.line else { return true }
    pass.tried.insert(line)
    guard let result = plan.evaluations.first, result.status == .blocked, plan.evaluations.count == 1,
      plan.placements.isEmpty, plan.changes.isEmpty, plan.dependencies == nil
    else { return true }
    lines[line]?.need = RoomNeed(result, state)
    return result.queuedAllocations != evaluation.queuedAllocations
      || result.classEligibility != evaluation.classEligibility
      || result.quotaLimitReached != evaluation.quotaLimitReached
  }

  /// The room that a job must leave to others. One that is not in line comes after all of its priority.
  ///
  /// A service yields only before it first runs.
  public mutating func reservations(before job: Job, in state: State, now: Timestamp) -> [Reservation] {
    if lines.isEmpty || shares.accounts.isEmpty || job.stop == true || job.runsOnEveryNode { return [] }
    let key: JobKey = JobKey(job.namespace ?? "default", job.id)
    if job.type != .batch, state.reader.activity[key]?.allocations ?? 0 > 0 { return [] }
    let lowest: Int = job.priority ?? 50
    let ranks: [QueueRank] = ranks(in: state, now: now)
    var position: Int = ranks.partitionPoint { $0.priority >= lowest }
    if let cursor = order?.cursor, cursor < position, ranks[cursor].turn.job == key {
      position = cursor
    } else if places[key] != nil {
      position = ranks[..<position].firstIndex { $0.turn.job == key } ?? position
    }
    examine(upTo: position, state, now: now)
    return (order?.reservations ?? []).filter { $0.position < position }.map(\.reservation)
  }

  /// Nil while the first job waits for its parent's `max_running`.
  func first(of line: QueueLine, _ state: StateReader) -> (job: StoredJob, evaluation: Evaluation)? {
    guard let (turn, id) = line.first, let job = state.job(turn.job), let evaluation = state.evaluation(id),
      state.reachedLimit(of: job.spec.value) == nil
    else { return nil }
    return (job, evaluation.value)
  }

  // MARK: The order

  mutating func ranks(in state: State, now: Timestamp) -> [QueueRank] {
    if let order { return order.ranks }
    order = Order(tenants: tenants(in: state, now: now))
    let ranks: [QueueRank] = lines.compactMap { number, line in line.first.map { rank(of: $0.key, in: number) } }
      .sorted()
    order?.ranks = ranks
    // An older job has come to stand before it.
    for key in holders.keys where !isFirstInLine(key) {
      release(nodes: holders.removeValue(forKey: key)?.nodes ?? [])
    }
    return ranks
  }

  func isFirstInLine(_ key: JobKey) -> Bool { places[key].flatMap { lines[$0.line]?.first?.key.job } == key }

  func rank(of turn: QueueLine.Turn, in line: Int) -> QueueRank {
    let shape: QueueLine.Shape? = lines[line]?.shape
    return QueueRank(
      priority: shape?.priority ?? 0, heldSince: holders[turn.job]?.since ?? .max,
      score: order?.tenants[shape?.tenant ?? ""]?.score ?? 0, turn: turn, line: line)
  }

  /// Most new lines go to the end, which leaves the reservations as they are.
  mutating func addToOrder(_ line: Int, _ turn: QueueLine.Turn) {
    let rank: QueueRank = rank(of: turn, in: line)
    if let last = order?.ranks.last, last < rank { order?.ranks.append(rank) } else { order = nil }
  }

  /// A tenant's score falls with its use and rises while none of its work starts, so that every wait ends.
  private mutating func tenants(in state: State, now: Timestamp) -> [String: QueueTenant] {
    var tenants: [String: QueueTenant] = [:]
    let capacity: FairShare.Amounts = capacity(state.columns)
    for (name, usage) in shares.usage(of: capacity, now: now) {
      var tenant: QueueTenant = QueueTenant()
      (tenant.usage, tenant.resource, tenant.running) = (
        usage.part, usage.resource, shares.accounts[name]?.running ?? 0
      )
      tenants[name] = tenant
    }
    var oldest: [String: QueueLine.Turn] = [:]
    for line in lines.values {
      guard let turn = line.first?.key else { continue }
      tenants[line.shape.tenant, default: QueueTenant()].waiting += line.turns.count
      oldest[line.shape.tenant] = min(oldest[line.shape.tenant] ?? turn, turn)
    }
    let weights: BatchQueueConfiguration = shares.configuration
    for (name, tenant) in tenants {
      tenants[name]?.name = name
      if weights.isFIFO { continue }
      let submitted: Int64? = oldest[name].flatMap { state.reader.job($0.job)?.spec.value.submitTime }
      let since: Int64 = max(submitted ?? now.nanoseconds, shares.accounts[name]?.lastStart.nanoseconds ?? 0)
      let age: Double = shares.halfLives(from: Timestamp(nanoseconds: since), to: now)
      tenants[name]?.score = Double(weights.ageWeight) * age - Double(weights.usageWeight) * tenant.usage
    }
    return tenants
  }

  // MARK: Reservations

  mutating func examine(upTo end: Int, _ state: State, now: Timestamp) {
    while let position = order?.examined, position < end, let rank = order?.ranks[position] {
      order?.examined += 1
      let earlier: (since: Int, nodes: Set<Identifier>)? = holders.removeValue(forKey: rank.turn.job)
      let found: Reservation? = reserve(for: rank.line, earlier: earlier?.nodes ?? [], state, now: now)
      if let earlier { release(nodes: earlier.nodes.subtracting(found?.nodes ?? [])) }
      guard let found else { continue }
      counter += 1
      holders[found.job] = (earlier?.since ?? counter, found.nodes)
      order?.reservations.append((position, found))
      // A job that is tied to single nodes leaves the rest of their class to the next.
      if lines[rank.line]?.first.flatMap({ state.reader.evaluation($0.value) })?.value.escapedComputedClass == true {
        continue
      }
      for slot in found.nodes.compactMap(state.columns.slot(of:)) {
        order?.openClasses?[Int(state.columns.computedClass[slot])] = nil
      }
    }
  }

  private mutating func reserve(for number: Int, earlier: Set<Identifier>, _ state: State, now: Timestamp)
    -> Reservation?
  {
    guard order?.searches ?? 0 < Self.mostReservations, outlook.fits[number] != false,
      let line = lines[number], !running.byID.isEmpty || line.shape.isGang
    else { return nil }
    var columns: NodeColumns = state.columns
    let open: [Int: Int] =
      order?.openClasses
      ?? (0..<columns.count).reduce(into: [:]) {
        if columns.isCandidate($1) { $0[Int(columns.computedClass[$1])] = $1 }
      }
    order?.openClasses = open
    guard open.values.contains(where: { line.need.maySuit($0, columns) }),
      let (job, evaluation) = first(of: line, state.reader),
      quotaShortage(of: job, evaluation, in: state, now: now) == nil
    else { return nil }
    let search = ReservationSearch(evaluation: evaluation, job: job, running: running, state: state.reader, now: now)
    guard canEverFit(number, search, columns) else { return nil }
    order?.searches += 1
    if order?.reservations.isEmpty == false {
      for slot in 0..<columns.count where open[Int(columns.computedClass[slot])] == nil { columns.close(slot) }
      for slot in (order?.reservations ?? []).flatMap(\.reservation.nodes).compactMap(state.columns.slot(of:)) {
        columns.close(slot)
      }
    }
    return search.reservation(on: columns, need: line.need, earlier: earlier)
  }

  mutating func canEverFit(_ line: Int, _ search: ReservationSearch, _ columns: NodeColumns) -> Bool {
    if let known = outlook.fits[line] { return known }
    let emptied: NodeColumns =
      outlook.emptied ?? (0..<columns.count).reduce(into: columns) { running.empty($1, in: &$0) }
    let fits: Bool = search.fits(emptied)
    (outlook.emptied, outlook.fits[line]) = (emptied, fits)
    return fits
  }
}
