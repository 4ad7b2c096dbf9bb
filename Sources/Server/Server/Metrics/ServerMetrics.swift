internal import Codec
internal import Model
internal import State
public import Telemetry

/// What a server adds to a scrape.
public struct ServerMetrics: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  let operations: OperatorEndpoints
  let dryRuns: DryRuns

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
    for (code, count) in await dryRuns.queuedJobCounts(in: state) {
      readings.gauge("nomad.queue.jobs", count: count, ["reason": code.rawValue])
    }
    await addJobs(of: state, to: &readings, includingDispatched: options.publishesDispatchedJobs)
    addNodesAndLocks(of: state, to: &readings)
    for volume in state.hostVolumes.map(\.value.value) where volume.usesBackups {
      let labels = ["namespace": volume.namespace, "volume": volume.name, "volume_id": volume.id.description]
      readings.gauge("host_volume.backup_age_seconds", volume.backupAge(at: now).seconds, labels)
    }
    // It fails on a server that has just lost the lead.
    guard let servers = try? await operations.health() else { return }
    let voters: [ServerHealth] = servers.filter(\.voter)
    readings.gauge("nomad.autopilot.healthy", servers.allSatisfy(\.healthy) ? 1 : 0)
    readings.gauge(
      "nomad.autopilot.failure_tolerance", count: max(0, voters.count { $0.healthy } - (voters.count / 2 + 1)))
  }

  private func addJobs(of state: StateReader, to readings: inout MetricReadings, includingDispatched: Bool) async {
    var counts: [JobStatus: Int] = [.pending: 0, .running: 0, .dead: 0]
    var unjudged: [StoredJob] = []
    for (key, job) in state.jobs {
      counts[job.status, default: 0] += 1
      guard includingDispatched || !job.spec.value.dispatched else { continue }

      if let health = core.jobHealth.current(key) {
        add(job, health, state.summary(ofJob: key), to: &readings)
      } else {
        unjudged.append(job)
      }
    }
    for (status, count) in counts { readings.gauge("nomad.job_status.\(status.rawValue)", count: count) }

    // It fails only if the scraper has hung up.
    let judged: [JobHealth] = (try? await dryRuns.health(of: unjudged, in: state)) ?? []
    for (job, health) in zip(unjudged, judged) { add(job, health, state.summary(ofJob: job.key), to: &readings) }
  }

  /// The series of a group follow each other and share their labels, so that the outputs format those once.
  private func add(_ job: StoredJob, _ health: JobHealth, _ summary: JobSummary?, to readings: inout MetricReadings) {
    var labels: MetricLabels = ["job": health.jobID, "namespace": health.namespace]
    labels.addParent(job.spec.value.parentID, ofJob: health.jobID)

    var withStatus: MetricLabels = labels
    withStatus["status"] = health.status.rawValue
    readings.gauge("nomad.job_health.status", 1, withStatus)

    var summaries: [String: TaskGroupSummary] = summary?.summary ?? [:]
    for group in health.groups {
      labels["task_group"] = group.name
      if let counts = summaries.removeValue(forKey: group.name) { add(counts, labels, to: &readings) }
      add(group, labels, to: &readings)
    }

    // The groups of a parent job, and removed groups, have no health.
    for (name, counts) in summaries {
      labels["task_group"] = name
      add(counts, labels, to: &readings)
    }
  }

  private func add(_ summary: TaskGroupSummary, _ labels: MetricLabels, to readings: inout MetricReadings) {
    readings.gauge("nomad.job_summary.queued", count: summary.queued, labels)
    readings.gauge("nomad.job_summary.starting", count: summary.starting, labels)
    readings.gauge("nomad.job_summary.running", count: summary.running, labels)
    readings.gauge("nomad.job_summary.complete", count: summary.complete, labels)
    readings.gauge("nomad.job_summary.failed", count: summary.failed, labels)
    readings.gauge("nomad.job_summary.lost", count: summary.lost, labels)
    readings.gauge("nomad.job_summary.unknown", count: summary.unknown, labels)
  }

  private func add(_ group: JobHealth.Group, _ labels: MetricLabels, to readings: inout MetricReadings) {
    readings.gauge("nomad.job_health.wanted", count: group.wanted, labels)
    readings.gauge("nomad.job_health.running", count: group.running, labels)
    readings.gauge("nomad.job_health.passing", count: group.passing, labels)
    if group.waitReason.isZero { return }

    var withReason: MetricLabels = labels
    withReason["reason"] = group.waitReason.rawValue
    readings.gauge("nomad.job_health.waiting", 1, withReason)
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
