import Codec
import Model
import Reconciler
import State

/// A job's quota while a plan is made.
///
/// A plan never raises a use above its limit. Where a limit was lowered below the use, allocations can still be replaced.
/// Within one plan, new allocations take over the part of those that it stops.
struct QuotaLedger {
  let name: String
  /// What other jobs wait for.
  private let reserved: [QuotaReservation]
  /// The region's limits and those of the job's pool, with their use before the plan.
  private let scopes: [(limit: QuotaResources, used: QuotaAmounts)]
  private let oversubscribes: Bool
  private let state: StateReader
  /// What the job's allocations that are already stopping count for.
  private var stopping: QuotaAmounts = .init()
  /// What the plan has added and taken away, by scope.
  private var changes: [QuotaAmounts]
  /// The ended allocations whose kept disks are part of the use, until the plan gives their instances a new allocation.
  private var keptDisks: [DiskKey: StoredAllocation]

  /// Nil unless a quota limits the job.
  /// - Parameter withoutBatch: as if all batch work had ended.
  init?(
    _ job: Job, _ state: StateReader, reserved: [QuotaReservation], ledgers: [String: Ledger] = [:],
    withoutBatch: Bool = false
  ) {
    guard let name = state.quotaName(of: job.namespace ?? "default"),
      let limit = state.quota(name)?.limit(in: job.region ?? "global")?.regionLimit
    else { return nil }
    self.name = name
    self.reserved = reserved
    var kept: [DiskKey: StoredAllocation] = [:]
    scopes = ([limit] + limit.nodePools).filter { Self.applies($0, to: job) }.map { scope in
      var used = state.use(ofQuota: name, pool: scope.nodePool, withoutBatch: withoutBatch)
      for holder in scope.diskMB == 0 ? [] : state.keptDisks(ofQuota: name, pool: scope.nodePool) {
        used.add(diskOf: holder)
        kept[DiskKey(holder)] = holder
      }
      return (scope, used)
    }
    keptDisks = kept
    oversubscribes = state.memoryOversubscription(inPool: job.nodePool ?? "default")
    changes = scopes.map { _ in QuotaAmounts() }
    self.state = state

    guard !withoutBatch else { return }
    let known = ledgers.flatMap { name, ledger in
      let instances = state.job(job.storedKey)?.records?.groups[name]?.instances
      return ledger.places(.stopping).flatMap { instances?[$0]?.value.allocations ?? [] }.compactMap(state.allocation)
    }
    for allocation in ledgers.isEmpty ? state.allocations(ofJob: job.storedKey) : known
    where allocation.value.isServerTerminal {
      stopping.add(state.quotaCharge(of: allocation.value))
    }
  }

  private static func applies(_ limit: QuotaResources, to job: Job) -> Bool {
    limit.nodePool.isEmpty || ["all", limit.nodePool].contains(job.nodePool ?? "default")
  }

  func amounts(of group: TaskGroup, grants: [String: TaskGrant] = [:]) -> QuotaAmounts {
    QuotaAmounts(of: group, grants: grants, oversubscribes: oversubscribes)
  }

  mutating func take(_ amounts: QuotaAmounts) { for place in changes.indices { changes[place].add(amounts) } }

  mutating func give(_ allocation: StoredAllocation, isLost: Bool = false) {
    if allocation.mayOutlastStop, !isLost { return }

    let part: QuotaAmounts = state.inheritableQuota(of: allocation)
    for place in changes.indices where Self.applies(scopes[place].limit, to: allocation.job.value) {
      changes[place].add(part, times: -1)
    }
  }

  /// An instance's new allocation counts in the place of its kept disk.
  mutating func inheritDisk(of instance: DiskKey) {
    guard let holder = keptDisks.removeValue(forKey: instance) else { return }

    for place in changes.indices where Self.applies(scopes[place].limit, to: holder.job.value) {
      changes[place].add(diskOf: holder, times: -1)
    }
  }

  /// What the plan has added to the region's use.
  var added: QuotaAmounts { changes.first ?? QuotaAmounts() }

  /// The limits that taking `amounts` would exceed, counting what is reserved.
  func excess(of amounts: QuotaAmounts, replacing previous: StoredAllocation? = nil) -> [QuotaExcess] {
    var after: QuotaLedger = self
    after.take(amounts)
    if let previous { after.give(previous) }

    return zip(scopes, after.changes).flatMap { scope, change -> [QuotaExcess] in
      let used: [Int] = scope.used.bounded(by: scope.limit).map(\.amount)
      let asked: [Int] = amounts.bounded(by: scope.limit).map(\.amount)
      let stopping: [Int] = stopping.bounded(by: scope.limit).map(\.amount)
      let kept: [[Int]] =
        scope.limit.nodePool.isEmpty ? reserved.map { $0.amounts.bounded(by: scope.limit).map(\.amount) } : []

      return change.bounded(by: scope.limit).enumerated().compactMap { place, bound in
        let needed: Int = used[place] &+ bound.amount
        let withReserved: Int = kept.reduce(needed) { $0 &+ max($1[place], 0) }
        let growsBeyondLimit: Bool = bound.amount > 0 && withReserved > bound.most

        // A job that its own stopping work keeps above the limit waits for that, or each update would add more of it.
        let pilesUp: Bool = needed > bound.most && asked[place] > 0 && stopping[place] > 0
        guard growsBeyondLimit || pilesUp else { return nil }

        let resource: String =
          bound.name + (scope.limit.nodePool.isEmpty ? "" : " in node pool \(scope.limit.nodePool)")
        let holder: JobKey? = needed > bound.most ? nil : kept.firstIndex { $0[place] > 0 }.map { reserved[$0].job }
        return QuotaExcess(resource: resource, unit: bound.unit, needed: needed, limit: bound.most, reservedFor: holder)
      }
    }
  }
}

extension SchedulingRun {
  /// A gang starts only if all of it is within the quota, so the figures of its first refused member would be too small.
  mutating func restateQuotaForGang(of name: String) {
    guard let quota, let job = job?.value, job.gang == true, let group = job.group(named: name) else { return }

    var total: QuotaAmounts = .init()
    for member in job.taskGroups { total.add(quota.amounts(of: member), times: member.count ?? 1) }
    let excess: [QuotaExcess] = quota.excess(of: total)
    guard !excess.isEmpty else { return }

    let whole: WaitReason = QuotaShortage(quota: quota.name, group: group, excess).reason
    waits[name] = waits[name].map { $0.code == whole.code ? whole : $0 }
  }

  /// Returns the owner of an allocation's disk. The node matters only for a job that runs on every node.
  func instance(_ index: Int, of group: TaskGroup, on node: Identifier = .none) -> DiskKey {
    DiskKey(key, group: group.name, index: index, scope: job?.value.runsOnEveryNode == true ? node : .none)
  }

  /// Nil if one more allocation of a group is within the quota.
  /// - Parameter previous: stops when that one begins.
  /// - Parameter instance: whose kept disk the allocation would get.
  func quotaShortage(
    of group: TaskGroup, grants: [String: TaskGrant] = [:], replacing previous: Shared<StoredAllocation>?,
    for instance: DiskKey? = nil
  ) -> QuotaShortage? {
    guard var quota else { return nil }
    if let instance { quota.inheritDisk(of: instance) }

    let leaving: StoredAllocation? = previous.flatMap { stopped.contains($0.value.id) ? nil : $0.value }
    let excess: [QuotaExcess] = quota.excess(of: quota.amounts(of: group, grants: grants), replacing: leaving)
    return excess.isEmpty ? nil : QuotaShortage(quota: quota.name, group: group, excess)
  }
}
