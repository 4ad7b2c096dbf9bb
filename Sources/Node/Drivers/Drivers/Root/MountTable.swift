internal import Isolation
internal import Linux
internal import Locks

/// The host's mounts at one moment. Paths have no symbolic links. Calls block.
struct MountTable {
  private static let imageTypes: Set<String> = ["erofs", "iso9660", "squashfs"]
  private static let localTypes: Set<String> = ["overlay", "ramfs", "tmpfs", "zfs"]

  /// Empty without /proc, where no task can start.
  private let mounts: [Proc.MountInfo]

  /// - Parameter isFresh: reads the table anew. For paths that may just have been renamed, as those of volumes.
  init(isFresh: Bool = false) { mounts = (try? isFresh ? Proc.mounts() : KnownMounts.current()) ?? [] }

  func mountPoints(below directory: String) -> [String] {
    Set(mounts.map(\.target).filter { $0.lies(below: directory) }).sorted()
  }

  /// The mount points in, at or above these paths whose files come from a server or a program.
  func servedMountPoints(around paths: [String]) -> Set<String> {
    let served = mounts.filter { mount in
      !mount.source.hasPrefix("/dev/") && !Self.localTypes.contains(mount.type)
        && !Mount.kernelFileSystems.contains(mount.type) && mount.target != "/"
    }
    return Set(served.map(\.target).filter { point in paths.contains { point.isWithin($0) || $0.isWithin(point) } })
  }

  /// Whether a path is a directory whose files an upgrade could change.
  func isChangeableDirectory(_ path: String) -> Bool {
    // The type comes first, because looking at an automount point would mount it.
    let type = mount(holding: path)?.type ?? ""
    return !Self.imageTypes.contains(type) && !Mount.kernelFileSystems.contains(type) && path.isDirectory
  }

  /// Whether set-user-id files have an effect anywhere at or below a path.
  func honoursSetuid(within path: String) -> Bool {
    ([path] + mountPoints(below: path)).contains { mount(holding: $0)?.options.contains("nosuid") != true }
  }

  /// A directory's own path, and those that other mounts of its disk give it.
  func paths(of directory: String) -> [String] {
    guard let own = mount(holding: directory), own.source.isAbsolutePath,
      let inner = directory.path(below: own.target)
    else { return [directory] }

    let others = mounts.filter { $0.source == own.source && $0 != own }.compactMap { other -> String? in
      guard let relative = "\(own.root)/\(inner)".path(below: other.root) else { return nil }
      let path = "\(other.target)/\(relative)".normalizedPath
      return mount(holding: path) == other ? path : nil
    }
    return [directory] + others
  }

  private func mount(holding path: String) -> Proc.MountInfo? { Proc.mount(holding: path, among: mounts) }
}

/// Every start of a task needs the mount table, which is slow to read on a host with many mounts and rarely changes.
private struct KnownMounts: Sendable {
  /// The kernel reports each mount, remount and unmount, but not the renaming of a directory above a mount point.
  private static let lifetimeNanoseconds: Int64 = 10_000_000_000
  private static let last: Mutex<KnownMounts?> = Mutex(nil)

  /// Opened before `mounts` were read, so that it reports any change that they may lack.
  private let table: OpenFile
  private let mounts: [Proc.MountInfo]
  private let expiry: Int64

  static func current() throws -> [Proc.MountInfo] {
    try last.withLock { last in
      // Taken out first, because a change is reported only once.
      if let known = last.take(), Clock.monotonicNanoseconds < known.expiry,
        try poll(known.table.descriptor, .priority, timeoutMilliseconds: 0).isEmpty
      {
        last = known
        return known.mounts
      }

      let table = OpenFile(try FileDescriptor.open("/proc/self/mountinfo"))
      let mounts: [Proc.MountInfo] = try Proc.mounts()
      last = KnownMounts(table: table, mounts: mounts, expiry: Clock.monotonicNanoseconds + lifetimeNanoseconds)
      return mounts
    }
  }
}

extension String {
  /// Whether this normalized path is in a directory, and not the directory itself.
  func lies(below directory: String) -> Bool {
    utf8.count > directory.utf8.count && utf8.starts(with: directory.utf8) && isWithin(directory)
  }

  /// Whether the host has a directory at this path, and not a link to one. Blocks.
  var isDirectory: Bool { (try? FileStatus.of(self, followLink: false).kind) == .directory }
}
