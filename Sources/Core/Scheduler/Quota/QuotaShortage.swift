import Model
import State

/// One limit of a quota that is in an allocation's way.
package struct QuotaExcess: Sendable {
  package let resource: String
  let unit: String
  let needed: Int
  let limit: Int
  /// Set if the allocation is within the limit, but for this job's reservation.
  let reservedFor: JobKey?

  /// As `AllocMetric.quotaExhausted` has it, which begins in Nomad's way.
  package var metricText: String {
    if reservedFor != nil { return "the free \(resource) is reserved for another job" }
    return "\(resource) exhausted (\(needed) needed > \(limit) limit), \(needed - limit)\(unit) too much"
  }
}

/// What a quota lacks for one more allocation of a group.
package struct QuotaShortage: Sendable {
  package let quota: String
  package let excess: [QuotaExcess]
  let group: TaskGroup

  init(quota: String, group: TaskGroup, _ all: [QuotaExcess]) {
    self.quota = quota
    self.group = group

    // A reservation is the cause only if no limit is exceeded without it.
    let exceeded: [QuotaExcess] = all.filter { $0.reservedFor == nil }
    excess = exceeded.isEmpty ? all : exceeded
  }

  var reason: WaitReason { excess.first?.reservedFor.map { .reservedQuota(for: $0, self) } ?? .quota(self) }
}
