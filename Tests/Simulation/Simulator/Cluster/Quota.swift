import Codec
import Model
import State

/// A quota that the jobs of a run often reach, and its use by plain sums.
enum SimulatedQuota {
  /// MHz, MB and GPUs.
  private static let limits: [Int] = [4000, 2400, 3]

  /// What has to be written before the first job; nil when the quota holds.
  static func missingEntry(in state: StateReader, limits: [Int] = limits) -> LogEntry? {
    if state.quota("q") == nil {
      var (change, limit, device) = (QuotaChange(), QuotaLimit(), RequestedDevice())
      (device.name, device.count) = ("gpu", .init(clamping: limits[2]))
      (limit.region, limit.regionLimit.cpu, limit.regionLimit.memoryMB, limit.regionLimit.devices) = (
        "global", limits[0], limits[1], [device]
      )
      (change.quota.name, change.quota.limits) = ("q", [limit])
      return .quotaChange(change)
    }
    guard var namespace = state.namespace("default")?.value, namespace.quota.isEmpty else { return nil }
    var upsert = NamespaceUpsert()
    namespace.quota = "q"
    upsert.namespaces = [namespace]
    return .namespaceUpsert(upsert)
  }

  /// How it is exceeded, with one more allocation of `group` and without those that are `gone`; nil if it is not.
  static func excess(in state: StateReader, adding group: TaskGroup? = nil, without gone: Set<Identifier> = [])
    -> String?
  {
    guard missingEntry(in: state) == nil else { return nil }
    let counted = state.allocations.map { $0.value.value }.filter {
      !$0.isTerminal && !$0.isStandby && !gone.contains($0.id)
    }
    let asked: [Resources] = (counted.map(\.group) + [group]).flatMap { $0?.tasks ?? [] }.compactMap(\.resources)
    let used: [Int] = [asked.compactMap(\.cpu), asked.compactMap(\.memoryMB), asked.map(\.devices.count)].map {
      $0.reduce(0, +)
    }
    return zip(used, limits).contains { $0 > $1 } ? "the quota allows \(limits), and \(used) are used" : nil
  }
}
