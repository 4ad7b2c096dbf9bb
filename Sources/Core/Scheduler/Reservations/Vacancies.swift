import Codec
import Model
import State

/// The failed allocations of services that wait out their reschedule delay. Each keeps its capacity and its part of the quota.
struct Vacancies: Sendable {
  private struct Vacancy: Sendable {
    let allocation: Shared<StoredAllocation>
    let instance: WaitingInstance
    /// Nil until the scheduler has seen the failure.
    let due: Timestamp?
  }

  private var byJob: OrderedTable<JobKey, (priority: Int, vacancies: [Vacancy])> = .init()

  var isEmpty: Bool { byJob.isEmpty }
  var ids: [Identifier] { byJob.flatMap(\.value.vacancies).map(\.allocation.value.id) }

  func contains(_ job: JobKey) -> Bool { byJob[job] != nil }

  /// Looks at a job again.
  /// - Returns: the nodes on which it had vacancies before; nil if nothing has changed.
  mutating func update(_ key: JobKey, _ state: StateReader) -> [Identifier]? {
    let old: [Vacancy] = byJob.remove(key)?.vacancies ?? []
    let new: [Vacancy] = state.job(key).map { Self.vacancies(of: $0, state) } ?? []
    if let first = new.first { byJob.set(key, (first.allocation.value.job.value.effectivePriority, new)) }

    let isSame: Bool = old.elementsEqual(new) { $0.allocation.value.id == $1.allocation.value.id && $0.due == $1.due }
    return isSame ? nil : old.map(\.allocation.value.nodeID)
  }

  private static func vacancies(of job: StoredJob, _ state: StateReader) -> [Vacancy] {
    guard job.spec.value.type == .service, !job.isStopped else { return [] }

    let pending: [Shared<Evaluation>] = state.pendingEvaluations(ofJob: job.key)

    return state.allocations(ofJob: job.key).compactMap { record in
      guard record.value.isUnreplacedService, record.value.runs(job.spec.value), let group = record.value.group else {
        return nil
      }

      // Until it has a follow-up, it waits for the evaluation that came with the report of its failure.
      let followUp: Shared<Evaluation>? = pending.first { $0.value.id == record.value.followupEvalID }
      let isUnseen: Bool = pending.contains { $0.value.createIndex == record.value.modifyIndex }
      guard followUp != nil || isUnseen else { return nil }

      let requirement: GroupRequirement = .init(job: job.spec.value, group: group)
      let instance: WaitingInstance = .init(requirement: requirement, index: record.value.nameIndex)
      return Vacancy(allocation: record, instance: instance, due: followUp?.value.waitUntil)
    }
  }

  /// The capacity that a job must leave to services of a higher priority.
  func reservations(against other: Job, _ columns: NodeColumns) -> [Reservation] {
    byJob.filter { $0.value.priority > other.effectivePriority }.map { job, entry in
      var reservation: Reservation = .init(job: job, priority: entry.priority, purpose: .rescheduling)

      for (node, vacancies) in Dictionary(grouping: entry.vacancies, by: \.allocation.value.nodeID) {
        guard let slot = columns.slot(of: node) else { continue }
        var claim: NodeClaim = .init(for: vacancies.map(\.instance), on: slot, columns)
        claim.keepWhatIsFree(until: vacancies.map { $0.due ?? .zeroValue }.min())
        reservation.claims[node] = claim
      }
      return reservation
    }
  }

  /// The part of its quota that a job must leave to the services that go before it.
  func reservations(ofQuota quota: String, against other: Job, _ state: StateReader) -> [QuotaReservation] {
    let level: Int = QueueRank.level(of: other)

    return byJob.compactMap { job, entry in
      guard QueueRank.level(priority: entry.priority, type: .service) > level else { return nil }
      guard state.quotaName(of: job.namespace) == quota else { return nil }

      let amounts: QuotaAmounts = entry.vacancies.reduce(into: .init()) { $0.add($1.allocation.value.quotaAmounts) }
      return QuotaReservation(job: job, priority: entry.priority, amounts: amounts)
    }
  }
}

extension StoredAllocation {
  /// Whether it is a service's that has ended by itself, and has no replacement.
  var isUnreplacedService: Bool {
    isClientTerminal && !isServerTerminal && nextAllocation.isNone && !isStandby && job.value.type == .service
  }
}
