internal import Codec
internal import Explain
internal import HTTP
internal import Log
internal import Model
internal import Notifier
internal import Scheduler
internal import State

/// Reads from the state how jobs, deployments, periodic runs, nodes, devices and backups are doing. It judges no health of its own.
struct ClusterSurvey {
  let state: StateReader
  let now: Timestamp
  let judge: (StoredJob) -> JobHealth

  /// An older failure is no news, as when a webhook is added to a cluster with a history.
  private static let newsFor: Nanoseconds = .hours(1)

  var observations: [Observation] {
    let nodes: [Node] = state.nodes.map(\.value.value)
    var all: [Observation] = nodes.map(observe)
    all += nodes.flatMap(devices)
    all += state.jobs.compactMap { observe($0.value) }
    all += state.deployments.compactMap { observe($0.value.value) }
    all += state.hostVolumes.compactMap { observeBackups(of: $0.value.value) }
    return all
  }

  // MARK: jobs

  private func observe(_ stored: StoredJob) -> Observation? {
    let job: Job = stored.spec.value
    if let parent = job.parentKey, !job.launchesChildren { return failedRun(stored, of: parent) }
    let isService: Bool = job.type != .batch && job.type != .sysbatch
    guard isService || job.isPeriodic else { return nil }

    let health: JobHealth = judge(stored)
    let condition: Observation.Condition =
      switch health.status {
      case .blocked: .problem
      // Each failed run of a periodic job is told by itself.
      case .failing, .degraded, .failed: isService || isStillTrying(health) ? .problem : .undecided
      case .starting, .deploying: .undecided
      case .healthy, .running, .active, .complete, .stopped, .scaledToZero: .fine
      }
    return Observation(
      .job, id: "\(stored.key.namespace)/\(stored.key.id)", condition,
      summary: "Job \(Self.title(stored.key)) is \(health.status.rawValue)",
      cause: condition == .problem ? cause(of: health) : "", namespace: stored.key.namespace, name: stored.key.id,
      page: Self.page(stored.key))
  }

  private func failedRun(_ run: StoredJob, of parent: JobKey) -> Observation? {
    guard run.status == .dead, state.job(parent)?.spec.value.isPeriodic == true else { return nil }
    let submitted: Timestamp = .init(nanoseconds: run.spec.value.submitTime ?? 0)
    let ended: Timestamp = state.allocations(ofJob: run.key).map(\.value.modifyTime).max() ?? submitted
    guard isNews(ended), case let health = judge(run), health.status == .failed else { return nil }

    return Observation(
      .periodic, id: "\(run.key.namespace)/\(run.key.id)", .failure,
      summary: "A run of periodic job \(Self.title(parent)) has failed", cause: cause(of: health),
      namespace: parent.namespace, name: parent.id, page: Self.page(run.key))
  }

  /// Whether the launch that a periodic job's health is about goes on. It may never end, and so never be told as a failed run.
  private func isStillTrying(_ health: JobHealth) -> Bool {
    guard let allocation = state.allocation(health.allocID)?.value, state.job(allocation.jobKey)?.status != .dead else {
      return false
    }

    let hasEnded: Bool = allocation.isTerminal || allocation.taskStates.values.contains(where: \.failed)
    return !hasEnded || !["", .notRescheduled, .evaluation].contains(health.waitReason)
  }

  private func cause(of health: JobHealth) -> String {
    let reason: String = URLCredentials.redacted(in: health.reasonWithoutOutput)
    guard !health.allocID.isNone, health.wanted > 0 else { return reason }

    return "\(reason); \(health.passing) of \(health.wanted) allocations are healthy"
  }

  private func observe(_ deployment: Deployment) -> Observation? {
    guard deployment.status == .failed, isNews(Timestamp(nanoseconds: deployment.modifyTime)) else { return nil }

    let job: JobKey = .init(deployment.namespace, deployment.jobID)
    let rollback: String = deployment.rollbackTarget.map { ", and is rolled back to version \($0)" } ?? ""
    return Observation(
      .deployment, id: deployment.id.description, .failure,
      summary: "The deployment of version \(deployment.jobVersion) of job \(Self.title(job)) has failed\(rollback)",
      cause: URLCredentials.redacted(in: deployment.failures.first?.reason ?? deployment.statusDescription),
      namespace: job.namespace, name: job.id, page: Self.page(job))
  }

  private func isNews(_ time: Timestamp) -> Bool { now - time < Self.newsFor }

  private static func title(_ job: JobKey) -> String {
    "\"\(job.id)\"" + (job.namespace == "default" ? "" : " in namespace \"\(job.namespace)\"")
  }

  private static func page(_ job: JobKey) -> String {
    "jobs/\(percentEncoded(job.id))@\(percentEncoded(job.namespace))"
  }

  // MARK: volumes

  private func observeBackups(of volume: DynamicHostVolume) -> Observation? {
    guard volume.usesBackups else { return nil }

    let isLate = volume.isBackupLate(at: now)
    let last = volume.newestBackup.map { "the last is from \($0.time)" } ?? "it has none outside its own node"
    return Observation(
      .backup, id: volume.id.description, isLate ? .problem : .fine,
      summary:
        "The backup of volume \(Self.title(JobKey(volume.namespace, volume.name))) is \(isLate ? "late" : "on time")",
      cause: isLate ? [last, volume.transferProblem].filter { !$0.isEmpty }.joined(separator: "; ") : "",
      namespace: volume.namespace, name: volume.name,
      page: "storage/volumes/dynamic/\(volume.id)@\(percentEncoded(volume.namespace))")
  }

  // MARK: nodes

  private func observe(_ node: Node) -> Observation {
    let isHeard: Bool = state.contact(withNode: node.id) == .heard
    // Whoever has drained a node may switch it off.
    let isRetired: Bool = node.schedulingEligibility == .ineligible && node.lastDrain?.status == .complete
    let absence: Observation.Condition = isRetired ? .undecided : .problem
    return Observation(
      .node, id: node.id.description, isHeard ? .fine : absence,
      summary: "Node \"\(node.name)\" is \(isHeard ? "ready" : "lost")",
      cause: isHeard ? "" : "it has missed its heartbeats", name: node.name, page: "clients/\(node.id)")
  }

  private func devices(of node: Node) -> [Observation] {
    // What a lost node has last said of its devices may not hold any more.
    let isKnown: Bool = state.contact(withNode: node.id) == .heard
    return (node.nodeResources?.devices ?? []).flatMap { group in
      group.instances.map { device in
        let condition: Observation.Condition = device.healthy ? .fine : .problem
        let title: String = "Device \(group.vendor)/\(group.type) \"\(device.id)\" of node \"\(node.name)\""
        return Observation(
          .device, id: "\(node.id)/\(device.id)", isKnown ? condition : .undecided,
          summary: "\(title) is \(device.healthy ? "healthy" : "out of service")",
          cause: device.healthy ? "" : device.healthDescription, name: node.name, page: "clients/\(node.id)")
      }
    }
  }
}
