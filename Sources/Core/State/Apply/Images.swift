internal import Codec
public import Model

/// The first digest that a node reports for a tag is the one that the whole deployment runs, and that a revert returns to.
extension State {
  /// A name may differ for each allocation.
  private static let mostImages: Int = 1024

  /// Records what an allocation has pulled, and tells it what it is to run.
  mutating func agreeOnImages(of allocation: inout StoredAllocation) {
    record(allocation, in: allocation.job.value.version ?? 0, isInherited: false)
    guard reader.deployments[allocation.deploymentID]?.value.isActive == true else { return }
    let before: [String: String] = allocation.agreedImages
    giveImages(to: &allocation)
    // Every report gets an answer, because the client waits for it.
    allocation.changeRare { $0.agreedImages.merge($0.condition.images) { agreed, _ in agreed } }
    if allocation.agreedImages != before { allocation.allocModifyIndex = reader.index }
  }

  /// Allocations that are updated in place keep their images, so the others of the version get these too.
  mutating func inheritImages(by plan: PlanResult, _ key: JobKey) {
    for change in plan.changes where change.updatesJob {
      if let allocation = reader.allocations[change.id] {
        record(allocation.value, in: plan.jobVersion, isInherited: true)
      }
    }
  }

  func giveImages(to allocation: inout StoredAllocation) {
    let version: StoredJob.Version? = reader.jobs[allocation.jobKey]?.version(allocation.job.value.version ?? 0)
    guard let version, !version.images.isEmpty else { return }
    let images: [String: String] = version.images(of: allocation.groupName)
    allocation.changeRare { $0.agreedImages = images }
  }

  /// After its deployment, a task that starts again follows its tag.
  mutating func releaseImages(of deployment: Identifier, _ changes: inout Changes) {
    for old in reader.allocations(ofDeployment: deployment)
    where !old.value.agreedImages.isEmpty && !old.value.isTerminal {
      var allocation: StoredAllocation = old.value
      allocation.changeRare { $0.agreedImages = [:] }
      allocation.allocModifyIndex = reader.index
      put(allocation, replacing: old, &changes)
    }
  }

  private mutating func record(_ allocation: StoredAllocation, in version: UInt64, isInherited: Bool) {
    guard !allocation.condition.images.isEmpty, var job = reader.jobs[allocation.jobKey],
      job.spec.value.createIndex == allocation.job.value.createIndex,
      let at = job.versions.firstIndex(where: { $0.spec.value.version == version })
    else { return }
    let known: [String: String] = job.versions[at].images(of: allocation.groupName)
    let pinned: [String: String] = job.versions[at].spec.value.group(named: allocation.groupName)?.pinnedImages ?? [:]
    for (image, digest) in allocation.condition.images.sorted(by: { Name($0.key) < Name($1.key) })
    where known[image] == nil && job.versions[at].images.count < Self.mostImages {
      var entry: ResolvedImage = ResolvedImage()
      (entry.group, entry.image, entry.isInherited) = (allocation.groupName, image, isInherited || pinned[image] != nil)
      let ofOtherGroup: ResolvedImage? = job.versions[at].images.first { $0.image == image && !$0.isInherited }
      entry.digest = entry.isInherited ? digest : ofOtherGroup?.digest ?? digest
      job.versions[at].images.append(entry)
      reader.jobs.set(allocation.jobKey, job)
    }
  }
}

extension StateReader {
  /// What an allocation's job has run before; nil if nothing is known, and in the first edition, which takes any cached tag.
  public func imageHistory(of allocation: StoredAllocation) -> ImageHistory? {
    let spec: Job = allocation.job.value
    guard spec.hasSafeDefaults, !allocation.isTerminal else { return nil }

    var history = ImageHistory()
    let parent: Job? = spec.parentID.flatMap { job(JobKey(allocation.jobKey.namespace, $0))?.spec.value }
    if let parent, parent.launchesChildren {
      // It may be younger than the launch. An answer of the registry that is new enough for it is so for the launch too.
      history.parentIndex = parent.jobModifyIndex ?? 0
      return history
    }

    guard let stored = job(allocation.jobKey), stored.spec.value.createIndex == spec.createIndex else { return nil }
    for version in stored.versions where version.spec.value.version ?? 0 <= spec.version ?? 0 {
      history.digests = version.images(of: allocation.groupName)
      if history.digests.isEmpty { continue }

      history.isRepeated = version.spec.value.version != spec.version
      return !history.isRepeated || spec.repeats(version.spec.value) ? history : nil
    }
    return nil
  }
}
