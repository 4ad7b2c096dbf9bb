import Codec
import Model
public import State

/// Keeps the queue in step with the state.
extension WaitQueue {
  /// What one log entry means for the queue.
  private struct Effects {
    /// The jobs that may have to be parked, or taken out.
    var jobs: Set<JobKey> = []
    /// The services whose vacancies may have changed.
    var services: Set<JobKey> = []
    var woken: Set<JobKey> = []
    var events: Set<WakeConditions.Event> = []
    var freedNodes: [Identifier] = []
    var outdatesReservations: Bool = false
    /// Whether nodes or services have changed, and with them what fits once all batch work has ended.
    var outdatesProspects: Bool = false
  }

  /// The queue of a state. Every class is tried once.
  public init(_ state: State) { self.init(state.reader, state.columns) }

  private init(_ state: StateReader, _ columns: NodeColumns) {
    self.init()
    shares = FairShare(state.schedulerConfiguration.batchQueue ?? BatchQueueConfiguration())

    var effects: Effects = .init()
    for (key, activity) in state.activity {
      if state.job(key)?.spec.value.isLongRunning != true { restoreUse(of: state.allocations(ofJob: key)) }
      guard activity.openEvaluations > 0 else { continue }

      for evaluation in state.evaluations(ofJob: key) { pending.note(evaluation.value) }
      park(key, state, columns, &effects)
      _ = vacancies.update(key, state)
    }
  }

  private mutating func restoreUse(of allocations: [Shared<StoredAllocation>]) {
    for allocation in allocations where !allocation.value.job.value.isLongRunning {
      shares.count(allocation.value, 1, at: allocation.value.createTime)
      if allocation.value.holdsResources {
        _ = running.insert(allocation)
      } else {
        shares.count(allocation.value, -1, at: allocation.value.modifyTime)
      }
    }
  }

  /// Learns what an entry has changed.
  public mutating func note(_ changes: Changes, _ state: StateReader, _ columns: NodeColumns) {
    if changes.records.contains(where: { Self.needsRebuilding(after: $0, state) }) {
      self = WaitQueue(state, columns)
      return
    }

    ledgers.note(changes, state)

    var effects: Effects = .init(freedNodes: changes.freedNodes)
    for quota in changes.freedQuotas { effects.events.insert(.quotaFreed(quota)) }
    for record in changes.records { note(record, state, columns, &effects) }

    for key in effects.jobs.sorted() { park(key, state, columns, &effects) }
    noteRules(changes, state, &effects)
    lastAttempt = nil

    for key in effects.services {
      guard let released = vacancies.update(key, state) else { continue }
      effects.freedNodes += released
      effects.events.insert(.quotaReservationsChanged)
      effects.outdatesReservations = true
    }
    carryOut(effects, columns)
  }

  private static func needsRebuilding(after record: Changes.Change, _ state: StateReader) -> Bool {
    switch record {
    case .schedulerConfiguration: true
    // Only an operator removes a blocked evaluation, and only during a pause.
    case .evaluationRemoved: state.schedulerConfiguration.pauseEvalBroker
    default: false
    }
  }

  private mutating func carryOut(_ effects: consuming Effects, _ columns: NodeColumns) {
    let woken: [ParkedJobs.ClassID] = effects.woken.compactMap { parked.members[$0]?.classID }
    if effects.outdatesProspects { book.forgetProspects() }
    for id in woken { book.prospects[id] = nil }

    // Reservations are made again when the next job needs them. What they have kept waiting may fit by then.
    if effects.outdatesReservations || effects.outdatesProspects {
      effects.freedNodes += book.round.reservations.flatMap(\.reservation.claims.keys)
      if !book.round.quotas.isEmpty { effects.events.insert(.quotaReservationsChanged) }
      book.round = ReservationBook.Round()
      isOrderStale = true
    }

    guard !parked.isEmpty else { return }
    parked.wake(woken)
    parked.wake(on: effects.events)
    parked.noteFreeCapacity(on: effects.freedNodes.compactMap(columns.slot(of:)))
  }

  // MARK: Records

