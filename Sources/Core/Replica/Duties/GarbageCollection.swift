internal import Codec
internal import Model
internal import Scheduler
internal import State

/// Finds what nobody asks for any more: ended evaluations with their allocations, dead jobs, old deployments, nodes that
/// are gone.
struct GarbageCollection {
  private let configuration: DutyConfiguration
  private(set) var nextDeadline: Timestamp?
  private(set) var isForced = false

  init(_ configuration: DutyConfiguration) { self.configuration = configuration }

  mutating func begin(now: Timestamp) { nextDeadline = now + configuration.gcInterval }

  mutating func shift(by step: Nanoseconds) { nextDeadline = nextDeadline.map { $0 + step } }

  /// The next round takes everything, whatever its age.
  mutating func force() { isForced = true }

  /// The entry that removes expired tokens in a round that is due; nil when none is, or when there are none.
  func expiredTokens(_ state: StateReader, now: Timestamp) -> ACLChange? {
    guard isForced || (nextDeadline.map { $0 <= now } ?? false) else { return nil }
    let limit: Timestamp = isForced ? now : now + (.zero - configuration.aclTokenGCThreshold)
    guard state.hasTokens(expiredBefore: limit) else { return nil }
    var change = ACLChange()
    change.expiredBefore = limit
    return change
  }

  /// The entry of a round that is due; nil when none is, or when there is nothing to remove.
  mutating func next(_ state: StateReader, now: Timestamp) -> Reaping? {
    guard isForced || (nextDeadline.map { $0 <= now } ?? false) else { return nil }
    let force = isForced
    isForced = false
    nextDeadline = now + configuration.gcInterval
    var reaping = Reaping()
    let evidence: Evidence = .init(in: state)
    collectEvaluations(state, now, force, evidence, &reaping)
    collectDeployments(state, now, force, evidence, &reaping)
    collectJobs(state, now, force, evidence, &reaping)
    collectNodes(state, now, force, evidence, &reaping)
    collectCSIPlugins(state, now, force, &reaping)
    let isEmpty =
      reaping.evaluations.isEmpty && reaping.allocations.isEmpty && reaping.deployments.isEmpty && reaping.jobs.isEmpty
      && reaping.nodes.isEmpty && reaping.csiPlugins.isEmpty
    return isEmpty ? nil : reaping
  }

  /// An evaluation goes when it has ended and all its allocations have, and nothing may be rescheduled from them.
  private func collectEvaluations(
    _ state: StateReader, _ now: Timestamp, _ force: Bool, _ evidence: Evidence, _ reaping: inout Reaping
  ) {
    for (id, record) in state.evaluations {
      let evaluation = record.value
      guard !evaluation.isOpen else { continue }
      let isBatch = evaluation.type == JobType.batch.rawValue || evaluation.type == JobType.sysbatch.rawValue
      let threshold = isBatch ? configuration.batchEvalGCThreshold : configuration.evalGCThreshold
      guard force || Timestamp(nanoseconds: evaluation.modifyTime) + threshold <= now else { continue }
      if evidence.includes(evaluation) { continue }

      let allocations = state.allocations(ofEvaluation: id).map(\.value)
      let unneeded = allocations.filter { $0.isClientTerminal && !$0.retainsDisk && !evidence.includes($0) }
      if unneeded.count == allocations.count {
        reaping.evaluations.append(id)
        reaping.allocations += unneeded.map(\.id)
      } else {
        // One evaluation places a system job on all nodes, and lasts as long as the last of them.
        let orphans = unneeded.filter { $0.job.value.type == .system && state.node($0.nodeID) == nil }
        reaping.allocations += orphans.map(\.id)
      }
    }
  }

  private func collectDeployments(
    _ state: StateReader, _ now: Timestamp, _ force: Bool, _ evidence: Evidence, _ reaping: inout Reaping
  ) {

    for (id, record) in state.deployments {
      let deployment = record.value
      guard !deployment.isActive else { continue }
      guard force || Timestamp(nanoseconds: deployment.modifyTime) + configuration.deploymentGCThreshold <= now else {
        continue
      }
      if evidence.includes(deployment) { continue }
      if let job = state.job(JobKey(deployment.namespace, deployment.jobID)), !job.isStopped {
        // It says why the version that runs is a rollback.
        if !force, deployment.wasRolledBack, job.spec.value.version == deployment.jobVersion &+ 1 { continue }
      }
      if state.allocations(ofDeployment: id).contains(where: { !$0.value.isTerminal }) { continue }
      reaping.deployments.append(id)
    }
  }

