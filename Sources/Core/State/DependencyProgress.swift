public import Codec
import Model

/// How far the current version of a job is with its `dependency` blocks. A block is known by its group's name.
public struct DependencyProgress: Record {
  /// From when timeouts count.
  public var since: Timestamp = .zeroValue
  /// The blocks that were met. They stay so, whatever becomes of what they name.
  public var released: [String: Bool] = [:]
  /// The blocks that have failed, with the reasons.
  public var failed: [String: String] = [:]
  /// The version that keeps running until the job's own block is met.
  public var precedingVersion: UInt64?
  /// The log index at which failed blocks were last tried again.
  public var retryIndex: UInt64?

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Since", &since)
    v.field(2, "Released", &released)
    v.field(3, "Failed", &failed)
    v.field(4, "PrecedingVersion", &precedingVersion)
    v.field(5, "RetryIndex", &retryIndex)
  }

  /// What the job's own block is known by.
  public static let wholeJob: String = ""
}

extension StoredJob {
  /// The log index at which the current version began to wait for its dependencies.
  public func waitStart(given progress: DependencyProgress) -> UInt64 {
    if let retry = progress.retryIndex { return retry }
    let scaled: ArraySlice<Version> = versions.dropFirst().prefix { spec.value.onlyScalesService($0.spec.value) }
    return (scaled.last?.spec ?? spec).value.jobModifyIndex ?? 0
  }

  /// Whether the job's own `dependency` block keeps its current version from starting.
  public var isHeldByDependency: Bool {
    spec.value.dependency != nil && dependencies.map { $0.value.released[DependencyProgress.wholeJob] == nil } == true
  }
}

extension State {
  /// What a new version begins with; nil if it waits for nothing.
  func dependencyProgress(of spec: Job, after old: StoredJob?) -> Shared<DependencyProgress>? {
    guard spec.hasDependencies, spec.stop != true, !spec.launchesChildren else { return nil }
    if let old, spec.onlyScalesService(old.spec.value) { return old.dependencies }
    var progress: DependencyProgress = DependencyProgress()
    progress.since = reader.time
    if spec.dependency != nil, let old {
      progress.precedingVersion =
        old.isHeldByDependency ? old.dependencies?.value.precedingVersion : old.spec.value.version
    }
    return Shared(progress)
  }
}

extension Job {
  /// Scaling a service starts nothing new, so its wait goes on.
  fileprivate func onlyScalesService(_ earlier: Job) -> Bool { isLongRunning && withoutCounts == earlier.withoutCounts }

  private var withoutCounts: Job {
    var job: Job = State.withoutServersFields(self)
    for index in job.taskGroups.indices { job.taskGroups[index].count = nil }
    return job
  }
}
