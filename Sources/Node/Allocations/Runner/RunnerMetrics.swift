internal import Codec
internal import Devices
internal import DriverManagement
internal import Drivers
internal import Isolation
internal import Lifecycle
package import Model
package import Telemetry
internal import Workload

/// What a runner keeps for the metrics.
struct RunnerMetrics {
  /// Why an allocation has not begun, by the name of its gauge.
  enum Wait: String {
    case blocked, migrating
  }

  struct Usage {
    let sample: UsageSample
    let rates: ResourceUsage
    let kernelPeak: UInt64
  }

  var wait: Wait?
  fileprivate var counters: [String: TaskCounters] = [:]
  /// Apart from those of the API, whose callers would shorten the time that rates are taken over.
  fileprivate var usage: [String: Usage] = [:]
}

/// What an allocation adds to its node's gauges.
package struct AllocationFigures: Sendable {
  /// The gauges that count it, and those that count each of its tasks.
  package var gauges: [String] = []
  /// Nil once it has ended.
  package var resources: AllocatedResources?
  /// The series of its tasks.
  package var readings: MetricReadings = MetricReadings()
}

extension AllocationRunner {
  typealias TaskStanding = (isRunning: Bool, isDead: Bool, restarts: Int)

  /// In the order of the tasks.
  var taskStandings: [TaskStanding] {
    machine.order.map { name in
      machine.members[name].map { ($0.machine.isRunning, $0.machine.isDead, Int(clamping: $0.machine.state.restarts)) }
        ?? (false, false, 0)
    }
  }

  /// Counts what a step of the machine has changed.
  func countChanges(from before: [TaskStanding], by input: AllocationMachine.Input) {
    for (name, (old, new)) in zip(machine.order, zip(before, taskStandings)) where old != new {
      let counters: TaskCounters = counters(of: name)
      if new.isRunning, !old.isRunning { counters.running.add() }
      counters.restart.add(new.restarts - old.restarts)
      if new.isDead, !old.isDead {
        (machine.members[name]?.machine.hasFailed == true ? counters.failed : counters.complete).add()
      }
      switch input {
      case .task(name, .exited(let outcome)), .task(name, .recovered(.exited(let outcome), _)):
        if outcome.outOfMemory { counters.oomKilled.add() }
      default: break
      }
    }
  }

  /// Lets the counters outlive the allocation.
  func keepCounters() {
    for (name, counters) in metrics.counters { context.deletedTasks.keep(counters, labels(of: name)) }
  }

  /// Runs a hook's `prerun` and records how that went.
  func measuring(_ hook: any Hook, isOfTask: Bool, _ prerun: () async throws(HookFailure) -> Void)
    async throws(HookFailure)
  {
    let (began, name, namespace) = (Metrics.now, hook.name, allocation.namespace)
    var hasFailed: Bool = true
    defer { HookMetrics.record(name, isOfTask: isOfTask, namespace: namespace, since: began, hasFailed: hasFailed) }
    try await prerun()
    hasFailed = false
  }

  package func figures(_ options: TelemetryOptions, coreMHz: Int) async -> AllocationFigures {
    var figures = AllocationFigures()
    let status: AllocationClientStatus = machine.status.status
    switch status {
    case .pending, .running:
      if !machine.isStandby { figures.resources = allocation.allocatedResources }
      figures.gauges = ["allocations." + (status == .pending ? metrics.wait?.rawValue ?? "pending" : "running")]
      let phases: [TaskMachine.Phase] = machine.members.values.map(\.machine.phase)
      if status == .pending, phases.contains(.settingUp) || phases.contains(.starting) {
        figures.gauges.append("allocations.start")
      }
    default: figures.gauges = ["allocations.terminal", "allocations." + status.rawValue]
    }
    if options.publishesAllocations { addDiskUse(to: &figures.readings, options) }
    figures.gauges += machine.members.values.map { "tasks." + $0.machine.state.state.rawValue }
    for name in machine.order {
      let labels: MetricLabels = labels(of: name).including(meta: options.metaKeys)
      counters(of: name).add(to: &figures.readings, labels)
      guard options.publishesAllocations,
        let usage = await measure(
          name, after: metrics.usage[name], maximumAge: options.collectionInterval, coreMHz: coreMHz)
      else { continue }
      metrics.usage[name] = usage
      add(usage, of: name, coreMHz: coreMHz, labels, to: &figures.readings)
      let held: [AllocatedDeviceResource] = plan.devices(of: name)
      if held.isEmpty { continue }
      let devices: [JSONValue] = NodeDevices.statistics(await context.devices.statistics(), of: held)
      figures.readings.addDevices(devices, as: "client.allocs.device", labels)
    }
    return figures
  }