  private func collectJobs(
    _ state: StateReader, _ now: Timestamp, _ force: Bool, _ evidence: Evidence, _ reaping: inout Reaping
  ) {
    let goingEvaluations = Set(reaping.evaluations)
    let goingAllocations = Set(reaping.allocations)
    for (key, job) in state.jobs {
      let type = job.spec.value.type
      guard job.status == .dead, job.isStopped || type == .batch || type == .sysbatch else { continue }
      if evidence.includes(key) || job.versions.contains(where: { $0.tag != nil }) { continue }

      // Its claims would end with it, and its instances would start on each other's volumes when it is run again.
      if type == .service, !state.hostVolumeClaims(of: key).isEmpty { continue }

      // Batch work that has failed resumes from its disk when it is run again.
      if state.disks(ofJob: key).contains(where: state.isKeptIdle) { continue }

      let evaluations = state.evaluations(ofJob: key)
      let allocations = state.allocations(ofJob: key)
      // It has been dead since its last allocation ended; evaluations that find nothing to do come later, too.
      let end =
        allocations.map(\.value.modifyTime.nanoseconds).max() ?? evaluations.map(\.value.modifyTime).max() ?? 0
      let submitted: Timestamp = .init(nanoseconds: job.spec.value.submitTime ?? 0)
      let age = now.nanoseconds - (submitted.isAhead(of: now) ? end : max(end, submitted.nanoseconds))
      guard force || age >= configuration.jobGCThreshold.count else { continue }
      if !force, isLastFailedLaunch(job, state) { continue }
      if isNeededBySweep(job, age: age, state) { continue }
      if job.isStopped, !job.spec.value.isRowOfSweep {
        guard evaluations.allSatisfy({ goingEvaluations.contains($0.value.id) }),
          allocations.allSatisfy({ goingAllocations.contains($0.value.id) })
        else { continue }
      } else {
        // A finished batch job goes as a whole: job, evaluations and allocations.
        guard evaluations.allSatisfy({ !$0.value.isOpen }), allocations.allSatisfy({ $0.value.isClientTerminal }) else {
          continue
        }
        reaping.evaluations += evaluations.map(\.value.id).filter { !goingEvaluations.contains($0) }
        reaping.allocations += allocations.map(\.value.id).filter { !goingAllocations.contains($0) }
      }
      var name = JobName()
      name.namespace = key.namespace
      name.id = key.id
      reaping.jobs.append(name)
    }
  }

  /// Repeating a sweep would run the row again. A forced collection spares it too: operators run those on a schedule, and
  /// nothing tells an interrupted sweep from a finished one.
  private func isNeededBySweep(_ job: StoredJob, age: Int64, _ state: StateReader) -> Bool {
    guard job.spec.value.isRowOfSweep, let parent = job.spec.value.parentKey else { return false }
    return age < Sweep.retention.count && state.job(parent) != nil
  }

  /// A periodic job is failing by this launch until a later one has ended.
  private func isLastFailedLaunch(_ job: StoredJob, _ state: StateReader) -> Bool {
    let key: JobKey = JobKey(job.key.namespace, job.spec.value.parentID ?? "")
    guard !job.isStopped, let parent = state.job(key), !parent.isStopped, !parent.spec.value.isParameterized,
      job.dependencies?.value.failed.isEmpty == false
        || state.allocations(ofJob: job.key).contains(where: {
          !$0.value.hasSucceeded && $0.value.nextAllocation.isNone
        })
    else { return false }
    return !(state.jobsByParent[key] ?? OrderedTable()).contains { name, _ in
      guard let other = state.job(JobKey(key.namespace, name.text)), other.status == .dead else { return false }
      return (other.spec.value.createIndex ?? 0) > (job.spec.value.createIndex ?? 0)
    }
  }

  private func collectCSIPlugins(_ state: StateReader, _ now: Timestamp, _ force: Bool, _ reaping: inout Reaping) {
    for (id, record) in state.csiPlugins where !state.isInUse(csiPlugin: id.text) {
      let due = Timestamp(nanoseconds: record.value.plugin.modifyTime) + configuration.csiPluginGCThreshold
      if force || due <= now { reaping.csiPlugins.append(id.text) }
    }
  }

  private func collectNodes(
    _ state: StateReader, _ now: Timestamp, _ force: Bool, _ evidence: Evidence, _ reaping: inout Reaping
  ) {
    let going: Set<JobKey> = Set(reaping.jobs.map { JobKey($0.namespace, $0.id) })

    for (id, record) in state.nodes where record.value.status == .down {
      let age = now.nanoseconds - record.value.statusUpdatedAt * 1_000_000_000
      guard force || age >= configuration.nodeGCThreshold.count else { continue }
      if state.allocations(onNode: id).contains(where: { !$0.value.isClientTerminal }) { continue }
      // The disks of system jobs go with their node, which may only be rebooting.
      let hasDisk: Bool = state.allocations(onNode: id).lazy.map(\.value).contains {
        $0.retainsDisk
          && (age < configuration.nodeGCThreshold.count || $0.job.value.requiresDisks(ofGroup: $0.groupName))
      }
      if hasDisk { continue }
      // Removing the node would release the claim, and only an operator can know that the node is off.
      if state.csiClaims(onNode: id).contains(where: state.isLostWriter) { continue }
      if evidence.includes(node: id, without: going) { continue }
      reaping.nodes.append(id)
    }
  }
}
