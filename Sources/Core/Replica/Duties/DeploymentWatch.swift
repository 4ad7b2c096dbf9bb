internal import Codec
public import Explain
public import Model
import Reconciler
internal import Scheduler
public import State

/// The entries that promote a deployment, or fail it and take its job back. The reconciler decides when it has to fail.
public enum DeploymentWatch {
  /// Nil unless a deployment promotes itself now. One group that is promoted by hand makes the whole deployment one that is.
  static func promotion(of deployment: Deployment, _ state: StateReader, random: inout RandomBits) -> LogEntry? {
    let unpromoted = deployment.taskGroups.values.filter(\.awaitsPromotion)
    guard deployment.status == .running, !unpromoted.isEmpty, unpromoted.allSatisfy(\.autoPromote),
      deployment.obstacleToPromotion(state) == nil
    else { return nil }

    var promotion = DeploymentPromotion()
    promotion.deployment = deployment.id
    promotion.evaluations = evaluations(deployment, state, &random)
    return .deploymentPromotion(promotion)
  }

  static func failure(
    of deployment: Deployment, because cause: DeploymentFailureCause, _ dryRun: DryRun, random: inout RandomBits
  ) -> LogEntry {
    let state = dryRun.cluster.state.reader
    let (reason, end): (String, EndCause) =
      switch cause {
      case .unhealthy: ("Failed due to unhealthy allocations", .failed)
      case .deadline: (StatusText.progressDeadline, .timedOut)
      case .preparationDeadline: (StatusText.preparationFailure + " by the progress deadline", .preparationFailed)
      case .preparation:
        (
          StatusText.preparationFailure + ", so the old one keeps running" + lastFailedStandby(of: deployment, state),
          .preparationFailed
        )
      }
    return .deploymentStatusUpdates(
      failure(of: deployment, state, reason, cause: end, waits: WaitReport(dryRun), random: &random).update)
  }

  /// Nomad's commands show nothing else of a failure than its description.
  private static func lastFailedStandby(of deployment: Deployment, _ state: StateReader) -> String {
    let failed = state.allocations(ofDeployment: deployment.id).map(\.value).filter {
      $0.isStandby && $0.clientStatus == .failed
    }
    let last = failed.max { $0.createIndex < $1.createIndex }.flatMap(TaskFailure.init(of:))
    return last.map { ": " + $0.reason.prefix(512).prefix { !$0.isNewline } } ?? ""
  }

  /// Ends a deployment as failed. Where a group asks for it, the job goes back to its last stable version.
  /// - Parameter waits: to record why a group has found no node.
  /// - Returns: the entry's payload, and the version that the job goes back to.
  public static func failure<G: RandomNumberGenerator>(
    of deployment: Deployment, _ state: StateReader, _ reason: String, cause: EndCause = .failed,
    waits: WaitReport? = nil, random: inout G
  ) -> (update: DeploymentStatusUpdates, revertsTo: UInt64?) {
    var update = DeploymentStatusUpdates()
    var description = reason
    var version: UInt64?
    let key = JobKey(deployment.namespace, deployment.jobID)
    if deployment.taskGroups.values.contains(where: \.autoRevert) {
      let job = state.job(key)
      let stable = job?.versions.first { $0.stable && ($0.spec.value.version ?? 0) != deployment.jobVersion }
      if let job, let stable, (job.spec.value.version ?? 0) == deployment.jobVersion {
        let number = stable.spec.value.version ?? 0
        let reverted: Job = revert(to: stable, state)
        // A rollback that fails is not rolled back again.
        let hasOtherImages: Bool =
          zip(reverted.taskGroups, job.versions[0].reverted.taskGroups).contains { $0.pinnedImages != $1.pinnedImages }
          && !state.deployments(ofJob: key).contains {
            $0.value.wasRolledBack && $0.value.jobVersion + 1 == deployment.jobVersion
              && $0.value.jobCreateIndex == deployment.jobCreateIndex
          }
        if job.repeats(stable), !hasOtherImages {
          description += " - not rolling back: job version \(number) has the same specification"
        } else if job.onlyScales(stable), !hasOtherImages {
          // Going back would repair nothing, and would stop the added instances or bring back the removed ones.
          description += " - not rolling back: only a count differs from job version \(number)"
        } else if let problem = state.namespace(key.namespace)?.value.problems(of: reverted).first {
          // A rollback registers a version, so it gets no more than `job revert` does.
          description += " - not rolling back to version \(number): \(problem)"
        } else {
          var registration = JobRegistration()
          registration.job = reverted
          registration.submission = stable.submission?.value
          update.revertedJob = registration
          version = number
          description += " - \(StatusText.rollback) \(number)"
        }
      } else {
        description += " - no stable job version to auto revert to"
      }
    }
    update.updates = [DeploymentStatusChange(deployment.id, .failed, description)]
    update.updates[0].failureCause = cause
    update.updates[0].rollbackVersion = version
    update.updates[0].failures = DeploymentFailures.atFailure(of: deployment, state: state, waits: waits)
    update.evaluations = evaluations(deployment, state, &random)
    return (update, version)
  }

  /// A stable version with its images. What still runs of it is not replaced because a restart has given it a newer image.
  private static func revert(to stable: StoredJob.Version, _ state: StateReader) -> Job {
    var job: Job = stable.reverted
    guard job.hasPinnedImages else { return job }
    let all: [StoredAllocation] = state.allocations(ofJob: JobKey(job.namespace ?? "default", job.id)).map(\.value)
      .filter { !$0.isStandby }
    let running: [StoredAllocation] = all.filter {
      !$0.isTerminal && $0.job.value.version == job.version && $0.passes(in: state)
    }
    for (index, group) in job.taskGroups.enumerated() {
      // A group that no later version has reached has nothing to return from, and goes on following its tags.
      if running.count(where: { $0.groupName == group.name }) >= group.count ?? 1,
        !all.contains(where: { $0.groupName == group.name && $0.job.value.version ?? 0 > job.version ?? 0 })
      {
        job.taskGroups[index].pinnedImages = stable.spec.value.taskGroups[index].pinnedImages
        continue
      }
      for (image, recorded) in group.pinnedImages {
        let digests: [String] = running.filter { $0.groupName == group.name }.compactMap { $0.condition.images[image] }
        if let first = digests.first, !digests.contains(recorded) { job.taskGroups[index].pinnedImages[image] = first }
      }
    }
    return job
  }

  private static func evaluations<G: RandomNumberGenerator>(
    _ deployment: Deployment, _ state: StateReader, _ random: inout G
  ) -> [Evaluation] {
    guard let job = state.job(JobKey(deployment.namespace, deployment.jobID)) else { return [] }
    var evaluation = Evaluation(of: job.spec.value, because: .deploymentWatcher, random: &random)
    evaluation.deploymentID = deployment.id
    return [evaluation]
  }
}

extension StoredJob {
  /// Whether the current version differs from an earlier one only in its counts.
  fileprivate func onlyScales(_ earlier: Version) -> Bool {
    var scaled = earlier.spec.value
    for (position, group) in zip(scaled.taskGroups.indices, spec.value.taskGroups) {
      scaled.taskGroups[position].count = group.count
      scaled.taskGroups[position].pinnedImages = group.pinnedImages
    }
    return isUnchanged(by: scaled)
  }
}
