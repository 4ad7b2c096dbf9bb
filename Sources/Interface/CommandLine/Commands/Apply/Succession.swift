internal import Model

/// Whether a job of the folder takes over the data of a job that is to be pruned.
///
/// Pruning normally comes last, so that a broken successor leaves the old job serving. Where the two cannot run together, the
/// scheduler usually says so. This covers the conflict that it does not see.
struct Succession {
  let old: Job
  let new: Job

  /// Whether the new job begins to write to a volume that the old job writes to. The scheduler allows that in the default access
  /// mode, but two databases on one directory would lock each other out or damage it.
  /// - Parameter current: the version of the new job that runs already.
  func takesOverVolume(after current: Job?) -> Bool {
    guard old.identity.namespace == new.identity.namespace else { return false }

    // Registering a periodic or parameterized job, such as a backup, starts no writer.
    guard !new.launchesChildren else { return false }

    let written = current?.taskGroups.flatMap(\.writtenVolumes) ?? []
    return pairs.flatMap { $0.new.writtenVolumes(sharedWith: $0.old) }.contains {
      !written.contains(where: $0.hasSameSource)
    }
  }

  private var pairs: [(old: TaskGroup, new: TaskGroup)] {
    old.taskGroups.flatMap { holder in new.taskGroups.map { (holder, $0) } }
  }
}

extension TaskGroup {
  /// Without the volumes that it expects to share with other writers.
  fileprivate var writtenVolumes: [VolumeRequest] {
    count == 0 ? [] : volumes.values.filter { !$0.readOnly && !$0.accessMode.hasSuffix("multi-writer") }
  }

  fileprivate func writtenVolumes(sharedWith other: TaskGroup) -> [VolumeRequest] {
    writtenVolumes.filter { other.writtenVolumes.contains(where: $0.hasSameSource) }
  }
}

extension VolumeRequest {
  fileprivate var isCSI: Bool { type == "csi" }

  fileprivate func hasSameSource(as other: VolumeRequest) -> Bool { isCSI == other.isCSI && source == other.source }
}
