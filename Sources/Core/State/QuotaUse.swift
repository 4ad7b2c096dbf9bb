import Codec
public import Model

/// What one namespace uses. It is kept only for those that have a quota.
struct QuotaUse: Sendable {
  struct Kind: Hashable {
    let pool: String
    let isLongRunning: Bool
  }

  var quota: String = ""
  var allocations: [Kind: QuotaAmounts] = [:]
  var variableBytes: Int = 0
}

extension State {
  /// Counts anew what a namespace uses.
  mutating func meter(_ namespace: Namespace) {
    if namespace.quota.isEmpty { return }
    let name: String = namespace.name
    reader.quotaUse.set(Name(name), QuotaUse(quota: namespace.quota))
    for (key, _) in reader.allocationsByJob.from(JobKey(name, "")).prefix(while: { $0.key.namespace == name }) {
      for allocation in reader.allocations(ofJob: key) { meter(allocation.value, 1) }
    }
    for (_, variable) in reader.variables.from(VariableKey(name, "")).prefix(while: { $0.key.namespace == name }) {
      meter(variable.value, 1)
    }
  }

  mutating func meter(from old: StoredAllocation?, to new: StoredAllocation?, _ changes: inout Changes) {
    guard !reader.quotaUse.isEmpty, old?.countsForQuota != new?.countsForQuota || old?.job !== new?.job else { return }
    if let new { meter(new, 1) }
    guard let old, old.countsForQuota, let quota = reader.quotaName(of: old.jobKey.namespace) else { return }
    meter(old, -1)
    changes.freedQuotas.insert(quota)
  }

  mutating func meter(_ allocation: StoredAllocation, _ times: Int) {
    guard !reader.quotaUse.isEmpty, allocation.countsForQuota else { return }
    let kind: QuotaUse.Kind = QuotaUse.Kind(
      pool: allocation.job.value.nodePool ?? "default", isLongRunning: allocation.job.value.isLongRunning)
    changeUse(of: allocation.jobKey.namespace) {
      $0.allocations[kind, default: QuotaAmounts()].add(allocation.quotaAmounts, times: times)
    }
  }

  mutating func meter(_ variable: StoredVariable, _ times: Int) {
    changeUse(of: variable.namespace) { $0.variableBytes += times * variable.sealed.bytes.count }
  }

  private mutating func changeUse(of namespace: String, _ change: (inout QuotaUse) -> Void) {
    guard var use = reader.quotaUse[Name(namespace)] else { return }
    change(&use)
    reader.quotaUse.set(Name(namespace), use)
  }
}

extension StateReader {
  /// The name of a namespace's quota; nil if it has none.
  public func quotaName(of namespace: String) -> String? { quotaUse.isEmpty ? nil : quotaUse[Name(namespace)]?.quota }

  /// A quota.
  public func quota(_ name: String) -> QuotaSpec? { quotas[Name(name)]?.value }

  /// The namespaces that share a quota.
  public func namespaces(withQuota name: String) -> [String] {
    quotaUse.filter { $0.value.quota == name }.map(\.key.text)
  }

  /// What allocations use of a quota.
  /// - Parameter pool: empty for all. Jobs of the pool `all` count in each.
  public func use(ofQuota name: String, pool: String = "", withoutBatch: Bool = false) -> QuotaAmounts {
    var sum: QuotaAmounts = QuotaAmounts()
    for (_, use) in quotaUse where use.quota == name {
      for (kind, amounts) in use.allocations where kind.isLongRunning || !withoutBatch {
        if pool.isEmpty || kind.pool == pool || kind.pool == "all" { sum.add(amounts) }
      }
    }
    return sum
  }

  /// The bytes of variables under a quota.
  public func variableBytes(ofQuota name: String) -> Int {
    quotaUse.reduce(0) { $0 + ($1.value.quota == name ? $1.value.variableBytes : 0) }
  }

  /// The capacity of the host volumes under a quota.
  public func hostVolumeMB(ofQuota name: String) -> Int {
    hostVolumes.reduce(0) { $0 &+ (quotaName(of: $1.value.value.namespace) == name ? $1.value.value.quotaMB : 0) }
  }

  /// The tables on which `usage` depends.
  public static let quotaTables: [Table] = [.quotas, .namespaces, .allocations, .variables, .hostVolumes]

  /// The last change of any of them.
  public var quotaUsageIndex: UInt64 { Self.quotaTables.map { index(of: $0) }.max() ?? 1 }

  /// What is used of a quota in this region.
  public func usage(of quota: QuotaSpec, region: String) -> QuotaUsage {
    var usage: QuotaUsage = QuotaUsage()
    (usage.name, usage.createIndex, usage.modifyIndex) = (quota.name, quota.createIndex, quotaUsageIndex)
    guard var used = quota.limit(in: region) else { return usage }
    let limit: QuotaResources = used.regionLimit
    var storage: QuotaStorage = QuotaStorage()
    storage.variablesMB = (variableBytes(ofQuota: quota.name) + (1 << 20) - 1) >> 20
    storage.hostVolumesMB = hostVolumeMB(ofQuota: quota.name)
    used.regionLimit = use(ofQuota: quota.name).resources(like: limit)
    used.regionLimit.nodePools = limit.nodePools.map { use(ofQuota: quota.name, pool: $0.nodePool).resources(like: $0) }
    (used.regionLimit.storage, used.variablesLimit) = (storage, storage.variablesMB)
    usage.used[used.hash] = used
    return usage
  }
}

extension DynamicHostVolume {
  /// What it counts for: its capacity, or the most that it asks for while that is not known.
  public var quotaMB: Int {
    let bytes: Int64 = capacityBytes > 0 ? capacityBytes : max(requestedCapacityMinBytes, requestedCapacityMaxBytes)
    return bytes > 0 ? Int((bytes - 1) >> 20) + 1 : 0
  }
}
