import Codec
import Model
import State

/// Rule 3: chooses the version of an instance that has to be placed while its rollout is failed, paused or not yet promoted.
///
/// That is the version with which the instance was last available, or else the proven one, or else the candidate. For example,
/// version 1 gets healthy on index 0, crashes on index 1, and fails. Index 1 is restored with version 0. If index 0 crashes a
/// week later, it is restored with version 1.
struct RestoredVersions {
  struct Choice {
    /// Nil for the candidate.
    let version: Shared<Job>?
    /// The instance would get an older version, but this one may have changed its data.
    var isHeldByData: Bool = false
  }

  let proven: Shared<Job>?
  private let job: Job
  private let group: TaskGroup
  private let oldestVersion: UInt64
  private let leftOutNodes: [Identifier]
  private let lastAvailable: OrderedTable<Instance, UInt64>
  /// The versions that instances may return to.
  private let versions: [UInt64: Shared<Job>]

  init(_ rollout: Rollout, of group: TaskGroup, in job: Job, _ state: StateReader) {
    let stored = state.job(job.storedKey)
    self.job = job
    self.group = group
    oldestVersion = stored?.lastStoppedVersion ?? 0
    leftOutNodes = rollout.leftOutNodes
    lastAvailable = stored?.lastAvailableVersions ?? OrderedTable()

    var versions: [UInt64: Shared<Job>] = [:]
    for number in Set(lastAvailable.map(\.value) + [rollout.proven].compactMap(\.self)) {
      let spec = state.version(number, ofJob: job.storedKey)
      if spec?.value.group(named: group.name) != nil { versions[number] = spec }
    }
    self.versions = versions
    proven = rollout.proven.flatMap { versions[$0] }
  }

  func choice(after last: StoredAllocation) -> Choice { choice(for: Instance(last), after: last) }

  /// - Parameter last: the instance's last allocation; nil if it has had none, or that has been collected.
  func choice(for instance: Instance, after last: StoredAllocation?) -> Choice {
    let known = lastAvailable[instance].flatMap { versions[$0] } ?? proven
    guard let last, last.version >= oldestVersion, last.stopReason != .countReduced else { return choice(of: known) }

    // What was placed outside of a deployment has been given its version by this rule before. But a node that is left out has
    // got the candidate on trial.
    let wasRestored = last.deploymentID.isNone && !(last.runs(job) && leftOutNodes.contains(last.nodeID))
    if last.hasPassedTrial || wasRestored, !last.isServerTerminal { return choice(of: last.job) }
    guard let older = known else { return choice(of: nil) }

    let handsDataBack =
      last.group?.writesLastingData == true && older.value.version ?? 0 < last.version
      && UpdateEffect.needsReplacement(group: group.name, old: older.value, new: last.job.value)
    guard handsDataBack else { return choice(of: older) }
    return Choice(version: choice(of: last.job).version, isHeldByData: true)
  }

  private func choice(of version: Shared<Job>?) -> Choice {
    guard let version, version.value.version != job.version, !isOnlyScaled(from: version.value) else {
      return Choice(version: nil)
    }
    return Choice(version: version)
  }

  /// Whether the candidate changes nothing of this group but its count. It is then as good as the earlier version.
  private func isOnlyScaled(from earlier: Job) -> Bool {
    var scaled = earlier.group(named: group.name)
    scaled?.count = group.count

    let hasSameNodes =
      earlier.constraints == job.constraints && earlier.datacenters == job.datacenters
      && earlier.nodePool == job.nodePool
    return scaled == group && earlier.meta == job.meta && hasSameNodes
  }
}

extension TaskGroup {
  /// Whether an allocation's replacement reads what that allocation has written.
  var writesLastingData: Bool { keepsData || volumes.values.contains { !$0.readOnly } }
}