  private mutating func note(
    _ record: Changes.Change, _ state: StateReader, _ columns: NodeColumns, _ effects: inout Effects
  ) {
    switch record {
    case .allocation(let allocation):
      note(allocation, holdsCapacity: allocation.value.holdsResources, state, columns, &effects)

    case .allocationRemoved(let allocation):
      if allocation.value.holdsResources { note(allocation, holdsCapacity: false, state, columns, &effects) }
      if allocation.value.isUnreplacedService { effects.services.insert(allocation.value.jobKey) }

    case .evaluation(let evaluation):
      pending.note(evaluation.value)
      noteChange(of: evaluation.value.jobKey, &effects)
      if evaluation.value.status == .blocked { effects.jobs.insert(evaluation.value.jobKey) }

    case .evaluationRemoved(let id):
      pending.remove(id)

    case .job(let key, _), .jobRemoved(let key):
      noteChange(of: key, &effects)
      if !state.blockedEvaluations(ofJob: key).isEmpty { effects.jobs.insert(key) }
      guard state.jobsByParent[key] != nil else { return }
      effects.events.insert(.concurrencyChanged(key))
      effects.outdatesReservations = true

    case .node(let node), .nodeRemoved(let node):
      shares.forgetCapacity()
      effects.outdatesProspects = true
      // After a restore, one node's word can end the doubt about another node's volume.
      if node.value.hasCSIPlugins || state.restoredAt > 0 { effects.events.insert(.volumesChanged) }

    case .row(let row):
      switch row.table {
      case .csiVolumes, .csiPlugins, .csiClaims, .hostVolumes, .hostVolumeClaims:
        effects.events.insert(.volumesChanged)
        effects.outdatesProspects = true
      default: break
      }

    case .deployment, .deploymentRemoved, .schedulerConfiguration, .service, .serviceRemoved: break
    }
  }

  /// Wakes the classes that a changed namespace, node pool or quota applies to. A class has one namespace and one pool.
  private func noteRules(_ changes: Changes, _ state: StateReader, _ effects: inout Effects) {
    let changesQuotas: Bool = changes.tables.contains(.quotas)
    let namespaces: [String] = changes.namespaces.map(\.name) + changes.deletedNamespaces
    let pools: [String] = changes.nodePoolNames
    guard changesQuotas || !namespaces.isEmpty || !pools.isEmpty else { return }

    func isAffected(_ key: JobKey) -> Bool {
      if changesQuotas || namespaces.contains(key.namespace) { return true }

      // A namespace that joins or leaves a quota changes what is left for the others.
      if !namespaces.isEmpty, state.quotaName(of: key.namespace) != nil { return true }

      // It may be an earlier version that waits.
      return state.job(key)?.placeableVersions(state).contains { pools.contains($0.nodePool ?? "default") } == true
    }

    for entry in parked.classes.values {
      guard let job = entry.head?.job, isAffected(job) else { continue }
      effects.woken.insert(job)
      effects.outdatesProspects = true
    }
  }

  private func noteChange(of job: JobKey, _ effects: inout Effects) {
    if parked.members[job] != nil { effects.jobs.insert(job) }
    if vacancies.contains(job) { effects.services.insert(job) }
  }

  private mutating func note(
    _ record: Shared<StoredAllocation>, holdsCapacity: Bool, _ state: StateReader, _ columns: NodeColumns,
    _ effects: inout Effects
  ) {
    let isNew: Bool = record.value.createIndex == state.index
    let isChangedByServer: Bool = !isNew && record.value.allocModifyIndex == state.index
    if isNew, !book.holders.isEmpty { notePlacement(of: record.value, columns) }

    // Once it is stopping, or has a lower priority, a job that may preempt can count on its capacity.
    if isChangedByServer, holdsCapacity { effects.freedNodes.append(record.value.nodeID) }

    if record.value.isTerminal || !holdsCapacity, !parked.isEmpty {
      // A job's own allocations can be in its way on any node, as with `distinct_property`.
      effects.woken.insert(record.value.jobKey)
      if record.value.group?.hasCSIVolumes == true { effects.events.insert(.volumesChanged) }
    }

    if record.value.job.value.isLongRunning {
      if isNew || isChangedByServer || !holdsCapacity { effects.outdatesProspects = true }
      if record.value.isUnreplacedService { effects.services.insert(record.value.jobKey) }
    } else {
      noteBatchWork(record, holdsCapacity: holdsCapacity, at: state.time, &effects)
    }
  }

  private mutating func noteBatchWork(
    _ record: Shared<StoredAllocation>, holdsCapacity: Bool, at time: Timestamp, _ effects: inout Effects
  ) {
    let known: Shared<StoredAllocation>? = running.byID[record.value.id]?.allocation
    if holdsCapacity {
      if known == nil { shares.count(record.value, 1, at: time) }
      if running.insert(record) { effects.outdatesReservations = true }
    } else if let known {
      running.remove(known.value.id)
      shares.count(known.value, -1, at: time)
      effects.outdatesReservations = true
      if let parent = known.value.job.value.parentKey { effects.events.insert(.concurrencyChanged(parent)) }
    }
  }

  // MARK: Parking

