internal import Raft
internal import Replica
internal import State
internal import Telemetry

/// What the core's shell records. Only the core touches it.
struct CoreMetrics {
  var raft: RaftMetrics = RaftMetrics()
  var scheduling: SchedulingMetrics = SchedulingMetrics()
  fileprivate var entries: EntryMetrics = EntryMetrics()
  fileprivate var taken: [Measurement] = []
}

extension ServerCore {
  /// Records what the replica has measured, and what it has committed since the last call.
  func recordMetrics(committed count: Int) {
    replica.takeMeasurements(into: &metrics.taken)
    for measurement in metrics.taken { record(measurement) }
    metrics.taken.removeAll(keepingCapacity: metrics.taken.count <= 1024)
    guard count > 0 else { return }
    let (index, now) = (look { $0.applied.index }, Metrics.now)
    metrics.raft.committed(count, through: index, at: now)
    metrics.scheduling.committed(through: index, at: now)
  }

  private func record(_ measurement: Measurement) {
    let (elapsed, now) = (measurement.ended - measurement.began, measurement.ended)
    switch measurement.step {
    case .applied(let entry):
      metrics.entries.record(entry, nanoseconds: elapsed, at: now)
      // A leader checks a plan by applying it ahead of the log.
      if wasLeading, case .planResult = entry { metrics.scheduling.planCheck.record(nanoseconds: elapsed, at: now) }
    case .scheduled(let evaluation, let index):
      metrics.scheduling.scheduled(evaluation, index: index, began: measurement.began, ended: now)
    case .expiredHeartbeats: Metrics.timer("nomad.heartbeat.invalidate").record(nanoseconds: elapsed, at: now)
    }
  }

  /// Counts changes of role and of leadership. It must run before `wasLeading` follows them.
  func recordLeadership() {
    let (role, term, isMember, isLeading) = look { ($0.core.role, $0.core.term, !$0.core.wasTakenOut, $0.isLeading) }
    metrics.raft.note(role: role, term: term, isMember: isMember)
    guard isLeading != wasLeading else { return }
    if isLeading { metrics.raft.tookOver() } else { metrics.scheduling.lostLeadership() }
  }

  /// Samples how long ago this leader heard of each follower that it still reaches.
  func recordContact() {
    let now: Int64 = Metrics.now
    let timeout: UInt64 = UInt64(Self.electionWaitTimeout)
    for follower in replica.core.progress where follower.id != replica.id && follower.sinceContact < timeout {
      metrics.raft.lastContact.record(nanoseconds: Int64(follower.sinceContact), at: now)
    }
  }

  /// Copies, so that the work of a scrape is done on another thread.
  var recorded: (raft: RaftMetrics, scheduling: SchedulingMetrics) { (metrics.raft, metrics.scheduling) }
}
