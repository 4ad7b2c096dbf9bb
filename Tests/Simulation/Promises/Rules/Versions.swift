/// Promise 7: which version runs.
extension ClusterHistory {
  var versions: [Violation] {
    rejectedVersions + allocations.compactMap(updateBeforePromotion) + forgottenStableVersions
  }

  /// A version whose canaries were never promoted replaces nothing.
  private var rejectedVersions: [Violation] {
    allocations.compactMap { allocation in
      let job: JobView = allocation.job
      let version: Int = allocation.first.version
      guard !allocation.first.isCanary, version != job.version, shape(of: job).kind == .service else { return nil }

      let before: [JobView] = views(from: 0, to: allocation.placedAfter - 1).compactMap { $0.job(job.id) }
        .filter { $0.createIndex == job.createIndex }
      let deployment: DeploymentView? = before.flatMap(\.deployments).last { $0.version == version }
      guard let deployment, deployment.unpromotedGroups.contains(allocation.first.group), deployment.status != "running"
      else { return nil }

      // Neither an update in place nor a missing instance without a proven version waits for canaries. So the instances
      // themselves may run that version.
      let wasTakenInPlace: Bool = allocations.contains { other in
        let isEarlier: Bool = other.first.version != version || other.first.createIndex < allocation.first.createIndex
        return other.job.id == job.id && other.first.group == allocation.first.group && isEarlier
          && other.wasEver { $0.version == version && !$0.isCanary }
      }
      // Where no version has ever become healthy, the one that runs is all there is.
      let isOnlyOneLeft: Bool =
        !before.flatMap(\.deployments).contains { $0.status == "successful" }
        && before.last?.live(of: allocation.first.group).allSatisfy { $0.isCanary || $0.version == version } == true
      if excuses(.noOtherVersion, if: wasTakenInPlace || isOnlyOneLeft) { return nil }
      return Violation(.rejectedVersion, at: allocation.placedBy, "\(allocation) has the unpromoted version \(version)")
    }
  }

  /// While a service's canaries wait for their promotion, an instance of the stable version before them keeps its program.
  private func updateBeforePromotion(_ new: AllocationLife) -> Violation? {
    let job = new.job
    let first = new.first
    guard shape(of: job).kind == .service, first.version == job.version, !first.isCanary,
      job.deployment?.unpromotedGroups.contains(first.group) == true,
      job.deployments.contains(where: { $0.version == job.version - 1 && $0.status == "successful" })
    else { return nil }

    let earlier = job.allocations(of: first.group).filter {
      $0.index == first.index && $0.createIndex < first.createIndex && !$0.isCanary && !$0.isStandby
    }
    guard
      earlier.contains(where: { $0.version == job.version - 1 && group(of: $0).release != group(of: first).release }),
      !excuses(.noOtherVersion, if: earlier.contains { $0.version == job.version }),
      !wasRestored(from: horizon(at: new.placedAfter), to: new.placedBy)
    else { return nil }

    return Violation(.rejectedVersion, at: new.placedBy, "\(new) has version \(job.version) before its promotion")
  }

  /// `auto_revert` returns to the last version whose deployment was successful.
  private var forgottenStableVersions: [Violation] {
    lasting(.stableVersionForgotten) { job, view in
      guard job.deployment?.status == "failed", shape(of: job).autoReverts else { return nil }

      let success = views.last { $0.time <= view.time && $0.job(job.id)?.deployment?.status == "successful" }
      guard let success, let stable = success.job(job.id), stable.createIndex == job.createIndex,
        stable.revision != job.revision, !wasRestored(from: success.time, to: view.time)
      else { return nil }
      return "version \(job.version) of \(job.id) has failed, and the job does not return to \(stable.version)"
    }
  }
}
