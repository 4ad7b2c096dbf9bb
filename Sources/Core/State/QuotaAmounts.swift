import Codec
public import Model

/// What allocations take of a quota.
public struct QuotaAmounts: Equatable, Sendable {
  /// MHz, cores, and MB of memory, of its maximum and of secrets.
  private var figures: SIMD8<Int> = .zero
  /// By name: in full where they are granted, and as the job names them before that.
  private var devices: [String: Int] = [:]

  /// Nothing.
  public init() {}

  /// What one allocation of a group takes. Without `grants` that is the least which it may come to.
  public init(of group: TaskGroup, grants: [String: TaskGrant] = [:], oversubscribes: Bool) {
    let demand: Demand = Demand(of: group, grants: grants)
    (figures[0], figures[2], figures[3]) = (Int(demand.cpu), Int(demand.memory), Int(demand.memory))
    for task in group.tasks {
      guard let asked = task.resources else { continue }
      figures[1] += Int(Int32(clamping: asked.cores ?? 0))
      figures[4] += Int(Int32(clamping: asked.secretsMB ?? 0))
      // -1 stands for no limit.
      if oversubscribes, let most = asked.memoryMaxMB {
        figures[3] +=
          most < 0 ? Int(Int32.max) : max(Int(Int32(clamping: most)) - Int(Int32(clamping: asked.memoryMB ?? 0)), 0)
      }
      for held in grants[task.name]?.devices ?? [] {
        devices["\(held.vendor)/\(held.type)/\(held.name)", default: 0] += held.deviceIDs.count
      }
      for device in asked.devices where grants[task.name] == nil {
        devices[device.name, default: 0] += Int(Int32(clamping: device.count ?? 1))
      }
    }
  }

  /// Adds `other` so many times; a negative number takes it away.
  public mutating func add(_ other: QuotaAmounts, times: Int = 1) {
    figures &+= other.figures &* times
    for (name, count) in other.devices {
      let sum: Int = (devices[name] ?? 0) &+ count &* times
      devices[name] = sum == 0 ? nil : sum
    }
  }

  /// Each amount that `limit` bounds, with the most that it allows. The order depends only on `limit`.
  public func bounded(by limit: QuotaResources) -> [(name: String, unit: String, amount: Int, most: Int)] {
    let bounds: [(name: String, unit: String, most: Int)] = [
      ("cpu", " MHz", limit.cpu), ("cores", "", limit.cores), ("memory", " MB", limit.memoryMB),
      ("memory_max", " MB", limit.memoryMaxMB), ("secrets", " MB", limit.secretsMB ?? 0),
    ]
    return bounds.enumerated().filter { $1.most != 0 }.map { ($1.name, $1.unit, figures[$0], max($1.most, 0)) }
      + limit.devices.map { ("device \($0.name)", "", count(ofDevice: $0.name), Int(clamping: $0.count ?? 0)) }
  }

  /// In the API's shape, with the devices that `limit` names.
  func resources(like limit: QuotaResources) -> QuotaResources {
    var used: QuotaResources = limit
    (used.cpu, used.cores, used.memoryMB, used.memoryMaxMB) = (figures[0], figures[1], figures[2], figures[3])
    used.secretsMB = figures[4]
    for (place, device) in limit.devices.enumerated() {
      used.devices[place].count = .init(clamping: count(ofDevice: device.name))
    }
    return used
  }

  /// - Parameter name: `type`, `vendor/type` or `vendor/type/model`.
  private func count(ofDevice name: String) -> Int {
    devices.reduce(0) { sum, held in
      let parts: [Substring] = held.key.split(separator: "/", maxSplits: 2)
      let isNamed: Bool = held.key == name || parts.count > 1 && (parts[1] == name || "\(parts[0])/\(parts[1])" == name)
      return isNamed ? sum &+ held.value : sum
    }
  }
}

extension StoredAllocation {
  /// A standby begins to count when it takes over.
  public var countsForQuota: Bool { !isClientTerminal && !isStandby && (!isServerTerminal || mayOutlastStop) }

  /// Whether its job can keep it running for long after it is told to stop.
  public var mayOutlastStop: Bool {
    guard let group else { return false }
    return group.tasks.contains { $0.lifecycle?.hook == "poststop" } || group.longestShutdownDelay > .seconds(60)
  }

  /// What it takes while it counts.
  public var quotaAmounts: QuotaAmounts {
    group.map { QuotaAmounts(of: $0, grants: grants, oversubscribes: oversubscribesMemory) } ?? QuotaAmounts()
  }
}
