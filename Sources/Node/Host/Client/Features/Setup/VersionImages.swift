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
    let jobID: String
    /// A version may replace one group and update another in place, which keeps its older image.
    let group: String
    /// Unlike the version's number, it is not used again after a purge.
    let index: UInt64

    init(_ plan: AllocationPlan) {
      namespace = plan.job.namespace
      jobID = plan.job.id
      group = plan.group.name
      index = plan.job.jobModifyIndex ?? 0
    }
  }

  private static let mostVersions: Int = 4096

  private let known: Mutex<[Version: [String: String]]> = Mutex([:])

  func record(_ image: TaggedImage, of plan: AllocationPlan) {
    known.withLock { digests in
      digests[Version(plan), default: [:]][image.name] = image.digest
      guard digests.count > Self.mostVersions else { return }

      if let oldest = digests.keys.min(by: { $0.index < $1.index }) { digests[oldest] = nil }
    }
  }

  /// Those of the plan's own version, by the full name of the image.
  func digests(of plan: AllocationPlan) -> [String: String] {
    let own: [String: String] = known.withLock { $0[Version(plan)] ?? [:] }
    guard let history = plan.allocation.imageHistory, !history.isRepeated else { return own }
    return own.merging(history.digests) { own, _ in own }
  }
}