  private func counters(of name: String) -> TaskCounters {
    if let known = metrics.counters[name] { return known }
    let made = TaskCounters()
    metrics.counters[name] = made
    return made
  }

  private func addDiskUse(to readings: inout MetricReadings, _ options: TelemetryOptions) {
    guard let diskUse, !machine.finished else { return }
    let labels: MetricLabels = labels(of: nil).including(meta: options.metaKeys)
    readings.gauge("client.allocs.disk.usage", count: diskUse.bytes, labels)
    readings.gauge("client.allocs.disk.allocated", count: diskLimit, labels)
    readings.gauge("client.allocs.disk.exceeded", exceedsDisk ? 1 : 0, labels)
  }

  /// - Parameter name: of a task; nil for the whole allocation.
  private func labels(of name: String?) -> TaskLabels {
    var labels: MetricLabels = [
      "alloc_id": id.description, "job": plan.job.name ?? allocation.jobID, "namespace": allocation.namespace,
      "task_group": allocation.taskGroup,
    ]
    if let name { labels["task"] = name }
    labels.addParent(plan.job.parentID, ofJob: allocation.jobID)
    let meta: [String: String] = plan.job.meta.merging(plan.group.meta) { $1 }.merging(name.flatMap(task)?.meta ?? [:])
    { $1 }
    return TaskLabels(own: labels, meta: meta)
  }

  /// Nil for a task that does not run, or ends while it is asked.
  /// - Parameter earlier: the caller's last measurement, which rates begin at. It is returned again while it is young enough.
  func measure(_ name: String, after earlier: RunnerMetrics.Usage?, maximumAge: Int64, coreMHz: Int) async
    -> RunnerMetrics.Usage?
  {
    guard let handle = handles[name], let driver = driver(of: name), machine.members[name]?.machine.isRunning == true
    else { return nil }
    let last: RunnerMetrics.Usage? = earlier.flatMap { $0.sample.id == handle.id ? $0 : nil }
    if let last, (Moment.now.steady - last.sample.at).count < maximumAge / 10 * 9 { return last }
    guard let statistics = try? await driver.stats(handle) else { return nil }
    let sample = UsageSample(id: handle.id, at: Moment.now.steady, statistics: statistics)
    return RunnerMetrics.Usage(
      sample: sample, rates: sample.usage(since: last?.sample, startedAt: handle.startedAt, coreMHz: coreMHz),
      kernelPeak: max(last?.kernelPeak ?? 0, statistics.memoryKernelBytes))
  }

  private func add(
    _ usage: RunnerMetrics.Usage, of task: String, coreMHz: Int, _ labels: MetricLabels,
    to readings: inout MetricReadings
  ) {
    let (cpu, memory) = (usage.rates.cpuStats ?? CpuStats(), usage.rates.memoryStats ?? MemoryStats())
    let held: AllocatedTaskResources = allocation.allocatedResources?.tasks[task] ?? AllocatedTaskResources()
    let megabyte: Double = 1024 * 1024
    for (name, value) in [
      "cpu.allocated": Double(held.cpu.cpuShares), "cpu.total_percent": cpu.percent, "cpu.total_ticks": cpu.totalTicks,
      "cpu.user": cpu.userMode, "cpu.system": cpu.systemMode, "cpu.throttled_periods": Double(cpu.throttledPeriods),
      "cpu.throttled_time": Double(cpu.throttledTime), "memory.allocated": Double(held.memory.memoryMB) * megabyte,
    ] as KeyValuePairs<String, Double> { readings.gauge("client.allocs." + name, value, labels) }
    for (name, bytes) in [
      "usage": memory.usage, "max_usage": memory.maxUsage, "rss": memory.rss, "cache": memory.cache,
      "swap": memory.swap, "kernel_usage": memory.kernelUsage, "kernel_max_usage": usage.kernelPeak,
    ] as KeyValuePairs<String, UInt64> { readings.gauge("client.allocs.memory." + name, count: bytes, labels) }
    if held.memory.memoryMaxMB > 0 {
      readings.gauge("client.allocs.memory.max_allocated", Double(held.memory.memoryMaxMB) * megabyte, labels)
    }
    for cause in PressureStats.Cause.allCases {
      guard let pressure = usage.rates.pressure[cause.rawValue] else { continue }
      let name = "client.allocs.pressure.\(cause.rawValue)_seconds"
      readings.counter(name, Double(pressure.time) / 1e9, labels, rate: pressure.percent / 100)
    }
    let seconds: Double = Double(usage.sample.statistics.cpuNanoseconds) / 1e9
    readings.counter("client.allocs.cpu.total_ticks_count", seconds * Double(coreMHz), labels, rate: cpu.totalTicks)
  }
}
