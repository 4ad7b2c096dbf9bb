internal import Async
internal import Drivers
internal import Linux

/// Removes the hard-linked snapshots of release 0.4, which the host's agents shared outside of their data directories.
enum OldSnapshotStores {
  /// File systems that could have a store at their top.
  private static let diskTypes: Set<String> = ["btrfs", "ext3", "ext4", "xfs", "zfs"]

  /// Removes each snapshot when no task of any agent uses it. Returns when all are gone, or when it is cancelled.
  static func remove(stateDirectory: String) async {
    var stores = await BlockingPool.mounts.run { find(stateDirectory: stateDirectory) }
    var backoff = Backoff(first: .seconds(1), limit: .seconds(30), jitter: false)

    while !stores.isEmpty && !Task.isCancelled {
      stores = await BlockingPool.mounts.run { [stores] in stores.filter { !removeIfUnused($0) } }
      await backoff.wait()
    }
  }

  private static func find(stateDirectory: String) -> [String] {
    let disks = ((try? Proc.mounts()) ?? []).filter { diskTypes.contains($0.type) && !$0.options.contains("ro") }
    let outside =
      [StoredSnapshot.hostWideStore]
      + disks.map { "/" + ($0.target.pathSegments + [".serai-snapshots"]).joined(separator: "/") }

    // No store was made where others can write, and they could swap its names for links during the removal.
    let trusted = outside.filter { isRootsAlone($0) && isRootsAlone(Files.parent(of: $0)) }
    return (trusted + [stateDirectory + "/snapshots"]).filter {
      (try? FileStatus.of($0, followLink: false).kind) == .directory
    }
  }

  private static func isRootsAlone(_ directory: String) -> Bool {
    guard let status = try? FileStatus.of(directory) else { return false }
    return status.uid == 0 && status.permissions & 0o022 == 0
  }

  /// Returns whether the store has no snapshot left.
  private static func removeIfUnused(_ store: String) -> Bool {
    for path in StoredSnapshot.paths(in: store) { StoredSnapshot.removeIfUnused(path) }

    // This fails while anything is in it.
    try? Files.removeDirectory(store)
    return StoredSnapshot.paths(in: store).isEmpty
  }
}
