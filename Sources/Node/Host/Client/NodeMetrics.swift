internal import Async
internal import Codec
internal import DriverManagement
internal import Fingerprint
internal import Model
internal import Runner
internal import ServerConnection
public import Telemetry
internal import Workload

/// A look at the host. The metrics and the API each keep their last, so that neither shortens the time of the other's rates.
struct HostMeasurement: Sendable {
  /// The API's look is renewed this often even if nobody asks, so that a first request has recent counters to compare with.
  static let standingInterval: Duration = .seconds(5)

  var statistics: HostStatistics = HostStatistics()
  var stats: HostStats = HostStats()
  var takenAt: Int64?
}

extension Client {
  /// The labels of every series of this client.
  public var metricLabels: MetricLabels {
    [
      "node_id": node.id.description, "datacenter": node.datacenter, "node_pool": node.nodePool,
      "node_class": node.nodeClass.isEmpty ? "none" : node.nodeClass,
    ]
  }

  /// The series of the node, its allocations and its hooks, without `metricLabels`.
  public func readMetrics(_ options: TelemetryOptions) async -> MetricReadings {
    var readings = MetricReadings()
    let standing: (status: NodeStatus, isIneligible: Bool) = await servers?.standing ?? (.initializing, false)
    let labels: MetricLabels = [
      "node_status": standing.status.rawValue,
      "node_scheduling_eligibility": standing.isIneligible ? "ineligible" : "eligible",
    ]
    var counts: [String: Int] = [:]
    for name in ["blocked", "migrating", "pending", "start", "running", "terminal", "complete", "failed"] {
      counts["allocations." + name] = 0
    }
    for name in ["pending", "running", "dead"] { counts["tasks." + name] = 0 }
    var held: [AllocatedResources] = []
    for runner in runners.values {
      let figures: AllocationFigures = await runner.figures(options, coreMHz: coreMHz)
      for name in figures.gauges { counts[name]? += 1 }
      if let resources = figures.resources { held.append(resources) }
      readings.all += figures.readings.all
    }
    for (name, count) in counts { readings.gauge("client." + name, count: count, labels) }
    context?.deletedTasks.add(to: &readings, options)
    if options.publishesHooks { HookMetrics.add(to: &readings) }
    guard options.publishesNode else { return readings }
    addRoom(held, labels, to: &readings)
    hostMeasurement = await measureHost(after: hostMeasurement, maximumAge: options.collectionInterval)
    add(hostMeasurement, labels, to: &readings)
    readings.addDevices(await drivers.deviceStatistics, as: "client.host.device", labels)
    await addDeviceHealth(labels, to: &readings)
    await addVolumeMetrics(labels, to: &readings)
    return readings
  }

  private func addRoom(_ held: [AllocatedResources], _ labels: MetricLabels, to readings: inout MetricReadings) {
    let tasks: [AllocatedTaskResources] = held.flatMap(\.tasks.values)
    func add(_ name: String, _ parts: [Int64], of total: Int64?, besides reserved: Int64?) {
      let used: Double = parts.reduce(0) { $0 + Double($1) }
      readings.gauge("client.allocated." + name, used, labels)
      if let total {
        readings.gauge("client.unallocated." + name, Double(total) - Double(reserved ?? 0) - used, labels)
      }
    }
    let (has, keeps) = (node.nodeResources, node.reservedResources)
    add("cpu", tasks.map(\.cpu.cpuShares), of: has?.cpu.cpuShares, besides: keeps?.cpu.cpuShares)
    add("memory", tasks.map(\.memory.memoryMB), of: has?.memory.memoryMB, besides: keeps?.memory.memoryMB)
    add("max_memory", tasks.map { max($0.memory.memoryMB, $0.memory.memoryMaxMB) }, of: nil, besides: nil)
    add("disk", held.map(\.shared.diskMB), of: has?.disk.diskMB, besides: keeps?.disk.diskMB)
  }

  /// Rates over a few milliseconds would be noise, so callers that come together share a look.
  func measureHost(after last: HostMeasurement, maximumAge: Int64) async -> HostMeasurement {
    if let then = last.takenAt, Metrics.now - then < maximumAge / 10 * 9 { return last }
    return await BlockingPool.node.run { [configuration, coreMHz] in
      var next: HostMeasurement = last
      next.stats = next.statistics.sample(configuration: configuration, coreMHz: coreMHz)
      next.takenAt = Metrics.now
      return next
    }
  }

  private func add(_ host: HostMeasurement, _ labels: MetricLabels, to readings: inout MetricReadings) {
    let memory = host.stats.memory
    for (name, bytes) in [
      "total": memory.total, "available": memory.available, "used": memory.used, "free": memory.free,
    ] {
      readings.gauge("client.host.memory." + name, count: bytes, labels)
    }
    for core in host.stats.cpu {
      let labels: MetricLabels = labels.merging(["cpu": core.cpu]) { $1 }
      for (name, value) in [
        "user": core.user, "system": core.system, "idle": core.idle, "total": core.totalPercent,
        "total_percent": core.totalPercent, "total_ticks": core.totalTicks,
      ] { readings.gauge("client.host.cpu." + name, value, labels) }
      let ticks: Double = host.statistics.busySeconds(of: core.cpu) * Double(coreMHz)
      readings.counter("client.host.cpu.total_ticks_count", ticks, labels, rate: core.totalTicks)
    }
    for disk in host.stats.diskStats {
      let labels: MetricLabels = labels.merging(["disk": disk.device]) { $1 }
      for (name, value) in [
        "size": Double(disk.size), "used": Double(disk.used), "available": Double(disk.available),
        "used_percent": disk.usedPercent, "inodes_percent": disk.inodesUsedPercent,
      ] { readings.gauge("client.host.disk." + name, value, labels) }
    }
    readings.gauge("client.uptime", count: host.stats.uptime, labels)
  }
}
