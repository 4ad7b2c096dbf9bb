internal import Isolation
internal import Linux

/// A directory that a task's root shows, as far as it is on one mount. It decides where and how its snapshots are made. Blocks.
struct HostDirectory {
  private static let storeOnMount: String = ".serai-snapshots"
  /// They keep new names in order across a power cut.
  private static let diskTypes: Set<String> = ["btrfs", "ext3", "ext4", "xfs", "zfs"]
  /// Only this kernel changes them, so it can report every change.
  private static let localTypes: Set<String> = diskTypes.union(["ext2", "f2fs", "overlay", "ramfs", "tmpfs"])
  private static let imageTypes: Set<String> = ["erofs", "iso9660", "squashfs"]
  private static let mostCopiedBytes: UInt64 = 4 << 30

  /// Without symbolic links.
  let path: String
  private let mount: Proc.MountInfo
  private let innerMounts: [String]

  /// An entry's directory and the mounts below it, by the names under which the supervisor opens them.
  static func all(of entry: ChrootEntry, among mounts: [Proc.MountInfo]) -> [String: HostDirectory] {
    guard isDirectory(entry.source), let top = HostDirectory(entry.source.realPath, among: mounts) else { return [:] }

    var found: [String: HostDirectory] = [entry.source: top]
    for path in top.innerMounts {
      // Looking at an automount point would mount it.
      guard let inner = HostDirectory(path, among: mounts), inner.canChange, isDirectory(path) else { continue }
      found[path] = inner
    }
    return found.filter(\.value.canChange)
  }

  private init?(_ path: String, among mounts: [Proc.MountInfo]) {
    // Of several mounts on one path the last is visible.
    let above: [Proc.MountInfo] = mounts.reversed().filter { $0.target == path || Self.lies(path, below: $0.target) }
    guard let mount = above.max(by: { $0.target.utf8.count < $1.target.utf8.count }) else { return nil }

    self.path = path
    self.mount = mount
    innerMounts = mounts.map(\.target).filter { Self.lies($0, below: path) }
  }

  private static func lies(_ path: String, below directory: String) -> Bool {
    path.utf8.count > directory.utf8.count && path.utf8.starts(with: directory.utf8)
      && path.path(below: directory) != nil
  }

  private static func isDirectory(_ path: String) -> Bool {
    (try? FileStatus.of(path, followLink: false).kind) == .directory
  }

  private var canChange: Bool { !Self.imageTypes.contains(mount.type) && !Mount.kernelFileSystems.contains(mount.type) }

  var isWatchable: Bool { Self.localTypes.contains(mount.type) }

  /// A hard link on an overlay would copy the file, and one on a network file system would be every node's.
  private var allowsLinks: Bool { isWatchable && mount.type != "overlay" }

  /// The directory for its snapshots. Hard links cannot leave a mount, so it is on the same one if possible.
  func store(_ places: HostSnapshots.Places) -> String {
    guard Self.diskTypes.contains(mount.type), !mount.options.contains("ro") else { return places.own }

    let isSystem: Bool = ChrootEntry.defaults.contains { path.path(below: $0.source) != nil }
    if !isSystem && isOnSameMount(places.own) { return places.own }

    // The top of a bind is somebody's ordinary directory.
    let isWhole: Bool = mount.root == "/" || mount.type == "btrfs"
    let candidates: [String] = [places.shared] + (isWhole ? [storeOnMount] : [])
    return candidates.first { isOnSameMount($0) && Self.isRootsAlone(Files.parent(of: $0)) } ?? places.own
  }

  private var storeOnMount: String { (mount.target == "/" ? "/" : mount.target + "/") + Self.storeOnMount }

  private func isOnSameMount(_ other: String) -> Bool {
    guard let own = try? FileStatus.of(path), let there = try? FileStatus.of(Files.nearestExisting(other)) else {
      return false
    }
    return own.mountID == there.mountID && own.device == there.device
  }

  /// Whoever else can write to a store's parent could put their own files in the place of the host's.
  private static func isRootsAlone(_ directory: String) -> Bool {
    guard let status = try? FileStatus.of(Files.nearestExisting(directory)) else { return false }
    return status.uid == 0 && status.permissions & 0o022 == 0
  }

  /// The directory, opened for making and checking snapshots.
  struct Opened {
    let directory: OpenFile
    /// The store, through the same mount where it is on that one.
    let store: OpenFile
    let rules: SnapshotBuilder.Rules
    /// Equal for snapshots that differ only in their time.
    let key: String
    /// Keeps the copy of the mount in being.
    fileprivate let mount: OpenFile?
  }

  func open(store: String, _ places: HostSnapshots.Places) throws(SystemError) -> Opened {
    try Files.makeDirectories(store, permissions: 0o700)

    // A copy of the mount has no mounts below, so one snapshot serves whatever is mounted there. System containers refuse it.
    let bare: OpenFile? =
      innerMounts.isEmpty
      ? nil : try? OpenFile(DetachedMount.clone(path: mount.target, recursive: false).intoDescriptor())

    func open(_ path: String) throws(SystemError) -> OpenFile {
      guard let bare, isOnSameMount(path), let relative = path.realPath.path(below: mount.target) else {
        return OpenFile(try FileDescriptor.open(path, [.readOnly, .directory]))
      }
      return OpenFile(try bare.descriptor.open(beneath: "./" + relative, [.readOnly, .directory]))
    }

    let directory: OpenFile = try open(path)
    let place: OpenFile = try open(store)

    // In a system container, nobody stands for an owner outside of it, whose files its root may not link.
    let owner: UInt32 = try directory.descriptor.status().uid
    let isForeign: Bool = SystemContainer.isHost && owner == 65534
    var rules: SnapshotBuilder.Rules = rules(mayLink: allowsLinks && !isForeign && isOnSameMount(store), places)
    rules.mostCopiedBytes = min(Self.mostCopiedBytes, try place.descriptor.fileSystem().availableBytes / 4)

    let inode: UInt64 = try directory.descriptor.status().inode
    let identity: [String] = [path, "\(inode)"] + rules.omitted + (bare == nil ? innerMounts : [])
    let key: String = .init(AttemptID.fnv1a(identity.joined(separator: "\0").utf8), radix: 16)
    return Opened(directory: directory, store: place, rules: rules, key: key, mount: bare)
  }

  private func rules(mayLink: Bool, _ places: HostSnapshots.Places) -> SnapshotBuilder.Rules {
    func relative(_ paths: [String]) -> [String] {
      paths.filter { $0 != path }.compactMap { $0.path(below: path) }.map { "./" + $0 }
    }

    var rules: SnapshotBuilder.Rules = .init()
    // cron and logrotate ignore a configuration that has a second link.
    rules.linksFiles = mayLink && path != "/" && path.path(below: "/etc") == nil
    // Operators append to it, and expect running programs to notice.
    rules.linkedFiles = mayLink ? relative(["/etc/hosts"]) : []
    rules.omitted = relative(([places.own, places.shared, storeOnMount] + places.omitted).map(\.realPath))
    return rules
  }
}
