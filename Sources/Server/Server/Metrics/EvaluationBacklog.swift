internal import Codec
internal import Model
internal import State
internal import Telemetry

/// The evaluations that are not done, in the terms of Nomad's broker and its blocked evaluations.
struct EvaluationBacklog {
  /// CPU and memory that could not be placed.
  private struct Shortage {
    var cpu: Double = 0
    var memory: Double = 0

    static func += (left: inout Shortage, right: Shortage) {
      left.cpu += right.cpu
      left.memory += right.memory
    }
  }

  /// By type: those whose plan is on its way. The committed state still has them as pending.
  let unacknowledged: [String: Int]
  private var byStatus: [EvaluationStatus: Int] = [:]
  /// By type: the jobs that have one which could be scheduled now.
  private var ready: [String: Set<JobKey>] = [:]
  /// Those that wait behind another of the same job.
  private var pending: Int = 0
  /// Those that wait for a time.
  private var waiting: [JobKey: [Identifier: Timestamp]] = [:]
  private var escaped: Int = 0
  private var shortageByJob: [JobKey: Shortage] = [:]
  private var shortageByNodes: [MetricLabels: Shortage] = [:]
  private var now: Timestamp = .zeroValue

  /// Empty, as on a follower.
  init(unacknowledged: [String: Int]) { self.unacknowledged = unacknowledged }

  mutating func count(_ state: StateReader, now: Timestamp) {
    self.now = now
    byStatus = [.pending: 0, .blocked: 0, .complete: 0, .failed: 0, .canceled: 0]
    for (id, row) in state.evaluations {
      byStatus[row.value.status, default: 0] += 1
      guard row.value.status == .pending || row.value.status == .blocked else { continue }
      let (evaluation, job) = (row.value, JobKey(row.value.namespace, row.value.jobID))
      if evaluation.status == .blocked {
        countBlocked(evaluation, of: job, state)
      } else if let until = evaluation.waitUntil, until > now {
        waiting[job, default: [:]][id] = until
      } else if !ready[evaluation.type, default: []].insert(job).inserted {
        pending += 1
      }
    }
  }

  /// Like Nomad, it counts the whole shortage for each datacenter and node class that could take it.
  private mutating func countBlocked(_ evaluation: Evaluation, of job: JobKey, _ state: StateReader) {
    if evaluation.escapedComputedClass { escaped += 1 }
    let pool: String = state.job(job)?.spec.value.nodePool ?? "default"
    for failure in evaluation.failedTGAllocs.values {
      let instances = Double(failure.coalescedFailures) + 1
      var shortage = Shortage()
      for task in failure.resourcesExhausted.values {
        shortage += Shortage(cpu: Double(task.cpu ?? 0) * instances, memory: Double(task.memoryMB ?? 0) * instances)
      }
      shortageByJob[job, default: Shortage()] += shortage
      for datacenter in failure.nodesAvailable.keys {
        for nodeClass in failure.classExhausted.isEmpty ? [""] : Array(failure.classExhausted.keys) {
          let labels: MetricLabels = ["datacenter": datacenter, "node_class": nodeClass, "node_pool": pool]
          shortageByNodes[labels, default: Shortage()] += shortage
        }
      }
    }
  }

  func add(to readings: inout MetricReadings, _ state: StateReader) {
    var totalReady: Int = 0
    for type in ["service", "batch", "system", "sysbatch"] {
      let (started, jobs) = (unacknowledged[type] ?? 0, ready[type]?.count ?? 0)
      totalReady += max(jobs - started, 0)
      readings.gauge("nomad.broker.\(type)_ready", count: max(jobs - started, 0))
      readings.gauge("nomad.broker.\(type)_unacked", count: started)
    }
    let plans: Int = unacknowledged.values.reduce(0, +)
    readings.gauge("nomad.broker.total_ready", count: totalReady)
    readings.gauge("nomad.broker.total_unacked", count: plans)
    readings.gauge("nomad.broker.total_pending", count: pending)
    readings.gauge("nomad.broker.total_waiting", count: waiting.values.reduce(0) { $0 + $1.count })
    readings.gauge("nomad.plan.queue_depth", count: plans)
    readings.gauge("nomad.blocked_evals.total_blocked", count: byStatus[.blocked] ?? 0)
    readings.gauge("nomad.blocked_evals.total_escaped", count: escaped)
    for (status, count) in byStatus { readings.gauge("nomad.evaluations", count: count, ["status": status.rawValue]) }
    for (labels, shortage) in shortageByNodes {
      readings.gauge("nomad.blocked_evals.cpu", shortage.cpu, labels)
      readings.gauge("nomad.blocked_evals.memory", shortage.memory, labels)
    }
    for (job, shortage) in shortageByJob {
      readings.gauge("nomad.blocked_evals.job.cpu", shortage.cpu, ["job": job.id, "namespace": job.namespace])
      readings.gauge("nomad.blocked_evals.job.memory", shortage.memory, ["job": job.id, "namespace": job.namespace])
    }
    for (job, times) in waiting { addDelays(of: job, until: times, to: &readings, state) }
  }

  /// The seconds until a job's next delayed evaluation, and the failed allocations that wait for one.
  private func addDelays(
    of job: JobKey, until times: [Identifier: Timestamp], to readings: inout MetricReadings, _ state: StateReader
  ) {
    var labels: MetricLabels = ["job": job.id, "namespace": job.namespace]
    readings.gauge("nomad.broker.eval_waiting", Double(((times.values.min() ?? now) - now).count) / 1e9, labels)
    for allocation in state.allocations(ofJob: job).lazy.map(\.value) where allocation.clientStatus == .failed {
      guard let until = times[allocation.followupEvalID] else { continue }
      labels["alloc_id"] = allocation.id.description
      labels["task_group"] = allocation.groupName
      labels["followup_eval_id"] = allocation.followupEvalID.description
      let (attempted, limit) = (
        allocation.rescheduleTracker?.events.count, allocation.group?.reschedulePolicy?.attempts
      )
      readings.gauge("scheduler.allocs.reschedule.attempted", count: attempted ?? 0, labels)
      readings.gauge("scheduler.allocs.reschedule.limit", count: limit ?? 0, labels)
      readings.gauge("scheduler.allocs.reschedule.wait_until", count: until.nanoseconds / 1_000_000_000, labels)
    }
  }
}
