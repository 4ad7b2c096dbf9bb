internal import Locks
package import Telemetry

/// How often a task has started, restarted and ended under this agent.
final class TaskCounters: Sendable {
  let running: CounterMetric = CounterMetric()
  let restart: CounterMetric = CounterMetric()
  let complete: CounterMetric = CounterMetric()
  let failed: CounterMetric = CounterMetric()
  let oomKilled: CounterMetric = CounterMetric()

  func add(to readings: inout MetricReadings, _ labels: MetricLabels) {
    readings.add("client.allocs.running", running, labels)
    readings.add("client.allocs.restart", restart, labels)
    readings.add("client.allocs.complete", complete, labels)
    readings.add("client.allocs.failed", failed, labels)
    readings.add("client.allocs.oom_killed", oomKilled, labels)
  }
}

/// What the series of a task are labelled with.
struct TaskLabels: Sendable {
  let own: MetricLabels
  let meta: [String: String]

  /// Names that the outputs set, and that `meta` must not.
  private static let reserved: Set<String> = ["host", "node_id", "datacenter", "node_class", "node_pool"]

  /// - Parameter keys: `TelemetryOptions.metaKeys`.
  func including(meta keys: [String]?) -> MetricLabels {
    guard let keys else { return own }
    var labels: MetricLabels = own
    for (key, value) in meta.sorted(by: { $0.key < $1.key }) where keys.isEmpty || keys.contains(key) {
      let name: String = PrometheusText.identifier(key)
      if labels[name] == nil, !Self.reserved.contains(name), !name.hasPrefix("__") { labels[name] = value }
    }
    return labels
  }
}

/// The counters of allocations that were deleted. A busy node deletes one that failed before the next scrape.
package final class DeletedTasks: Sendable {
  private typealias Entry = (deletedAt: Int64, labels: TaskLabels, counters: TaskCounters)

  private static let limit: Int = 1000

  /// Oldest first.
  private let entries: Mutex<[Entry]> = Mutex([])

  func keep(_ counters: TaskCounters, _ labels: TaskLabels) {
    entries.withLock { entries in
      Self.removeOld(&entries)
      if entries.count >= Self.limit { entries.removeFirst(Self.limit / 10) }
      entries.append((Metrics.now, labels, counters))
    }
  }

  package func add(to readings: inout MetricReadings, _ options: TelemetryOptions) {
    let kept: [Entry] = entries.withLock { entries in
      Self.removeOld(&entries)
      return entries
    }
    for entry in kept { entry.counters.add(to: &readings, entry.labels.including(meta: options.metaKeys)) }
  }

  private static func removeOld(_ entries: inout [Entry]) {
    let now: Int64 = Metrics.now
    entries.removeFirst(entries.firstIndex { now - $0.deletedAt <= Aggregation.retention } ?? entries.count)
  }
}

/// The times and outcomes of the hooks' `prerun`.
package final class HookMetrics: Sendable {
  private struct Key: Hashable {
    let isOfTask: Bool
    let hook: String
    let namespace: String
  }

  private static let family: MetricFamily<Key, HookMetrics> = MetricFamily(limit: 4000) { HookMetrics() }

  private let elapsed: TimerMetric = TimerMetric()
  private let succeeded: CounterMetric = CounterMetric()
  private let failed: CounterMetric = CounterMetric()

  /// A hook that was cancelled has not failed.
  static func record(_ hook: String, isOfTask: Bool, namespace: String, since began: Int64, hasFailed: Bool) {
    if hasFailed, Task.isCancelled { return }
    let now: Int64 = Metrics.now
    let metrics: HookMetrics = family.member(Key(isOfTask: isOfTask, hook: hook, namespace: namespace), at: now)
    metrics.elapsed.record(nanoseconds: now - began, at: now)
    (hasFailed ? metrics.failed : metrics.succeeded).add(at: now)
  }

  package static func add(to readings: inout MetricReadings) {
    for (key, metrics) in family.members() {
      let name: String = key?.isOfTask == false ? "client.alloc_hook.prerun" : "client.task_hook.prestart"
      let labels: MetricLabels = key.map { ["hook_name": $0.hook, "namespace": $0.namespace] } ?? [:]
      readings.add(name + ".elapsed", metrics.elapsed, labels)
      readings.add(name + ".success", metrics.succeeded, labels)
      readings.add(name + ".failed", metrics.failed, labels)
    }
  }
}
