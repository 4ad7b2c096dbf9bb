internal import Drivers
internal import Locks
internal import Model
internal import Workload

/// What image tags have stood for in job versions, as far as this node has seen it or the servers have told it. No other cached
/// image may serve without an answer from the registry, because it may be older than the version.
///
/// Forgetting is safe: a task without an entry waits for the registry.
final class VersionImages: Sendable {
  private struct Version: Hashable {
    let namespace: String?
    var jobID: String
    /// A version may replace one group and update another in place, which keeps its older image.
    let group: String
    /// Unlike the version's number, it is not used again after a purge.
    var index: UInt64
    var isParent: Bool = false

    init(_ plan: AllocationPlan) {
      namespace = plan.job.namespace
      jobID = plan.job.id
      group = plan.group.name
      index = plan.job.jobModifyIndex ?? 0
    }

    /// The version that a launch was made from.
    init?(parentOf plan: AllocationPlan) {
      guard let parentID = plan.job.parentID, let parentIndex = plan.allocation.imageHistory?.parentIndex,
        parentIndex != 0
      else { return nil }
      self.init(plan)
      jobID = parentID
      index = parentIndex
      isParent = true
    }

    /// The lowest is forgotten first. A parent is older than its many launches, and must outlast them.
    var rank: (Int, UInt64) { (isParent ? 1 : 0, index) }
  }

  private static let mostVersions: Int = 4096

  private let known: Mutex<[Version: [String: String]]> = Mutex([:])

  func record(_ image: TaggedImage, of plan: AllocationPlan) {
    known.withLock { digests in
      digests[Version(plan), default: [:]][image.name] = image.digest
      if let parent = Version(parentOf: plan) { digests[parent, default: [:]][image.name] = image.digest }

      while digests.count > Self.mostVersions, let oldest = digests.keys.min(by: { $0.rank < $1.rank }) {
        digests[oldest] = nil
      }
    }
  }

  /// Those of the plan's own version, by the full name of the image.
  func digests(of plan: AllocationPlan) -> [String: String] {
    let own: [String: String] = known.withLock { $0[Version(plan)] ?? [:] }
    guard let history = plan.allocation.imageHistory, !history.isRepeated else { return own }
    return own.merging(history.digests) { own, _ in own }
  }

  /// Those of the version that the plan's repeats, or of an earlier launch of the same parent.
  func repeatedDigests(of plan: AllocationPlan) -> [String: String] {
    if let parent = Version(parentOf: plan) { return known.withLock { $0[parent] ?? [:] } }
    return plan.allocation.imageHistory?.digests ?? [:]
  }
}
