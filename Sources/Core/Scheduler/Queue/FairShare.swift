import Codec
import Model
import State

/// The ordering policy for batch jobs of one priority: by what each tenant has used recently, and by how long it has waited.
struct FairShare: Sendable {
  /// MHz, MB and devices.
  typealias Amounts = SIMD3<Double>

  struct Account: Sendable {
    /// What it holds now.
    fileprivate var held: Amounts = .zero
    /// The moving average of that until `updated`.
    fileprivate var average: Amounts = .zero
    fileprivate var updated: Timestamp = Timestamp(nanoseconds: 0)
    fileprivate(set) var running: Int = 0
    fileprivate(set) var lastStart: Timestamp = Timestamp(nanoseconds: 0)
    fileprivate(set) var namespaces: Set<String> = []
  }

  /// What runs counts as if it had gone on for this part of a half-life, so that tenants also take turns within one instant.
  private static let lookAhead: Double = 1.0 / 60

  let configuration: BatchQueueConfiguration
  private(set) var accounts: [String: Account] = [:]
  private var nextPruning: Timestamp = Timestamp(nanoseconds: 0)
  private var knownCapacity: Amounts?

  init(_ configuration: BatchQueueConfiguration) { self.configuration = configuration }

  func halfLives(from start: Timestamp, to end: Timestamp) -> Double {
    Double(max(end - start, .zero).count) / Double(max(configuration.halfLife.count, 1))
  }

  /// An allocation has begun (1) or ended (-1). These may come in any order.
  mutating func count(_ allocation: StoredAllocation, _ sign: Int, at time: Timestamp) {
    let devices: Int = allocation.grants.values.lazy.flatMap(\.devices).reduce(0) { $0 + $1.deviceIDs.count }
    let change: Amounts =
      Amounts(Double(allocation.demand.cpu), Double(allocation.demand.memory), Double(devices)) * Double(sign)
    let tenant: String = configuration.tenant(of: allocation.job.value)
    var account: Account = accounts[tenant] ?? Account()
    account.average = average(of: account, after: halfLives(from: account.updated, to: time))
    account.average += change * (1 - Self.remainder(after: halfLives(from: time, to: account.updated)))
    account.updated = max(account.updated, time)
    account.held += change
    account.running += sign
    account.lastStart = max(account.lastStart, allocation.createTime)
    account.namespaces.insert(allocation.jobKey.namespace)
    accounts[tenant] = account
    guard time >= nextPruning else { return }
    nextPruning = time + configuration.halfLife
    accounts = accounts.filter { $0.value.running > 0 || halfLives(from: $0.value.updated, to: time) < 10 }
  }

  private static func remainder(after halfLives: Double) -> Double { FitScore.tenTo(-halfLives * 0.301029995663981) }

  private func average(of account: Account, after halfLives: Double) -> Amounts {
    account.held + (account.average - account.held) * Self.remainder(after: halfLives)
  }

  /// Each tenant's part of all use, judged by the resource of which it takes the largest part of the cluster.
  private func usage(of capacity: Amounts, now: Timestamp) -> [String: (part: Double, resource: String)] {
    let largest: [String: (part: Double, resource: String)] = accounts.mapValues { account in
      let parts: Amounts =
        average(of: account, after: halfLives(from: account.updated, to: now) + Self.lookAhead) / capacity
      return (max(parts.max(), 0), parts.max() == parts.x ? "cpu" : parts.max() == parts.y ? "memory" : "devices")
    }
    // Sorted, so that the rounding does not depend on a hash seed.
    let total: Double = largest.values.map(\.part).sorted().reduce(0, +)
    return largest.mapValues { (total > 0 ? $0.part / total : 0, $0.resource) }
  }

  /// A tenant's score falls with its use, and rises while none of its work starts, so that every wait ends.
  mutating func tenants(waiting parked: ParkedJobs, in cluster: ClusterSnapshot) -> [String: QueueTenant] {
    var tenants: [String: QueueTenant] = [:]
    let capacity: Amounts = capacity(cluster.state.columns)
    for (name, usage) in usage(of: capacity, now: cluster.now) {
      var tenant: QueueTenant = .init()
      tenant.usage = usage.part
      tenant.resource = usage.resource
      tenant.running = accounts[name]?.running ?? 0
      tenants[name] = tenant
    }

    var oldest: [String: SortKey] = [:]
    for entry in parked.classes.values where entry.key.hasPosition {
      guard let head = entry.head else { continue }
      tenants[entry.key.tenant, default: QueueTenant()].waiting += entry.jobs.count
      oldest[entry.key.tenant] = min(oldest[entry.key.tenant] ?? head, head)
    }

    for (name, tenant) in tenants {
      tenants[name]?.name = name
      if configuration.isFIFO { continue }

      let submitted: Int64? = oldest[name].flatMap { cluster.state.reader.job($0.job)?.spec.value.submitTime }
      let since: Int64 = max(submitted ?? cluster.now.nanoseconds, accounts[name]?.lastStart.nanoseconds ?? 0)
      let age: Double = halfLives(from: Timestamp(nanoseconds: since), to: cluster.now)
      tenants[name]?.score = Double(configuration.ageWeight) * age - Double(configuration.usageWeight) * tenant.usage
    }
    return tenants
  }

  mutating func sortKey(of job: StoredJob, _ columns: NodeColumns, now: Timestamp) -> SortKey {
    var penalty: Double = 0
    if configuration.sizeWeight > 0 {
      let size: Double = min((Self.size(of: job.spec.value) / capacity(columns)).max(), 1)
      let submitted: Timestamp = min(Timestamp(nanoseconds: job.spec.value.submitTime ?? 0), now)
      let lateness: Double = halfLives(from: Timestamp(nanoseconds: 0), to: submitted)
      penalty = Double(configuration.sizeWeight) * size + Double(configuration.ageWeight) * lateness
    }
    return SortKey(sizePenalty: penalty, index: job.spec.value.jobModifyIndex ?? 0, job: job.key)
  }

  mutating func forgetCapacity() { knownCapacity = nil }

  /// What the nodes that are up have; at least 1 of each.
  private mutating func capacity(_ columns: NodeColumns) -> Amounts {
    if let knownCapacity { return knownCapacity }

    var total: Amounts = .zero
    for slot in 0..<columns.count where columns.flags[slot].contains(.ready) {
      let devices: Int = (columns.nodes[slot]?.value.nodeResources?.devices ?? []).reduce(0) { $0 + $1.instances.count }
      total += Amounts(Double(columns.cpuTotal[slot]), Double(columns.memoryTotal[slot]), Double(devices))
    }
    total = pointwiseMax(total, .one)
    knownCapacity = total
    return total
  }

  /// What all of a job asks for.
  private static func size(of job: Job) -> Amounts {
    job.taskGroups.reduce(into: Amounts.zero) { total, group in
      let demand: Demand = Demand(of: group)
      let requests: [RequestedDevice] = group.tasks.flatMap { $0.resources?.devices ?? [] }
      let devices: Double = requests.map { $0.count ?? 1 }.reduce(0) { $0 + Double($1) }
      total += Amounts(Double(demand.cpu), Double(demand.memory), devices) * Double(group.count ?? 1)
    }
  }
}
