internal import Codec
internal import Explain
internal import Model
internal import State
public import Telemetry

/// What a server adds to a scrape.
public struct ServerMetrics: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  let operations: OperatorEndpoints

  /// Adds this server's series. Those about the whole cluster come from the leader alone, so that sums over servers are right.
  public func addMetrics(to readings: inout MetricReadings, _ options: TelemetryOptions) async {
    let (raft, scheduling) = await core.recorded
    let (status, state) = (raftStatus, reader)
    raft.add(to: &readings, status)
    scheduling.add(to: &readings)
    readings.gauge("nomad.raft.applied_index", count: state.index)
    readings.gauge("state.snapshotIndex", count: state.index)
    var backlog = EvaluationBacklog(unacknowledged: scheduling.unacknowledged)
    if status.isLeading { backlog.count(state, now: now) }
    backlog.add(to: &readings, state)
    let expected: Int = status.isLeading ? state.nodes.count { $0.1.value.status != .down } : 0
    readings.gauge("nomad.heartbeat.active", count: expected)
    guard status.isLeading else { return }
    let waits: WaitReport = .init(await core.dryRun)
    for (code, count) in waits.jobCounts { readings.gauge("nomad.queue.jobs", count: count, ["reason": code.rawValue]) }
    addJobs(of: state, waits, to: &readings, includingDispatched: options.publishesDispatchedJobs)
    addNodesAndLocks(of: state, to: &readings)
    // It fails on a server that has just lost the lead.
    guard let servers = try? await operations.health() else { return }
    let voters: [ServerHealth] = servers.filter(\.voter)
    readings.gauge("nomad.autopilot.healthy", servers.allSatisfy(\.healthy) ? 1 : 0)
    readings.gauge(
      "nomad.autopilot.failure_tolerance", count: max(0, voters.count { $0.healthy } - (voters.count / 2 + 1)))
  }

  private func addJobs(
    of state: StateReader, _ waits: WaitReport, to readings: inout MetricReadings, includingDispatched: Bool
  ) {
    var counts: [JobStatus: Int] = [.pending: 0, .running: 0, .dead: 0]
    for (key, job) in state.jobs {
      counts[job.status, default: 0] += 1
      var labels: MetricLabels = ["job": key.id, "namespace": key.namespace]
      labels.addParent(job.spec.value.parentID, ofJob: key.id)
      guard includingDispatched || labels["dispatch_id"] == nil else { continue }
      addHealth(core.jobHealth.current(key) ?? JobHealth(of: job, in: state, waits: waits), to: &readings, labels)
      for (group, summary) in state.summary(ofJob: key)?.summary ?? [:] {
        labels["task_group"] = group
        readings.gauge("nomad.job_summary.queued", count: summary.queued, labels)
        readings.gauge("nomad.job_summary.starting", count: summary.starting, labels)
        readings.gauge("nomad.job_summary.running", count: summary.running, labels)
        readings.gauge("nomad.job_summary.complete", count: summary.complete, labels)
        readings.gauge("nomad.job_summary.failed", count: summary.failed, labels)
        readings.gauge("nomad.job_summary.lost", count: summary.lost, labels)
        readings.gauge("nomad.job_summary.unknown", count: summary.unknown, labels)
      }
    }
    for (status, count) in counts { readings.gauge("nomad.job_status.\(status.rawValue)", count: count) }
  }

  private func addHealth(_ health: JobHealth, to readings: inout MetricReadings, _ job: MetricLabels) {
    var labels: MetricLabels = job
    labels["status"] = health.status.rawValue
    readings.gauge("nomad.job_health.status", 1, labels)
    labels = job
    for group in health.groups {
      labels["task_group"] = group.name
      readings.gauge("nomad.job_health.wanted", count: group.wanted, labels)
      readings.gauge("nomad.job_health.running", count: group.running, labels)
      readings.gauge("nomad.job_health.passing", count: group.passing, labels)
      if group.waitReason.isZero { continue }

      var withReason: MetricLabels = labels
      withReason["reason"] = group.waitReason.rawValue
      readings.gauge("nomad.job_health.waiting", 1, withReason)
    }
  }

  private func addNodesAndLocks(of state: StateReader, to readings: inout MetricReadings) {
    var nodes: [NodeStatus: Int] = [.ready: 0, .down: 0, .disconnected: 0, .initializing: 0]
    for (_, node) in state.nodes { nodes[node.value.status, default: 0] += 1 }
    for (status, count) in nodes { readings.gauge("nomad.nodes", count: count, ["status": status.rawValue]) }
    let now: Timestamp = now
    let locks: [StoredLock] = state.variables.compactMap { $0.1.value.lock }.filter { $0.isClosed(at: now) }
    let held: Int = locks.count { $0.isHeld(at: now) }
    readings.gauge("variables.locks.ttl_timer.num", count: held)
    readings.gauge("variables.locks.delay_timer.num", count: locks.count - held)
  }
}