  /// Puts a job where its blocked evaluation belongs, or takes it out if it has none.
  private mutating func park(_ key: JobKey, _ state: StateReader, _ columns: NodeColumns, _ effects: inout Effects) {
    // A blocked evaluation without queued allocations waits for a dependency, which has its own controller.
    let blocked: Shared<Evaluation>? = state.blockedEvaluations(ofJob: key)
      .filter { $0.value.queuedCount > 0 || !$0.value.failedTGAllocs.isEmpty }
      .max { $0.value.modifyIndex < $1.value.modifyIndex }
    guard let evaluation = blocked?.value, let job = state.job(key), !job.isStopped else {
      book.holders[key] = nil
      return unpark(key, state, &effects)
    }

    let conditions: WakeConditions? = lastAttempt?.job == key ? lastAttempt?.conditions : nil
    let earlier: SortKey? = parked.members[key]?.sortKey
    let kept: SortKey? = earlier?.index == job.spec.value.jobModifyIndex ? earlier : nil
    if kept != nil, conditions == nil, parked.evaluation(of: key) == evaluation.id { return }

    // A new version joins the queue anew.
    if kept == nil { book.holders[key] = nil }
    if parked.isEmpty { nextRetry = state.time + Self.retryInterval }
    unpark(key, state, &effects)

    let tenant: String = shares.configuration.tenant(of: job.spec.value)
    if job.spec.value.type == .batch, parked.batchTenants[tenant] == nil { effects.outdatesReservations = true }

    let outgoing = lastAttempt?.job == key ? lastAttempt?.outgoing ?? [] : []
    parked.insert(
      kept ?? shares.sortKey(of: job, columns, now: state.time), evaluation: evaluation.id,
      into: EquivalenceClass.Key(job, blocked: evaluation, tenant: tenant, state), conditions: conditions,
      filter: { NodeFilter(job, blocked: evaluation, outgoing: outgoing, state) })
    noteChangeOfHead(key, state, &effects)

    // A later job may have reserved the capacity of the running gang, but a restart does not give that up.
    if job.spec.value.gang == true, holdsCapacity(job, state) {
      book.holders[key] = .init(seniority: ReservationBook.firstSeniority, passLimit: ReservationBook.fewestPasses)
      effects.outdatesReservations = true
    } else if book.holders[key] == nil, let seniority = seniorityOfResumption(of: job, state) {
      book.holders[key] = .init(seniority: seniority, passLimit: ReservationBook.fewestPasses)
      effects.outdatesReservations = true
    }
  }

  /// Suspended work returns to its old position, so it ties with the later jobs that got reservations while it ran. Earlier
  /// jobs stay ahead: they may have counted on its time limit.
  private func seniorityOfResumption(of job: StoredJob, _ state: StateReader) -> Int? {
    guard job.spec.value.usesCheckpoints, let own = parked.members[job.key]?.sortKey else { return nil }

    let resumes: Bool = state.allocations(ofJob: job.key).contains {
      $0.value.nextAllocation.isNone && $0.value.runs(job.spec.value) && $0.value.isSuspended && $0.value.mayResume
    }
    guard resumes else { return nil }

    return book.holders.filter { own < parked.members[$0.key]?.sortKey ?? own }.map(\.value.seniority).min()
  }

  /// A new version keeps the capacity too, if it needs no more. A larger one would pass the queue that way.
  private func holdsCapacity(_ job: StoredJob, _ state: StateReader) -> Bool {
    state.allocations(ofJob: job.key).contains { record in
      let running: Job = record.value.job.value
      guard record.value.holdsResources, running.createIndex == job.spec.value.createIndex else { return false }

      return job.spec.value.taskGroups.allSatisfy { group in
        guard let old = running.group(named: group.name) else { return false }
        return group.count ?? 1 <= old.count ?? 1 && group.tasks.map(\.resources) == old.tasks.map(\.resources)
      }
    }
  }

  private mutating func unpark(_ key: JobKey, _ state: StateReader, _ effects: inout Effects) {
    guard let id = parked.members[key]?.classID else { return }
    noteChangeOfHead(key, state, &effects)
    parked.remove(key)
    if parked.classes[id] == nil { book.prospects[id] = nil }
  }

  /// Most jobs join at the end of the queue, which leaves the reservations as they are.
  private func noteChangeOfHead(_ key: JobKey, _ state: StateReader, _ effects: inout Effects) {
    guard let rank = parked.equivalenceClass(of: key)?.rank, rank.sortKey.job == key else { return }

    let wasExamined: Bool = book.round.examinedThrough.map { rank <= $0 } ?? false
    if wasExamined || state.quotaName(of: key.namespace) != nil { effects.outdatesReservations = true }
  }
}
