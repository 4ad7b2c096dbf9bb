import Codec
import Model
import State

/// A job's quota while a plan is made.
///
/// A plan never raises a use above its limit. Where a limit was lowered below the use, allocations can still be replaced.
struct QuotaLedger {
  let name: String
  /// What a job before this one waits for.
  var held: QuotaAmounts = QuotaAmounts()
  /// The region's limits and those of the job's pool, with their use before the plan.
  private let scopes: [(limit: QuotaResources, used: QuotaAmounts)]
  private let oversubscribes: Bool
  /// What the plan has added and taken away, by scope.
  private var changes: [QuotaAmounts]

  /// Nil unless a quota limits the job.
  /// - Parameter withoutBatch: as if all batch work had ended.
  init?(_ job: Job, _ state: StateReader, withoutBatch: Bool = false) {
    guard let name = state.quotaName(of: job.namespace ?? "default"),
      let limit = state.quota(name)?.limit(in: job.region ?? "global")?.regionLimit
    else { return nil }
    self.name = name
    scopes = ([limit] + limit.nodePools).filter { Self.applies($0, to: job) }.map {
      ($0, state.use(ofQuota: name, pool: $0.nodePool, withoutBatch: withoutBatch))
    }
    oversubscribes = state.memoryOversubscription(inPool: job.nodePool ?? "default")
    changes = scopes.map { _ in QuotaAmounts() }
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
    for place in changes.indices
    where allocation.countsForQuota && Self.applies(scopes[place].limit, to: allocation.job.value) {
      changes[place].add(allocation.quotaAmounts, times: -1)
    }
  }

  /// The limits that taking `amounts` would exceed, and by how much.
  func excess(of amounts: QuotaAmounts, replacing previous: StoredAllocation? = nil) -> [String] {
    var after: QuotaLedger = self
    after.take(amounts)
    if let previous { after.give(previous) }
    return zip(scopes, after.changes).flatMap { scope, change -> [String] in
      let used: [Int] = scope.used.bounded(by: scope.limit).map(\.amount)
      let kept: [Int] = (scope.limit.nodePool.isEmpty ? held : QuotaAmounts()).bounded(by: scope.limit).map(\.amount)
      return change.bounded(by: scope.limit).enumerated().compactMap { place, bound in
        let needed: Int = used[place] &+ bound.amount
        guard bound.amount > 0, needed &+ kept[place] > bound.most else { return nil }
        let what: String = bound.name + (scope.limit.nodePool.isEmpty ? "" : " in node pool \(scope.limit.nodePool)")
        return needed > bound.most
          ? "\(what) exhausted (\(needed) needed > \(bound.most) limit), \(needed - bound.most)\(bound.unit) too much"
          : "the free \(what) is held for a job before it in line"
      }
    }
  }

  /// What a waiting job needs to go on, any one of which will do: an allocation of a group, or all of a gang.
  func asks(of job: Job, queued: [String: Int]) -> [QuotaAmounts] {
    let groups: [TaskGroup] = job.taskGroups.filter { queued[$0.name] ?? 0 > 0 }
    guard job.isAllAtOnce else { return groups.map { amounts(of: $0) } }
    return [groups.reduce(into: QuotaAmounts()) { $0.add(amounts(of: $1), times: queued[$1.name] ?? 0) }]
  }

  /// Why none of those fits; nil if one does.
  func shortage(of job: Job, queued: [String: Int]) -> String? {
    let all: [[String]] = asks(of: job, queued: queued).map { excess(of: $0) }
    return all.contains([]) ? nil : all.first.map { Self.sentence($0, of: name) }
  }

  static let sentenceStart: String = "it waits for its quota"

  static func sentence(_ excess: [String], of name: String? = nil) -> String {
    sentenceStart + (name.map { " \"\($0)\"" } ?? "") + ": " + excess.joined(separator: "; ")
  }
}

extension SchedulingRun {
  /// The limits that one more allocation of a group would exceed.
  /// - Parameter previous: stops when that one begins.
  func quotaExcess(
    of group: TaskGroup, grants: [String: TaskGrant] = [:], replacing previous: Shared<StoredAllocation>?
  ) -> [String] {
    guard let quota else { return [] }
    return quota.excess(
      of: quota.amounts(of: group, grants: grants),
      replacing: previous.flatMap { stopped.contains($0.value.id) ? nil : $0.value })
  }
}
